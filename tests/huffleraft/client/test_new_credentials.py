"""A client keeps working when its token, its certificate or its CA is replaced."""

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import anyio
import pytest
from anyio.lowlevel import checkpoint

from huffleraft.client import OperationFailed
from huffleraft.node.http.access import Access
from huffleraft.node.http.access_file import revoke
from huffleraft.node.tls.credentials import Credentials
from tests.huffleraft.client.both_clients import FAST_RETRIES, Connect
from tests.huffleraft.node.http.callers import Callers
from tests.huffleraft.node.http.server import Server, open_server
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.node.tls.test_credentials import put, tls

pytestmark = pytest.mark.anyio

RIGHTS = """
[callers.alice]
role = "write"
certificate = "alice"

[callers.bob]
role = "admin"
certificate = "bob"
"""


@pytest.fixture(autouse=True)
def _reload_every_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("huffleraft.system.reloading.POLL_SECONDS", 0.0)


@pytest.fixture
async def server(tmp_path: Path) -> AsyncIterator[Server]:
    """A server that trusts two CAs, and gives bob more rights than alice."""
    both = certificates.authority_file(certificates.authority(), certificates.another_authority())
    files = tls(replace(certificates.node(), authority=both))
    rights = tmp_path / "access.toml"
    rights.write_text(RIGHTS)
    async with open_server(access=Access(rights), credentials=Credentials(files)) as opened:
        yield opened


async def test_a_new_token_is_used_and_an_invalid_one_is_ignored(
    tmp_path: Path, connect: Connect, caplog: pytest.LogCaptureFixture
) -> None:
    callers, file = Callers(tmp_path), tmp_path / "token"
    file.write_text(callers.tokens["writer"])
    async with (
        open_server(access=callers.access) as server,
        connect(server.address, token=file) as client,
    ):
        await client.set("a", b"1")
        file.write_text(callers.tokens["admin"])
        revoke(callers.file, "writer")
        await callers.reload()
        await client.set("a", b"2")

        for _ in range(2):
            file.write_text("no token")
            await client.set("a", b"3")
        file.unlink()
        await client.set("a", b"4")
    warnings = [message for message in caplog.messages if "cannot load the new token" in message]
    assert len(warnings) == 2


@pytest.mark.long
async def test_a_new_certificate_is_used_and_a_request_in_flight_is_not_lost(
    server: Server, tmp_path: Path, connect: Connect
) -> None:
    files = put(certificates.client("alice"), tmp_path / "files")
    with anyio.fail_after(20):
        async with connect(server.address, tls=files, patience=FAST_RETRIES) as client:
            await client.set("a", b"1")
            with pytest.raises(OperationFailed, match="alice has the role write"):
                await client.members()
            server.store.hang = anyio.Event()
            asked = len(server.store.timeouts)

            async def write() -> None:
                assert (await client.set("a", b"2")).attempts[-1].definite

            async with anyio.create_task_group() as tasks:
                tasks.start_soon(write)
                while len(server.store.timeouts) == asked:
                    await checkpoint()
                put(certificates.client("bob"), tmp_path / "files")
                assert (await client.members()).members
                assert server.listener.clients == 2
                server.store.hang.set()
            assert (await client.get("a")).value == b"2"
            while server.listener.clients > 1:
                await checkpoint()


@pytest.mark.long
async def test_unusable_files_leave_the_current_certificate_in_use(
    server: Server, tmp_path: Path, connect: Connect, caplog: pytest.LogCaptureFixture
) -> None:
    bob = certificates.client("bob")
    files = put(bob, tmp_path / "files")
    alice = certificates.client("alice")
    unusable = (
        replace(alice, key=bob.key),
        replace(alice, authority=bob.key),
        certificates.expired("alice"),
        certificates.not_yet_valid("alice"),
    )
    async with connect(server.address, tls=files, patience=FAST_RETRIES) as client:
        for made in unusable:
            put(made, tmp_path / "files")
            for _ in range(2):
                assert (await client.members()).members
        (tmp_path / "files" / "authority").unlink()
        assert (await client.members()).members
    warnings = [
        message for message in caplog.messages if "cannot load the new certificate" in message
    ]
    assert len(warnings) == len(unusable) + 1


@pytest.mark.long
async def test_a_new_ca_is_trusted(tmp_path: Path, connect: Connect) -> None:
    new = certificates.another_authority()
    files = put(certificates.client(), tmp_path / "client")
    credentials = Credentials(put(certificates.node(), tmp_path / "node"))
    async with (
        open_server(credentials=credentials) as server,
        connect(server.address, tls=files, patience=FAST_RETRIES) as client,
    ):
        await client.set("a", b"1")
        for folder, made in (("client", certificates.client), ("node", certificates.node)):
            signed = made(signer=new)
            put(replace(signed, authority=certificates.authority_file(new)), tmp_path / folder)
        assert credentials.reload()
        server.listener.close_after_responses()
        await client.set("a", b"2")
