"""A node's store keeps its vote, log and rows through a compaction, a snapshot and a checkpoint."""

import os
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial
from pathlib import Path

import anyio
import pytest

from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.types import Vote
from huffleraft.errors import StorageFull
from huffleraft.node.ports import Flush, Row
from huffleraft.node.store.memory import MemoryDisk, open_memory
from huffleraft.node.store.sqlite import open_sqlite
from tests.end_to_end.crash_safety.missing_syncs import (
    with_synchronous,
    without_sync,
)
from tests.huffleraft.node.store.directories import contents
from tests.huffleraft.node.store.strategies import CONFIGURATION, FOUNDING, commands
from tests.huffleraft.node.store.transfers import read_whole, receive

pytestmark = pytest.mark.long

NODE = Path("node")
OWN, LEADERS = Snapshot(3, 1, CONFIGURATION), Snapshot(40, 3, CONFIGURATION)


async def receive_snapshot(store):
    leader, _ = await open_memory(MemoryDisk(), found=FOUNDING)
    await leader.flush(Flush(40, {"theirs": Row(b"2" * 1500, 1, 40)}, {}))
    copy = await leader.copy_rows()
    await receive(store, LEADERS, copy, await read_whole(leader, copy))
    await store.write([Persist(3, Vote(3, None), LEADERS, LEADERS.id)])


STEPS = {
    "appended": lambda store: store.write(
        [Persist(1, entries=(*commands(2, 2), Entry(1, 4, b"long" * 2000)))]
    ),
    "flushed": lambda store: store.flush(Flush(3, {"mine": Row(b"1", 1, 3)}, {})),
    "compacted": lambda store: store.write([Persist(2, Vote(2, "n2"), OWN, OWN.id)]),
    "received": receive_snapshot,
    "installed": lambda store: store.restore(LEADERS),
}


@cache
def expected():
    """Return what the store in memory holds before the first step, and after each."""

    async def after(count):
        store, _ = await open_memory(disk := MemoryDisk(), found=FOUNDING)
        for step in list(STEPS.values())[:count]:
            await step(store)
        await store.close()
        store, recovered = await open_memory(disk)
        return replace(recovered, boot=0), await store.digest()

    return [anyio.run(after, count) for count in range(len(STEPS) + 1)]


async def repeat_while_full(step, store):
    """Repeat *step* as a node does, but not for ever."""
    for _ in range(2):
        with suppress(StorageFull):
            return await step(store)
    return await step(store)


def run(exit_after=None):
    async def steps():
        store, _ = await open_sqlite(NODE, found=FOUNDING)
        store._writer.on_idle = lambda: False  # Idle work would make the recording depend on time.
        try:
            for name, step in STEPS.items():
                await repeat_while_full(step, store)
                print(name)
                if name == exit_after:
                    os._exit(0)
        finally:
            await store.close()

    anyio.run(steps)


def check(acknowledged):
    recovered, digest = contents(NODE)
    steps = expected().index((replace(recovered, boot=0), digest))
    assert steps - len(acknowledged) in (0, 1), "an acknowledged step was lost"


@pytest.fixture(autouse=True)
def _before_the_forks(tmp_path):
    """Fill the caches once, instead of in each check."""
    expected()
    contents(tmp_path)


@pytest.mark.full
@pytest.mark.parametrize("model", ["strict", "ext4"])
@pytest.mark.timeout(600)  # Each state opens a database.
def test_no_acknowledged_step_is_lost(crash_test, model):
    result = crash_test.assert_passes(run, check, crash_model=model, states=2000)

    assert "over-budget" not in {gap.code for gap in result.gaps}


def test_a_commit_without_a_sync_is_caught(crash_test):
    careless = with_synchronous(partial(run, "appended"), "NORMAL")

    assert "step was lost" in str(crash_test.assert_caught(careless, check, states=1))


def test_a_snapshot_that_is_received_without_a_sync_is_caught(crash_test):
    careless = without_sync(partial(run, "received"), "node/snapshots/incoming.part")

    assert "incoming is damaged" in str(crash_test.assert_caught(careless, check, states=1))
