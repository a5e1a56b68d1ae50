"""The wire formats for plain Raft messages and for the packets of a `Replica`."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Final

from huffleraft.core import (
    ORIGIN,
    AppendEntriesRequest,
    AppendEntriesResponse,
    InstallSnapshotRequest,
    Limits,
    LogIndex,
    Message,
    NodeId,
    Term,
)
from huffleraft.core.possible import is_possible
from huffleraft.driver.errors import DecodeError
from huffleraft.driver.frames import MAGIC, PACKET_FORMAT, frame, unframe
from huffleraft.driver.identity import NO_PASSPORT, Passport
from huffleraft.driver.legacy_messages import from_version_1, to_version_1
from huffleraft.driver.origins import Origin
from huffleraft.driver.values import decode, encode, encoder

SNAPSHOT_BYTES_MAX: Final = 1 << 30
"""The largest snapshot that a `Replica` keeps in memory."""

DATAGRAM_LIMITS: Final = Limits(
    command_bytes=32 << 10,
    bytes_per_append=32 << 10,
    catch_up_bytes=32 << 10,
    entries_per_append=256,
    catch_up_entries=256,
    appends_in_flight=4,
)
"""Limits that keep every packet within one UDP datagram. A command may be up to 32 KiB."""


@dataclass(frozen=True, slots=True)
class SnapshotChunk:
    """One chunk of the snapshot in *request*. *size* is the snapshot's total size.  Figure 5.3"""

    request: InstallSnapshotRequest
    size: int
    offset: int
    data: bytes = field(repr=False)
    digest: bytes = field(default=b"", repr=False, metadata={"since": 2})
    """The SHA-256 of the whole snapshot, or ``b""`` if the sender does not know it."""

    @property
    def source(self) -> NodeId:
        """The sender."""
        return self.request.source


@dataclass(frozen=True, slots=True)
class ChunkReceived:
    """Acknowledges a chunk. *received* is how many bytes of the snapshot the follower now has.

    *index* is the snapshot's index, and *term* is the term of the leader that is sending it.
    """

    source: NodeId
    term: Term
    index: LogIndex
    received: int
    offset: int
    """The offset of the chunk that this answers."""
    digest: bytes = field(default=b"", repr=False, metadata={"since": 2})
    """The hash that the follower expects the snapshot to have, or ``b""`` if it knows none."""


@dataclass(frozen=True, slots=True)
class Greeting:
    """Carries nothing for Raft, and lets two members check each other before they need to."""

    source: NodeId
    origin: int
    wants_answer: bool
    reads_later_format: bool = True
    """Whether the sender reads a later format than this packet's. Format 3 ignores it."""
    challenge: int = 0
    """A number that the answer repeats, or 0. Format 1 does not carry it."""


@dataclass(frozen=True, slots=True)
class ProbeAnswer:
    """What an earlier release returns for the packet from `encode_probe`."""

    source: NodeId


Body = SnapshotChunk | ChunkReceived | Message | Greeting


@dataclass(frozen=True, slots=True)
class Sender:
    """What every packet from format 2 on says about its sender."""

    passport: Passport
    origin: Origin
    is_ready: bool
    """False while the sender's state machine is being restored."""


@dataclass(slots=True)  # a frozen class is much slower to create
class Packet:
    """A message, with the information that is needed to route it, check it and reply to it."""

    cluster: str
    to: NodeId
    reply_address: str
    """The sender's address, or "" if the sender is still joining and does not know it yet."""
    body: Body | ProbeAnswer
    sender: Sender | None = None
    """None in format 1."""

    @property
    def format(self) -> int:
        """The packet's format. Only format 3 has the whole passport."""
        return 1 if self.sender is None else 2 if self.sender.passport.last is None else 3

    @property
    def passport(self) -> Passport:
        """The sender's passport."""
        return self.sender.passport if self.sender else NO_PASSPORT

    @property
    def origin(self) -> Origin:
        """The sender's origin. In format 1, only a greeting has one."""
        if self.sender is not None:
            return self.sender.origin
        return Origin(self.body.origin if isinstance(self.body, Greeting) else 0)

    def explain_misdirection(self, node: NodeId, cluster: str) -> str:
        """Return why this packet is not for the *node* of *cluster* that has received it."""
        return (
            f"the packet is for node {self.to!r} of cluster {self.cluster!r}, "
            f"but this is node {node!r} of cluster {cluster!r}"
        )


def encode_message(message: Message) -> bytes:
    """Return *message* as one frame, which every release can decode."""
    return frame(encode(Message, to_version_1(message)))


def decode_message(data: bytes) -> Message:
    """Return the message in *data*. Raises DecodeError unless it is exactly one valid message."""
    message: Message = decode(Message, unframe(data))
    _check_message(message)
    return from_version_1(message)


def encode_packet(packet: Packet) -> bytes:
    """Return *packet* as one frame."""
    route, body = (packet.cluster, packet.to, packet.reply_address), packet.body
    assert not isinstance(body, ProbeAnswer), "only earlier releases send one"
    if packet.sender is None:
        return frame(encode(_Format1, (*route, _to_format_1(body))))
    version = packet.format
    return PacketEncoder().encode(encode_route(*route, packet.sender, version), body, version)


def decode_packet(data: bytes) -> Packet:
    """Return the packet in *data*. Raises DecodeError unless it is exactly one valid packet."""
    payload = unframe(data, PACKET_FORMAT)
    if (version := data[len(MAGIC)]) > 1:
        parts: _Format2 = decode(_Format2, payload, 2)
        route, content = parts.route, _flip_flag(parts.body) if version == 2 else parts.body
        read = _decode_route if len(route) <= _CACHED_ROUTE_BYTES else _decode_route.__wrapped__
        cluster, to, reply_address, sender = read(route, version)
        packet = Packet(cluster, to, reply_address, content, sender)
    else:
        cluster, to, reply_address, content = decode(_Format1, payload)
        packet = Packet(cluster, to, reply_address, _from_format_1(content))
    body = packet.body
    if isinstance(body, SnapshotChunk):
        _check_message(body.request)
        if body.offset + len(body.data) > body.size:
            raise DecodeError("a chunk extends past the end of its snapshot")
    elif isinstance(body, InstallSnapshotRequest):
        raise DecodeError("a snapshot arrived without its data")
    elif not isinstance(body, (ChunkReceived, Greeting, ProbeAnswer)):
        _check_message(body)
    return packet


def _check_message(message: Message) -> None:
    """Raise DecodeError if the message is impossible, whatever the state of its receiver."""
    index = message.snapshot.id.index if isinstance(message, InstallSnapshotRequest) else 0
    if not is_possible(message, message.term, index):
        raise DecodeError(f"the terms and indexes in a {type(message).__name__} are inconsistent")


# Formats 2 and 3 are a route and a body. A route rarely changes, so both sides cache it.

_Route = tuple[str, NodeId, str, Sender]
_CACHED_ROUTE_BYTES: Final = 1024
_encode_body: Final = encoder(Body, 2)


@dataclass(frozen=True, slots=True)
class _Format2:
    route: bytes
    body: Body


def encode_route(
    cluster: str, to: NodeId, reply_address: str, sender: Sender, version: int
) -> bytes:
    """Return the part of a packet of format 2 or 3 that precedes the body."""
    return encode(bytes, encode(_Route, (cluster, to, reply_address, sender), version))


@lru_cache(4096)
def _decode_route(data: bytes, version: int) -> _Route:
    return decode(_Route, data, version)  # type: ignore[no-any-return]


def _flip_flag(body: Body) -> Body:
    """Convert to or from format 2, in which release 0.5.0 sets a greeting's flag and ignores it."""
    if isinstance(body, Greeting):
        return replace(body, reads_later_format=not body.reads_later_format)
    return body


class PacketEncoder:
    """Encodes a member's packets in format 2 or 3, and a repeated body only once.

    A leader sends the same request to each follower, and a follower repeats its response.
    """

    def __init__(self) -> None:
        self._body: Body | None = None
        self._encoded = b""

    def encode(self, route: bytes, body: Body, version: int) -> bytes:
        """Return the packet with this *route*, from `encode_route`, as one frame."""
        if version == 2:
            body = _flip_flag(body)
        if body != self._body:
            self._encoded, self._body = _encode_body(body), body
        return frame(route + self._encoded, version)


# Format 1, of releases 0.3.0 and 0.4.0, has no types for greetings and probes. They travel as other
# messages in term 0, in which no server leads.

_Body1 = SnapshotChunk | ChunkReceived | Message
_Format1 = tuple[str, NodeId, str, _Body1]
_PROBE_ROUND: Final = 1 << 62


def encode_probe(cluster: str, to: NodeId, reply_address: str, source: NodeId) -> bytes:
    """Return a packet that every release answers, whatever its state: a stale heartbeat."""
    probe = AppendEntriesRequest(source, 0, ORIGIN, (), 0, _PROBE_ROUND)
    return encode_packet(Packet(cluster, to, reply_address, probe))


def _to_format_1(body: Body) -> _Body1:
    if isinstance(body, Greeting):
        return ChunkReceived(
            body.source, 0, body.reads_later_format, body.origin, body.wants_answer
        )
    return body if isinstance(body, SnapshotChunk | ChunkReceived) else to_version_1(body)


def _from_format_1(body: _Body1) -> Body | ProbeAnswer:
    match body:
        case ChunkReceived(source, 0, reads_later_format, origin, wants_answer):
            return Greeting(source, origin, bool(wants_answer), bool(reads_later_format))
        case AppendEntriesRequest(source, 0):
            return Greeting(source, 0, wants_answer=True)
        case AppendEntriesResponse(source) if body.read_round == _PROBE_ROUND:
            return ProbeAnswer(source)
        case SnapshotChunk() | ChunkReceived():
            return body
        case _:
            return from_version_1(body)
