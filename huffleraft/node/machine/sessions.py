"""Client sessions, which prevent a retried write from running twice (§6.3).

A client that gets no response has to retry, without knowing whether its first attempt was applied.
Within a session, each write carries a sequence number. For each session, the state machine stores
the sequence number and the result of the last write that ran.

Sessions do not expire with time. The least recently used session is evicted when there are too many
sessions, or when their saved results are too large. Every node evicts it at the same log entry.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterator, Mapping
from typing import Protocol

from huffleraft.core.types import LogIndex
from huffleraft.node.machine.format import Format, Record, encode
from huffleraft.node.machine.limits import ANSWER_BYTES_MAX, SESSIONS_MAX
from huffleraft.node.ports import SessionRow


class _Owned(Record, frozen=True, tag="o"):
    """The last result of a session that has an owner, stored together with that *owner*."""

    owner: str
    answer: bytes


_OWNED: Format[_Owned] = Format("session's row", _Owned)
# This prefix marks a stored `_Owned`. An ordinary result cannot start with these bytes, because its
# type tag is a number.
_OWNED_PREFIX = encode(_Owned("", b""))[:4]


def kept(answer: bytes, owner: str | None) -> bytes:
    """Encode a session's last result, *answer*, with the session's *owner* if it has one."""
    return answer if owner is None else encode(_Owned(owner, answer))


def answer_and_owner(kept: bytes) -> tuple[bytes, str | None]:
    """Return the last result and the owner that are stored in a session's row."""
    if not kept.startswith(_OWNED_PREFIX):
        return kept, None
    owned = _OWNED.decode(kept)
    return owned.answer, owned.owner


class SessionsView(Protocol):
    """Read-only access to the sessions, for the pure functions that apply commands."""

    def get(self, session: LogIndex) -> SessionRow | None:
        """Return the row of *session*, or None if it was evicted or never existed."""
        ...

    def evicted_by(self, session: LogIndex, row: SessionRow) -> tuple[LogIndex, ...]:
        """Return the sessions to evict if *row* is stored for *session*, in LRU order."""
        ...


class Sessions:
    """All sessions, ordered from the least to the most recently used.

    They are sorted by ``used_index``, which is unique because a log entry uses only one session.
    ``answer_bytes`` is the total size of their saved results.
    """

    __slots__ = ("_by_use", "answer_bytes")

    def __init__(self, rows: Mapping[LogIndex, SessionRow]) -> None:
        self._by_use = OrderedDict(sorted(rows.items(), key=lambda item: item[1].used_index))
        self.answer_bytes = sum(len(row.result) for row in rows.values())

    def get(self, session: LogIndex) -> SessionRow | None:
        """Return the row of *session*, or None if it was evicted or never existed."""
        return self._by_use.get(session)

    def evicted_by(self, session: LogIndex, row: SessionRow) -> tuple[LogIndex, ...]:
        """Return the sessions that must be evicted to make room for *row*, in LRU order.

        *row* is the new row of *session*. The result never includes *session* itself, which is
        about to become the most recently used. This method changes nothing.
        """
        held = self._by_use.get(session)
        count = len(self._by_use) + (held is None)
        size = self.answer_bytes + len(row.result) - (0 if held is None else len(held.result))
        if count <= SESSIONS_MAX and size <= ANSWER_BYTES_MAX:
            return ()
        evicted: list[LogIndex] = []
        for other, kept in self._by_use.items():
            if other == session:
                continue
            evicted.append(other)
            count -= 1
            size -= len(kept.result)
            if count <= SESSIONS_MAX and size <= ANSWER_BYTES_MAX:
                break
        return tuple(evicted)

    def write(self, session: LogIndex, row: SessionRow | None) -> None:
        """Store *row* and mark *session* as most recently used. A row of None removes it."""
        held = self._by_use.pop(session, None)
        if held is not None:
            self.answer_bytes -= len(held.result)
        if row is not None:
            self._by_use[session] = row
            self.answer_bytes += len(row.result)

    def items(self) -> list[tuple[LogIndex, SessionRow]]:
        """Return a list of all sessions with their ids, the least recently used first."""
        return list(self._by_use.items())

    def __len__(self) -> int:
        return len(self._by_use)

    def __iter__(self) -> Iterator[LogIndex]:
        return iter(self._by_use)
