"""Each released wire format, with samples of every message that it carries.

`released_bytes.txt` has the bytes of these samples, so add a sample instead of changing one. The
numbers in a sample differ from each other, so that swapping two fields changes its bytes.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any, get_args

import msgspec

from huffleraft import core
from huffleraft.core import Configuration, Entry, EntryId, Snapshot
from huffleraft.core.identities import ClusterIdentity, Identities
from huffleraft.driver.history import Leadership
from huffleraft.driver.identity import Passport
from huffleraft.driver.replica import packets
from huffleraft.driver.replica.origins import Origin
from huffleraft.node.codec import peer_messages as peer
from huffleraft.node.codec.digest import DRAFT_SIZE, SnapshotCopy
from huffleraft.node.runtime.peers import handshake, message_frames
from huffleraft.node.runtime.peers.frames import MAGIC, FrameReader
from huffleraft.node.runtime.requests import change_requests as changes


@dataclass(frozen=True)
class Format:
    """The samples of a format by name, its decoder, and its encoder."""

    samples: dict[str, Any]
    decode: Callable[[bytes], Any]
    encode: Callable[[Any], bytes]


def named(*samples, **variants):
    """Name each sample after its type, and each variant also after its keyword."""
    return {type(sample).__name__: sample for sample in samples} | {
        f"{type(sample).__name__}.{name}": sample for name, sample in variants.items()
    }


# The messages of the core.

LAST, DIGEST, CLUSTER = EntryId(3, 300), bytes(range(32)), ClusterIdentity(1 << 40, 2, True)
JOINT = Configuration(("a",), (("a", "h:1"), ("b", "h:2"), ("c", "h:3")), ("b",), ("c",))
IDENTIFIED = Configuration(("a",), level=7, identities=Identities(CLUSTER, (("a", 11),)))
INSTALL = core.InstallSnapshotRequest("a", 5, Snapshot(300, 3, JOINT), 6)


def append(*payloads):
    entries = tuple(Entry(4, index, payload) for index, payload in enumerate(payloads, 301))
    return core.AppendEntriesRequest("a", 5, LAST, entries, 299, 6)


RAFT = named(
    core.PreVoteRequest("a", 5, LAST),
    core.PreVoteResponse("a", 5, True),
    core.RequestVoteRequest("a", 5, LAST, True),
    core.RequestVoteResponse("a", 5, True),
    append(None, b"command", JOINT),
    core.AppendEntriesResponse("a", 5, LAST, True, 303, None, 6),
    core.InstallSnapshotResponse("a", 5, 300, 6),
    core.TimeoutNow("a", 5),
    core.ReadIndexRequest("a", 5, 7, 8),
    core.ReadIndexResponse("a", 5, 7, 8, 300),
    core.Reminder("a", 5, LAST),
    rejected=core.AppendEntriesResponse("a", 5, LAST, False, 0, EntryId(2, 200), 6),
    level=append(Configuration(("a",), level=2)),
    machine=append(Configuration(("a",), level=3, machine="app:Counter")),
)
IDENTITIES = named(identities=append(IDENTIFIED))

# The messages of nodes.

HASH = peer.HashRequest(300, b"first", b"end")
RUNTIME = named(
    INSTALL,
    peer.Forward(9, peer.Kind.WRITE, b"command", 1500),
    peer.SnapshotAsk(9),
    peer.SnapshotOffer(9, INSTALL, 70_000, DIGEST),
    message_frames.snapshot_chunk(9, 65_536, b"data"),
    HASH,
    peer.HashResponse(HASH, 7, {"keys": b"hash"}),
    peer.HashesCompared(HASH, ("a", "b"), (peer.Difference(("a", "b"), "keys"),)),
    **{kind.name: peer.Forward(9, kind, b"payload") for kind in peer.Kind},
    **{status.name: peer.SnapshotWanted(9, 65_536, status) for status in peer.Standing},
    **{
        outcome: peer.Forwarded(9, outcome, b"result", 300, 5)
        for outcome in get_args(message_frames._Outcome)
    },
)
INTRODUCTION = handshake.Introduction(
    (1 << 40, 2, True), 11, 12, 13, 0.5, (5, 303), (4, 301), (3, 300), 14, "b", 15
)
INTRODUCTION_9 = msgspec.structs.replace(
    INTRODUCTION, leaderships=((3, 200, 1 << 41), (4, 301, 18))
)
DRAFT = SnapshotCopy(INSTALL.snapshot.last_included_index, DRAFT_SIZE, DIGEST[::-1])
VERSION_9 = named(
    table=INTRODUCTION_9,
    draft=peer.SnapshotOffer(9, INSTALL, DRAFT.size, DRAFT.digest),
    drafted=peer.SnapshotOffer(9, INSTALL, 70_000, DIGEST, DRAFT),
)
SHORT_INTRODUCTION = handshake.Introduction((1 << 40, 2, True), 11, 12, 13, 0.5)
VERSION_7 = IDENTITIES | named(INTRODUCTION, peer.Restoring(True), short=SHORT_INTRODUCTION)
HELLOS = named(
    handshake.Hello((1, 2), "cluster", "a", 7, "h:1", False, INTRODUCTION),
    short=handshake.Hello((1, 2), "cluster", "a", 7, "h:1"),
)
HELLO_RESPONSES = named(
    handshake.Welcome(2, "cluster", "a", 7, 6, False, True, INTRODUCTION),
    handshake.Refusal("why", False, "a", INTRODUCTION, True),
    empty=handshake.Welcome(2, "cluster", "a", 7, 6, True),
    old_calls=handshake.Welcome(9, "cluster", "a", 7, 6, has_old_calls=True),
    removed=handshake.Refusal("why", True),
)
CHANGES = named(
    changes.ChangeRequest(
        (changes.Admit("a", "h:1", True, False),), (changes.Promote("b", True),), ("c",), True
    ),
    level=changes.ChangeRequest(level=2),
)


def peer_format(samples):
    return Format(
        samples,
        lambda data: message_frames.decode_peer_message(*FrameReader().feed(data)),
        message_frames.encode_frame,
    )


def handshake_format(samples, decode):
    return Format(
        samples,
        lambda data: decode(*FrameReader().feed(data.removeprefix(MAGIC))),
        handshake.opening,
    )


NODE_FORMATS = {
    "peer-7": peer_format(RAFT | RUNTIME | VERSION_7),
    "peer-8": peer_format(named(peer.InDoubt())),  # and all of version 7
    "peer-9": peer_format(VERSION_9),  # and all of version 8
    "hello": handshake_format(HELLOS, handshake.decode_hello),
    "hello-response": handshake_format(HELLO_RESPONSES, handshake.decode_answer),
    "change": Format(CHANGES, changes.decode_change, changes.encode_change),
}

# The packets of `Replica`.

BODIES = named(
    packets.SnapshotChunk(INSTALL, 70_000, 65_536, b"data", DIGEST),
    packets.ChunkReceived("a", 5, 300, 65_540, 65_536, DIGEST),
    packets.Greeting("a", 16, True, False, 17),
    later=packets.Greeting("a", 16, False, True, 17),
)
PASSPORT = Passport(CLUSTER, 11, 12, 13, 0.5, 7, EntryId(5, 303), EntryId(4, 301), LAST, 14, 15)
TABLE = (Leadership(3, 200, 1 << 41), Leadership(4, 301, 18))
SENDER = packets.Sender(replace(PASSPORT, leaderships=TABLE), Origin(16, b"imported"), True, True)
PACKETS = {
    name: packets.Packet("cluster", "b", "h:1", body, SENDER)
    for name, body in (RAFT | IDENTITIES | BODIES).items()
}

DRIVER_FORMATS = {
    "message": Format(
        RAFT | IDENTITIES | named(INSTALL), packets.decode_message, packets.encode_message
    ),
    "packet-4": Format(PACKETS, packets.decode_packet, packets.encode_packet),
}
