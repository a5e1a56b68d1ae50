"""Play a schedule under the workload `mixed`, whose members change while other faults go on."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import AsyncExitStack
from dataclasses import replace

from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.nemeses.faults import MemberChange
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.policy import ATTEMPTS
from jepsen_lite.nemeses.schedules.playing import Replay
from jepsen_lite.nemeses.schedules.reading import JOINING_MAX, read_schedule
from jepsen_lite.nemeses.schedules.steps import WAITS, Step
from jepsen_lite.nemeses.series import Series
from jepsen_lite.target import Target
from jepsen_lite.targets.huffleraft.nemeses.member_changes import CHANGE_SECONDS, change_members
from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers


def names_of(size: int) -> Names:
    """Return the names of a new cluster of *size* nodes."""
    return Names({f"n{number}": "" for number in range(1, size + 1)}, has_leader=True)


class RaftReplay(Replay):
    """Plays the schedule in *path* on *size* nodes. The constructor raises `InvalidPlan`."""

    members: WantedMembers
    """The run sets this once its cluster has started."""

    def __init__(self, path: str, size: int) -> None:
        target, names = Target(), names_of(size)
        steps = read_schedule(path, names_of(size), target, is_mixed=True)
        names.size_max = size + JOINING_MAX
        super().__init__(steps, names, target)
        self.needs = tuple(dict.fromkeys(_kind(step) for step in steps if step.verb not in WAITS))
        """The kinds of fault that a run must be able to inject, to play this schedule."""
        self.kind = replace(self.kind, obstacle=None)
        self._changing = asyncio.Lock()

    async def play_group(self, group: Sequence[Step], series: Series) -> None:
        """Play *group*, and wait for the membership changes that it has started."""
        try:
            async with asyncio.TaskGroup() as self._changes:
                await super().play_group(group, series)
        except ExceptionGroup as failures:
            raise failures.exceptions[0] from None

    async def begin(
        self, step: Step, series: Series, stack: AsyncExitStack
    ) -> asyncio.Task[object] | None:
        """Begin *step*. Retry a transfer to any node, because a healthy cluster may abort one."""
        if step.verb != "transfer-leader" or step.options:
            return await super().begin(step, series, stack)
        for _ in range(ATTEMPTS):
            await series.await_leader()
            async with AsyncExitStack() as attempt:
                await super().begin(step, series, attempt)
            if series.records[-1].did_bite:
                break
        return None

    async def change_members(self, step: Step, series: Series) -> None:
        """Only start the change, because it may not finish until another fault has ended."""
        self._changes.create_task(self._change(step, series))

    async def _change(self, step: Step, series: Series) -> None:
        async with self._changing:
            if not await self.members.catch_up(CHANGE_SECONDS):
                raise ClusterNotReady(f"the membership change before {step.verb} did not finish")
            await series.await_leader()
            change = (await self.aim(step, series))[0].fault
            assert isinstance(change, MemberChange), "only these steps change the members"
            record = await change_members(
                change, self.members, series.journal, kind=step.verb, during_cut=False
            )
            series.records.append(record)


def _kind(step: Step) -> str:
    if step.verb == "cut" and CLIENTS in step.subject:
        return "cut-clients"
    return step.similar_kind
