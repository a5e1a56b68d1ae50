"""A leader with a slow disk hands over when asked, and a refusal names what it waited for."""

from contextlib import asynccontextmanager
from itertools import count

import anyio
import pytest

from huffleraft import MemoryCluster, NodeSettings, errors
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio


def slow_down(node, seconds):
    """Make each sync of *node* take *seconds*. Its reads wait for them, as in the writer thread."""
    store, thread = node._opened.store, anyio.Lock()

    async def begin(*, writing):
        async with thread:
            await anyio.sleep(seconds if writing else 0)

    store._begin = begin


@asynccontextmanager
async def writes_to(leader):
    """Set a new key four times a second, and yield the errors."""
    failures = []

    async def write(key):
        try:
            await leader.set(key, b"", timeout=20)
        except errors.HuffleraftError as error:
            failures.append(type(error))

    async def write_on():
        for number in count():
            tasks.start_soon(write, f"key{number}")
            await anyio.sleep(0.25)

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(write_on)
        yield failures
        tasks.cancel_scope.cancel()


async def hand_over(sync, after, *, size=3, to=False):
    """Ask for a transfer *after* the disk became slow, and return the errors of the writes."""
    async with MemoryCluster.of_stores(size, settings=NodeSettings()) as cluster:
        leader = await cluster.leader()
        other = next(one for one in cluster.nodes if one is not leader)
        await other.set("ready", b"")
        term = leader.server.current_term
        slow_down(leader, sync)
        async with writes_to(leader) as failures:
            await anyio.sleep(after)
            if leader.server.leader != leader.node_id:
                return None  # it has stepped down by itself
            await leader.transfer_leadership(other.node_id if to else None)
        assert other.server.leader not in (None, leader.node_id)
        assert to or other.server.current_term == term + 1
        assert not to or other.server.leader == other.node_id
        slow_down(leader, 0)
        return failures


async def test_a_leader_with_syncs_of_a_second_hands_over_and_answers_every_write():
    assert errors.OutcomeUnknown not in await hand_over(1.0, 3.1)


@pytest.mark.full
@pytest.mark.parametrize("sync", [0.3, 0.59, 1.2, 1.5, 2.0])
@pytest.mark.parametrize("size", [3, 5])
async def test_it_hands_over_within_the_default_timeout_whenever_it_is_asked(sync, size):
    results = [await hand_over(sync, 0.1 + 0.83 * step, size=size) for step in range(10)]
    assert results.count(None) <= 3


@pytest.mark.long
async def test_it_hands_over_to_the_voter_that_is_named():
    assert await hand_over(1.5, 3.1, to=True) is not None


@pytest.mark.long
async def test_a_leader_whose_disk_hangs_is_replaced_only_once():
    assert await hand_over(1000, 1) is not None


@pytest.mark.parametrize(
    "size, slow, cause",
    [
        (3, "leader", "the disk of {leader} is too slow .* because {last} is not responding"),
        pytest.param(2, "leader", "the disk of {leader} .* too few", marks=pytest.mark.long),
        pytest.param(3, "next", "^{next} is not responding", marks=pytest.mark.long),
    ],
)
async def test_a_refusal_names_what_the_transfer_waited_for(size, slow, cause):
    async with MemoryCluster.of_stores(size, settings=NodeSettings()) as cluster:
        leader = await cluster.leader()
        others = [one for one in cluster.nodes if one is not leader]
        await others[0].set("ready", b"")
        nodes = {"leader": leader, "next": others[0], "last": others[-1]}
        if size > 2:
            await cluster.crash(others[-1].node_id)
        slow_down(nodes[slow], 1.0)
        names = {role: node.node_id for role, node in nodes.items()}
        async with writes_to(leader):
            await anyio.sleep(0.1)
            with pytest.raises(errors.TransferRefused, match=cause.format(**names)):
                await leader.transfer_leadership()
        assert leader.server.leader == leader.node_id
