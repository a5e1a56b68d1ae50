"""Generates valid and malformed frames and openings of every kind, from one seed.

A malformed frame is either a valid one that was then corrupted, or random bytes. Valid frames are
*stale*: their term has passed, so they do not change the node's state. Raft trusts its members, so
a node acts on any current, well-formed message from a caller that knows the cluster's id.
`tests.huffleraft.node.runtime.frame_checker` recognizes such messages, so that they are not sent.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import NamedTuple

import msgspec

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.messages import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    PreVoteRequest,
    PreVoteResponse,
    RequestVoteRequest,
    RequestVoteResponse,
)
from huffleraft.core.types import EntryId
from huffleraft.node.codec.peer_messages import (
    Forward,
    Forwarded,
    Kind,
    PeerMessage,
    SnapshotAsk,
    SnapshotChunk,
    SnapshotOffer,
    SnapshotWanted,
    Standing,
)
from huffleraft.node.kv.commands import Set, encode_command
from huffleraft.node.kv.queries import Get, encode_query
from huffleraft.node.runtime.peers.frames import (
    FRAME_BYTES_MAX,
    KEEPALIVE,
    MAGIC,
    framed,
)
from huffleraft.node.runtime.peers.handshake import INQUIRY_BOOT, VERSIONS, Hello, opening
from huffleraft.node.runtime.peers.message_frames import encode_peer_message, snapshot_chunk
from huffleraft.node.runtime.requests.change_requests import ChangeRequest, encode_change

STALE = 1
"""The term of the valid frames. A cluster that has a leader is in a later term."""

NO_DEFECT = "nothing"
"""The defect of a valid frame."""

_ODD_NUMBERS = (-1, -(1 << 63), 0, 1, 1 << 31, 1 << 32, (1 << 63) - 1, 1 << 63, (1 << 64) - 1)
_ODD_VALUES: tuple[object, ...] = (
    None,
    True,
    1.5,
    float("nan"),
    "",
    "n1\n",
    "é" * 40,
    b"",
    bytes(300),
    {},
    {1: 2},
)
_LENGTH_MARKERS = (b"\xdd", b"\xdf", b"\xdb", b"\xc6", b"\xc9")
"""MessagePack's markers for array, map, string, bytes and extension with a 32-bit length."""


class Sample(NamedTuple):
    """The bytes to send, and their defect."""

    wrong: str
    sent: bytes


class Fuzzer:
    """Generates frames and openings from the node *caller* of *cluster*, in boot *boot*."""

    def __init__(self, seed: int, *, caller: str, cluster: str = "c1", boot: int = 1) -> None:
        self._rng = random.Random(seed)
        self._caller = caller
        self.hello = Hello(VERSIONS, cluster, caller, boot)
        self._corruptions: dict[str, Callable[[bytes], bytes]] = {
            "bits flipped": lambda body: framed(self._flipped(body)),
            "cut short": lambda body: framed(body[: self._rng.randrange(len(body))]),
            "a length that lies": self._wrong_length,
            "spliced": lambda body: framed(self._spliced(body, self._valid())),
            "an unknown tag": lambda body: framed(self._retagged(body)),
            "an odd value": lambda body: framed(self._odd(body)),
            "nested": lambda body: framed(self._nested(body)),
            "announcing": lambda body: framed(self._huge_length(body)),
            "rubbish": lambda _: self._garbage(),
            "another's": lambda _: framed(self._valid("n9")),
        }

    # Frames.

    def frame(self) -> Sample:
        """Return a valid frame, a keepalive or a malformed frame."""
        if self._rng.random() < 0.4:
            return Sample(NO_DEFECT, KEEPALIVE if self._one_in(9) else framed(self._valid()))
        return self.malformed()

    def malformed(self) -> Sample:
        """Return a corrupted frame, which may happen to be still valid."""
        wrong = self._rng.choice(list(self._corruptions))
        return Sample(wrong, self._corruptions[wrong](self._valid()))

    def _valid(self, source: str | None = None) -> bytes:
        """Return the body of a valid frame. With *source*, choose a kind that names its source."""
        rng, source_or_me = self._rng, source or self._caller
        kinds = [*_protocol(source_or_me, self._number), self._offer(source_or_me)]
        if source is None:
            kinds += self._own()
        return encode_peer_message(rng.choice(kinds))

    def _own(self) -> list[PeerMessage]:
        number, size = self._number(), 3 << 20 if self._one_in(200) else self._rng.randrange(40)
        payload = self._rng.choice(
            [
                encode_command(Set("hostile", b"x")),
                encode_query(Get("hostile")),
                encode_change(ChangeRequest(remove=("nobody",), force=True)),
                bytes(size),
            ]
        )
        return [
            Forward(
                number,
                self._rng.choice(list(Kind)),
                payload,
                self._rng.choice((None, 0, self._number())),
            ),
            Forwarded(number, "ok", payload, self._number(), STALE),
            SnapshotAsk(number),
            snapshot_chunk(number, self._number(), bytes(1 + size % 200_000)),
            SnapshotChunk(number, self._number(), b"x", bytes(16)),
            SnapshotWanted(number, self._number(), self._rng.choice(list(Standing))),
        ]

    def _offer(self, source: str) -> SnapshotOffer:
        install = _install(source, 1 + self._number() % (1 << 62))
        return SnapshotOffer(self._number(), install, self._number(), bytes(32))

    def _number(self) -> int:
        return self._rng.choice((0, 1, 2, self._rng.randrange(300), (1 << 63) - 1))

    def _one_in(self, count: int) -> bool:
        return self._rng.randrange(count) == 0

    # Ways to corrupt a frame.

    def _flipped(self, body: bytes) -> bytes:
        flipped = bytearray(body)
        for _ in range(self._rng.randint(1, 8)):
            flipped[self._rng.randrange(len(body))] ^= 1 << self._rng.randrange(8)
        return bytes(flipped)

    def _wrong_length(self, body: bytes) -> bytes:
        size, rng = len(body), self._rng
        shorter, longer = rng.randrange(size), size + rng.randint(1, 2_000)
        huge = rng.randint(FRAME_BYTES_MAX, (1 << 32) - 1)
        lie = rng.choice([shorter, longer, huge, FRAME_BYTES_MAX + 1, (1 << 32) - 1])
        return lie.to_bytes(4, "big") + body

    def _spliced(self, one: bytes, other: bytes) -> bytes:
        return one[: self._rng.randrange(len(one))] + other[self._rng.randrange(len(other)) :]

    def _retagged(self, body: bytes) -> bytes:
        fields = msgspec.msgpack.decode(body)
        fields[0] = self._rng.choice([0, 9, 99, *_ODD_NUMBERS[2:], "forwards", "x" * 99, b"ask"])
        return msgspec.msgpack.encode(fields)

    def _odd(self, body: bytes) -> bytes:
        """Replace one value or array anywhere in *body* with an unusual value."""
        fields = msgspec.msgpack.decode(body)
        place = fields
        while True:
            at = self._rng.randrange(len(place))
            if not isinstance(place[at], list) or not place[at] or self._one_in(4):
                break
            place = place[at]
        place[at] = self._rng.choice([*_ODD_NUMBERS, *_ODD_VALUES])
        return msgspec.msgpack.encode(fields)

    def _nested(self, body: bytes) -> bytes:
        """Put a deeply nested value inside *body*, or after its last field."""
        depth = self._rng.choice((10, 500, 1_200, 20_000))
        nest = self._rng.choice((b"\x91", b"\x81\xa1a", b"\xdc\x00\x01")) * depth
        if self._one_in(2):
            return bytes([body[0] + 1]) + body[1:] + nest + b"\x00"
        return body[: self._rng.randrange(1, len(body))] + nest

    def _huge_length(self, body: bytes) -> bytes:
        """Insert a huge length at a random place in *body*."""
        much = self._rng.choice(((1 << 32) - 1, 1 << 31, 10_000_000)).to_bytes(4, "big")
        at = self._rng.randrange(len(body))
        return body[:at] + self._rng.choice(_LENGTH_MARKERS) + much + body[at + 1 :]

    def _garbage(self) -> bytes:
        return self._rng.randbytes(self._rng.choice((4, 20, 300, 70_000)))

    # Openings.

    def opening(self) -> Sample:
        """Return the first bytes of a connection, corrupted in some way."""
        good = opening(self.hello)
        body = good[len(MAGIC) + 4 :]
        corruptions: dict[str, Callable[[], bytes]] = {
            "no magic": lambda: self._flipped(MAGIC) + good[len(MAGIC) :],
            "rubbish": self._garbage,
            "an HTTP request, nearly": lambda: b"GET /v1/status HTTP/" + self._garbage(),
            "half an opening": lambda: good[: self._rng.randrange(len(good))],
            "more than a hello": lambda: good + framed(self._valid()),
            "bits flipped": lambda: MAGIC + framed(self._flipped(body)),
            "a length that lies": lambda: MAGIC + self._wrong_length(body),
            "an unknown tag": lambda: MAGIC + framed(self._retagged(body)),
            "an odd value": lambda: MAGIC + framed(self._odd(body)),
            "nested": lambda: MAGIC + framed(self._nested(body)),
            "announcing": lambda: MAGIC + framed(self._huge_length(body)),
            "a lie about itself": lambda: opening(self._false_hello()),
        }
        wrong = self._rng.choice(list(corruptions))
        return Sample(wrong, corruptions[wrong]())

    def _false_hello(self) -> Hello:
        hello = self.hello
        return self._rng.choice(
            [
                msgspec.structs.replace(hello, cluster_id="another"),
                msgspec.structs.replace(hello, node_id="n1"),
                msgspec.structs.replace(hello, versions=(10, 7)),
                msgspec.structs.replace(hello, boot=INQUIRY_BOOT),
            ]
        )


def _protocol(source: str, number: Callable[[], int]) -> list[PeerMessage]:
    """Return a stale message of each kind in the Raft protocol."""
    prev = EntryId(STALE, number() or 1)
    # The next entry's index must still be in range.
    entries = (Entry(STALE, prev.index + 1, b"x" * (number() % 300)),) if prev.index < 300 else ()
    return [
        PreVoteRequest(source, STALE, prev),
        PreVoteResponse(source, STALE, True),
        RequestVoteRequest(source, STALE, prev),
        RequestVoteResponse(source, STALE, True),
        AppendEntriesRequest(source, STALE, prev, entries, number(), number()),
        AppendEntriesResponse(source, STALE, prev, True, number(), None, number()),
        AppendEntriesResponse(source, STALE, prev, False, 0, EntryId(STALE, 1), number()),
        InstallSnapshotResponse(source, STALE, number(), number()),
    ]


def _install(source: str, index: int) -> InstallSnapshotRequest:
    snapshot = Snapshot(index, STALE, Configuration.of({"n1": "a:1", "n4": "b:2"}))
    return InstallSnapshotRequest(source, STALE, snapshot, 7)
