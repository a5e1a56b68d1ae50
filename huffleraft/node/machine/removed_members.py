"""The row in which the state machine records removed members and the cluster version.

A node id must never be reused (obligation O6 in docs/embed/core.md). That could happen in
two ways: a node that was removed while it was down may come back, or an operator may give a new
node the id of a removed node. A configuration lists only the current members, so it cannot reveal
either case. Whenever the state machine applies a configuration, it therefore records the ids that
were removed.

The ids are stored in an ordinary row, which is flushed, hashed and included in snapshots like any
other row. The row's key is the empty string, which clients cannot use.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from huffleraft.core.configuration import Configuration
from huffleraft.core.types import LogIndex, NodeId
from huffleraft.node.machine.format import Format, Positive, Record, encode
from huffleraft.node.ports import Row

MEMBERS_KEY: Final = ""
"""The key of the row that records the members. It is empty, so no client key can equal it."""

_Id = Annotated[str, msgspec.Meta(min_length=1)]


class Members(Record, frozen=True, tag="r"):
    """The ids of the current members and of the removed members, each in sorted order.

    The current members are those of the last applied configuration.
    """

    members: tuple[_Id, ...] = ()
    removed: tuple[_Id, ...] = ()


class MembersAtLevel(Members, frozen=True, tag="l"):
    """The form of the members row from cluster version 2 on, which also stores that version.

    See `huffleraft.node.codec.levels`.
    """

    level: Positive = 2


class MembersOfMachine(MembersAtLevel, frozen=True, tag="m"):
    """The form of the members row for a replicated class, which also stores the class name."""

    machine: str = ""


AnyMembers: TypeAlias = Members | MembersAtLevel | MembersOfMachine

_FORMAT: Format[AnyMembers] = Format("record of members", AnyMembers)


def members_in(row: Row | None) -> AnyMembers:
    """Decode the members row. If *row* is None (no configuration applied), return no members."""
    return Members() if row is None else _FORMAT.decode(row.value)


def level_in(row: Row | None) -> int:
    """Return the cluster version that is recorded in the members row."""
    members = members_in(row)
    return members.level if isinstance(members, MembersAtLevel) else 1


def updated(current: Row | None, configuration: Configuration, index: LogIndex) -> Row:
    """Return the members row that results from applying *configuration* at *index*.

    A voter in the old half of a joint configuration still counts as a member.
    """
    before, members = members_in(current), configuration.members
    removed = tuple(sorted({*before.members, *before.removed}.difference(members)))
    version, level = 1 if current is None else current.version + 1, configuration.level
    now: AnyMembers = Members(members, removed)
    if configuration.machine:
        now = MembersOfMachine(members, removed, level, configuration.machine)
    elif level > 1:
        now = MembersAtLevel(members, removed, level)
    return Row(encode(now), version, index)


def removed_members(row: Row | None) -> frozenset[NodeId]:
    """Return the ids of the removed members that are recorded in the members row."""
    return frozenset(members_in(row).removed)


def machine_in(row: Row | None) -> str:
    """Return the class name that is stored in the members row, or "" for a key-value store."""
    members = members_in(row)
    return members.machine if isinstance(members, MembersOfMachine) else ""
