"""A class that a cluster replicates, asked from a program, from elsewhere, and as a server."""

from __future__ import annotations

from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any
from zipfile import ZipFile

import anyio
import httpx2
import pytest

from huffleraft import (
    Client,
    MemoryDisk,
    MemoryHub,
    NodeSettings,
    OperationFailed,
    RaftMachine,
    SyncClient,
)
from huffleraft.core import Limits
from huffleraft.errors import MethodRaised
from tests.huffleraft.node.classes.classes import Counter, Notes
from tests.support.nodes import alone, stop
from tests.support.processes import run_for_text

pytestmark = pytest.mark.anyio

FOUNDERS = {f"n{number}": f"n{number}.invalid:1" for number in (1, 2, 3)}
SWIFT = NodeSettings(
    heartbeat=0.05,
    election_min=0.3,
    election_max=0.6,
    snapshot_entries=20,
    limits=Limits(trailing_entries=2),
    request_timeout=20,
)


@pytest.mark.long
async def test_a_node_that_was_away_comes_back_by_a_snapshot() -> None:
    hub, disks = MemoryHub(), {node: MemoryDisk() for node in FOUNDERS}

    def opened(node: str) -> Any:
        return RaftMachine.open(
            Counter,
            disks[node],
            node_id=node,
            listen=None,
            bootstrap=FOUNDERS,
            hub=hub,
            settings=SWIFT,
        )

    async with AsyncExitStack() as running:
        one, two = [await running.enter_async_context(opened(node)) for node in ("n1", "n2")]
        async with opened("n3") as three:
            assert await three.call(Counter.add, 1, "anna") == 1
        for number in range(60):
            await one.call(Counter.add, 1, f"client {number}")

        three = await running.enter_async_context(opened("n3"))
        assert await three.call(Counter.read) == 61
        assert len(await three.call(Counter.names)) == 61
        assert (await three.status())["installs"] == 1
        last = one.server.commit_index
        hashes = {
            (await node.local_api.status(hash=True))["hash"]
            for node in (one, two, three)
            if node.server.last_applied >= last
        }
        assert len(hashes) == 1


@pytest.mark.long
async def test_both_clients_call_its_methods() -> None:
    async with RaftMachine.open(
        Counter, MemoryDisk(), listen="127.0.0.1:0", create=True
    ) as counter:
        async with Client(counter.address) as client:
            assert await client.call("add", 2, "anna") == 2
            assert await client.call(Counter.add, amount=3) == 5
            assert await client.call(Counter.names) == {"anna", "somebody"}
            with pytest.raises(MethodRaised, match="add ran and raised ValueError"):
                await client.call("add", -1)
            with pytest.raises(OperationFailed, match="add was called with invalid arguments"):
                await client.call("add", "two")
            with pytest.raises(TypeError, match="do not mix positional and keyword arguments"):
                await client.call("add", 1, who="ben")

        def ask() -> object:
            with SyncClient(counter.address) as client:
                return client.call("add", who="ben", amount=1)

        assert await anyio.to_thread.run_sync(ask) == 5
        async with httpx2.AsyncClient() as plain:
            url = f"http://{counter.address}/v1/call/add"
            raised = await plain.post(url, content=b"[-1]")
            assert (raised.status_code, raised.json()["error"]) == (422, "ValueError")
            assert (await plain.post(url, content=b'{"amount": 6}')).json() == 10


@pytest.mark.long
def test_a_server_replicates_a_class_by_its_name(tmp_path: Path) -> None:
    for text, expected in (("ke", "ke"), ("pt", "kept")):
        with alone(
            tmp_path / "node", "--machine", "tests.huffleraft.node.classes.classes:Notes"
        ) as (
            node,
            address,
        ):
            with SyncClient(address) as client:
                client.call(Notes.write, text)
                assert client.call("read") == expected
            stop(node)


async def test_a_directory_of_level_3_opens_whole(tmp_path: Path) -> None:
    with ZipFile(Path(__file__).with_name("data-3.zip")) as packed:
        packed.extractall(tmp_path)
    async with RaftMachine.open(Counter, tmp_path, listen=None) as counter:
        assert await counter.call(Counter.read) == 7
        assert await counter.call(Counter.names) == {"anna", "ben"}


@pytest.mark.long
def test_a_class_is_restored_from_a_backup_and_from_a_survivor(tmp_path: Path) -> None:
    machine = ("--machine", "tests.huffleraft.node.classes.classes:Notes")
    old, file = tmp_path / "old", tmp_path / "backup"
    with alone(old, *machine) as (node, address):
        with SyncClient(address) as client:
            client.call(Notes.write, "kept")
        done("cluster", "backup", file, "--endpoints", address)
        stop(node)
    copied = ("restore", "--from-data-dir", str(old), "--force", "--data-dir")
    refused = run_for_text(*copied, str(tmp_path / "no"))
    assert (refused.returncode, "replicates Notes" in refused.stderr) == (23, True)

    done("restore", file, "--id", "n1", "--data-dir", tmp_path / "one")
    survivor = ("--from-data-dir", old, "--force", *machine)
    done("restore", *survivor, "--id", "n1", "--data-dir", tmp_path / "other")
    for restored in ("one", "other"):
        with alone(tmp_path / restored, *machine) as (node, address):
            with SyncClient(address) as client:
                assert client.call(Notes.read) == "kept"
            stop(node)


def done(*command: str | Path) -> None:
    ended = run_for_text(*map(str, command))
    assert ended.returncode == 0, ended.stderr
