"""The evidence that acknowledged entries were lost, which a member stores as its *mark*. O6

A member finds such evidence in a peer's message or passport, and halts. A service manager then
restarts it, and by that time the peers may have forgotten what they knew. So the member stores the
evidence, and does not run again while it applies.

There are two sides to a loss. One member lacks entries, and must not vote. Another, the *witness*,
has committed entries that its cluster contradicts, and must not let a leader overwrite them. A
witness halts only if its side cannot have a quorum (see `witness`).
"""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft.core import (
    ORIGIN,
    AppendEntriesRequest,
    EntryId,
    HaltCause,
    InstallSnapshotRequest,
    Log,
    LogIndex,
    NodeId,
    Reminder,
    Server,
)


@dataclass(frozen=True, slots=True)
class Loss:
    """Why a member must not run on its storage. One of the last three fields is the evidence."""

    why: str
    entry: EntryId = ORIGIN
    """An acknowledged entry that the storage lacks."""
    storage: int = 0
    """The identity of a storage that is not the member's."""
    held: EntryId | None = None
    """The last entry that a witness has applied."""

    @classmethod
    def of_entry(cls, entry: EntryId, peer: NodeId, server: Server) -> Loss:
        """Return the loss of *entry*, of which *peer* has reminded *server*."""
        why = f"it has lost entries that it acknowledged to {peer}, up to index {entry.index}"
        if server.configuration.electors == (server.id,):
            why += "; as the only voter, it may since have acknowledged writes, so save its data"
        return cls(why, entry)

    @classmethod
    def witnessed(cls, server: Server, why: str) -> Loss:
        """Return the evidence that the cluster of *server* contradicts its log."""
        return cls(why, held=entry_at(server.log, server.last_applied))

    @property
    def cause(self) -> HaltCause:
        """`CONTRADICTION` for a witness, and otherwise `ENTRIES_LOST`."""
        return HaltCause.ENTRIES_LOST if self.held is None else HaltCause.CONTRADICTION

    def applies_to(self, storage: int, log: Log) -> bool:
        """Return whether the evidence holds for the *storage* that has this *log*."""
        if self.held is not None:
            return may_have(log, self.held)
        return 0 != storage == self.storage or not may_have(log, self.entry)

    def explain(self, node: NodeId) -> str:
        """Return the cause and the remedy, for the operator of *node*."""
        if self.held is not None:
            return (
                f"{node} may have the only copy of writes that its cluster has lost ({self.why}); "
                "keep its storage, and save its data before you decide which side to continue with"
            )
        return (
            f"the storage of {node} was emptied or replaced by an older copy ({self.why}); start "
            "it on the right storage, or remove it and add a member with a new id"
        )


@dataclass(frozen=True, slots=True)
class Dispute:
    """What a witness stores while it keeps running."""

    held: EntryId
    """The last entry that no leader may replace."""
    rivals: tuple[tuple[NodeId, EntryId], ...] = ()
    """The peers that contradicted it while it had no leader, each with a committed entry.

    That is `ORIGIN` if their table showed the split, and so will any snapshot from their side.
    """


def mark_for(cause: HaltCause | None, reason: str, server: Server, message: object) -> Loss | None:
    """Return the mark for a *server* that *message* has just halted, or None if it needs none."""
    if cause is HaltCause.ENTRIES_LOST and isinstance(message, Reminder):
        return Loss.of_entry(message.acknowledged, message.source, server)
    return Loss.witnessed(server, reason) if cause is HaltCause.CONTRADICTION else None


def check_leader(
    server: Server, request: AppendEntriesRequest | InstallSnapshotRequest
) -> Loss | None:
    """Return the evidence, if *request* shows that its sender lacks a committed entry. §3.6

    The core assumes that this cannot happen. It skips the entries that its snapshot covers, and
    installs any later snapshot, so call this before you deliver *request*.
    """
    if request.term < server.current_term:
        return None
    if request.term == server.current_term and server.leader not in (None, request.source):
        why = f"{request.source} and {server.leader} both lead in term {request.term}"
        return Loss.witnessed(server, why)
    log, is_rewritten = server.log, False
    if isinstance(request, InstallSnapshotRequest):
        shown = [request.snapshot.id]
    else:
        prev = request.prev_log_id
        if prev.index == log.last_index and log.term_at(prev.index) == prev.term:
            return None  # the usual case
        shown = [prev, *(entry.id for entry in request.entries)]
        # Without identities, this may only mean that the members were bootstrapped differently.
        if server.configuration.identities and prev.index:
            is_rewritten = not log.can_match(prev, request.entries)
    if is_rewritten or any(conflict(entry, nearest_committed(server, entry)) for entry in shown):
        why = f"{request.source} sent entries that conflict with committed ones"
        return Loss.witnessed(server, why)
    return None


def entry_at(log: Log, index: LogIndex) -> EntryId:
    """Return the id of the entry at *index*. Its term is 0 if it has been compacted."""
    return EntryId(log.term_at(index) or 0, index)


def nearest_committed(server: Server, entry: EntryId) -> EntryId:
    """Return the committed entry of *server* whose index is closest to that of *entry*."""
    return entry_at(server.log, max(min(entry.index, server.commit_index), server.log.base.index))


def conflict(first: EntryId, second: EntryId) -> bool:
    """Return whether no log can have both entries, because its terms would have to decrease."""
    older, newer = (first, second) if first.term < second.term else (second, first)
    return 0 < older.term < newer.term and older.index >= newer.index


def lacks(last: EntryId, entry: EntryId) -> bool:
    """Return whether a log that ends with *last* cannot have *entry*, whose term may be 0."""
    return last.index < entry.index or last.term < entry.term


def may_have(log: Log, entry: EntryId) -> bool:
    """Return whether *log* has *entry*, or may have compacted it."""
    nearest = entry_at(log, max(entry.index, log.base.index))
    return not (lacks(log.last_id, entry) or conflict(entry, nearest))
