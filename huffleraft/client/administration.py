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
    operation: Operation, change: wire.Join | wire.MemberChange, seconds_each: float = math.inf
) -> Steps[MembersChanged]:
    """Ask the cluster to take the next step of *change*. See `Operation.administer`.

    A `Join` is short for a change that adds one node. A node's certificate permits only that form.
    """
    request = Request("POST", wire.MEMBERS, body=msgspec.json.encode(change))
    response = yield from operation.administer(request, seconds_each=seconds_each)
    decode = _decode_joined if isinstance(change, wire.Join) else _decode_changed
    document = operation.decoded(response, lambda one: _check_status(one, decode(one.body)))
    return to_members_changed(document, operation.attempts)


def _decode_changed(body: bytes) -> wire.MembersChanged:
    return msgspec.json.decode(body, type=wire.MembersChanged)


def _decode_joined(body: bytes) -> wire.MembersChanged:
    joined = msgspec.json.decode(body, type=wire.Joined)
    return wire.MembersChanged(
        members=(joined,), removed=(), index=joined.index, retry_after_ms=joined.retry_after_ms
    )


def _check_status(response: Response, document: wire.MembersChanged) -> wire.MembersChanged:
    """Return *document*, if it agrees with the HTTP status on whether the change is complete."""
    if (response.attempt.status == 200) is not (document.retry_after_ms is None):
        raise ValueError(
            f"status {response.attempt.status} and {response.body!r} contradict each other"
        )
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
