"""Inject the faults of a schedule. To the nemesis, the whole schedule is one kind of fault."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import AsyncExitStack, nullcontext

from jepsen_lite.machine.cluster.interface import BaseCluster, ClusterNotReady
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.disk_faults import bring_back
from jepsen_lite.nemeses.faults import MemberChange
from jepsen_lite.nemeses.inject import ActiveFault
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.kinds import AimedFault, Kind
from jepsen_lite.nemeses.messages.lines import MESSAGE
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE, Aim
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.observer import note
from jepsen_lite.nemeses.policy import Policy
from jepsen_lite.nemeses.power_losses import outage
from jepsen_lite.nemeses.schedules.steps import WAITS, Step
from jepsen_lite.nemeses.series import Series
from jepsen_lite.nemeses.stages import apply_change
from jepsen_lite.nemeses.table import Need, Row
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.outcome.gaps import Gap
from jepsen_lite.plan import REPLAY, REPLAY_ONCE
from jepsen_lite.target import Target


class ReplayPolicy(Policy):
    """Does not repeat a schedule for the sake of a fault that had no effect."""

    def is_owed(self, kind: Kind, *, had_effect: bool, attempts: int, is_overdue: bool) -> bool:  # noqa: ARG002
        """Owe only the first turn."""
        return not attempts


class Replay:
    """Plays *steps* on the nodes of *target*, which have the given *names*."""

    play_trial: Callable[[Aim, int, Series], Awaitable[None]]
    """Performs a trial at a message some times. The run sets it if the schedule has one."""

    def __init__(self, steps: Sequence[Step], names: Names, target: Target) -> None:
        self._steps, self._names, self._target = steps, names, target
        self._down: set[str] = set()
        """The nodes that a finished fault has left down."""
        self.seconds = sum((step.at or 0) + step.seconds for step in steps)
        """The most that the schedule takes, without its waits for the system."""
        self.verbs = {step.verb for step in steps} - {*WAITS}
        self._rows = _rows_of(steps)
        between_nodes = _rows_of(step for step in steps if CLIENTS not in step.subject)
        partitions = any("isolate" in row.groups for row in between_nodes)
        self.kind = Kind(
            REPLAY,
            Track.NETWORK if partitions else Track.PROCESSES,
            aim=lambda _view, _rng: None,
            takes=lambda size: size,
            obstacle=self._obstacle,
            series=self._play,
            needs_disks=any(row.needs_disks for row in self._rows),
            needs_fuse=any(Need.FUSE in row.needs for row in self._rows),
        )

    def without_effect(self, records: Iterable[FaultRecord]) -> tuple[str, ...]:
        """Return the sorts of fault in the schedule that had no effect in any of *records*."""
        wanted = {_kind_of(step) for step in self._steps if step.verb not in WAITS}
        return tuple(sorted(wanted - {one.kind for one in records if one.did_bite}))

    def _obstacle(self, cluster: BaseCluster) -> Gap | str | None:
        # The links of clients can be cut even where a kind could not partition the nodes.
        kinds = (row.kind for row in self._rows if row.needs != (Need.CUTS,))
        return next(filter(None, (one.obstacle(cluster) for one in kinds if one.obstacle)), None)

    async def _play(self, series: Series) -> None:
        cluster, ended_ns = series.cluster, series.cluster.now()
        for part in _split(self._steps, lambda step: step.verb == "recover"):
            if part[0].verb == "recover":
                await asyncio.sleep(part.pop(0).seconds - (cluster.now() - ended_ns) / 1e9)
                await series.gate.before_fault()
            loses_power = any(Need.DISKS in row.needs for row in _rows_of(part))
            async with outage(series) if loses_power else nullcontext():
                await series.await_leader()
                await series.acknowledgement()
                try:
                    for group in _split(part, lambda step: step.at is None):
                        await self.play_group(group, series)
                finally:
                    await cluster.restart(sorted(self._down))
                    self._down.clear()
                ended_ns = cluster.now()
                for node in sorted(cluster.damaged):
                    await bring_back(series, node)
            await series.recovery()
        await asyncio.sleep(REPLAY_ONCE)  # Clients read what the last fault has left.

    async def play_group(self, group: Sequence[Step], series: Series) -> None:
        """Play a step, and those that start `at` some time after it."""
        if group[0].verb == MESSAGE:
            await self.play_trial(*group[0].trial(self._names), series)
            return
        now = asyncio.get_running_loop().time
        origin = now()
        waits: dict[int, asyncio.Task[object] | None] = {}
        async with AsyncExitStack() as everything:
            stacks = [await everything.enter_async_context(AsyncExitStack()) for _ in group]
            for time, index in _events(group):
                if (left := origin + time - now()) > 0:
                    await asyncio.sleep(left)
                if index not in waits:
                    waits[index] = await self.begin(group[index], series, stacks[index])
                    if "after" in group[index].options:
                        origin = now() - time
                    continue
                if (waiting := waits[index]) is not None:
                    await waiting
                    origin = now() - time
                await stacks[index].aclose()

    async def aim(self, step: Step, series: Series) -> tuple[AimedFault, tuple[str, ...]]:
        """Return the fault that *step* stands for now, and the nodes that it keeps down."""
        cluster, names = series.cluster, self._names
        names.follow(cluster.leader())
        is_unknown = names.lacks_leader_for(step.subject)
        if is_unknown and not await cluster.has_leader(self._target.recovery_seconds):
            raise ClusterNotReady(f"leader() named no node, so {step.subject} is unknown")
        names.set_members(cluster.targets())
        names.follow(cluster.leader())
        try:
            return step.aim(names, series.rng), step.kept_down(names)
        except ValueError as error:
            raise ClusterNotReady(
                f"{step.verb} does not suit the present leader: {error}"
            ) from None

    async def change_members(self, step: Step, series: Series) -> None:
        """Perform the membership change *step*."""
        change = (await self.aim(step, series))[0].fault
        assert isinstance(change, MemberChange), "only these steps change the members"
        await apply_change(change, step.verb, series)

    async def begin(
        self, step: Step, series: Series, stack: AsyncExitStack
    ) -> asyncio.Task[object] | None:
        """Keep a fault active until *stack* is closed. Return the wait for its `until`, if any."""
        if step.verb == "wait":
            return None
        if step.action.track is Track.MEMBERS:
            await self.change_members(step, series)
            return None
        aimed, kept = await self.aim(step, series)
        cluster, fault, name = series.cluster, aimed.fault, step.options.get("name")
        assert not isinstance(fault, MemberChange), "those steps were handled above"
        down = self._down.difference(cluster.running()).intersection(fault.stopped_nodes)
        self._down.update(kept)
        active = await stack.enter_async_context(
            series.fault(
                _kind_of(step),
                fault,
                aimed.target,
                still_down=down,
                keep_down=kept,
                custom=self._target.extra_faults()[name] if name else None,
                only_reads="requests" in step.options,
            )
        )
        if "after" in step.options and await series.election(active) is None:
            note(active, failover=False)
        if (until := step.options.get("until")) is None:
            return None
        waiting = asyncio.create_task(_await_event(until, active, series))
        stack.callback(waiting.cancel)
        return waiting


async def _await_event(until: str, active: ActiveFault, series: Series) -> None:
    if until == "failover":
        await series.failover(active, must_serve=True)
    elif active.record.nodes and not series.observer.can_spare(active.record.nodes):
        await series.observer.service(series.seconds)
    else:
        await series.service()


def _rows_of(steps: Iterable[Step]) -> list[Row]:
    """Return the rows that say what *steps* need."""
    names = {step.similar_kind for step in steps if step.verb not in WAITS}
    return [row for row in BUILT_IN if row.name in names]


def _kind_of(step: Step) -> str:
    return EVERY_MESSAGE if step.verb == MESSAGE else step.options.get("name", step.verb)


def _split(steps: Iterable[Step], starts_part: Callable[[Step], bool]) -> list[list[Step]]:
    parts: list[list[Step]] = []
    for step in steps:
        if not parts or starts_part(step):
            parts.append([])
        parts[-1].append(step)
    return parts


def _events(group: Sequence[Step]) -> list[tuple[float, int]]:
    """Return the time and the step's index for each start and each end, in order.

    At equal times, earlier faults end first, from the innermost one.
    """
    events = []
    for index, step in enumerate(group):
        begin = round(step.at or 0, 6)
        end = round(begin + step.seconds, 6)
        events += [(begin, index, index), (end, -1 - index if end > begin else index, index)]
    return [(time, index) for time, _, index in sorted(events)]
