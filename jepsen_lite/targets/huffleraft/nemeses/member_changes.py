"""Perform a single membership change, record it in the journal, and measure its effect."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final, assert_never

import msgspec

from jepsen_lite.machine.proxy import CLIENTS
from jepsen_lite.nemeses.faults import Join, MemberChange, RemoveLeader, Replace, describe_steps
from jepsen_lite.nemeses.journal import FaultEffect, FaultRecord
from jepsen_lite.nemeses.kinds import Kind, fits, may_overlap
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.targets.huffleraft.nemeses.effects import leader_change, was_carried_out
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
    target = () if isinstance(change, Join) else (change.node,)
    begin_ns, old_term = cluster.now(), cluster.term()
    record = FaultRecord(
        id=journal.next_id(),
        kind=kind,
        track=Track.MEMBERS.value,
        target=target,
        nodes=target if isinstance(change, Replace) else (),
        links=(),
        begin_ns=begin_ns,
        undo=describe_steps(change),
        fault=change,
        leader=cluster.leader(),
    )

    def new_leader() -> FaultEffect:
        return leader_change(cluster.samples, since_ns=begin_ns, old_term=old_term, targets=target)

    measured: dict[str, object] = {}
    limit = asyncio.timeout(cluster.slowed(CHANGE_SECONDS))
    journal.begin(record)
    try:
        async with limit:
            await _carry_out(change, members, journal if during_cut else None, measured, new_leader)
    except TimeoutError:
        if not limit.expired():
            raise
    finally:
        effect = msgspec.structs.replace(new_leader(), **measured)
        record = msgspec.structs.replace(
            record,
            end_ns=cluster.now(),
            bit=effect,
            did_bite=was_carried_out(change, effect, during_cut=during_cut),
        )
        journal.end(record)
    return record


async def _carry_out(
    change: MemberChange,
    members: WantedMembers,
    journal: Journal | None,
    measured: dict[str, object],
    new_leader: Callable[[], FaultEffect],
) -> None:
    """Perform all steps of *change*, adding `FaultEffect` fields to *measured* after each step.

    With a *journal*, the removal of a replaced node waits until the journal shows a partition.
    """
    cluster = members.cluster
    match change:
        case Replace(node):
            members.dismiss(node)  # do this first, so that an interrupted change can be completed
            status = await cluster.condemn(node)
            measured["gone"] = {} if status is None else {node: status}
            if journal is not None:
                measured["meanwhile"] = await _cutting_faults(members, journal)
            await _remove(node, members, measured)
            await _join(members, measured)
        case Join():
            await members.back_to_size()
            await _join(members, measured)
        case RemoveLeader(node):
            members.dismiss(node)
            await _remove(node, members, measured)
            measured["gone"] = {node: members.left[node] or 0}
            await cluster.until(lambda: new_leader().new_leader is not None, CHANGE_SECONDS)
            if len(members.wanted) < members.size:
                await _join(members, measured)
        case _:
            assert_never(change)


async def _remove(node: str, members: WantedMembers, measured: dict[str, object]) -> None:
    await members.reach()
    measured |= {"removed": node, "voters": tuple(sorted(members.wanted))}


async def _join(members: WantedMembers, measured: dict[str, object]) -> None:
    node = await members.admit()
    await members.reach()
    measured |= {"joined": node, "voters": tuple(sorted(members.wanted))}


async def _cutting_faults(members: WantedMembers, journal: Journal) -> tuple[str, ...] | None:
    """Wait until some fault cuts a link between two nodes.

    Return the kind of each active fault that cuts such a link, or None on timeout.
    """

    def cuts() -> tuple[str, ...]:
        return tuple(one.kind for one in journal.active if any(CLIENTS not in x for x in one.links))

    await members.cluster.until(lambda: bool(cuts()), CUT_SECONDS)
    return cuts() or None
