"""A follower begins the write that its leader waits for before it applies what is committed."""

from contextlib import asynccontextmanager

import anyio
import pytest

from huffleraft.codec.peer_messages import Kind
from huffleraft.core import AppendEntriesRequest, Entry, EntryId
from huffleraft.kv.queries import Get, encode_query
from huffleraft.runtime.requests.pending import LocalRequest
from huffleraft.settings import NodeSettings
from tests.huffleraft.runtime.parts import HandClock, HandDisk, KeptDisk, Wire, founders, node_over

pytestmark = pytest.mark.anyio


async def append(node, index):
    """The entry at *index* comes, and says that those before it are committed."""
    entries = (Entry(1, index, None),)
    node.receive("n1", AppendEntriesRequest("n1", 1, EntryId(1, index - 1), entries, index - 1, 0))
    await anyio.wait_all_tasks_blocked()


async def finish(disk):
    disk.finish()
    await anyio.wait_all_tasks_blocked()


@asynccontextmanager
async def follower():
    """n2 and its disk, which holds the log up to 2; the first entry is applied."""
    recovered, disk = KeptDisk(founders("n1", "n2", "n3")).recovered("n2"), HandDisk()
    node = node_over(recovered, disk, Wire(), clock=HandClock(), settings=NodeSettings())
    async with anyio.create_task_group() as tasks:
        await tasks.start(node.run)
        await append(node, 2)
        await finish(disk)
        assert node.applied == 1
        yield node, disk
        tasks.cancel_scope.cancel()


async def test_it_applies_when_the_write_has_ended() -> None:
    async with follower() as (node, disk):
        await append(node, 3)
        assert (len(disk.begun), node.applied) == (2, 1)
        await finish(disk)
        assert node.applied == 2


async def test_a_write_that_does_not_end_holds_it_back_for_one_turn_alone() -> None:
    async with follower() as (node, _):
        await append(node, 3)
        await append(node, 4)
        assert node.applied == 2


async def test_it_applies_at_once_while_a_client_waits() -> None:
    async with follower() as (node, _):
        read = LocalRequest(encode_query(Get("k")), Kind.READ, node.now() + 5)
        node._loop.queue.offer(read)
        await append(node, 3)
        assert node.applied == 2
