"""The faults `clock-jump` and `restart-in-the-past`, which break leases, locks and timestamps."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from random import Random
from typing import Final

from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.faults import ClockJump, Cut, Kill, Pause, isolation
from jepsen_lite.nemeses.inject import ActiveFault
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.obstacles import series_kind
from jepsen_lite.nemeses.series import Series
from jepsen_lite.nemeses.table import Need
from jepsen_lite.nemeses.tracks import spare
from jepsen_lite.outcome.gaps import Gap, GapCode

NAME: Final = "clock-jump"

SMALL: Final = (0.1, 5.0)
MEDIUM: Final = (5.0, 600.0)
LARGE: Final = (600.0, 7200.0)
"""The sizes of jumps, in seconds."""

READING_SECONDS: Final = 2.0
"""How much longer the last jump of a turn may last, if no server has read a changed clock yet."""


async def jump_clocks(series: Series) -> None:
    """Move clocks while the leader is isolated, and then in a connected cluster.

    The failovers come first, because a system that has noticed a jump may rightly refuse one.
    """
    earlier = series.journal.closed
    if has_jumped_forwards(earlier) and unnoticed_jumps(earlier):  # A whole turn was in vain.
        await _disagree(series)
        return
    can_cut = getattr(series.cluster.proxy, "cannot_cut", None) is None
    if can_cut and series.observer.expects_failover and spare(len(series.nodes)):
        await series.await_leader()
        steps = [_outlive_lease] * len(series.nodes)
        if series.cluster.leader() is not None:
            steps = [_outlive_lease, *[_wake_in_the_past] * 3]
        for step in steps:
            if await step(series) is False:
                break
        await _end_lease_early(series)
    await _repeat_time(series)
    await _jump_about(series)
    await _disagree(series)


async def restart_in_the_past(series: Series) -> None:
    """Restart all nodes at a time at which they served, as a reboot with a wrong clock may.

    If the start takes up most of that time, try again from so much earlier.
    """
    startup = await _serve_in_the_past(series, series.seconds)
    if startup and startup > series.seconds / 2 and not unnoticed_jumps(series.journal.closed):
        await _serve_in_the_past(series, series.seconds + startup)


async def _serve_in_the_past(series: Series, seconds: float) -> float | None:
    """Restart all nodes *seconds* earlier. Return how long they took to serve, unless one exited.

    A careful node refuses to start then, so no exit counts until the clocks are right again.
    """
    cluster, nodes = series.cluster, series.nodes

    def has_exited() -> bool:
        return len(cluster.running()) < len(nodes)

    await series.hold(1)
    fault = ClockJump(tuple((node, -round(seconds, 3)) for node in nodes))
    cluster.may_exit = True
    try:
        async with series.fault(NAME, fault, nodes) as jump:
            await _await_reading(series, jump)  # Only the present processes are watched.
            async with series.fault(series.kind, Kill(nodes)):
                pass
            await series.service(unless=has_exited)
            startup = (cluster.now() - jump.record.begin_ns) / 1e9
            if was_refused := await cluster.until(has_exited, series.seconds):
                await cluster.kill(nodes)  # The others may be about to exit too.
    finally:
        cluster.may_exit = False
        await cluster.restart(nodes)
    await series.recovery()
    return None if was_refused else startup


async def _repeat_time(series: Series) -> None:
    """Set all clocks back to a time at which they served. Larger jumps land before the run."""
    await series.hold(1 / 2)
    offset = -round(series.seconds / 2, 3)
    await _jump(series, ClockJump(tuple((node, offset) for node in series.nodes)), 1 / 2)


async def _jump_about(series: Series) -> None:
    """Jump by each size in each direction, on the leader, on one node or on several.

    A lock expires early only if the clock of the node that keeps it jumps while it is held. So the
    large jump forwards is repeated, and hits every node.
    """
    rng, nodes = series.rng, series.nodes
    jumps = [(size, sign) for size in (SMALL, MEDIUM, LARGE) for sign in (1, -1)]
    for size, sign in rng.sample(jumps, len(jumps)):
        several = rng.sample(nodes, rng.randint(1, len(nodes)))
        chosen = rng.choice(([await series.leader()], [rng.choice(nodes)], several))
        await _jump(series, _draw(rng, chosen, size, sign), 1 / 4)
    for _ in range(4):
        await series.acknowledgement()
        await _jump(series, _draw(rng, nodes, LARGE, 1), 1 / 12)


async def _disagree(series: Series) -> None:
    """Set every other clock forward and the rest back, until a server has read one."""
    rng, nodes = series.rng, series.nodes
    jumps = [_draw(rng, [node], MEDIUM, (-1) ** index) for index, node in enumerate(nodes)]
    fault = ClockJump(tuple(one.seconds[0] for one in jumps))
    async with series.fault(NAME, fault, nodes) as active:
        await series.hold(1 / 2)
        await _await_reading(series, active)
    await series.recovery()


async def _jump(series: Series, fault: ClockJump, share: float) -> None:
    async with series.fault(NAME, fault, [node for node, _ in fault.seconds]):
        await series.hold(share)
    await series.hold(1 / 12)


async def _outlive_lease(series: Series) -> bool | None:
    """Isolate the leader and set its clock back. Return whether another node took over."""
    leader = await series.leader()
    async with _isolated(series, leader, _backwards(series, leader)) as cut:
        has_failed_over = await _await_successor(series, cut)
    await _recover(series)
    return has_failed_over


async def _wake_in_the_past(series: Series) -> bool | None:
    """Do the same to a paused leader, and resume it once another node has taken over.

    Many leaders step down by their monotonic clock at about the time when a successor is elected,
    which hides a wrong lease. One that was paused first has not missed a response yet.
    """
    leader = await series.leader()
    async with AsyncExitStack() as awake:
        async with series.fault("pause-leader", Pause((leader,))) as paused:
            await awake.enter_async_context(_isolated(series, leader, _backwards(series, leader)))
            has_failed_over = await _await_successor(series, paused)
        await series.hold(1 / 3)
    await _recover(series)
    return has_failed_over


async def _await_successor(series: Series, active: ActiveFault) -> bool | None:
    """Wait until another node has accepted writes, and clients have sent requests since."""
    if has_failed_over := await series.failover(active, must_serve=True):
        await series.observer.service(series.seconds, besides=active.record.target)
    await series.hold(1 / 3)
    return has_failed_over


async def _recover(series: Series) -> None:
    await series.recovery()
    await series.hold(1 / 6)


def _backwards(series: Series, node: str) -> ClockJump:
    return _draw(series.rng, [node], LARGE, -1)


async def _end_lease_early(series: Series) -> None:
    """Isolate the leader, and set the other clocks forward. Only a quick failover matters."""
    leader = await series.leader()
    others = [node for node in series.nodes if node != leader]
    async with _isolated(series, leader, _draw(series.rng, others, LARGE, 1)) as cut:
        await series.observer.service(series.seconds, besides=(leader,))
        await series.observer.watch(cut, series.seconds / 3)
    await _recover(series)


@asynccontextmanager
async def _isolated(series: Series, leader: str, jump: ClockJump) -> AsyncIterator[ActiveFault]:
    """Isolate *leader* and apply *jump* during the block. Yield the isolation.

    The cut comes first, because a lease that is renewed after the jump has the right length again.
    """
    name = "isolate-leader" if series.cluster.names_leader else "isolate-one"
    async with (
        series.fault(name, Cut(isolation(leader, series.nodes)), (leader,)) as cut,
        series.fault(NAME, jump, [node for node, _ in jump.seconds]),
    ):
        yield cut


async def _await_reading(series: Series, active: ActiveFault) -> None:
    change = active.clock_change
    assert change is not None, "the fault is a clock jump"
    await series.cluster.until(lambda: not change.is_watching(), READING_SECONDS)


def _draw(rng: Random, nodes: Collection[str], size: tuple[float, float], sign: int) -> ClockJump:
    """Return a jump of its own for each node. Each order of magnitude is equally likely."""
    least, most = size
    offsets = ((node, sign * least * (most / least) ** rng.random()) for node in sorted(nodes))
    return ClockJump(tuple((node, round(offset, 3)) for node, offset in offsets))


def has_jumped_forwards(faults: Sequence[FaultRecord]) -> bool:
    """Return whether one of *faults* has set a clock ahead, as each turn of `clock-jump` does."""
    changes = (record.fault.clock_offsets for record in faults if record.fault)
    return any(offset > 0 for offsets in changes for offset in offsets.values())


def unnoticed_jumps(faults: Sequence[FaultRecord]) -> Gap | None:
    """Return why clocks were not tested, if they jumped but no server noticed.

    The last jump decides, because the last one of a turn hits every node.
    """
    jumps = [record for record in faults if record.fault and record.fault.clock_offsets]
    if not jumps or any(jump.did_bite for jump in jumps):
        return None
    effect = jumps[-1].bit
    return effect.gap or Gap(GapCode.OUT_OF_REACH, NAME, effect.description or "")


def with_unread_jumps(unbitten: tuple[str, ...], faults: Sequence[FaultRecord]) -> tuple[str, ...]:
    """Add this fault to *unbitten*, unless a jump had an effect. Its cuts do not count."""
    if any(one.did_bite for one in faults if one.kind == NAME):
        return unbitten
    return tuple(sorted({*unbitten, NAME}))


CLOCK_JUMP: Final = series_kind(NAME, jump_clocks)
RESTART_IN_THE_PAST: Final = series_kind("restart-in-the-past", restart_in_the_past)
"""This is not a step of `clock-jump`, which also suits a system that keeps its data in memory."""


def changes_clocks(kinds: Collection[Kind]) -> bool:
    """Return whether the nodes need clocks of their own for one of *kinds*."""
    return any(row.kind in kinds for row in BUILT_IN if Need.CLOCKS in row.needs)
