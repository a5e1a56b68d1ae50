"""Perform a single membership change, record it in the journal, and measure its effect."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

import msgspec

from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults import MemberChange
from jepsen_lite.nemeses.inject import begin_record
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.kinds import Kind, fits, may_overlap
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.targets.huffleraft.nemeses.effects import leader_change
from jepsen_lite.targets.huffleraft.nemeses.kinds import REPLACE_MEMBER

if TYPE_CHECKING:
    from jepsen_lite.nemeses.journal import Journal
    from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers

CHANGE_SECONDS: Final = 25.0
"""The timeout of a membership change.

If a change times out, the harness completes it later: either along with the next change, or after
all faults have healed.
"""

CUT_SECONDS: Final = 8.0
"""The longest time that a removal is delayed to wait for a network partition to begin.

The delay lets the run test removals while some links are cut.
"""


def can_cut_during_removal(kinds: Sequence[Kind], size: int) -> bool:
    """Return whether one of *kinds* is a partition that may overlap with `replace-member`."""
    partitions = (kind for kind in kinds if kind.track is Track.NETWORK and kind.takes(size))
    return any(
        fits(kind, size) and not kind.alone and may_overlap(kind, REPLACE_MEMBER, size)
        for kind in partitions
    )


async def change_members(
    change: MemberChange,
    members: WantedMembers,
    journal: Journal,
    *,
    kind: str,
    during_cut: bool = True,
) -> FaultRecord:
    """Perform the membership *change*, and return its final journal record.

    If *during_cut* is true, the removal of a replaced node waits for a partition.

    Return when the change completes or times out. If the calling task is cancelled,
    `WantedMembers.finish` completes the change later. Raise `ProxyFailed` if the proxy fails.
    """
    cluster = members.cluster
    record = begin_record(change, cluster, journal, kind, change.leaving)
    target, begin_ns, old_term = record.target, record.begin_ns, cluster.term()

    def new_leader() -> FaultEffect:
        return leader_change(cluster.samples, since_ns=begin_ns, old_term=old_term, targets=target)

    steps = _Steps(members, journal if during_cut else None, new_leader)
    limit = asyncio.timeout(cluster.slowed(CHANGE_SECONDS))
    try:
        async with limit:
            await change.carry_out(steps)
    except TimeoutError:
        if not limit.expired():
            raise
    finally:
        effect = msgspec.structs.replace(new_leader(), **steps.measured)
        record = msgspec.structs.replace(
            record,
            end_ns=cluster.now(),
            bit=effect,
            did_bite=change.was_carried_out(effect, during_cut=during_cut),
        )
        journal.end(record)
    return record


@dataclass
class _Steps:
    """A `Reconfiguration` that adds the fields of `FaultEffect` to *measured* after each step.

    With a *journal*, the removal of a dead node waits until the journal shows a partition.
    """

    members: WantedMembers
    journal: Journal | None
    new_leader: Callable[[], FaultEffect]
    measured: dict[str, object] = field(default_factory=dict)

    async def remove_dead(self, node: str) -> None:
        self.members.dismiss(node)  # do this first, so that an interrupted change can be completed
        status = await self.members.cluster.condemn(node)
        self.measured["gone"] = {} if status is None else {node: status}
        if self.journal is not None:
            self.measured["meanwhile"] = await _cutting_faults(self.members, self.journal)
        await self._reach(removed=node)

    async def remove_leader(self, node: str) -> None:
        self.members.dismiss(node)
        await self._reach(removed=node)
        self.measured["gone"] = {node: self.members.left[node] or 0}
        await self.members.cluster.until(lambda: bool(self.new_leader().new_leader), CHANGE_SECONDS)

    async def shrink(self) -> None:
        await self.members.back_to_size()

    async def add(self, *, only_if_small: bool = False) -> None:
        if not only_if_small or len(self.members.wanted) < self.members.size:
            await self._reach(joined=await self.members.admit())

    async def _reach(self, **change: str) -> None:
        await self.members.reach()
        self.measured.update(change, voters=tuple(sorted(self.members.wanted)))


async def _cutting_faults(members: WantedMembers, journal: Journal) -> tuple[str, ...] | None:
    """Wait until some fault cuts a link between two nodes.

    Return the name of each active fault that cuts such a link, or None on timeout.
    """

    def cuts() -> tuple[str, ...]:
        return tuple(one.name for one in journal.active if any(CLIENTS not in x for x in one.links))

    await members.cluster.until(lambda: bool(cuts()), CUT_SECONDS)
    return cuts() or None
