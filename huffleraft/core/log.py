"""The replicated log, as an immutable value.

A `Log` is a view of a shared list of entries. It stores the list, its own length, and `base`, the
id of the entry just before its first entry. Appending to a view extends the list in place if the
view reaches the end of the list. Only the new view sees the new entries. Appending to any other
view copies the list. As a result, appending, slicing and truncating are cheap for a log of any
length. Older views remain valid, and views that diverge never affect each other.

The log also stores a running total of the entries' sizes. A leader can therefore find the size of a
range of entries without adding them up.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import TypeAlias

from huffleraft.core.configuration import NOBODY, Configuration
from huffleraft.core.types import ORIGIN, EntryId, LogIndex, Term

Payload: TypeAlias = bytes | Configuration | None
"""The content of an entry: a command, a configuration, or None (a new leader's no-op)."""


@dataclass(frozen=True, slots=True)
class Entry:
    """One log entry.  §3.5"""

    term: Term
    index: LogIndex
    payload: Payload

    @property
    def id(self) -> EntryId:
        """This entry's (term, index)."""
        return EntryId(self.term, self.index)

    @property
    def size(self) -> int:
        """The size that counts against `Limits`: a command's length, or 0 for other entries."""
        return len(self.payload) if isinstance(self.payload, bytes) else 0


def bytes_of(entries: Iterable[Entry]) -> int:
    """Return the total size of the commands in *entries*."""
    return sum([len(entry.payload) for entry in entries if isinstance(entry.payload, bytes)])


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The metadata of a snapshot, which replaces a prefix of the log.  §5.1

    The embedder stores the snapshot's data.  ``configuration`` is the one in effect at
    ``last_included_index``, regardless of any later entries.
    """

    last_included_index: LogIndex
    last_included_term: Term
    configuration: Configuration

    @property
    def id(self) -> EntryId:
        """The id of the last entry that the snapshot includes."""
        return EntryId(self.last_included_term, self.last_included_index)


class Log:
    """An immutable sequence of log entries, from index ``base.index + 1`` to ``last_index``.

    - Indexes are contiguous, and terms never decrease.
    - `append` and `truncated` return a new log, and leave the original unchanged.
    - Equality compares the entries. The hash uses only the base and the last entry's id, so it
      takes O(1) time. By Log Matching, these two ids determine all the entries.
    """

    __slots__ = ("_bytes", "_entries", "_length", "base", "last_index")

    base: EntryId
    """The id of the entry just before this log's first entry. Compaction moves it forward."""

    last_index: LogIndex
    """The index of the last entry, or of the base if the log is empty."""

    def __init__(self, base: EntryId = ORIGIN, entries: Iterable[Entry] = ()) -> None:
        """Create a log of *entries*.  Raises ValueError unless they directly follow *base*."""
        self.base = base
        self._entries = list(entries)
        self._bytes = _bytes_before(self._entries)
        self._length = len(self._entries)
        self.last_index = base.index + self._length
        _require_contiguous(base, self._entries)

    @classmethod
    def _view(cls, base: EntryId, entries: list[Entry], sizes: array[int], length: int) -> Log:
        log = cls.__new__(cls)
        log.base = base
        log._entries = entries  # noqa: SLF001 - a second constructor
        log._bytes = sizes  # noqa: SLF001
        log._length = length  # noqa: SLF001
        log.last_index = base.index + length
        return log

    # Queries.

    @property
    def first_index(self) -> LogIndex:
        """The index of the first entry. In an empty log, the index of the next entry appended."""
        return self.base.index + 1

    @property
    def last_id(self) -> EntryId:
        """The id of the last entry, or the base if the log is empty."""
        return self._entries[self._length - 1].id if self._length else self.base

    def term_at(self, index: LogIndex) -> Term | None:
        """Return the term at *index*, or None if *index* is before the base or past the end."""
        if index == self.base.index:
            return self.base.term
        if self.base.index < index <= self.last_index:
            return self._entries[index - self.base.index - 1].term
        return None

    def __getitem__(self, index: LogIndex) -> Entry:
        """Return the entry at *index*. Raises IndexError if it is not in this log."""
        if not self.base.index < index <= self.last_index:
            msg = f"index {index} is outside {self.first_index}..{self.last_index}"
            raise IndexError(msg)
        return self._entries[index - self.base.index - 1]

    def between(self, first: LogIndex, last: LogIndex) -> tuple[Entry, ...]:
        """Return the entries from *first* to *last* inclusive, omitting any not in this log."""
        start = max(first, self.first_index) - self.base.index - 1
        stop = min(last, self.last_index) - self.base.index
        return tuple(self._entries[start:stop]) if start < stop else ()

    def bytes_between(self, first: LogIndex, last: LogIndex) -> int:
        """Return the total size of the commands in ``between(first, last)``."""
        start = max(first, self.first_index) - self.base.index - 1
        stop = min(last, self.last_index) - self.base.index
        return self._bytes[stop] - self._bytes[start] if start < stop else 0

    def agrees_with(self, prev: EntryId) -> bool:
        """Whether this log contains *prev*, and so, by Log Matching, all earlier entries.  AE.2"""
        return self.term_at(prev.index) == prev.term

    def can_match(self, prev: EntryId, entries: tuple[Entry, ...]) -> bool:
        """Whether *entries*, which follow the entry *prev*, are consistent with this log.

        By Log Matching (Figure 3.2), two entries with the same id must be identical, and so must
        all entries before them. Entries that contradict this must come from a different cluster.
        """
        if prev.index >= self.last_index:
            return True  # we have nothing at these indexes
        # Compacted entries cannot be compared, and are assumed to agree.
        previous_agrees = prev.index < self.base.index or self.agrees_with(prev)
        for theirs in entries:
            if not self.base.index < theirs.index <= self.last_index:
                continue
            ours = self[theirs.index]
            has_same_id = ours.term == theirs.term
            if has_same_id and (not previous_agrees or ours.payload != theirs.payload):
                return False
            previous_agrees = has_same_id
        return True

    def configuration_at(self, index: LogIndex, snapshot: Snapshot | None) -> Configuration:
        """Return the configuration in effect at *index*, given the log's *snapshot*.

        This is the last configuration appended at or before *index* (§4.1). If there is none
        between the snapshot and *index*, the result is the snapshot's configuration. *index* must
        not be before the end of the snapshot.
        """
        first = self.first_index if snapshot is None else snapshot.last_included_index + 1
        for entry in reversed(self.between(first, index)):
            if isinstance(entry.payload, Configuration):
                return entry.payload
        return NOBODY if snapshot is None else snapshot.configuration

    def configurations_since(
        self, index: LogIndex, snapshot: Snapshot | None
    ) -> tuple[tuple[LogIndex, Configuration], ...]:
        """Return the configuration in effect at *index* and all later ones, with their indexes.

        A configuration whose entry has been compacted is paired with the last index of *snapshot*.
        *index* must not be before the end of the snapshot.
        """
        included = 0 if snapshot is None else snapshot.last_included_index
        found = [(included, NOBODY if snapshot is None else snapshot.configuration)]
        for entry in self.between(included + 1, self.last_index):
            if isinstance(entry.payload, Configuration):
                if entry.index <= index:
                    found.clear()
                found.append((entry.index, entry.payload))
        return tuple(found)

    # Deriving new logs.

    def append(self, entries: tuple[Entry, ...]) -> Log:
        """Return this log with *entries* appended.  They must follow it without a gap."""
        if not entries:
            return self
        assert entries[0].index == self.last_index + 1, "new entries must follow the last one"
        shared, sizes = self._entries, self._bytes
        if len(shared) > self._length:  # another view has already appended here, so copy
            shared, sizes = shared[: self._length], sizes[: self._length + 1]
        shared.extend(entries)
        sizes.extend(_bytes_before(entries, sizes.pop()))
        return Log._view(self.base, shared, sizes, self._length + len(entries))

    def truncated(self, first_removed: LogIndex) -> Log:
        """Return this log without the entries from index *first_removed* onwards. AE.3"""
        assert first_removed > self.base.index, "the log's base cannot be truncated"
        length = min(self._length, first_removed - self.base.index - 1)
        return Log._view(self.base, self._entries, self._bytes, length)

    def compacted(self, base: EntryId) -> Log:
        """Return this log without the entries up to and including *base*. §5.1

        The log must contain *base*.
        """
        if base == self.base:
            return self
        assert self.term_at(base.index) == base.term, "the new base must be in the log"
        dropped = base.index - self.base.index
        kept = self._entries[dropped : self._length]
        return Log._view(base, kept, self._bytes[dropped : self._length + 1], len(kept))

    def common_last_index(self, other: Log) -> LogIndex:
        """Return the last index up to which two versions of one server's log are identical.

        By Log Matching, it is enough to search backwards for the last entry id that both contain.
        The cost therefore depends on how many entries differ, not on the length of the log. If
        either log has compacted an entry, the logs are assumed to agree on that entry.
        """
        index = min(self.last_index, other.last_index)
        if self._entries is other._entries:
            return index
        lowest = max(self.base.index, other.base.index)
        while index > lowest and self.term_at(index) != other.term_at(index):
            index -= 1
        return index

    # Value semantics.

    def __len__(self) -> int:
        return self._length

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Log):
            return NotImplemented
        if self.base != other.base or self._length != other._length:
            return False
        if self._entries is other._entries:
            return True
        return self._entries[: self._length] == other._entries[: other._length]

    def __hash__(self) -> int:
        return hash((self.base, self._length, self.last_id))

    def __repr__(self) -> str:
        return f"Log({self.base!r}, {self._entries[: self._length]!r})"

    def __getstate__(self) -> tuple[EntryId, list[Entry]]:
        return self.base, self._entries[: self._length]

    def __setstate__(self, state: tuple[EntryId, list[Entry]]) -> None:
        self.base, self._entries = state
        self._bytes = _bytes_before(self._entries)
        self._length = len(self._entries)
        self.last_index = self.base.index + self._length


def _bytes_before(entries: Sequence[Entry], before: int = 0) -> array[int]:
    """Return the cumulative sizes of the commands in *entries*, in bytes.

    The argument *before* is the starting total, and becomes the first item. Each further item adds
    the size of one entry.
    """
    sizes = [len(entry.payload) if isinstance(entry.payload, bytes) else 0 for entry in entries]
    return array("q", accumulate(sizes, initial=before))


def _require_contiguous(base: EntryId, entries: list[Entry]) -> None:
    if base != ORIGIN and min(base.index, base.term) < 1:
        msg = f"invalid log base {base.index}:{base.term} (index:term); both must be at least 1"
        raise ValueError(msg)
    previous = base
    for entry in entries:
        if entry.index != previous.index + 1 or entry.term < max(previous.term, 1):
            msg = (
                f"entry {entry.index}:{entry.term} does not follow "
                f"{previous.index}:{previous.term} (index:term); "
                "indexes must be consecutive, and terms must be positive and never decrease"
            )
            raise ValueError(msg)
        previous = entry.id
