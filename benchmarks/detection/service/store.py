"""The state that a node stores: its term, its vote, its log and the keys."""

from collections.abc import Sequence

from benchmarks.detection.service.settings import Command, Entry, Record, Settings


class CorruptJournalError(Exception):
    """The node cannot start from its records."""


class Store:
    """The state that is recovered from *records*. Each change adds a record to `unwritten`."""

    def __init__(self, settings: Settings, records: Sequence[Record]) -> None:
        self._bug = settings.bug
        self._snapshot_entries = settings.snapshot_entries
        self.term = 0
        self.vote: str | None = None
        self.data: dict[str, str] = {}
        self.applied = self.applied_term = 0
        self.base = self._base_term = 0  # The log starts after this index.
        self._snapshot_index = 0
        self._entries: list[Entry] = []
        self.unwritten: list[Record] = []
        for record in records:
            self._recover(record)
        if self._bug == "restart-drops-entry" and self._entries:
            self._entries.pop()

    @property
    def last(self) -> int:
        """The index of the last entry."""
        return self.base + len(self._entries)

    def term_at(self, index: int) -> int:
        """Return the term of the entry at *index*, or -1 if the log does not have it."""
        if index == self.base:
            return self._base_term
        return self._entries[index - self.base - 1][0] if self.base < index <= self.last else -1

    def entries_after(self, index: int, most: int) -> list[Entry]:
        """Return up to *most* entries after *index*, which must not be less than `base`."""
        return self._entries[index - self.base : index - self.base + most]

    def set_term(self, term: int, vote: str | None) -> None:
        """Change the term and the vote."""
        self.term, self.vote = term, vote
        self._record_vote()

    def put(self, index: int, entry: Entry) -> None:
        """Make *entry* the last entry, at *index*."""
        self._entries[index - self.base - 1 :] = [entry]
        self.unwritten.append(["entry", index, *entry])

    def apply_next(self) -> bool:
        """Apply the next entry, and return whether its command changed a key."""
        self.applied_term, command = self._entries[self.applied - self.base]
        self.applied += 1
        return self._execute(command)

    def compact(self) -> None:
        """Take a snapshot if one is due. Keep some older entries for followers that lag."""
        if not self._snapshot_index + self._snapshot_entries <= self.applied <= self.last:
            return
        self._record_snapshot(self.last if self._bug == "snapshot-ahead" else self.applied)
        base = max(self.base, self.applied - self._snapshot_entries // 5)
        self._base_term = self.term_at(base)
        del self._entries[: base - self.base]
        self.base = base

    def install(self, index: int, term: int, data: dict[str, str]) -> None:
        """Replace the log and the keys with a snapshot from the leader."""
        former = self.data
        self._load(index, term, data)
        self._record_snapshot(index)
        if self._bug == "snapshot-not-loaded":
            self.data = former

    def _execute(self, command: Command) -> bool:
        if not command or (command[0] == "cas" and self.data.get(command[1]) != command[2]):
            return False
        kept = self.data.get(command[1], "") if command[0] == "append" else ""
        self.data[command[1]] = kept + command[-1]
        return True

    def _recover(self, record: Record) -> None:
        if record[0] == "vote":
            _, self.term, self.vote = record
        elif record[0] == "snapshot":
            self._load(*record[1:])
        else:
            _, index, term, command = record
            if self._bug == "restart-fails" and index != self.last + 1:
                raise CorruptJournalError(f"expected entry {self.last + 1}, but found {index}")
            if index > self.base:
                self._entries[index - self.base - 1 :] = [(term, command)]

    def _load(self, index: int, term: int, data: dict[str, str]) -> None:
        self.base = self.applied = self._snapshot_index = index
        self._base_term = self.applied_term = term
        self._entries = []
        self.data = dict(data)

    def _record_vote(self) -> None:
        if self._bug != "term-not-stored":
            self.unwritten.append(["vote", self.term, self.vote])

    def _record_snapshot(self, index: int) -> None:
        self._snapshot_index = index
        self.unwritten = [["snapshot", index, self.term_at(index), dict(self.data)]]
        self._record_vote()
        for later, entry in enumerate(self._entries[index - self.base :], index + 1):
            self.unwritten.append(["entry", later, *entry])
