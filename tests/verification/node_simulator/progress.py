"""One progress run: after faults and changes of the members, only a quorum is healed.

All other faults stay, and clients keep writing over links of limited bandwidth. Within
`BOUND_SECONDS` of the healing, the cluster must pass `ROUNDS` rounds in a row. In a round, a write
and a linearizable read succeed through each member that is required to serve, and that member has
applied what was committed when the round began.

The leader is required to serve, and so is each member that runs, has a working disk, and has a
working link to the leader. If the leader is one of the healed nodes, that includes all of them.
In the runs that retain `TOO_LITTLE`, a member is excused if the leader reports why it is behind.
A slow leader that was not healed may miss the rounds, but must keep committing or give way. If it
still commits after the bound, or still sends a snapshot that its quorum needs, it is stopped, and
the others must pass the rounds without it.
"""

from __future__ import annotations

import asyncio
import gc
import itertools
from collections import Counter
from contextlib import suppress
from pathlib import Path
from random import Random

import huffleraft.client  # noqa: F401 - a joining node needs it, so import it before forking
from huffleraft.core import Limits
from huffleraft.core.invariants import InvariantViolation, require
from huffleraft.errors import HuffleraftError
from huffleraft.node.settings import NodeSettings
from huffleraft.raftstore.store import RaftStore
from jepsen_lite.targets.huffleraft.simulation.ordering import fix_order
from jepsen_lite.targets.huffleraft.simulation.system import Clock
from tests.support.small_limits import small_limits
from tests.verification.node_simulator.cluster import Gone
from tests.verification.node_simulator.disks import QUICK
from tests.verification.node_simulator.faults import Faults
from tests.verification.node_simulator.healing import Healing
from tests.verification.node_simulator.members import ChangingCluster
from tests.verification.node_simulator.running import ENDED, simulate, watch
from tests.verification.progress.completions import BASICS, CHANGES
from tests.verification.progress.excuses import Excuse

FAULTS_SECONDS = 3.0
SITUATIONS = (
    "joint configuration",
    "snapshot transfer",
    "one-way cut",
    "move",
    "slow disk",
    "full disk",
    "member outrun by the writes",
)
"""What a long search must reach."""
COMPLETES = (*BASICS, CHANGES)

BOUND_SECONDS = 30.0
"""The time after healing within which the last round must end: 25 maximum election timeouts."""
STALL_SECONDS = 17 * 1.2
"""How long a slow leader that was not healed may lead without committing."""
ROUNDS = 3
ROUND_SECONDS = 0.8
"""The shortest round. `ROUNDS` of them outlast a leader that has just lost its quorum."""
REQUEST_SECONDS = 2.4

BANDWIDTHS = (4_000, 4_000, 8_000, 100_000)
"""Bytes a second on each link. Writes and heartbeats take about 1,500, and a snapshot 12,000."""
WRITES_A_SECOND = 8
TOO_LITTLE = (0, 1_000, 4_000)
"""Values of `retained_bytes` that may not cover one transfer. The writes take 1,200 a second."""
ENOUGH = (64 << 10, 1 << 20)
"""Values that cover all the writes of a run."""
SHORT_HISTORY = {"node.kv.history.HISTORY_BYTES": 3_000, "node.kv.history._PART_BYTES": 1_000}


def run(seed: int, clock: Clock) -> Counter[str]:
    """Run *seed*, like `running.run`. This replaces the sockets of this process for good."""
    gc.disable()  # it would let killed nodes clean up
    with small_limits(SHORT_HISTORY):
        return simulate(_run, seed, clock)


def draw_settings(chance: Random) -> NodeSettings:
    """Return the default election timeouts, with frequent snapshots and small batches."""
    limits = Limits(
        entries_per_append=4,
        bytes_per_append=300,
        appends_in_flight=chance.choice([1, 8]),
        bytes_in_flight=600,
        catch_up_entries=16,
        catch_up_bytes=600,
        trailing_entries=chance.choice([0, 2]),
        promotion_lag=chance.choice([4, 1_000]),
        retained_bytes=chance.choice(TOO_LITTLE if chance.random() < 0.3 else ENOUGH),
    )
    return NodeSettings(
        heartbeat=0.2,
        lease_reads=chance.random() < 0.5,
        limits=limits,
        snapshot_entries=chance.choice([3, 6]),
        verify_interval=5.0,
        link_idle=2.0,
        link_dead=5.0,
        dial_timeout=1.0,
        join_patience=2.0,
        stop_timeout=1.0,
    )


async def _run(folder: Path, chance: Random) -> Counter[str]:
    await fix_order()
    names = [f"n{number}" for number in range(1, chance.choice([3, 3, 3, 4, 5]) + 1)]
    cluster = ChangingCluster(
        names, draw_settings(chance), folder, chance, bandwidth=chance.choice(BANDWIDTHS)
    )
    ENDED.append(cluster)
    async with asyncio.TaskGroup() as tasks:
        background = [tasks.create_task(watch(cluster))]
        await asyncio.gather(*map(cluster.start, names))
        await fill(cluster, 12)
        background.append(tasks.create_task(write_on(cluster, WRITES_A_SECOND)))
        await _disturb(cluster, chance)
        healing = Healing(cluster, chance)
        healing.begin()
        situations = set(_situations(cluster))
        background.append(tasks.create_task(healing.go_on()))
        background.append(tasks.create_task(_note_transfers(cluster, situations)))
        await require_progress(cluster, healing, situations)
        for task in background:
            task.cancel()
    return cluster.watcher.counts + Counter(situations)


async def fill(cluster: ChangingCluster, count: int) -> None:
    """Store *count* large values, so that a snapshot takes seconds to send."""

    async def store_values(store: RaftStore) -> None:
        for number in range(count):
            await store.set(f"large/{number}", bytes(600), timeout=BOUND_SECONDS)

    await cluster.ask("n1", lambda store: store.leader_known())
    await cluster.ask(cluster.leader(), store_values)


async def write_on(cluster: ChangingCluster, rate: float) -> None:
    """Write *rate* times a second, however long each write takes."""

    async def write(leader: str) -> None:
        with suppress(Gone, HuffleraftError):
            await cluster.ask(leader, lambda store: store.set("steady", b"1", timeout=1.0))

    async with asyncio.TaskGroup() as tasks:
        while True:
            await asyncio.sleep(1 / rate)
            if (leader := cluster.leader()) is not None:
                tasks.create_task(write(leader))


async def _disturb(cluster: ChangingCluster, chance: Random) -> None:
    """Inject faults and change the members, and stop abruptly, so that the last faults stay."""

    async def change() -> None:
        for _ in range(chance.randint(0, 3)):
            await asyncio.sleep(chance.uniform(0, FAULTS_SECONDS / 2))
            kind = chance.choice([cluster.add, cluster.remove, cluster.move])
            running.append(tasks.create_task(kind()))

    if chance.random() < 0.6:
        cluster.kill(chance.choice(list(cluster.nodes)))  # it will probably need a snapshot
    end = cluster.became_joint if chance.random() < 0.6 else asyncio.Event()
    async with asyncio.TaskGroup() as tasks:
        faults = Faults(cluster, chance).go_on(cluster.loop.now + FAULTS_SECONDS)
        running = [tasks.create_task(faults), tasks.create_task(change())]
        with suppress(TimeoutError):
            await asyncio.wait_for(end.wait(), FAULTS_SECONDS)
            await asyncio.sleep(chance.uniform(0, 0.02))
        for task in running:
            task.cancel()


def _situations(cluster: ChangingCluster) -> list[str]:
    """Return what is special about the cluster at this moment."""
    members, cuts = cluster.committed.members, cluster.hub.cuts
    known = [(name, cluster.configuration_of(name)) for name in members]
    found = {
        "joint configuration": any(one.is_joint for _, one in known),
        "move": any(
            cluster.addresses[name] != at for _, one in known for name, at in one.addresses
        ),
        "one-way cut": any(one != other and (other, one) not in cuts for one, other in cuts),
        "slow disk": any(
            node.runs and node.disk.slowness > QUICK for node in cluster.nodes.values()
        ),
        "full disk": any(node.runs and node.disk.is_full for node in cluster.nodes.values()),
    }
    return [name for name, holds in found.items() if holds]


async def _note_transfers(cluster: ChangingCluster, situations: set[str]) -> None:
    await cluster.moments.next("restore")
    situations.add("snapshot transfer")


async def require_progress(
    cluster: ChangingCluster, healing: Healing, situations: set[str]
) -> None:
    """Require `ROUNDS` good rounds in a row by the deadline."""
    passed, problem = 0, "the rounds took too long"
    slow_until, committed, committed_when = 0.0, cluster.committed_at, 0.0
    for number in itertools.count():
        since, pause = healing.since, asyncio.create_task(asyncio.sleep(ROUND_SECONDS))
        found = await _round(cluster, healing, number)
        if excused := found.keys() & _reported(cluster):
            cluster.watcher.excuse(Excuse.OUTRUN_MEMBER)
            situations.add("member outrun by the writes")
        found = "; ".join(why for name, why in found.items() if name not in excused)
        await pause
        passed = 0 if found or healing.since != since else passed + 1
        problem = found or problem
        now = cluster.loop.now
        if cluster.committed_at > committed:
            committed, committed_when = cluster.committed_at, now
        if now > healing.since + BOUND_SECONDS and healing.has_slow_sender():
            healing.stop_leader()
            passed = 0
        elif healing.has_slow_leader():
            if committed_when > healing.since + BOUND_SECONDS:
                healing.stop_leader()
                passed = 0
            slow_until = min(now, max(healing.since, committed_when) + STALL_SECONDS)
        if now > max(healing.since, slow_until) + BOUND_SECONDS:
            raise InvariantViolation("QuorumMakesProgress", f"{problem}\n{healing}\n{cluster}")
        if now > healing.since + BOUND_SECONDS:
            cluster.watcher.excuse(Excuse.WAITING_LEADER)
        if passed == ROUNDS:
            return


async def _round(cluster: ChangingCluster, healing: Healing, number: int) -> dict[str, str]:
    """Return what is wrong with each required member that does not serve."""
    leader, committed = cluster.leader(), cluster.committed_at
    if leader is None:
        return {"": "there is no leader"}

    async def serve(store: RaftStore) -> int:
        key = f"{store.node_id}/{number}"
        await store.set(key, b"", timeout=REQUEST_SECONDS)
        found = await store.get(key, timeout=REQUEST_SECONDS)
        require(bool(found), "ReadIsNew", "{} is missing", key)
        return store._node.applied

    async def check(name: str) -> str:
        try:
            async with asyncio.timeout(2 * REQUEST_SECONDS):  # a paused node has no timeouts
                applied = await cluster.ask(name, serve)
        except (Gone, HuffleraftError, TimeoutError) as error:
            return f"{name} does not serve: {error!r}"
        return "" if applied >= committed else f"{name} has applied {applied} of {committed}"

    required = [
        name
        for name in cluster.configuration_of(leader).members
        if name == leader
        or (
            (name in healing.healed or (healing.is_well(name) and cluster.can_meet(name, leader)))
            and cluster.hub.works(name, leader)
        )
    ]
    if set(cluster.configuration_of(leader).members).intersection(healing.healed) - set(required):
        cluster.watcher.excuse(Excuse.UNREACHED_MEMBER)
    results = await asyncio.gather(*map(check, required))
    return {name: why for name, why in zip(required, results, strict=True) if why}


def _reported(cluster: ChangingCluster) -> set[str]:
    """Return the members that the leader reports as outrun, if it retains too little."""
    leader = cluster.leader()
    store = cluster.nodes[leader].store if leader is not None else None
    if store is None or store.server.limits.retained_bytes not in TOO_LITTLE:
        return set()
    return {name for name, why in store._node.report.obstacles.items() if "--retained-mib" in why}
