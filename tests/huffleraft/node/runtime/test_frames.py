"""Frames and peer messages are encoded and decoded, and invalid bytes are refused."""

from __future__ import annotations

from dataclasses import replace
from itertools import cycle

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.core import (
    AppendEntriesRequest,
    Configuration,
    Entry,
    InstallSnapshotRequest,
    PreVoteRequest,
    Snapshot,
)
from huffleraft.core.types import EntryId, Limits
from huffleraft.errors import FrameInvalid
from huffleraft.node.codec.digest import DRAFT_SIZE, SnapshotCopy
from huffleraft.node.codec.fields import MEMBERS_MAX
from huffleraft.node.codec.peer_messages import (
    Forward,
    Forwarded,
    InDoubt,
    Kind,
    PeerMessage,
    Restoring,
    SnapshotAsk,
    SnapshotOffer,
    SnapshotWanted,
    Standing,
)
from huffleraft.node.runtime.peers.frames import FRAME_BYTES_MAX, FrameReader, framed
from huffleraft.node.runtime.peers.message_frames import (
    decode_peer_message,
    encode_frame,
    encode_peer_message,
    has_valid_checksum,
    require_fitting,
    snapshot_chunk,
)
from tests.huffleraft.node.runtime.nesting import NESTED, with_another_field

INSTALL = InstallSnapshotRequest(
    "n1", 4, Snapshot(9, 3, Configuration.of({"n1": "a:1", "n2": "b:2"})), 7
)
DRAFT = SnapshotCopy(9, DRAFT_SIZE, bytes(range(32)))


@given(
    st.lists(st.binary(max_size=40) | st.just(bytes(3_000)), max_size=10),
    st.lists(st.integers(1, 50) | st.just(5_000), min_size=1, max_size=10),
)
def test_frames_are_reassembled_however_the_bytes_are_split(
    bodies: list[bytes], cuts: list[int]
) -> None:
    """An empty body is a keepalive, not a message."""
    stream = b"".join(framed(body) for body in bodies)
    reader = FrameReader()
    received: list[bytes] = []
    sizes = cycle(cuts)

    at = 0
    while at < len(stream):
        size = next(sizes)
        received += reader.feed(stream[at : at + size])
        at += size

    assert received == [body for body in bodies if body]
    assert not reader.partial


def test_a_length_above_the_limit_is_refused_before_its_body_arrives() -> None:
    reader = FrameReader(limit=100)
    assert reader.feed(framed(bytes(100))) == [bytes(100)]
    with pytest.raises(FrameInvalid, match="announces 101 bytes where at most 100 are allowed"):
        reader.feed((101).to_bytes(4, "big"))


def test_a_frame_that_is_too_long_for_a_peer_cannot_be_built() -> None:
    with pytest.raises(ValueError, match="are allowed"):
        framed(bytes(FRAME_BYTES_MAX + 1))


@pytest.mark.parametrize(
    "message",
    [
        Restoring(True),
        InDoubt(),
        SnapshotAsk((7 << 32) + 1),
        SnapshotOffer(3, INSTALL, 1 << 40, bytes(range(32))),
        SnapshotOffer(3, INSTALL, DRAFT.size, DRAFT.digest),
        SnapshotOffer(4, INSTALL, 5, bytes(32), DRAFT),
        snapshot_chunk(3, 65_536, b"some bytes"),
        SnapshotWanted(3, 65_536, Standing.NO_ROOM),
        Forward((7 << 32) + 1, Kind.WRITE, b"\x00command", 20_000),
        Forwarded((1 << 63) - 1, "ok", b"result", 9, 2),
        Forwarded(0, "unknown", b"", 0, 0),
        PreVoteRequest("n1", 3, EntryId(2, 9)),
        AppendEntriesRequest("n1", 3, EntryId(2, 9), (Entry(3, 10, b"x"),), 9, 4),
    ],
    ids=lambda message: type(message).__name__,
)
def test_peer_messages_survive_encoding(message: PeerMessage) -> None:
    assert decode_peer_message(encode_peer_message(message)) == message


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"\x00",
        b"\xc1",
        b"GET / HTTP/1.1",
        b"\x94\xa7forward\xff\xc3\xc4\x00",  # a negative number
        b"\x94\xa7forward\x01\xc3",  # truncated
        b"\x96\xa9forwarded\x01\xa5great\xc4\x00\x00\x00",  # an unknown outcome
        b"\x93\xa8forwards\x01\xc3",  # an unknown kind
        b"\x96\xa9forwarded\x01\xa2\xff\xfe\xc4\x00\x00\x00",  # an outcome that is not UTF-8
    ],
)
def test_an_invalid_message_is_refused_with_a_one_line_error(body: bytes) -> None:
    with pytest.raises(FrameInvalid) as error:
        decode_peer_message(body)
    assert "\n" not in str(error.value)


@pytest.mark.parametrize(
    "message",
    [
        SnapshotAsk(1),
        SnapshotOffer(3, INSTALL, 5, bytes(32)),
        snapshot_chunk(1, 0, b"x"),
        SnapshotWanted(1, 0, Standing.MORE),
        Forward(1, Kind.WRITE, b"x"),
        Forwarded(1, "ok", b"", 0, 0),
        PreVoteRequest("n1", 3, EntryId(2, 9)),
    ],
    ids=lambda message: type(message).__name__,
)
def test_a_field_that_is_nested_too_deeply_to_skip_is_refused(message: PeerMessage) -> None:
    with pytest.raises(FrameInvalid):
        decode_peer_message(with_another_field(encode_peer_message(message), NESTED))


@given(st.data())
def test_damaged_bytes_either_decode_or_raise_frame_invalid(data: st.DataObject) -> None:
    messages: list[PeerMessage] = [
        AppendEntriesRequest("n1", 3, EntryId(2, 9), (Entry(3, 10, b"x"),), 9, 4),
        Forward(9, Kind.LEASE_READ, b"query"),
        Forwarded(9, "ok", b"answer", 3, 3),
    ]
    good = encode_peer_message(data.draw(st.sampled_from(messages)))
    at = data.draw(st.integers(0, len(good) - 1))
    damaged = good[:at] + bytes([data.draw(st.integers(0, 255))]) + good[at + 1 :]
    try:
        message = decode_peer_message(damaged)
    except FrameInvalid:
        return
    assert decode_peer_message(encode_peer_message(message)) == message


def test_a_chunks_checksum_covers_all_its_fields() -> None:
    chunk = snapshot_chunk(3, 4, b"abc")
    assert has_valid_checksum(chunk)
    for damaged in (
        replace(chunk, number=4),
        replace(chunk, offset=5),
        replace(chunk, data=b"abd"),
        replace(chunk, checksum=bytes(16)),
    ):
        assert not has_valid_checksum(damaged)


@pytest.mark.parametrize(
    "message",
    [
        SnapshotOffer(3, INSTALL, 5, bytes(31)),
        replace(snapshot_chunk(1, 0, b"x"), data=bytes((256 << 10) + 1)),
        replace(snapshot_chunk(1, 0, b"x"), data=b""),
        SnapshotAsk(-1),
    ],
)
def test_snapshot_frames_with_fields_out_of_bounds_are_refused(message: PeerMessage) -> None:
    with pytest.raises(FrameInvalid, match="a frame cannot be read"):
        decode_peer_message(encode_peer_message(message))


def test_a_snapshot_offer_must_contain_an_install_snapshot_request() -> None:
    other = PreVoteRequest("n1", 4, EntryId(1, 1))
    offer = SnapshotOffer(3, other, 5, bytes(32))  # type: ignore[arg-type]  # invalid on purpose
    with pytest.raises(FrameInvalid, match="an InstallSnapshotRequest was expected"):
        decode_peer_message(encode_peer_message(offer))


@pytest.mark.parametrize(
    "limits", [Limits(catch_up_bytes=8 << 20), Limits(catch_up_entries=1 << 17)]
)
def test_limits_that_allow_longer_requests_than_a_frame_holds_are_refused(limits: Limits) -> None:
    require_fitting(Limits())
    with pytest.raises(ValueError, match="a frame has at most"):
        require_fitting(limits)


def test_the_longest_request_that_limits_allow_fits_a_frame() -> None:
    limits = Limits(catch_up_bytes=7 << 20)
    most = limits.catch_up_entries
    command = bytes(limits.catch_up_bytes // most)
    first = 1 << 62
    entries = tuple(Entry(first, first + place, command) for place in range(most))
    name = "n" * 64
    request = AppendEntriesRequest(name, first, EntryId(first, first - 1), entries, first, first)

    assert len(encode_peer_message(request)) <= FRAME_BYTES_MAX


def test_a_request_with_long_configurations_has_as_many_entries_as_fit_a_frame() -> None:
    many = Configuration.of({f"n{number}": "a" * 290 + ":1" for number in range(MEMBERS_MAX)})
    entries = tuple(Entry(1, index, many) for index in range(2, 42))
    request = AppendEntriesRequest("n1", 1, EntryId(1, 1), entries, 41, 0)
    assert len(encode_peer_message(request)) > FRAME_BYTES_MAX

    (body,) = FrameReader().feed(encode_frame(request))

    decoded = decode_peer_message(body)
    assert isinstance(decoded, AppendEntriesRequest)
    assert 10 <= len(decoded.entries) < 40
    assert decoded == replace(request, entries=entries[: len(decoded.entries)])
