"""Group commit: merge several of the core's writes into one transaction.

While one transaction waits for the disk, further writes queue up. Merging them lets them share a
single sync. The merged write holds the latest vote, snapshot and log base (compaction point). It
truncates the stored log at the lowest index that any of the writes requested. It then appends the
new entries. If one write appends an entry and a later write in the group removes it, that entry is
never written.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from huffleraft.core.configuration import Configuration
from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.types import EntryId, LogIndex, Vote


@dataclass(frozen=True, slots=True)
class GroupCommit:
    """Several `Persist` effects merged into one write.

    As with a single `Persist`, the fields are applied in the order in which they are declared.
    """

    vote: Vote | None
    snapshot: Snapshot | None
    base: EntryId | None
    truncate_from: LogIndex | None
    entries: tuple[Entry, ...]

    @property
    def only_appends(self) -> bool:
        """Whether the write only appends entries to the log, which is the common case."""
        return (
            self.vote is None
            and self.snapshot is None
            and self.base is None
            and self.truncate_from is None
        )

    @property
    def level(self) -> int:
        """The cluster version of this write. A release must support it to read the data.

        See `huffleraft.node.codec.levels`.
        """
        payloads = [entry.payload for entry in self.entries]
        if self.snapshot is not None:
            payloads.append(self.snapshot.configuration)
        return max((one.level for one in payloads if isinstance(one, Configuration)), default=1)


def merged(writes: Iterable[Persist]) -> GroupCommit:
    """Return a single write that has the same effect as applying *writes* in order."""
    vote: Vote | None = None
    snapshot: Snapshot | None = None
    base: EntryId | None = None
    truncate_from: LogIndex | None = None
    entries: list[Entry] = []
    for write in writes:
        if write.vote is not None:
            vote = write.vote
        if write.snapshot is not None:
            snapshot = write.snapshot
        if write.base is not None:
            base = write.base
            entries = [entry for entry in entries if entry.index > base.index]
        if (cut := write.truncate_from) is not None:
            if not entries or cut < entries[0].index:
                truncate_from = cut if truncate_from is None else min(cut, truncate_from)
            entries = [entry for entry in entries if entry.index < cut]
        entries.extend(write.entries)
    return GroupCommit(vote, snapshot, base, truncate_from, tuple(entries))
