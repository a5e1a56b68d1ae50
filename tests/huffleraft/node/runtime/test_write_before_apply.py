"""A follower starts the write that its leader waits for before it applies committed entries."""

from contextlib import asynccontextmanager

import anyio
import pytest

from huffleraft.core import AppendEntriesRequest, Entry, EntryId
from huffleraft.node.codec.peer_messages import Kind
from huffleraft.node.kv.queries import Get, encode_query
from huffleraft.node.runtime.requests.pending import LocalRequest
from huffleraft.node.settings import NodeSettings
from tests.huffleraft.node.runtime.harness import (
    FakeDisk,
    ManualClock,
    ManualDisk,
    RecordingNetwork,
    build_node,
    configuration_of,
)

pytestmark = pytest.mark.anyio


async def append(node, index):
    """Deliver the entry at *index*, with a commit index that covers all earlier entries."""
    entries = (Entry(1, index, None),)
    node.receive("n1", AppendEntriesRequest("n1", 1, EntryId(1, index - 1), entries, index - 1, 0))
    await anyio.wait_all_tasks_blocked()


async def finish(disk):
    disk.finish()
    await anyio.wait_all_tasks_blocked()


@asynccontextmanager
async def follower():
    """Run n2, and yield it with its disk. Its log ends at 2, and it has applied entry 1."""
    recovered, disk = FakeDisk(configuration_of("n1", "n2", "n3")).recovered("n2"), ManualDisk()
    node = build_node(
        recovered, disk, RecordingNetwork(), clock=ManualClock(), settings=NodeSettings()
    )
    async with anyio.create_task_group() as tasks:
        await tasks.start(node.run)
        await append(node, 2)
        await finish(disk)
        assert node.applied == 1
        yield node, disk
        tasks.cancel_scope.cancel()


async def test_a_follower_applies_after_its_write_has_finished() -> None:
    async with follower() as (node, disk):
        await append(node, 3)
        assert (len(disk.begun), node.applied) == (2, 1)
        await finish(disk)
        assert node.applied == 2


async def test_a_hung_write_delays_applying_by_only_one_iteration() -> None:
    async with follower() as (node, _):
        await append(node, 3)
        await append(node, 4)
        assert node.applied == 2


async def test_a_follower_applies_at_once_while_a_client_waits() -> None:
    async with follower() as (node, _):
        read = LocalRequest(encode_query(Get("k")), Kind.READ, node.now() + 5)
        node._loop.queue.offer(read)
        await append(node, 3)
        assert node.applied == 2
