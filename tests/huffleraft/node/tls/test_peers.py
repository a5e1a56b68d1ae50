"""What a link between nodes shows of them before it is encrypted."""

from __future__ import annotations

import socket
import ssl

import anyio
import pytest

from huffleraft.errors import HandshakeRefused
from huffleraft.node.runtime.peers.dialling import dial
from huffleraft.node.runtime.peers.handshake import Member
from huffleraft.node.tls.credentials import Credentials
from huffleraft.node.tls.files import TlsFiles
from huffleraft.node.tls.peers import SHOW_CALLER, secure_link
from huffleraft.node.tls.stream import TlsStream
from huffleraft.system.socket_stream import wrap_accepted
from tests.huffleraft.node.tls import certificates

pytestmark = pytest.mark.anyio


@pytest.mark.parametrize("is_asked_for", [False, True])
async def test_a_caller_names_itself_in_the_clear_only_where_a_variable_asks_for_it(
    monkeypatch: pytest.MonkeyPatch, is_asked_for: bool
) -> None:
    if is_asked_for:
        monkeypatch.setenv(SHOW_CALLER, "1")
    files = certificates.node("node-two")
    credentials = Credentials(TlsFiles(files.authority, files.certificate, files.key))
    with socket.create_server(("127.0.0.1", 0)) as listening:
        caller = socket.create_connection(listening.getsockname())
        accepted, _ = listening.accept()
    with accepted:
        accepted.shutdown(socket.SHUT_WR)
        async with await wrap_accepted(caller) as stream:
            with pytest.raises(anyio.EndOfStream):
                await secure_link(stream, credentials, "n1", boot=7)
        shown = accepted.recv(1 << 14)

    assert (b"node-two.7" in shown) == is_asked_for
    assert (b"node-two" in shown) == is_asked_for


async def test_a_caller_learns_that_its_certificate_was_refused() -> None:
    """As one of a new authority is by a node that knows the old one alone."""
    old, new = certificates.authority(), certificates.another_authority()
    both = certificates.authority_file(old, new)
    mine, theirs = certificates.node("n2", signer=new), certificates.node("n1")
    me = Member("c", "n2", 1, credentials=Credentials(TlsFiles(both, mine.certificate, mine.key)))
    callee = Credentials(TlsFiles(theirs.authority, theirs.certificate, theirs.key))

    async def refuse(listening: socket.socket) -> None:
        await anyio.wait_readable(listening)
        async with await wrap_accepted(listening.accept()[0]) as stream:
            with pytest.raises(ssl.SSLError):
                await TlsStream.accept(stream, callee.contexts.server)

    with socket.create_server(("127.0.0.1", 0)) as listening:
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(refuse, listening)
            with pytest.raises(HandshakeRefused, match="rejected our certificate"):
                await dial(f"127.0.0.1:{listening.getsockname()[1]}", me, "n1")
