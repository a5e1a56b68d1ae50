"""Killed clusters and backups of every kind open whole, and reach the newest cluster version."""

import json
import tarfile
from base64 import b64encode
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from pathlib import Path

import anyio
import pytest

from huffleraft import MemoryHub, RaftMachine, RaftStore, SessionStamp
from huffleraft.node.codec.levels import NEWEST
from huffleraft.raftstore.restore.backup import restore_backup
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT
from tests.huffleraft.stored_clusters.ledger import Ledger
from tests.support.ports import free_addresses

pytestmark = pytest.mark.anyio

NODES = ("n1", "n2", "n3")
WITH_CLASSES = [4, 6, 7, 8, 9]
LEVELS = [1, *WITH_CLASSES]


def long_except(everyday, levels):
    return [pytest.param(one, marks=() if one == everyday else pytest.mark.long) for one in levels]


@pytest.fixture
def expected(level, tmp_path):
    """Unpack the archive of *level*, and return what its release said about it."""
    with tarfile.open(Path(__file__).with_name(f"version-{level}.tar.xz")) as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(tmp_path)
    return json.loads((tmp_path / "expected.json").read_text())


@asynccontextmanager
async def started(open_node, root, options_of, names=NODES):
    with anyio.fail_after(TIMEOUT):
        async with AsyncExitStack() as running:
            opened = (open_node(root / node, settings=FAST, **options_of(node)) for node in names)
            yield [await running.enter_async_context(one) for one in opened]


def unchanged(open_node, root, absent):
    """Start two nodes, which keep their addresses and cluster version. The hash covers both."""
    hub = MemoryHub()
    return started(open_node, root, lambda _: {"hub": hub}, sorted(set(NODES) - {absent}))


@asynccontextmanager
async def upgraded(open_node, root):
    """Start the nodes at new addresses, and wait until they have raised the cluster version."""
    addresses = dict(zip(NODES, free_addresses(3), strict=True))
    async with started(
        open_node, root, lambda node: {"listen": addresses[node], "bootstrap": addresses}
    ) as nodes:
        while any(addresses_at(node) != addresses for node in nodes):  # noqa: ASYNC110
            await anyio.sleep(0.01)
        await nodes[0]._node.on_change.wait_until(lambda: nodes[0]._node.level == NEWEST)
        assert len(await hashes_of(nodes)) == 1
        assert {(await node.members()).level for node in nodes} == {NEWEST}
        yield nodes


def addresses_at(node):
    return dict(node.server.configuration.addresses)


async def keys_of(store):
    page = await store.page(values=True, timeout=TIMEOUT)
    return {one.key: [b64encode(one.value).decode(), one.version, one.index] for one in page.keys}


def without_indexes(keys):
    """Return the values and versions of *keys*. A restore raises their indexes."""
    return {key: facts[:2] for key, facts in keys.items()}


async def state_of(machine):
    return list(await machine.call(Ledger.everything))


async def hashes_of(nodes):
    """Return the hashes of the nodes' states, once they have applied the same entries."""
    while True:
        statuses = [await node.status(hash=True) for node in nodes]
        if len({status["hash_index"] for status in statuses}) == 1:
            return {status["hash"] for status in statuses}


def test_the_newest_cluster_version_has_a_stored_cluster():
    assert NEWEST in WITH_CLASSES, "record one with record.py"


@pytest.mark.parametrize("level", long_except(1, LEVELS))
async def test_a_killed_cluster_keeps_its_keys_and_sessions(tmp_path, expected):
    for absent in ("n3", "n2"):
        async with unchanged(RaftStore.open, tmp_path / "keys", absent) as nodes:
            assert [await keys_of(node) for node in nodes] == [expected["keys"]] * 2
            assert await hashes_of(nodes) == {expected["keys_hash"]}
    async with upgraded(RaftStore.open, tmp_path / "keys") as nodes:
        again = await nodes[1].set("once", b"twice", session=SessionStamp(expected["session"], 1))
        assert again.replayed
        assert [await keys_of(node) for node in nodes] == [expected["keys"]] * 3
        assert (await nodes[2].set("shared", b"new")).version == 3
        assert len(await hashes_of(nodes)) == 1


@pytest.mark.long
@pytest.mark.parametrize("level", WITH_CLASSES)
async def test_a_killed_cluster_keeps_the_state_of_its_class(tmp_path, expected):
    open_node = partial(RaftMachine.open, Ledger)
    for absent in ("n3", "n2"):
        async with unchanged(open_node, tmp_path / "ledger", absent) as nodes:
            assert [await state_of(node) for node in nodes] == [expected["ledger"]] * 2
            assert await hashes_of(nodes) == {expected["ledger_hash"]}
    async with upgraded(open_node, tmp_path / "ledger") as nodes:
        assert [await state_of(node) for node in nodes] == [expected["ledger"]] * 3
        assert await nodes[1].call(Ledger.book, "new", 1) == expected["ledger"][0] + 1
        assert len(await hashes_of(nodes)) == 1


@pytest.mark.parametrize("level", long_except(4, WITH_CLASSES))
async def test_a_backup_is_restored_with_its_keys_or_its_class(tmp_path, level, expected):
    for name in ("keys", "ledger"):
        restore = partial(restore_backup, tmp_path / f"{name}.backup", tmp_path / f"new-{name}")
        await anyio.to_thread.run_sync(restore)
    async with RaftStore.open(tmp_path / "new-keys") as store:
        assert without_indexes(await keys_of(store)) == without_indexes(expected["backed_up_keys"])
    async with RaftMachine.open(Ledger, tmp_path / "new-ledger") as machine:
        assert await state_of(machine) == expected["backed_up_ledger"]
