"""Encodes the messages that peers exchange after the handshake, both Raft's and the runtime's."""

from __future__ import annotations

from typing import Annotated, Final, Literal, TypeAlias

import msgspec

from huffleraft.core.messages import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    InstallSnapshotRequest,
)
from huffleraft.core.types import Limits, replace
from huffleraft.errors import FrameInvalid
from huffleraft.node.codec import messages as codec
from huffleraft.node.codec.checksums import CHECKSUM_BYTES, checksum
from huffleraft.node.codec.digest import DRAFT_SIZE, SnapshotCopy
from huffleraft.node.codec.entries import ENTRIES_MAX
from huffleraft.node.codec.fields import UNREADABLE, Number
from huffleraft.node.codec.peer_messages import (
    Forward,
    Forwarded,
    HashesCompared,
    HashRequest,
    HashResponse,
    InDoubt,
    Kind,
    PeerMessage,
    Restoring,
    SnapshotAsk,
    SnapshotChunk,
    SnapshotOffer,
    SnapshotWanted,
    Standing,
    StateCheckMessage,
)
from huffleraft.node.runtime.peers.frames import FRAME_BYTES_MAX, framed
from huffleraft.node.runtime.peers.handshake import Introduction

_ENTRY_BYTES = 16
"""The maximum number of bytes that an entry adds to a frame, excluding its command."""
_REQUEST_BYTES = 4096
"""The maximum size of an AppendEntries request, excluding its entries.

There is a maximum because node ids have a bounded length.
"""


def require_fitting(limits: Limits) -> None:
    """Raise ValueError if *limits* allow an AppendEntries request that is too large for a frame.

    Trying to send such a request would halt the node.
    """
    longest = max(limits.command_bytes, limits.catch_up_bytes)
    longest += limits.catch_up_entries * _ENTRY_BYTES + _REQUEST_BYTES
    if limits.catch_up_entries > ENTRIES_MAX or longest > FRAME_BYTES_MAX:
        raise ValueError(
            f"catch_up_entries ({limits.catch_up_entries}) and catch_up_bytes "
            f"({limits.catch_up_bytes}) allow requests of {longest} bytes; a frame has at most "
            f"{FRAME_BYTES_MAX} bytes and {ENTRIES_MAX} entries: lower them"
        )


_Outcome: TypeAlias = Literal[
    "ok",
    "not-leader",
    "overloaded",
    "too-large",
    "lease-disabled",
    "halted",
    "unknown",
    "change-pending",
    "member-refused",
    "member-removed",
    "quorum-at-risk",
    "no-such-member",
    "transfer-pending",
    "transfer-refused",
    "transfer-undecided",
]


CHUNK_BYTES: Final = 64 << 10
"""The size of a snapshot chunk. It is small so that it does not delay a heartbeat for long."""

_CHUNK_BYTES_MAX = 256 << 10
"""The largest snapshot chunk that is accepted from a peer."""

_Digest = Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]
_Data = Annotated[bytes, msgspec.Meta(min_length=1, max_length=_CHUNK_BYTES_MAX)]
_Checksum = Annotated[bytes, msgspec.Meta(min_length=CHECKSUM_BYTES, max_length=CHECKSUM_BYTES)]


class _Forward(msgspec.Struct, array_like=True, tag="forward", frozen=True):
    number: Number
    kind: Kind
    payload: bytes
    timeout_ms: Number | None = None


class _Forwarded(msgspec.Struct, array_like=True, tag="forwarded", frozen=True):
    number: Number
    outcome: _Outcome
    payload: bytes
    index: Number
    term: Number


class _Ask(msgspec.Struct, array_like=True, tag="ask", frozen=True):
    number: Number


class _Offer(msgspec.Struct, array_like=True, tag="offer", frozen=True):
    number: Number
    install: bytes
    size: Number
    digest: _Digest


class _OfferAfterDraft(_Offer, tag="drafted", frozen=True):
    draft_name: _Digest


class _Chunk(msgspec.Struct, array_like=True, tag="chunk", frozen=True):
    number: Number
    offset: Number
    data: _Data
    checksum: _Checksum


class _Wanted(msgspec.Struct, array_like=True, tag="wanted", frozen=True):
    number: Number
    offset: Number
    standing: Standing


_Own: TypeAlias = (
    _Forward
    | _Forwarded
    | _Ask
    | _Offer
    | _OfferAfterDraft
    | _Chunk
    | _Wanted
    | Restoring
    | InDoubt
    | StateCheckMessage
    | Introduction
)
"""The messages that the runtime handles itself, and that the Raft core never sees."""

_TAGS: Final = (
    b"\xa7forward",
    b"\xa9forwarded",
    b"\xa3ask",
    b"\xa5offer",
    b"\xa7drafted",
    b"\xa5chunk",
    b"\xa6wanted",
    b"\xa9restoring",
    b"\xa5doubt",
    b"\xa4hash",
    b"\xa6hashed",
    b"\xa8compared",
    b"\xacintroduction",
)
"""The encoded type tags of the messages that the runtime handles without the Raft core.

In an encoded message, the tag comes directly after the one-byte array header.
"""

_encode = msgspec.msgpack.Encoder().encode
_decoder = msgspec.msgpack.Decoder(_Own)


def snapshot_chunk(number: int, offset: int, data: bytes) -> SnapshotChunk:
    """Build the checksummed chunk that carries *data* at *offset* in transfer *number*."""
    return SnapshotChunk(number, offset, data, checksum("snapshot chunk", number, offset, data))


def has_valid_checksum(chunk: SnapshotChunk) -> bool:
    """Return whether the checksum of *chunk* is correct."""
    return chunk == snapshot_chunk(chunk.number, chunk.offset, chunk.data)


def encode_peer_message(message: PeerMessage | Introduction) -> bytes:
    """Encode *message* as the body of a frame."""
    match message:
        case AppendEntriesRequest() | AppendEntriesResponse():  # the most common case goes first
            return codec.encode(message)
        case Forward(number, kind, payload, timeout_ms):
            return _encode(_Forward(number, kind, payload, timeout_ms))
        case Forwarded(number, outcome, payload, index, term):
            own = _Forwarded(number, outcome, payload, index, term)  # type: ignore[arg-type]  # one of _Outcome
            return _encode(own)
        case SnapshotAsk(number):
            return _encode(_Ask(number))
        case SnapshotOffer(number, install, size, digest, draft):
            fields = number, codec.encode(install), size, digest
            return _encode(_OfferAfterDraft(*fields, draft.digest) if draft else _Offer(*fields))
        case SnapshotChunk(number, offset, data, kept):
            return _encode(_Chunk(number, offset, data, kept))
        case SnapshotWanted(number, offset, standing):
            return _encode(_Wanted(number, offset, standing))
        case (
            HashRequest()
            | HashResponse()
            | HashesCompared()
            | Introduction()
            | Restoring()
            | InDoubt()
        ):
            return _encode(message)
        case _:
            return codec.encode(message)


def encode_frame(message: PeerMessage | Introduction) -> bytes:
    """Encode *message* as a complete frame, dropping trailing log entries that do not fit.

    The core's size limit for an AppendEntries request counts only the commands, so a request with
    large configuration entries can overflow a frame. Sending fewer entries is always safe, because
    the follower reports how far its log matches.
    """
    body = encode_peer_message(message)
    while (
        len(body) > FRAME_BYTES_MAX
        and isinstance(message, AppendEntriesRequest)
        and len(message.entries) > 1
    ):
        message = replace(message, entries=message.entries[: len(message.entries) // 2])
        body = encode_peer_message(message)
    return framed(body)


def decode_peer_message(body: bytes) -> PeerMessage | Introduction:
    """Decode the body of a frame. Raise FrameInvalid if it is malformed."""
    if not body.startswith(_TAGS, 1):
        return codec.decode(body)
    try:
        decoded: _Own = _decoder.decode(body)
    except UNREADABLE as error:
        raise FrameInvalid(f"a frame cannot be read: {error}") from error
    match decoded:
        case _Forward(number, kind, payload, timeout_ms):
            return Forward(number, kind, payload, timeout_ms)
        case _Forwarded(number, outcome, payload, index, term):
            return Forwarded(number, outcome, payload, index, term)
        case _Ask(number):
            return SnapshotAsk(number)
        case _Chunk(number, offset, data, kept):
            return SnapshotChunk(number, offset, data, kept)
        case _Wanted(number, offset, standing):
            return SnapshotWanted(number, offset, standing)
        case _Offer():
            return _offer(decoded)
        case _:
            return decoded


def _offer(fields: _Offer) -> SnapshotOffer:
    install = codec.decode(fields.install)
    if not isinstance(install, InstallSnapshotRequest):
        raise FrameInvalid(
            f"a snapshot was offered with a {type(install).__name__}; "
            "an InstallSnapshotRequest was expected"
        )
    draft = None
    if isinstance(fields, _OfferAfterDraft):
        draft = SnapshotCopy(install.snapshot.last_included_index, DRAFT_SIZE, fields.draft_name)
    return SnapshotOffer(fields.number, install, fields.size, fields.digest, draft)
