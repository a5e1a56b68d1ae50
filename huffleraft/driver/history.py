"""Which leaderships have written a log, and how far it is committed. O6; decision 29

In Raft, a term and an index identify an entry and all before it. That stops being true when members
start on older copies, because they elect leaders for terms that have been used. So each leader
draws a random token, and every member keeps a table of the leaderships in its log. The table
outlasts compaction, like the timeline history of PostgreSQL.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto
from typing import Final, NamedTuple, TypeAlias

from huffleraft.core import EntryId, LogIndex, Term
from huffleraft.driver.loss import conflict

LEADERSHIPS_MAX: Final = 128
"""How many leaderships a table holds. It must fit into the handshake of a node."""


@dataclass(frozen=True, slots=True)
class Leadership:
    """The entries from *first_index* up to the next row of the table have *term*.

    The term is 0 if a snapshot came without a table. The term of the next row may then have begun
    earlier. The *token* is 0 if it is unknown.
    """

    term: Term
    first_index: LogIndex
    token: int = 0


Leaderships: TypeAlias = tuple[Leadership, ...]
"""The latest leaderships of a log, in order."""


class Position(NamedTuple):
    """A committed entry, with the token of its leadership, or 0 if that is unknown."""

    term: Term
    token: int
    index: LogIndex  # type: ignore[assignment]  # hides a method of tuples


class Presence(Enum):
    """Whether a history has a position."""

    PRESENT = auto()
    UNKNOWN = auto()
    """The position is beyond the commit index, or older than the table."""
    ABSENT = auto()
    """The history can never have the position, so one of the two went back in time."""


@dataclass(frozen=True, slots=True)
class History:
    """The *leaderships* of a log that is known to be *committed* up to that index."""

    committed: LogIndex = 0
    leaderships: Leaderships = ()

    def position_at(self, index: LogIndex) -> Position | None:
        """Return the position of the entry at *index*, if it is committed and in the table."""
        if index <= self.committed:
            for row in reversed(self.leaderships):
                if row.first_index <= index:
                    return Position(row.term, row.token, index) if row.term else None
        return None

    def judge(self, position: Position) -> Presence:
        """Return whether this history has *position*."""
        term, token, index = position
        if (ours := self.position_at(index)) == position:
            return Presence.PRESENT
        is_reused = reuses_term(self.leaderships, (Leadership(term, index, token),))
        if is_reused or self.conflict_with(EntryId(term, index)):
            return Presence.ABSENT
        return Presence.PRESENT if ours else Presence.UNKNOWN

    def conflict_with(self, entry: EntryId) -> EntryId | None:
        """Return a committed entry that no log can have together with *entry*, if there is one."""
        end = self.committed
        for row in reversed(self.leaderships):
            if row.first_index <= end:
                nearest = EntryId(row.term, min(max(entry.index, row.first_index), end))
                if conflict(entry, nearest):
                    return nearest
                if row.term and row.first_index <= entry.index:
                    break
                end = row.first_index - 1
        return None


NO_HISTORY: Final = History()
"""The history of a member that has stored none."""


def reuses_term(one: Leaderships, other: Leaderships) -> bool:
    """Return whether the tables show two leaders for a term. Uncommitted rows prove that too."""
    tokens = {row.term: row.token for row in other if row.token}
    return any(row.token and tokens.get(row.term, row.token) != row.token for row in one)
