"""Detects messages that no correct server could send, so that they can be ignored.

The rules of the protocol compare a message with the server's state, and assume that the message is
internally consistent.  The embedder's decoder should check this and report what is wrong, as ours
does.  Even if it does not, one bad message must not be able to leave a gap in the log.
"""

from __future__ import annotations

from huffleraft.core.messages import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    InstallSnapshotRequest,
    Message,
    PreVoteRequest,
    RequestVoteRequest,
)
from huffleraft.core.types import ORIGIN, EntryId, LogIndex, Term

GREATEST = 1 << 62
"""An upper bound on terms and indexes.

At a million per second, reaching it would take 146,000 years.  Disk formats and other languages can
represent twice this value, so numbers derived from it can still be stored and sent.
"""

FARTHEST = 1 << 48
"""An upper bound on how many terms or entries a server can be behind.

At a million per second, falling this far behind would take nine years.  Without the bound, a server
could adopt a number close to `GREATEST`, and could then neither advance nor go back.
"""


def is_possible(message: Message, term: Term, index: LogIndex) -> bool:
    """Whether *message* could have been sent to a server in *term* whose log ends at *index*.

    Only the term of a response is checked here, because its handler compares the rest with what was
    requested.
    """
    if message.term > min(term + FARTHEST, GREATEST):
        return False
    match message:
        case AppendEntriesRequest():
            return _is_piece_of_a_log(message)
        case AppendEntriesResponse():
            return True
        case PreVoteRequest() | RequestVoteRequest():
            return _can_be_held(message.last_log_id, message.term)
        case InstallSnapshotRequest():
            last = message.snapshot.id
            is_near = last.index <= index + FARTHEST
            return is_near and last != ORIGIN and _can_be_held(last, message.term)
        case _:
            return True


def _can_be_held(id_: EntryId, term: Term) -> bool:
    """Whether the log of a server in *term* could contain *id_*, or *id_* is `ORIGIN`."""
    return (0 < id_.term <= term and 0 < id_.index <= GREATEST) or id_ == ORIGIN


def _is_piece_of_a_log(request: AppendEntriesRequest) -> bool:
    """Whether the entries have consecutive indexes and terms that never decrease.  §3.5"""
    prev, highest = request.prev_log_id, request.term
    index, term = prev.index, prev.term
    if not ((0 < term <= highest and 0 < index <= GREATEST) or prev == ORIGIN):
        return False
    for entry in request.entries:
        index += 1
        if entry.index != index or entry.term != term:
            if entry.index != index or not term < entry.term <= highest:
                return False
            term = entry.term
    return True
