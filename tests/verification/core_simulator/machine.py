"""The state machine of a simulated node: the real key-value logic, on rows in memory."""

from __future__ import annotations

from collections.abc import Iterable

from huffleraft.core import Entry, LogIndex
from huffleraft.node.kv.transitions import apply
from huffleraft.node.machine.sessions import Sessions
from huffleraft.node.ports import Row, SessionRow


class Machine:
    """A key-value state machine in memory, with the results of the entries that it has applied."""

    def __init__(self, rows: dict[str, Row], sessions: dict[LogIndex, SessionRow]) -> None:
        self.rows = rows
        self.sessions = Sessions(sessions)
        self.results: dict[LogIndex, bytes] = {}

    def apply(self, entries: Iterable[Entry]) -> None:
        """Apply *entries* in order."""
        for entry in entries:
            applied = apply(self.rows, self.sessions, entry)
            for key, row in applied.rows:
                if row is None:
                    self.rows.pop(key, None)
                else:
                    self.rows[key] = row
            for session, held in applied.sessions:
                self.sessions.write(session, held)
            self.results[entry.index] = applied.result

    def copy(self) -> Machine:
        """Return a copy without the results, for a snapshot or as the durable state."""
        held = ((one, self.sessions.get(one)) for one in self.sessions)
        return Machine(dict(self.rows), {one: row for one, row in held if row is not None})
