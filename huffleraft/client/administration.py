"""The documents of administration: what a caller's arguments become, and what a node's reply means.

A client gets these documents over HTTP, and an embedded node gets them from its own service. Both
convert them here, so that their results cannot differ.
"""

from __future__ import annotations

import math
from collections.abc import Sequence

import msgspec

from huffleraft.client.messages import Request, Response
from huffleraft.client.outcomes import Attempt, Joined, MembersChanged, Roster, TakenSnapshot
from huffleraft.client.retries import Operation, Steps
from huffleraft.node import wire
from huffleraft.node.service.values import Member, Newcomer


def build_change(
    add: Sequence[Newcomer | str], promote: Sequence[str], remove: Sequence[str], *, force: bool
) -> wire.MemberChange:
    """Return the change that the arguments of `change_members` describe. A node validates it."""
    newcomers = [Newcomer(one) if isinstance(one, str) else one for one in add]
    joins = tuple(wire.Join(one.address, one.node_id, one.learner) for one in newcomers)
    return wire.MemberChange(joins, tuple(promote), tuple(remove), force)


def request_step(
    operation: Operation, change: wire.MemberChange, seconds_each: float = math.inf
) -> Steps[MembersChanged]:
    """Ask the cluster to take the next step of *change*. See `Operation.administer`."""
    request = Request("POST", wire.MEMBERS, body=msgspec.json.encode(change))
    response = yield from operation.administer(request, seconds_each=seconds_each)
    document = operation.decoded(response, lambda one: _decode_step(one, change))
    return to_members_changed(document, operation.attempts)


def _decode_step(response: Response, change: wire.MemberChange) -> wire.MembersChanged:
    """Decode the response to one step of *change*. Raise ValueError if it cannot be true."""
    document = msgspec.json.decode(response.body, type=wire.MembersChanged)
    if (response.attempt.status == 200) is not (document.retry_after_ms is None):
        raise ValueError(
            f"status {response.attempt.status} and {response.body!r} contradict each other"
        )
    if len(document.members) != len(change.add) + len(change.promote):
        raise ValueError(f"{response.body!r} does not list the members of the request")
    return document


def to_members_changed(
    document: wire.MembersChanged, attempts: tuple[Attempt, ...]
) -> MembersChanged:
    """Return the result of `change_members`."""
    milliseconds = document.retry_after_ms
    return MembersChanged(
        members=tuple(map(_to_member, document.members)),
        removed=document.removed,
        index=document.index,
        retry_after=None if milliseconds is None else milliseconds / 1000,
        attempts=attempts,
    )


def to_joined(changed: MembersChanged) -> Joined:
    """Return the result of `join`, which is a change that adds one node."""
    (member,) = changed.members
    return Joined(
        member=member,
        index=changed.index,
        retry_after=changed.retry_after,
        attempts=changed.attempts,
    )


def to_roster(document: wire.Members, attempts: tuple[Attempt, ...]) -> Roster:
    """Return the result of `members`."""
    return Roster(
        cluster_id=document.cluster_id,
        leader=document.leader,
        index=document.index,
        joint=document.joint,
        level=document.level,
        members=tuple(map(_to_member, document.members)),
        attempts=attempts,
    )


def to_taken_snapshot(document: wire.TakenSnapshot, attempts: tuple[Attempt, ...]) -> TakenSnapshot:
    """Return the result of `take_snapshot`."""
    return TakenSnapshot(**msgspec.structs.asdict(document), attempts=attempts)


def _to_member(member: wire.Member) -> Member:
    return Member(member.id, member.address, member.standing)
