"""Detects messages that no correct server could send, so that they can be ignored.

The protocol's rules assume that each message is internally consistent. The embedder should check
each message while decoding it, and should report an inconsistent one. huffleraft's own decoder does
so. This module is a second line of defence, so that one bad message cannot leave a gap in the log.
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

MAX_TERM_OR_INDEX = 1 << 62
"""An upper bound on terms and indexes.

At a million entries per second, an index would take 146,000 years to reach it. A signed 64-bit
integer holds about twice this value, so a number slightly above the bound can still be stored and
sent.
"""

MAX_JUMP = 1 << 48
"""The maximum amount by which a message's term or index may exceed the receiver's.

At a million entries per second, a server would take nine years to fall this far behind. Without
this bound, one bad message could move a server's term or index close to `MAX_TERM_OR_INDEX`. The
server would then be stuck, because these numbers never go back down.
"""


def is_possible(message: Message, term: Term, index: LogIndex) -> bool:
    """Whether a correct server could have sent *message*.

    *term* is the receiver's current term, and *index* is its last log index. For a response, only
    the term is checked here, because the response's handler checks the other fields.
    """
    if message.term > min(term + MAX_JUMP, MAX_TERM_OR_INDEX):
        return False
    match message:
        case AppendEntriesRequest():
            return _has_valid_entries(message)
        case AppendEntriesResponse():
            return True
        case PreVoteRequest() | RequestVoteRequest():
            return _is_valid_entry_id(message.last_log_id, message.term)
        case InstallSnapshotRequest():
            last = message.snapshot.id
            is_near = last.index <= index + MAX_JUMP
            return is_near and last != ORIGIN and _is_valid_entry_id(last, message.term)
        case _:
            return True


def _is_valid_entry_id(id_: EntryId, term: Term) -> bool:
    """Whether the log of a server in *term* could contain *id_*, or *id_* is `ORIGIN`."""
    return (0 < id_.term <= term and 0 < id_.index <= MAX_TERM_OR_INDEX) or id_ == ORIGIN


def _has_valid_entries(request: AppendEntriesRequest) -> bool:
    """Whether the entries continue the previous entry, in terms up to the request's.  §3.5

    Their indexes must be consecutive, and their terms must be positive and never decrease.
    """
    prev = request.prev_log_id
    if not _is_valid_entry_id(prev, request.term):
        return False
    lowest_term = max(prev.term, 1)
    for index, entry in enumerate(request.entries, prev.index + 1):
        if entry.index != index or not lowest_term <= entry.term <= request.term:
            return False
        lowest_term = entry.term
    return True
