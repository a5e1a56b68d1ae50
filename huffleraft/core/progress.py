"""How a leader updates its record of one peer.

The record changes when a request is sent, the peer accepts or rejects one, a snapshot stream ends,
or a timer expires. For each of these events, a function here returns the updated `Progress`.
`replication` decides what to send to which peer, and when.
"""

from __future__ import annotations

from typing import assert_never

from huffleraft.core.log import Log, bytes_of
from huffleraft.core.messages import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
)
from huffleraft.core.state import Installing, Probe, Progress, Replicate
from huffleraft.core.types import EntryId, Limits, LogIndex, replace


def may_send(progress: Progress, log: Log, limits: Limits) -> bool:
    """Whether flow control allows sending this peer another request with entries now.

    While the leader is probing for the point where the logs match, it sends one request at a time,
    because if the first request is rejected, all later ones would be rejected too. Once the logs
    match, a limited number of requests and bytes may be in flight. A peer that is installing a
    snapshot cannot use entries yet.
    """
    match progress.mode:
        case Replicate():
            if progress.next_index > log.last_index:
                return False  # the peer has been sent every entry
            has_room = len(progress.mode.in_flight) < limits.appends_in_flight
            return has_room and progress.mode.bytes_in_flight < limits.bytes_in_flight
        case Probe(waiting=waiting):
            return not waiting
        case Installing():
            return False
        case _:
            assert_never(progress.mode)


def needs_snapshot(progress: Progress, log: Log) -> bool:
    """Whether the peer needs a snapshot, because its next entry has been compacted."""
    return progress.next_index <= log.base.index


def must_announce(progress: Progress, commit_index: LogIndex) -> bool:
    """Whether the leader must send *commit_index* to the peer now, even with no new entries.

    The answer is False until the logs are known to match, because the peer cannot use the commit
    index before then. It is also False while a request is in flight. When the response arrives, the
    leader sends the commit index with the next entries, or in an empty request if there are none.
    """
    is_idle = isinstance(progress.mode, Replicate) and not progress.mode.in_flight
    return is_idle and progress.commit_sent < commit_index


def sent(progress: Progress, request: AppendEntriesRequest) -> Progress:
    """Record that *request* was sent.

    If the logs are known to match, advance ``next_index`` without waiting for the response.
    """
    commit_sent = max(progress.commit_sent, request.leader_commit)
    match progress.mode:
        case Replicate() if request.entries:
            last = request.entries[-1].index
            mode = Replicate((*progress.mode.in_flight, (last, bytes_of(request.entries))))
            return replace(progress, next_index=last + 1, mode=mode, commit_sent=commit_sent)
        case Replicate():
            return replace(progress, commit_sent=commit_sent)
        case Probe():
            return replace(progress, mode=Probe(waiting=True), commit_sent=commit_sent)
        case Installing():
            return replace(progress, commit_sent=commit_sent)
        case _:
            assert_never(progress.mode)


def stream_started(progress: Progress, request: InstallSnapshotRequest) -> Progress:
    """Record that a snapshot is being sent to the peer."""
    return replace(progress, mode=Installing(request.snapshot.last_included_index))


def stream_ended(progress: Progress, log: Log, newest: LogIndex, *, ok: bool) -> Progress:
    """Record that a snapshot stream ended.

    The argument *newest* is the last index of our latest snapshot.

    After a success, the peer is probed immediately. After a failure, the retry waits for a
    heartbeat, so that the leader does not resend the snapshot in a tight loop while the peer is
    down.
    """
    if not (ok and isinstance(progress.mode, Installing)):
        return progress
    next_index = max(progress.next_index, progress.mode.last_included_index + 1)
    # The snapshot that we asked the embedder to send may be out of date by now. In that case the
    # embedder may have sent our newest snapshot instead, so probe just after the end of that one.
    if next_index <= log.base.index:
        next_index = newest + 1
    return replace(progress, next_index=next_index, mode=Probe())


def allow_retry(progress: Progress, *, streaming: bool) -> Progress:
    """At a heartbeat, allow an unanswered probe or a failed snapshot to be sent again.

    A snapshot is not resent while one is still in flight (the *streaming* flag), or while the peer
    is not responding.
    """
    match progress.mode:
        case Probe(waiting=True):
            return replace(progress, mode=Probe(repeats=True))
        case Installing() if progress.is_heard and not streaming:
            return replace(progress, mode=Probe())
        case _:
            return progress


def answered(
    progress: Progress, response: AppendEntriesResponse | InstallSnapshotResponse
) -> Progress:
    """Record that the peer is alive, and which read round it has acknowledged. §6.2, §6.4

    A peer that rejects a request from one of our earlier terms responds with its current term, but
    echoes the round of that old request. Round numbers restart in each term, so such a response
    must not confirm a round of this term (W15).
    """
    read_round = progress.read_round
    if not _rejects_earlier_term(response):
        read_round = max(progress.read_round, response.read_round)
    if progress.recently_active and read_round == progress.read_round:
        return progress  # nothing new
    return replace(progress, recently_active=True, read_round=read_round)


def _rejects_earlier_term(response: AppendEntriesResponse | InstallSnapshotResponse) -> bool:
    if isinstance(response, InstallSnapshotResponse):
        return response.match == 0
    return not response.success and response.conflict is None


def reset_activity(progress: Progress) -> Progress:
    """After a quorum check, start a new interval in which the peer must respond again.  §6.2"""
    was_active = progress.recently_active
    return replace(progress, recently_active=False, active_before=was_active, is_new=False)


def agreed(progress: Progress, match: LogIndex, log: Log) -> Progress:
    """Record that the peer's log durably matches ours up to the index given as *match*. L.3

    A stale response changes nothing. A peer that is receiving a snapshot returns to normal
    replication only when it no longer needs any entry that was compacted out of *log*.
    """
    if match <= progress.match_index and isinstance(progress.mode, Replicate):
        return progress  # nothing new
    match = max(progress.match_index, match)
    next_index = max(progress.next_index, match + 1)
    mode = progress.mode
    if not (isinstance(mode, Installing) and next_index <= log.base.index):
        in_flight = mode.in_flight if isinstance(mode, Replicate) else ()
        mode = Replicate(tuple(batch for batch in in_flight if batch[0] > match))
    return replace(progress, match_index=match, next_index=next_index, mode=mode)


def refused(progress: Progress, response: AppendEntriesResponse, log: Log) -> Progress:
    """Record that the peer rejected an append, and probe further back in the log. L.3, §3.5

    A stale rejection is ignored. A rejection is stale if the peer has since acknowledged the
    rejected index, or if it answers a probe other than the current one. While a snapshot is being
    sent, a rejection shows only that the peer is alive.
    """
    prev_index = response.prev_log_id.index
    if prev_index <= progress.match_index or isinstance(progress.mode, Installing):
        return progress
    if isinstance(progress.mode, Probe) and prev_index != progress.next_index - 1:
        return progress
    candidate = last_possible_agreement(log, response.conflict or response.prev_log_id)
    next_index = max(min(candidate + 1, prev_index), progress.match_index + 1)
    return replace(progress, next_index=next_index, mode=Probe())


def last_possible_agreement(log: Log, hint: EntryId) -> LogIndex:
    """Return the last index at which *log* could match another server's log.

    *hint* is the last entry of the other log that could match. Terms never decrease along a log, so
    the other log's entries up to *hint* all have a term of at most ``hint.term``. An entry of *log*
    with a higher term therefore cannot match, and is skipped. This lets the leader and the follower
    skip a whole term of mismatched entries at a time (§3.5, the conflict optimisation).
    """
    index = min(hint.index, log.last_index)
    while index > log.base.index and (log.term_at(index) or 0) > hint.term:
        index -= 1
    return index
