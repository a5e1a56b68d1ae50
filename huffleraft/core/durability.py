"""Works out what each step must write, and which write each message waits for. §3.8, §10.2.1

Handlers never write or wait. They only return a new `Server`. At the end of every step, this module
compares the old value with the new one, and turns the differences in the vote, the snapshot and the
log into a single write. It then stamps every message with the number of the write that the message
must wait for. A handler therefore cannot forget to write or to wait.

A server's writes form one numbered sequence, and if a write is durable, so are all earlier ones.
For each write in flight, the server records what the disk will hold once that write is durable. The
rules are:

- Every message carries its sender's term, so it waits until the sender's (term, voted_for) is
  durable. This covers granted votes (W1), vote requests (W2), appends (W4) and rejections (W8).
- A successful response to an append or a snapshot acknowledges an index. The response also waits
  until everything up to that index is durable, either as entries or in the snapshot (W3, W11).
- When the log is truncated, the server immediately lowers the last index that it counts as durable.
  It also lowers the last index recorded for each write in flight (W6). Suppose that a write in
  flight stores entry 5, which is then truncated and replaced. Without this rule, the server would
  count the new entry 5 as durable when that write completes.
- A snapshot's metadata, the removal of the entries that it covers, and any change to the rest of
  the log go into one write (W11, W12).
"""

from __future__ import annotations

from bisect import bisect_left

from huffleraft.core.effects import Effect, Persist, Send, SendSnapshot
from huffleraft.core.messages import AppendEntriesResponse, InstallSnapshotResponse, Message
from huffleraft.core.queue import Queue
from huffleraft.core.state import Disk, OutstandingWrite, Server
from huffleraft.core.types import LogIndex, WriteNumber, replace


def issue_write(old: Server, new: Server) -> tuple[Server, Persist | None]:
    """Issue the disk write that stores a step's changes.

    The arguments *old* and *new* are the server before and after the step. Return the updated
    server and the `Persist` effect, which is None if nothing needs writing. The state before the
    step must already be on the disk, or be part of a write in flight. All of a step's changes go
    into a single write (W12).
    """
    if new.log is old.log and new.vote is old.vote and new.snapshot is old.snapshot:
        return new, None
    vote_changed = new.vote is not old.vote and new.vote != old.vote
    snapshot_changed = new.snapshot is not old.snapshot and new.snapshot != old.snapshot
    base, kept = new.log.base, _last_kept_index(old, new)
    entries = new.log.between(kept + 1, new.log.last_index)
    if not (vote_changed or snapshot_changed or kept < old.log.last_index or entries):
        return new, None

    disk = cut(new.disk, kept) if kept < old.log.last_index else new.disk
    # Compaction removes the entries up to the new base, so the truncation starts after the base.
    end = max(kept, base.index)
    included = new.snapshot.last_included_index if new.snapshot else 0
    write = OutstandingWrite(disk.issued + 1, new.vote, new.log.last_index, included)
    # Use `+`, because unpacking into a tuple would copy the whole queue.
    outstanding = disk.outstanding + (write,)  # noqa: RUF005
    disk = replace(disk, issued=write.number, outstanding=outstanding)
    persist = Persist(
        write=write.number,
        vote=new.vote if vote_changed else None,
        snapshot=new.snapshot if snapshot_changed else None,
        base=base if base != old.log.base else None,
        truncate_from=end + 1 if end < old.log.last_index else None,
        entries=entries,
    )
    return replace(new, disk=disk), persist


def _last_kept_index(old: Server, new: Server) -> LogIndex:
    """Return the last index of the old log whose entry survives in the new log or snapshot.

    A step keeps the whole log, cuts off a conflicting suffix (AE.3), or discards the whole log for
    a snapshot whose last entry it lacks (IS.7). In the last case, only the committed entries are
    known to be in the snapshot (W6).
    """
    base_has_moved = new.log.base.index > old.log.base.index
    log_was_discarded = base_has_moved and not old.log.agrees_with(new.log.base)
    if log_was_discarded:
        return old.commit_index
    return new.log.common_last_index(old.log)


def cut(disk: Disk, kept: LogIndex) -> Disk:
    """Record that the log was truncated (W6).

    The argument *kept* is the index of the last entry that remains. The last durable index is
    capped at that index, and so is the last index of each write in flight.
    """
    outstanding = Queue(
        replace(write, last_index=min(write.last_index, kept)) for write in disk.outstanding
    )
    return replace(disk, last_index=min(disk.last_index, kept), outstanding=outstanding)


def persisted(server: Server, number: WriteNumber) -> Server:
    """Record that the write with the given *number*, and so every earlier one, is now durable (W7).

    Spec: ``Persisted``.
    """
    disk = server.disk
    assert number <= disk.issued, "only an issued write can become durable"
    if not disk.outstanding or number < disk.outstanding[0].number:
        return server
    done = number - disk.outstanding[0].number + 1
    newest = disk.outstanding[done - 1]
    disk = replace(
        disk,
        vote=newest.vote,
        last_index=newest.last_index,
        snapshot_index=newest.snapshot_index,
        outstanding=disk.outstanding[done:],
    )
    return replace(server, disk=disk)


def stamp(server: Server, effects: tuple[Effect, ...]) -> tuple[Effect, ...]:
    """Give every message the number of the write it must wait for (O3)."""
    if not server.disk.outstanding:
        return effects
    return tuple([_stamped(server, effect) for effect in effects])


def _stamped(server: Server, effect: Effect) -> Effect:
    if not isinstance(effect, (Send, SendSnapshot)):
        return effect
    after = write_to_wait_for(server, effect.message)
    return effect if after is None else replace(effect, after=after)


def write_to_wait_for(server: Server, message: Message) -> WriteNumber | None:
    """Return the number of the write that *message* must wait for, or None if it need not wait.

    The sender's term and vote must be durable before the message is sent (W1, W2, W4, W8). So must
    any entries that the message acknowledges (W3, W11).
    """
    assert message.term == server.current_term, "a message must carry its sender's term"
    disk, wait_for = server.disk, 0
    if disk.vote != server.vote:
        wait_for = next(write.number for write in disk.outstanding if write.vote == server.vote)
    if (
        isinstance(message, (AppendEntriesResponse, InstallSnapshotResponse))
        and message.match > disk.last_index
    ):
        # Binary search works because the writes in flight stay sorted by last index: a truncation
        # lowers the last index of the earlier writes too.
        position = bisect_left(disk.outstanding, message.match, key=lambda write: write.last_index)
        wait_for = max(wait_for, disk.outstanding[position].number)
    return wait_for or None
