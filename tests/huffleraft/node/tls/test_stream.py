"""TLS over a stream: what one end sends the other receives, and both may end it."""

from __future__ import annotations

import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import anyio
import pytest

from huffleraft.node.tls.credentials import Contexts
from huffleraft.node.tls.files import TlsFiles
from huffleraft.node.tls.stream import TlsAttribute, TlsStream
from huffleraft.system.socket_stream import wrap_accepted
from tests.huffleraft.node.tls import certificates

pytestmark = pytest.mark.anyio


def contexts(node_id: str) -> Contexts:
    files = certificates.node(node_id)
    return Contexts.load(TlsFiles(files.authority, files.certificate, files.key))


@asynccontextmanager
async def both_ends(
    version: ssl.TLSVersion = ssl.TLSVersion.TLSv1_3,
) -> AsyncIterator[tuple[TlsStream, TlsStream]]:
    """n1, which was called by n2, and n2."""
    server, peer = contexts("n1").server, contexts("n2").peer
    peer.maximum_version = version
    with socket.create_server(("127.0.0.1", 0)) as listening:
        caller = socket.create_connection(listening.getsockname())
        accepted, _ = listening.accept()
    plain, below = await wrap_accepted(accepted), await wrap_accepted(caller)
    accepting: list[TlsStream] = []

    async def accept() -> None:
        first = await plain.receive(100)  # as the listener does, to see who calls
        accepting.append(await TlsStream.accept(plain, server, first))

    with anyio.fail_after(20):
        async with plain, below:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(accept)
                calling = await TlsStream.connect(below, peer, "n1")
            async with accepting[0], calling:
                yield accepting[0], calling


@pytest.mark.long
@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
async def test_either_end_sends_its_last_and_goes_on_to_receive(version: ssl.TLSVersion) -> None:
    async with both_ends(version) as (accepting, calling):
        for one, other in ((accepting, calling), (calling, accepting)):
            await one.send(b"last")
            await one.send_eof()
            assert await other.receive() == b"last"
            with pytest.raises(anyio.EndOfStream):
                await other.receive()


@pytest.mark.long
@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
async def test_what_came_before_the_last_was_sent_is_received_after_it(
    version: ssl.TLSVersion,
) -> None:
    """As a node hears a client out whose request it has refused."""
    sent = bytes(range(256)) * 240
    async with both_ends(version) as (accepting, calling):
        await calling.send(sent)
        received = await accepting.receive(100)  # the rest of its record waits in OpenSSL
        await accepting.send_eof()
        while len(received) < len(sent):
            received += await accepting.receive(5_000)
    assert received == sent


async def test_much_goes_both_ways_at_once() -> None:
    sent = bytes(range(256)) * 8_192

    async def send(stream: TlsStream) -> None:
        await stream.send(sent)

    async def receive(stream: TlsStream) -> None:
        received = bytearray()
        while len(received) < len(sent):
            received += await stream.receive(65_536)
        assert received == sent

    async with both_ends() as ends, anyio.create_task_group() as tasks:
        for end in ends:
            tasks.start_soon(send, end)
            tasks.start_soon(receive, end)


async def test_who_asks_for_new_keys_without_end_is_cut_off() -> None:
    async with both_ends() as (accepting, _):
        accepting._outgoing.write(bytes(20_000))  # as if OpenSSL had answered 700 times
        with pytest.raises(anyio.BrokenResourceError):
            await accepting.receive()


async def test_each_end_knows_the_other() -> None:
    async with both_ends() as (accepting, calling):
        names = [one.extra(TlsAttribute.identity).name for one in (calling, accepting)]
    assert names == ["n1", "n2"]
