"""The wire formats for plain Raft messages and for the packets of a `Replica`."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from huffleraft.core import InstallSnapshotRequest, Limits, LogIndex, Message, NodeId, Term
from huffleraft.core.possible import is_possible
from huffleraft.driver.errors import DecodeError
from huffleraft.driver.frames import frame, unframe
from huffleraft.driver.values import decode, encode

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


Body = SnapshotChunk | ChunkReceived | Message


@dataclass(frozen=True, slots=True)
class Packet:
    """A message, with the information that is needed to route it and to reply to it."""

    cluster: str
    to: NodeId
    reply_address: str
    """The sender's address, or "" if the sender is still joining and does not know it yet."""
    body: Body


def encode_message(message: Message) -> bytes:
    """Return *message* as one frame."""
    return frame(encode(Message, message))


def decode_message(data: bytes) -> Message:
    """Return the message in *data*. Raises DecodeError unless it is exactly one valid message."""
    message: Message = decode(Message, unframe(data))
    _check_message(message)
    return message


def encode_packet(packet: Packet) -> bytes:
    """Return *packet* as one frame."""
    return frame(encode(Packet, packet))


def decode_packet(data: bytes) -> Packet:
    """Return the packet in *data*. Raises DecodeError unless it is exactly one valid packet."""
    packet: Packet = decode(Packet, unframe(data))
    body = packet.body
    if isinstance(body, SnapshotChunk):
        _check_message(body.request)
        if body.offset + len(body.data) > body.size:
            raise DecodeError("a chunk extends past the end of its snapshot")
    elif isinstance(body, InstallSnapshotRequest):
        raise DecodeError("a snapshot arrived without its data")
    elif not isinstance(body, ChunkReceived):
        _check_message(body)
    return packet


def _check_message(message: Message) -> None:
    """Raise DecodeError if the message is impossible, whatever the state of its receiver."""
    index = message.snapshot.id.index if isinstance(message, InstallSnapshotRequest) else 0
    if not is_possible(message, message.term, index):
        raise DecodeError(f"the terms and indexes in a {type(message).__name__} are inconsistent")
