"""The scenarios that the canaries run.

Each scenario creates the conditions that trigger a planted bug, and many do so three times.
Durations are in seconds on a fast host. On a slow host they are scaled up by `Cluster.slowed`.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Final, TypeAlias

from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.nemeses.faults import Cut, Delay, Kill, PowerLoss, Transfer, halves, isolation
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.nemeses.inject import injected
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import (
    EARLY_DURABLE,
    FORGOTTEN_CONFIGURATION,
    FORGOTTEN_VOTE,
    FORWARDED_READ_OLD_NUMBER,
    LEASE_DRIFT,
    LOST_WRITE,
    MISSING_FSYNC,
    NONE,
    SNAPSHOT_WITHOUT_SESSIONS,
    STALE_READS,
)
from jepsen_lite.targets.huffleraft.planted_bugs.coordination import (
    COORDINATION_BUGS,
    EARLY_FLOOR,
    FORGOTTEN_HISTORY,
    OLD_DEADLINES,
    OLD_END,
    UNCONFIRMED_RENEWAL,
)
from jepsen_lite.targets.huffleraft.shared_keys.leases import LOCK
from jepsen_lite.targets.huffleraft.workload.shared_keys import LEASE_SECONDS, Holder
from jepsen_lite.workload.clients.request import Request
from jepsen_lite.workload.generators import HOT_KEYS
from tests.bugs.canaries.context import CanaryRun

Play: TypeAlias = Callable[[CanaryRun], Awaitable[None]]

ROUNDS: Final = 3
POWER_ROUNDS: Final = 8
"""The most power losses that it may take until one tears a log, rather than cutting it short."""

READY_SECONDS: Final = 10.0
"""How long the cluster may take to become ready again before the schedule is aborted."""

QUIET_SECONDS: Final = 0.7
"""How long to leave the cluster idle so that all pending writes reach the disks.

This is more than twice the delay that the `early-durable` bug adds to a write.
"""

ADDED_NODES: Final = 2

PARTITION_SECONDS: Final = 3.0
"""How long a partition lasts.

This is long enough for either side to elect a leader, if it can, and to commit writes.
"""

PAUSE_SECONDS: Final = 0.05
"""The pause between writes during a partition.

The pause limits the number of writes, so that no node takes a snapshot.
"""

LATE_SECONDS: Final = 0.1
"""The delay added to messages from the leader to a follower.

The delay is long enough to affect every read on that follower, but shorter than any election
timeout.
"""

SHARING_SECONDS: Final = 8.0
"""How long clients use locks, transactions and watches. Some leases expire within this time."""

SPARE_ENTRIES: Final = 100
"""How many extra entries to write, to be sure that a lagging node will need a snapshot."""


async def stale_reads(run: CanaryRun) -> None:
    """Isolate the leader and keep reading from it while the majority accepts new writes."""
    await _read_from_isolated_leader(run, lease=False)


async def lease_drift(run: CanaryRun) -> None:
    """Isolate the leader and keep sending it lease reads while the majority accepts new writes."""
    await _read_from_isolated_leader(run, lease=True)


async def _read_from_isolated_leader(run: CanaryRun, *, lease: bool) -> None:
    for round_ in range(ROUNDS):
        await run.write_all(run.nodes)
        leader = await run.leader()
        reader, others = run.readers[leader], [node for node in run.nodes if node != leader]
        await reader.ask(Request("read", HOT_KEYS[0], lease=lease))
        cut, rng = Cut(isolation(leader, run.nodes)), derive_rng(run.seed, "stale", str(round_))
        async with (
            injected(
                cut,
                run.cluster,
                run.journal,
                kind="isolate-leader",
                dice=rng,
                target=[leader],
            ),
            asyncio.TaskGroup() as tasks,
        ):
            tasks.create_task(run.write_all(others))
            end = time.monotonic() + run.cluster.slowed(PARTITION_SECONDS)
            while time.monotonic() < end:
                key = HOT_KEYS[reader.number % len(HOT_KEYS)]
                await reader.ask(Request("read", key, lease=lease))
                await reader.ask(Request("read", rng.choice(HOT_KEYS), lease=lease))
                await asyncio.sleep(0.01)


async def forwarded_read_old_number(run: CanaryRun) -> None:
    """Delay the leader's messages to a follower, and read from that follower during writes.

    The delay makes the follower resend its ReadIndex request, so the leader responds more than
    once. A duplicate response to one read can then arrive after the follower has started the next
    read. If a write was acknowledged between the two reads, the duplicate carries an index that is
    too old for the second read.
    """
    for round_ in range(ROUNDS):
        await run.write_all(run.nodes)
        leader = await run.leader()
        node = next(node for node in run.nodes if node != leader)
        rng = derive_rng(run.seed, "late", str(round_))
        late = Delay(((Link(leader, node), LATE_SECONDS),))
        async with (
            injected(late, run.cluster, run.journal, kind="slow", dice=rng, target=[node]),
            asyncio.TaskGroup() as tasks,
        ):
            end = time.monotonic() + run.cluster.slowed(PARTITION_SECONDS)
            tasks.create_task(_keep_writing(run, leader, end))
            while time.monotonic() < end:
                await run.readers[node].ask(Request("read", HOT_KEYS[0]))
                await asyncio.sleep(rng.uniform(0.0, LATE_SECONDS / 2))


async def _keep_writing(run: CanaryRun, node: str, end: float) -> None:
    """Repeatedly write one of `HOT_KEYS` through *node* until the monotonic time *end*."""
    while time.monotonic() < end:
        await run.writers[node].ask(Request("write", HOT_KEYS[0], run.value()))


async def lost_write(run: CanaryRun) -> None:
    """Isolate the leader, send it writes, and kill it before it can replicate those writes."""
    for round_ in range(ROUNDS):
        leader = await run.leader()
        cut, rng = Cut(isolation(leader, run.nodes)), derive_rng(run.seed, "lost", str(round_))
        async with injected(
            cut, run.cluster, run.journal, kind="isolate-leader", dice=rng, target=[leader]
        ):
            await run.write_once([leader], 0.3)
            async with injected(
                Kill((leader,)), run.cluster, run.journal, kind="kill-leader", dice=rng
            ):
                await run.leader()
        await run.cluster.ready(within=READY_SECONDS)


async def early_durable(run: CanaryRun) -> None:
    """Kill all nodes at once, right after a write has been acknowledged.

    The planted bug acknowledges a write before the write is on disk. Under load, however, a write
    may wait in a queue for so long that it reaches some disks before it is acknowledged. To avoid
    that, the scenario lets the cluster become idle before it sends the last write.
    """
    for round_ in range(ROUNDS):
        rng = derive_rng(run.seed, "early", str(round_))
        await run.write_once(run.nodes, 1.0)
        await asyncio.sleep(run.cluster.slowed(QUIET_SECONDS))
        await run.write_one(await run.leader())
        async with injected(Kill(run.nodes), run.cluster, run.journal, kind="kill-all", dice=rng):
            pass
        await run.cluster.ready(within=READY_SECONDS)


async def missing_fsync(run: CanaryRun, rounds: int = POWER_ROUNDS) -> None:
    """Cut the power of all nodes, right after writes have been acknowledged."""
    for round_ in range(rounds):
        rng = derive_rng(run.seed, "power", str(round_))
        await run.write_once(run.nodes, 0.5)
        loss = PowerLoss(run.nodes, rng.getrandbits(32))
        async with injected(loss, run.cluster, run.journal, kind="power-loss-all", dice=rng):
            pass
        if run.cluster.no_recovery is not None:
            return
        await run.cluster.ready(within=READY_SECONDS)


async def snapshot_without_sessions(run: CanaryRun) -> None:
    """Register a session while a node is down, and make that node catch up from a snapshot."""
    leader = await run.leader()
    down = next(node for node in run.nodes if node != leader)
    others = [node for node in run.nodes if node != down]
    rng, config = derive_rng(run.seed, "sessions"), run.cluster.config
    missed = config.snapshot_entries + config.trailing_entries + SPARE_ENTRIES
    async with injected(Kill((down,)), run.cluster, run.journal, kind="kill-one", dice=rng):
        await run.open_session(others)
        await run.grow(others, missed)
    await run.cluster.ready(within=READY_SECONDS)


async def forgotten_configuration(run: CanaryRun) -> None:
    """Grow the cluster from five nodes to seven, then isolate and restart three original nodes.

    With the planted bug, the three restarted nodes revert to the five-node configuration, in which
    they are a majority. The other four nodes are a majority of seven, so both sides can commit
    writes. Without the bug, the three nodes remember the seven-node configuration and cannot serve
    requests.

    Adding a single node would not expose the bug, because every majority of five nodes overlaps
    every majority of the six. For the same reason, it would be harmless for a node to forget the
    old or the new half of that joint configuration.
    """
    initial = run.nodes
    # Without a command in their logs, the three would take themselves for a new cluster, and wait.
    await run.write_all(initial)
    for _ in range(ADDED_NODES):
        await run.members.admit()
        await run.members.reach()
    run.members.size = len(run.nodes)
    restarted, rng = initial[:3], derive_rng(run.seed, "configuration")
    others = [node for node in initial if node not in restarted]
    cut = Cut(halves(restarted, run.nodes))
    async with injected(cut, run.cluster, run.journal, kind="halves", dice=rng, target=restarted):
        async with injected(
            Kill(restarted), run.cluster, run.journal, kind="kill-minority", dice=rng
        ):
            pass
        # Write slowly so that no node takes a snapshot. The bug makes the logs of the two sides
        # diverge. If either side then took a snapshot, the sides could never converge again.
        await run.write_once((*restarted, *others), PARTITION_SECONDS, pause=PAUSE_SECONDS)


async def silent_holder(run: CanaryRun) -> None:
    """Let one client acquire a lock repeatedly without ever renewing it. No fault is injected."""
    async with _holder(run, "write, and be silent", pause=0.5):
        await asyncio.sleep(run.cluster.slowed(SHARING_SECONDS))


async def restart(run: CanaryRun) -> None:
    """Wait while the store's change history grows, then kill and restart one node."""
    await asyncio.sleep(run.cluster.slowed(PARTITION_SECONDS))
    down, rng = run.nodes[-1], derive_rng(run.seed, "restart")
    async with injected(Kill((down,)), run.cluster, run.journal, kind="kill-one", dice=rng):
        pass
    await run.cluster.ready(within=READY_SECONDS)


async def alternating_leaders(run: CanaryRun) -> None:
    """Transfer leadership back and forth between two nodes. Each turn outlasts a lease's TTL."""
    first, rng = await run.leader(), derive_rng(run.seed, "leaders")
    second = next(node for node in run.nodes if node != first)
    # Renew the lease infrequently, so that a new leader usually checks it for expiry before the
    # next renewal arrives.
    async with _holder(run, "renew", pause=2.0):
        for wanted in (first, second, first, second, first):
            while (leader := await run.leader()) != wanted:
                fault = Transfer(leader, wanted)
                async with injected(
                    fault, run.cluster, run.journal, kind="transfer-leader", dice=rng
                ):
                    pass
            await asyncio.sleep(run.cluster.slowed(LEASE_SECONDS + 2))


@asynccontextmanager
async def _holder(run: CanaryRun, does: str, *, pause: float) -> AsyncIterator[None]:
    """Run a client that holds a lock while the block runs. No other client uses this lock.

    *does* names the action that the client repeats while it has the lock, such as "renew". The
    client sleeps for *pause* seconds after each response.
    """
    holder = Holder(derive_rng(run.seed, "holder"), [f"{LOCK}own"], {does: 1})
    process = run.writers[await run.leader()]

    async def hold() -> None:
        while True:
            request = holder.next(process.number)
            holder.heard(request, await process.ask(request))
            await asyncio.sleep(run.cluster.slowed(pause))

    async with asyncio.TaskGroup() as tasks:
        holding = tasks.create_task(hold())
        yield
        holding.cancel()


def sharing(*plays: Play) -> Play:
    """Return a scenario that runs the scenarios *plays* in order, under additional load.

    The load comes from clients that use transactions, watches, leases and locks.
    """

    async def play(run: CanaryRun) -> None:
        async with run.sharing():
            for one in plays:
                await one(run)

    return play


async def light_load(run: CanaryRun) -> None:
    """Do a few writes, without injecting any fault.

    The forgotten-vote bug needs no special scenario, because every run ends by trying to make a
    node vote twice in one term.
    """
    await run.write_all(run.nodes)
    await run.write_once(run.nodes, 0.3)


async def everything(run: CanaryRun) -> None:
    """Run the scenarios one after another.

    This is the schedule of the canary `none`, which has no planted bug.
    """
    await stale_reads(run)
    await lost_write(run)
    await early_durable(run)
    if run.cluster.disks is not None:
        await missing_fsync(run, ROUNDS)
    await snapshot_without_sessions(run)
    await lease_drift(run)
    await forwarded_read_old_number(run)
    await sharing(restart, alternating_leaders)(run)
    # Run this scenario last, because the nodes that it adds have no reader or writer.
    await forgotten_configuration(run)


SCHEDULES: Final[dict[str, Play]] = {
    STALE_READS.name: stale_reads,
    LOST_WRITE.name: lost_write,
    EARLY_DURABLE.name: early_durable,
    FORGOTTEN_VOTE.name: light_load,
    SNAPSHOT_WITHOUT_SESSIONS.name: snapshot_without_sessions,
    FORGOTTEN_CONFIGURATION.name: forgotten_configuration,
    LEASE_DRIFT.name: lease_drift,
    FORWARDED_READ_OLD_NUMBER.name: forwarded_read_old_number,
    **dict.fromkeys([bug.name for bug in COORDINATION_BUGS], sharing(silent_holder)),
    # Run the scenario twice, so that the store's change history fills up and is trimmed. Some
    # watchers then have to resume from the oldest change that remains.
    EARLY_FLOOR.name: sharing(silent_holder, silent_holder),
    FORGOTTEN_HISTORY.name: sharing(restart),
    **dict.fromkeys(
        [OLD_END.name, OLD_DEADLINES.name, UNCONFIRMED_RENEWAL.name], sharing(alternating_leaders)
    ),
    MISSING_FSYNC.name: missing_fsync,
    NONE.name: everything,
}
