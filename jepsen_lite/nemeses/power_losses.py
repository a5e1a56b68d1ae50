"""The kinds of power loss. By default they are alone, so that a failure has only one cause."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Iterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster, ClusterNotReady
from jepsen_lite.machine.cluster.process import LOG_LINES
from jepsen_lite.machine.disks.values import LOSE_ALL
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.faults import Cut, Kill, PowerLoss, halves
from jepsen_lite.nemeses.gate import RequestsFail, WorkUnfinished
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.obstacles import series_kind
from jepsen_lite.nemeses.series import Series
from jepsen_lite.nemeses.tracks import majority, spare
from jepsen_lite.outcome.gaps import Gap, GapCode

SYNCS_MAX: Final = 3
"""The most syncs that a disk completes before it holds the later ones, unless a write has more."""

STARTUP_SYNCS_MAX: Final = 8
"""The same during a restart, if the syncs of a start could not be counted."""

SWEEP_SECONDS: Final = 12.0
"""How long one turn may add power losses for the syncs at which none has aimed yet."""

RESTARTING: Final = "power-loss-restarting"

PORT_IN_USE: Final = "address already in use"
"""A real power loss frees all ports. Ours does not, so this error says nothing about the disk."""


class NoRecoveryFromPowerLoss(ClusterNotReady):
    """A healthy system did not come back after the power loss whose ID is *fault*."""

    def __init__(self, fault: int, problem: str) -> None:
        super().__init__(problem)
        self.fault = fault


@asynccontextmanager
async def outage(series: Series) -> AsyncIterator[None]:
    """Require the system to be healthy before the block, which cuts the power, and after it.

    Raise `NoRecoveryFromPowerLoss` if only the power loss can explain why it is not, and otherwise
    `ClusterNotReady`. Require nothing if other faults may be active.
    """
    if not series.expects_health:
        yield
        return
    if problem := await series.gate.readiness():
        raise ClusterNotReady(f"the cluster was not ready before a power loss: {problem}")
    first = len(series.records)
    has_started = False
    try:
        yield
        problem = await _await_health(series)
        has_started = not problem
    finally:
        await series.coverage.stop_watching(has_started=has_started)
    if problem and _has_other_cause(series.cluster):
        raise ClusterNotReady(problem)
    if problem and await _may_be_due_to_tracing(series.cluster):
        raise ClusterNotReady(f"under the tracer, which may be the cause, {problem}")
    if problem:
        losses = [one for one in series.records[first:] if one.bit.losses is not None]
        losses = [one for one in losses if one.did_bite] or losses  # Others came after an exit.
        harmful = [
            one for one in losses if any(not x.is_empty for x in (one.bit.losses or {}).values())
        ]
        raise NoRecoveryFromPowerLoss((harmful or losses)[-1].id, problem)


async def _await_health(series: Series) -> str:
    """Wait until all nodes serve and a write succeeds. Return why they do not, or ""."""
    try:
        if not (problem := await series.gate.readiness()):
            await series.recovery()
    except (WorkUnfinished, RequestsFail):
        raise  # The nodes are back, and the end of the run decides what the failure means.
    except ClusterNotReady as failure:
        return str(failure)
    return problem


def _has_other_cause(cluster: BaseCluster) -> bool:
    """Return whether a disk fault or a busy port may be why *cluster* has not come back."""
    down = {node: one for node, one in cluster.nodes.items() if node not in cluster.running()}
    if cluster.damaged.intersection(down or cluster.nodes):
        return True
    last_lines = (
        line for one in down.values() for line in one.last_lines().splitlines()[-LOG_LINES:]
    )
    return any(PORT_IN_USE in line.lower() for line in last_lines)


async def _may_be_due_to_tracing(cluster: BaseCluster) -> bool:
    """Return whether traced nodes may only be slow, or may have exited over a refused call."""
    if cluster.disks is None or not cluster.disks.is_traced:
        return False
    counts, down = await cluster.disks.counts(), set(cluster.nodes).difference(cluster.running())
    return all(counts[node].refused for node in down.intersection(counts))


async def _cut_power(
    series: Series,
    nodes: Sequence[str],
    *,
    hold: bool,
    keep_down: Collection[str] = (),
    name: str = "",
) -> tuple[str, ...]:
    """Cut the power right after an acknowledgement, or else *hold* the syncs for a moment first.

    Return the nodes that were hit. A concurrent membership change may have taken some of *nodes*.
    """
    coverage = series.coverage
    if series.expects_health:
        await coverage.measure_write(series.seconds)
    await series.acknowledgement()
    if not series.expects_health:
        nodes = [node for node in nodes if node in series.cluster.running()]
    syncs = _next_syncs(series) if hold else None
    loss = PowerLoss(tuple(sorted(nodes)), _next_seed(series, hold=hold), syncs)
    if nodes:
        async with series.fault(name or series.kind, loss, keep_down=keep_down):
            if series.expects_health and not keep_down and not series.cluster.running():
                await coverage.watch_start()
        if syncs is not None:
            coverage.write.note(syncs, was_reached=bool(series.records[-1].bit.interrupted))
    return loss.nodes


def _next_seed(series: Series, *, hold: bool) -> int:
    """Return the seed that decides what survives.

    Random seeds can all spare the same change, and a short run has few of them. Two kinds
    therefore take everything when they first hold the syncs.
    """
    seed = series.rng.getrandbits(32)
    if not (hold and series.kind in {ALL_NODES.name, MAJORITY.name}):
        return seed
    earlier = (record.fault for record in series.journal.closed if record.kind == series.kind)
    is_done = any(isinstance(fault, PowerLoss) and fault.seed == LOSE_ALL for fault in earlier)
    return seed if is_done else LOSE_ALL


def _next_syncs(series: Series) -> int:
    """Return how many syncs to complete. Counting on from the last power loss tries each number.

    A write may take several syncs, of which only one comes at a dangerous moment.
    """
    if series.expects_health:
        write = series.coverage.write
        choices = max(write.total or 0, SYNCS_MAX + 1)
        first = series.rng.randrange(choices)
        return (write.tried[-1] + 1) % choices if write.tried else first
    held = [
        (one.kind, one.fault.syncs)
        for one in series.journal.closed
        if isinstance(one.fault, PowerLoss) and one.fault.syncs is not None
    ]
    first = series.rng.randint(0, SYNCS_MAX)
    if not held:
        return first
    during_restarts = (
        sum(kind.startswith(RESTARTING) for kind, _ in held) // 2
    )  # Those do not count.
    return (held[0][1] + len(held) - during_restarts) % (SYNCS_MAX + 1)


@asynccontextmanager
async def _returning_late(series: Series, late: tuple[str, ...]) -> AsyncIterator[None]:
    """After the block, let the others accept writes before the nodes *late* are restarted.

    A leader's own copy would otherwise hide what its followers have lost.
    """
    try:
        yield
        if late:
            async with series.fault("late-return", Kill(late), still_down=late):
                await series.service_without(late)
    finally:
        await series.cluster.restart(late)


async def _late_leader(series: Series) -> tuple[str, ...]:
    """Return the leader, if the others can do without it."""
    return await series.late_leader() if series.expects_health else ()


async def _one(series: Series) -> None:
    """Hit the leader, and then the next node in turn."""
    for hold in (True, False):
        async with outage(series):
            node = await series.leader() if hold else series.rng.choice(series.nodes)
            await _cut_power(series, [await series.node_with_data(node)], hold=hold)


async def _majority(series: Series) -> None:
    async with outage(series):
        nodes = series.rng.sample(series.nodes, majority(len(series.nodes)))
        if (due := await series.node_with_data(nodes[0])) not in nodes:
            nodes[0] = due
        await _cut_power(series, nodes, hold=True)


async def _all(series: Series) -> None:
    """Hit all nodes twice, or more if a write has many syncs. Once, the leader returns late."""
    first = series.rng.choice((True, False))
    async with outage(series):
        await _cut_power(series, series.nodes, hold=first)
    async with outage(series):
        late = await _late_leader(series)
        async with _returning_late(series, late):
            await _cut_power(series, series.nodes, hold=not first, keep_down=late)
    # The other kinds try as many syncs as are left out here.
    for _ in _while_cheap(series, series.coverage.write.untried()[SYNCS_MAX:]):
        async with outage(series):
            await _cut_power(series, series.nodes, hold=True)


def _while_cheap(series: Series, syncs: Sequence[int]) -> Iterator[tuple[int, bool]]:
    """Yield each of *syncs* and whether it is the last, until time is up or a node has crashed."""
    cluster = series.cluster
    begin_ns, exits = cluster.now(), len(cluster.unexpected_ends)
    for done, sync in enumerate(syncs):
        each = (cluster.now() - begin_ns) / 1e9 / max(done, 1)
        must_stop = each * (done + 1) >= SWEEP_SECONDS or len(cluster.unexpected_ends) > exits
        yield sync, must_stop or sync == syncs[-1]
        if must_stop:
            return


async def _partitioned(series: Series) -> None:
    """Cut off a minority, and hit the majority that has the only copies of the latest writes.

    The partition heals while the leader is still down.
    """
    async with outage(series), AsyncExitStack() as stack:
        leader = await series.node_with_data(await series.leader())
        late = await _late_leader(series)
        followers = [node for node in series.nodes if node != leader]
        side = tuple(sorted(series.rng.sample(followers, spare(len(series.nodes)))))
        links = halves(side, series.nodes)
        await stack.enter_async_context(_returning_late(series, late))
        async with series.fault("halves", Cut(links, resets=links), side) as partition:
            await series.hold(1 / 4)
            nodes = [node for node in series.nodes if node not in side]
            await _cut_power(series, nodes, hold=series.rng.choice((True, False)), keep_down=late)
        if not partition.record.did_bite:
            reason = "its partition held back no traffic between nodes"
            series.gap = Gap(GapCode.OUT_OF_REACH, series.kind, reason)


async def _restarting_all(series: Series) -> None:
    coverage = series.coverage
    if series.expects_health and coverage.can_measure and coverage.start.total is None:
        async with outage(series):  # An undisturbed start shows how many syncs there are.
            await _cut_power(series, series.nodes, hold=False)
    async with outage(series):
        await _cut_twice(series, series.nodes, series.kind)


async def _restarting_one(series: Series) -> None:
    async with outage(series):
        node = series.rng.choice((await series.leader(), series.rng.choice(series.nodes)))
        await _cut_twice(series, (await series.node_with_data(node),), "power-loss-one")


async def _cut_twice(series: Series, nodes: tuple[str, ...], first: str) -> None:
    """Hit *nodes* with a fault named *first*, and hit them again while they recover."""
    try:
        nodes = await _cut_power(series, nodes, hold=True, keep_down=nodes, name=first)
        if nodes := tuple(node for node in series.nodes if node in nodes):
            await _interrupt_starts(series, nodes)
    finally:
        await series.cluster.restart(nodes)


async def _interrupt_starts(series: Series, nodes: tuple[str, ...]) -> None:
    """Start *nodes* and cut their power, at each untried sync of a start, or at a random one."""
    rng, start = series.rng, series.coverage.start
    seed, untried = rng.getrandbits(32), start.untried()
    most = STARTUP_SYNCS_MAX if start.total is None else max(start.total - 1, 0)
    aims = rng.sample(untried, len(untried)) or [rng.randint(0, most)]
    for number, (sync, is_last) in enumerate(_while_cheap(series, aims)):
        loss = PowerLoss(nodes, seed ^ number, sync)
        keep_down = () if is_last else nodes
        async with series.fault(series.kind, loss, still_down=nodes, keep_down=keep_down):
            pass
        start.note(sync, was_reached=bool(series.records[-1].bit.interrupted))


ONE_NODE: Final = series_kind("power-loss-one", _one)
MAJORITY: Final = series_kind("power-loss-majority", _majority)
ALL_NODES: Final = series_kind("power-loss-all", _all)
PARTITIONED: Final = series_kind("power-loss-partitioned", _partitioned)
WHILE_RESTARTING: Final = series_kind(RESTARTING, _restarting_all)
RESTARTING_ONE: Final = series_kind(f"{RESTARTING}-one", _restarting_one)
RESTARTING_ALL: Final = series_kind(f"{RESTARTING}-all", _restarting_all)


def cuts_all_power(kinds: Collection[Kind], size: int) -> bool:
    """Return whether one of *kinds* makes all of *size* nodes lose power at once."""
    return any(row.kind in kinds for row in BUILT_IN if size <= row.blackout_size)
