"""Encode each Raft message as an array whose first element is a tag for the message's type.

A message is either decoded completely or rejected. The decoder checks types and limits. It also
rejects messages that no correct server could send, so the core does not have to handle them. For
example, it rejects a message that contains:

- an impossible entry id,
- entries whose terms decrease, or
- an entry whose term is later than the message's term.
"""

from __future__ import annotations

from typing import TypeAlias, assert_never

import msgspec

from huffleraft.core.messages import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    Message,
    PreVoteRequest,
    PreVoteResponse,
    ReadIndexRequest,
    ReadIndexResponse,
    Reminder,
    RequestVoteRequest,
    RequestVoteResponse,
    TimeoutNow,
)
from huffleraft.core.types import ORIGIN, EntryId, Term
from huffleraft.errors import FrameInvalid
from huffleraft.node.codec.entries import BatchFields, build_entries, entry_fields
from huffleraft.node.codec.fields import UNREADABLE, Id, Number
from huffleraft.node.codec.snapshots import SnapshotFields, build_snapshot, snapshot_fields

# The encoded form of each message type. A tag is never reused for a different type.

IdFields = tuple[Number, Number]
"""An entry's term and index."""


class _Fields(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    source: Id
    term: Number


class _PreVoteRequest(_Fields, frozen=True, array_like=True, tag=1):
    last_log_id: IdFields


class _PreVoteResponse(_Fields, frozen=True, array_like=True, tag=2):
    vote_granted: bool


class _RequestVoteRequest(_Fields, frozen=True, array_like=True, tag=3):
    last_log_id: IdFields
    leadership_transfer: bool


class _RequestVoteResponse(_Fields, frozen=True, array_like=True, tag=4):
    vote_granted: bool


class _AppendEntriesRequest(_Fields, frozen=True, array_like=True, tag=5):
    prev_log_id: IdFields
    entries: BatchFields
    leader_commit: Number
    read_round: Number


class _AppendEntriesResponse(_Fields, frozen=True, array_like=True, tag=6):
    prev_log_id: IdFields
    success: bool
    match: Number
    conflict: IdFields | None
    read_round: Number


class _InstallSnapshotRequest(_Fields, frozen=True, array_like=True, tag=7):
    snapshot: SnapshotFields
    read_round: Number


class _InstallSnapshotResponse(_Fields, frozen=True, array_like=True, tag=8):
    match: Number
    read_round: Number


class _TimeoutNow(_Fields, frozen=True, array_like=True, tag=9):
    pass


class _ReadIndexRequest(_Fields, frozen=True, array_like=True, tag=10):
    boot: Number
    number: Number


class _ReadIndexResponse(_Fields, frozen=True, array_like=True, tag=11):
    boot: Number
    number: Number
    read_index: Number


class _Reminder(_Fields, frozen=True, array_like=True, tag=12):
    acknowledged: IdFields


_MessageFields: TypeAlias = (
    _PreVoteRequest
    | _PreVoteResponse
    | _RequestVoteRequest
    | _RequestVoteResponse
    | _AppendEntriesRequest
    | _AppendEntriesResponse
    | _InstallSnapshotRequest
    | _InstallSnapshotResponse
    | _TimeoutNow
    | _ReadIndexRequest
    | _ReadIndexResponse
    | _Reminder
)

_encode = msgspec.msgpack.Encoder().encode
_decoder: msgspec.msgpack.Decoder[_MessageFields] = msgspec.msgpack.Decoder(_MessageFields)


def encode(message: Message) -> bytes:
    """Encode *message*."""
    return _encode(_message_fields(message))


def decode(data: bytes | bytearray | memoryview) -> Message:
    """Decode *data*. Raise FrameInvalid unless it is exactly one valid Raft message."""
    try:
        fields = _decoder.decode(data)
    except UNREADABLE as error:
        raise FrameInvalid(f"not a valid Raft message: {error}") from error
    return _build_message(fields)


def _pair(id_: EntryId) -> IdFields:
    return id_.term, id_.index


def _message_fields(message: Message) -> tuple[object, ...]:
    match message:
        case AppendEntriesRequest(source, term, prev, entries, leader_commit, read_round):
            return 5, source, term, _pair(prev), entry_fields(entries), leader_commit, read_round
        case AppendEntriesResponse(source, term, prev, success, match_index, conflict, read_round):
            hint = None if conflict is None else _pair(conflict)
            return 6, source, term, _pair(prev), success, match_index, hint, read_round
        case PreVoteRequest(source, term, last_log_id):
            return 1, source, term, _pair(last_log_id)
        case PreVoteResponse(source, term, vote_granted):
            return 2, source, term, vote_granted
        case RequestVoteRequest(source, term, last_log_id, leadership_transfer):
            return 3, source, term, _pair(last_log_id), leadership_transfer
        case RequestVoteResponse(source, term, vote_granted):
            return 4, source, term, vote_granted
        case InstallSnapshotRequest(source, term, snapshot, read_round):
            return 7, source, term, snapshot_fields(snapshot), read_round
        case InstallSnapshotResponse(source, term, match_index, read_round):
            return 8, source, term, match_index, read_round
        case TimeoutNow(source, term):
            return 9, source, term
        case ReadIndexRequest(source, term, boot, number):
            return 10, source, term, boot, number
        case ReadIndexResponse(source, term, boot, number, read_index):
            return 11, source, term, boot, number, read_index
        case Reminder(source, term, acknowledged):
            return 12, source, term, _pair(acknowledged)
        case _:
            assert_never(message)


def _build_message(fields: _MessageFields) -> Message:
    source, term = fields.source, fields.term
    match fields:
        case _AppendEntriesRequest():
            return _append_request(fields)
        case _AppendEntriesResponse():
            return _append_response(fields)
        case _PreVoteRequest():
            return PreVoteRequest(source, term, _id_within(fields.last_log_id, term))
        case _PreVoteResponse():
            return PreVoteResponse(source, term, fields.vote_granted)
        case _RequestVoteRequest():
            last = _id_within(fields.last_log_id, term)
            return RequestVoteRequest(source, term, last, fields.leadership_transfer)
        case _RequestVoteResponse():
            return RequestVoteResponse(source, term, fields.vote_granted)
        case _InstallSnapshotRequest():
            snapshot = build_snapshot(fields.snapshot)
            _id_within((snapshot.last_included_term, snapshot.last_included_index), term)
            return InstallSnapshotRequest(source, term, snapshot, fields.read_round)
        case _InstallSnapshotResponse():
            return InstallSnapshotResponse(source, term, fields.match, fields.read_round)
        case _TimeoutNow():
            return TimeoutNow(source, term)
        case _ReadIndexRequest():
            return ReadIndexRequest(source, term, fields.boot, fields.number)
        case _ReadIndexResponse():
            return ReadIndexResponse(source, term, fields.boot, fields.number, fields.read_index)
        case _Reminder():
            return Reminder(source, term, EntryId(*fields.acknowledged))
        case _:
            assert_never(fields)


def _append_request(fields: _AppendEntriesRequest) -> AppendEntriesRequest:
    prev = _id_within(fields.prev_log_id, fields.term)
    lowest = max(prev.term, 1)
    entries = build_entries(fields.entries, prev.index + 1, lowest, fields.term)
    return AppendEntriesRequest(
        fields.source, fields.term, prev, entries, fields.leader_commit, fields.read_round
    )


def _append_response(fields: _AppendEntriesResponse) -> AppendEntriesResponse:
    prev = _id_within(fields.prev_log_id, fields.term)
    conflict = None if fields.conflict is None else _entry_id(*fields.conflict)
    if fields.success and conflict is not None:
        raise FrameInvalid("a successful AppendEntries response must not have a conflict hint")
    if not fields.success and fields.match != 0:
        raise FrameInvalid("a failed AppendEntries response must not have a match index")
    if conflict is not None and (conflict.index > prev.index or conflict.term > prev.term):
        raise FrameInvalid(
            f"the conflict hint {conflict.term}:{conflict.index} is not at or before "
            f"the request's previous entry, {prev.term}:{prev.index}"
        )
    return AppendEntriesResponse(
        fields.source,
        fields.term,
        prev,
        fields.success,
        fields.match,
        conflict,
        fields.read_round,
    )


def _id_within(fields: IdFields, term: Term) -> EntryId:
    """Build an entry id from *fields*. Raise FrameInvalid if the entry's term exceeds *term*."""
    id_ = _entry_id(*fields)
    if id_.term > term:
        raise FrameInvalid(f"entry {id_.term}:{id_.index} is later than the message's term, {term}")
    return id_


def _entry_id(term: Term, index: int) -> EntryId:
    """Build an entry id. Raise FrameInvalid if exactly one of *term* and *index* is 0."""
    if (term == 0) != (index == 0):
        raise FrameInvalid(f"invalid entry id {term}:{index}: only one of term and index is 0")
    return EntryId(term, index) if index else ORIGIN
