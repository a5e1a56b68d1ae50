"""`curl -L` works on any node of a real cluster, as docs/store/clients.md promises."""

import os
import shutil
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import anyio
import pytest

from huffleraft.client import Client, Patience
from huffleraft.node.settings import NodeSettings
from huffleraft.raftstore import RaftStore
from tests.support.ports import free_addresses

CURL = shutil.which("curl")

pytestmark = [
    pytest.mark.anyio,
    pytest.mark.skipif(CURL is None, reason="there is no curl here"),
]

UPGRADE_HEADERS = ("-H", "Connection: Upgrade, HTTP2-Settings", "-H", "Upgrade: h2c")
"""The headers that `curl --http2` and Java's client add."""

QUICK = NodeSettings(
    heartbeat=0.05, election_min=1.0, election_max=1.5, founding_patience=0.05, redial_max=0.1
)


@asynccontextmanager
async def cluster(folder: Path) -> AsyncIterator[dict[str, RaftStore]]:
    """Run three nodes on loopback, and yield them once all know the leader."""
    members = {f"n{n}": address for n, address in enumerate(free_addresses(3), 1)}
    async with AsyncExitStack() as stack:
        stores = {}
        for node_id, address in members.items():
            opened = RaftStore.open(
                folder / node_id,
                node_id=node_id,
                listen=address,
                bootstrap=members,
                settings=QUICK,
            )
            stores[node_id] = await stack.enter_async_context(opened)
        with anyio.fail_after(20):
            for store in stores.values():
                await store.leader_known()
        yield stores


async def curl(*arguments: str, stdin: bytes = b"") -> bytes:
    """Return curl's output. The transfer must succeed, and so must the status."""
    command = [CURL, "-sS", "-L", "--fail", "--max-time", "20", *arguments]
    return (await anyio.run_process(command, input=stdin)).stdout


@pytest.mark.long
async def test_curl_sets_gets_and_deletes_on_any_node(tmp_path: Path) -> None:
    async with cluster(tmp_path) as stores:
        for store in stores.values():
            for reader in stores.values():
                value = f"by {store.node_id}"
                key = f"http://{store.address}/v1/kv/a%2Fb//{store.node_id}"
                await curl("-X", "PUT", "--data-binary", value, *UPGRADE_HEADERS, key)
                same = key.replace(store.address or "", reader.address or "")
                assert await curl(same) == value.encode()
                await curl("-X", "DELETE", key)
                code = await curl_status(same)
                assert code == b"404"


async def curl_status(*arguments: str) -> bytes:
    assert CURL is not None
    command = [CURL, "-sS", "-L", "-o", os.devnull, "-w", "%{http_code}", "--max-time", "20"]
    return (await anyio.run_process([*command, *arguments])).stdout


@pytest.mark.long
async def test_curl_uploads_a_large_file_through_a_redirect(tmp_path: Path) -> None:
    large = tmp_path / "large"
    large.write_bytes(os.urandom(1 << 20))
    too_large = tmp_path / "too-large"
    too_large.write_bytes(bytes((1 << 20) + 1))
    async with cluster(tmp_path / "nodes") as stores:
        for store in stores.values():
            url = f"http://{store.address}/v1/kv/large"
            await curl("-T", str(large), url)
            assert await curl(url) == large.read_bytes()
            await curl("-T", "-", url, stdin=b"what can be sent but once")
            assert await curl(url) == b"what can be sent but once"
            for expect in ("Expect: 100-continue", "Expect:"):
                assert await curl_status("-H", expect, "-T", str(too_large), url) == b"413"
            chunked = "Transfer-Encoding: chunked"
            assert await curl_status("-H", chunked, "-T", str(too_large), url) == b"413"


@pytest.mark.long
async def test_the_client_uses_a_real_cluster_from_any_node(tmp_path: Path) -> None:
    async with cluster(tmp_path) as stores:
        for number, store in enumerate(stores.values(), 1):
            patience = Patience(total=20.0)
            async with Client([store.address], patience=patience) as client:
                written = await client.set("k", store.node_id.encode())
                assert written.version == number
                assert written.served.index == written.index
                read = await client.get("k")
                assert read.value == store.node_id.encode()
                assert read.served.index is not None
                assert read.served.index >= written.index
                assert read.served.node in stores


@pytest.mark.long
async def test_every_node_serves_its_state(tmp_path: Path) -> None:
    async with cluster(tmp_path) as stores:
        for store in stores.values():
            assert await curl(f"http://{store.address}/livez") == b'{"live":true}\n'
            with anyio.fail_after(20):
                while await curl_status(f"http://{store.address}/readyz") != b"200":
                    await anyio.lowlevel.checkpoint()
            status = await curl(f"http://{store.address}/v1/status?hash=true")
            assert f'"id":"{store.node_id}"'.encode() in status
            assert b'"hash":"' in status
