"""Nodes with access control work together, and refuse to start in an unsafe configuration."""

from base64 import b64decode
from contextlib import AsyncExitStack
from dataclasses import replace
from pathlib import Path

import anyio
import httpx2
import pytest

from huffleraft import Client, MemoryDisk, OperationFailed, RaftStore
from huffleraft.errors import ConfigurationInvalid, SessionUnknown
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.node.tls.credentials import Credentials
from huffleraft.node.tls.files import TlsFiles
from huffleraft.raftstore.lifecycle.exposure import check_encrypted
from tests.huffleraft.node.http.callers import Callers
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.raftstore.stores import FAST, STABLE, TIMEOUT
from tests.support.ports import free_addresses

pytestmark = pytest.mark.anyio


def tls_files(files: certificates.Files) -> TlsFiles:
    return TlsFiles(files.authority, files.certificate, files.key)


@pytest.mark.long
async def test_a_token_is_valid_at_every_node(tmp_path: Path) -> None:
    callers = Callers(tmp_path)
    members = dict(zip(("n1", "n2", "n3"), free_addresses(3), strict=True))
    with anyio.fail_after(TIMEOUT):
        async with AsyncExitStack() as stack:
            for node_id, address in members.items():
                opening = RaftStore.open(
                    MemoryDisk(),
                    node_id=node_id,
                    listen=address,
                    bootstrap=members,
                    settings=STABLE,
                    access=callers.file,
                )
                store = await stack.enter_async_context(opening)
            await store.leader_known()
            for address in members.values():
                async with Client(address, token=callers.tokens["app"]) as client:
                    await client.set("app/a", address.encode())
                    with pytest.raises(OperationFailed, match="forbidden"):
                        await client.get("apple")
                async with Client(address) as anonymous:
                    with pytest.raises(OperationFailed, match="unauthenticated"):
                        await anonymous.get("app/a")


async def test_only_its_owner_can_use_a_session(tmp_path: Path) -> None:
    callers = Callers(tmp_path)
    async with (
        RaftStore.open(
            MemoryDisk(), listen="127.0.0.1:0", create=True, settings=FAST, access=callers.file
        ) as store,
        httpx2.AsyncClient(base_url=f"http://{store.address}") as http,
    ):
        await store.set("app/a", b"secret")

        def headers_for(name: str, *session: int) -> dict[str, str]:
            names = ("Huffleraft-Session", "Huffleraft-Sequence")
            stamp = dict(zip(names, map(str, session), strict=False))
            return {"Authorization": f"Bearer {callers.tokens[name]}", **stamp}

        begun = await http.post("/v1/sessions", headers=headers_for("app"))
        session = begun.json()["session"]
        mine = headers_for("app", session, 1)
        cas = {"old": None, "new": ""}
        assert (await http.post("/v1/cas/app/a", json=cas, headers=mine)).status_code == 409

        for name, sequence in (("writer", 1), ("admin", 1), ("writer", 9)):
            response = await http.put(
                "/v1/kv/b", content=b"", headers=headers_for(name, session, sequence)
            )
            assert (response.status_code, response.json()["code"]) == (409, "session-unknown")
            assert "current" not in response.json()
        with pytest.raises(SessionUnknown):
            await store.set("b", b"", session=SessionStamp(session, 9))

        again = await http.post("/v1/cas/app/a", json=cas, headers=mine)
        assert again.headers["Huffleraft-Replayed"] == "true"
        assert b64decode(again.json()["current"]) == b"secret"


@pytest.mark.long
async def test_nodes_and_clients_are_authenticated_by_their_certificates(tmp_path: Path) -> None:
    callers = Callers(tmp_path)
    with anyio.fail_after(TIMEOUT):
        async with (
            RaftStore.open(
                MemoryDisk(),
                settings=FAST,
                tls=tls_files(certificates.node("n1")),
                access=callers.file,
                listen="127.0.0.1:0",
                create=True,
            ) as first,
            RaftStore.open(
                MemoryDisk(),
                join=first.address,
                settings=FAST,
                tls=tls_files(certificates.node("n2")),
                access=callers.file,
                listen="127.0.0.1:0",
            ) as second,
        ):
            await second.joined()
            known = tls_files(certificates.client("backup.example"))
            async with Client(second.address, tls=known) as client:
                await client.set("a", b"1")
                assert len((await client.members()).members) == 2
            ca_only = TlsFiles(known.authority)
            async with Client(second.address, tls=ca_only, token=callers.tokens["reader"]) as one:
                assert (await one.get("a")).value == b"1"
            for stranger, code in (
                (ca_only, "unauthenticated"),
                (
                    tls_files(certificates.client("backup.example", cluster="other")),
                    "unauthenticated",
                ),
                (tls_files(certificates.client("eve")), "forbidden"),
                (tls_files(certificates.node("n3")), "forbidden"),
            ):
                async with Client(second.address, tls=stranger) as client:
                    with pytest.raises(OperationFailed, match=code):
                        await client.get("a")


def test_tokens_do_not_cross_a_network_unencrypted() -> None:
    files = tls_files(certificates.node("n1"))
    plain_too = Credentials(replace(files, plain_too=True))
    for listen in ("192.0.2.1:0", "0.0.0.0:0", "[::]:0", "n1.example:0"):
        check_encrypted(listen, Credentials(files), has_tokens=True, insecure=False)
        for credentials in (None, plain_too):
            with pytest.raises(ConfigurationInvalid, match="in the clear"):
                check_encrypted(listen, credentials, has_tokens=True, insecure=True)
    for listen in ("127.0.0.1:0", "[::1]:0", "localhost:0"):
        check_encrypted(listen, None, has_tokens=True, insecure=False)


async def test_a_node_does_not_start_without_its_access_file(tmp_path: Path) -> None:
    with pytest.raises(ConfigurationInvalid, match="`huffleraft token create` creates"):
        async with RaftStore.open(
            MemoryDisk(), access=tmp_path / "none", listen="127.0.0.1:0", create=True
        ):
            pass
