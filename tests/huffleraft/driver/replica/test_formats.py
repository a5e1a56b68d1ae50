"""Messages and journals as bytes."""

from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from zlib import crc32

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft import core
from huffleraft.core.identities import ClusterIdentity, Identities
from huffleraft.core.possible import is_possible
from huffleraft.driver import (
    DATAGRAM_LIMITS,
    DecodeError,
    DiskImage,
    FrameReader,
    SnapshotFile,
    decode_entry,
    decode_journal,
    decode_message,
    encode_entry,
    encode_image,
    encode_message,
    encode_writes,
)
from huffleraft.driver.errors import NewerFormatError
from huffleraft.driver.replica.frames import frame, unframe
from huffleraft.driver.replica.packets import (
    Packet,
    PacketEncoder,
    decode_packet,
    encode_packet,
    encode_route,
)
from huffleraft.driver.replica.values import decode, encode, encode_parts, encoder
from tests.huffleraft.driver.replica.test_hostile_packets import SENDER
from tests.huffleraft.node.codec import strategies

# The node's own codec also accepts terms and indexes that are too large for the core.
messages = strategies.messages.filter(lambda one: is_possible(one, one.term, 0))

MEMBERS = core.Configuration.of({"n1": "a", "n2": "b"})
FIRST = DiskImage.new("n1", dict(MEMBERS.addresses), cluster="shop").next_boot()
WRITES = [
    core.Persist(1, vote=core.Vote(2, "n2"), entries=(core.Entry(2, 2, None),)),
    core.Persist(2, entries=(core.Entry(2, 3, b"lost"),)),
    core.Persist(3, vote=core.Vote(3), truncate_from=3, entries=(core.Entry(3, 3, b"kept"),)),
    core.Persist(4, snapshot=core.Snapshot(2, 2, MEMBERS), base=core.EntryId(2, 2)),
]
RECORDS = [encode_image(FIRST), *(encode_writes([write]) for write in WRITES)]
JOURNAL = b"".join(RECORDS)


@given(messages)
def test_a_message_survives_encoding(message):
    assert decode_message(encode_message(message)) == message


@given(messages, st.data())
def test_changed_contents_are_refused_or_are_the_encoding_of_another_message(message, data):
    payload = bytearray(unframe(encode_message(message)))
    start = data.draw(st.integers(0, len(payload)))
    payload[start : start + data.draw(st.integers(0, 9))] = data.draw(st.binary(max_size=9))
    changed = frame(bytes(payload))
    with suppress(DecodeError):
        assert encode_message(decode_message(changed)) == changed


@pytest.mark.long
@given(messages, messages, st.lists(st.tuples(st.text(max_size=1), st.booleans())))
def test_the_encoder_that_remembers_bodies_gives_the_same_packets(first, second, sends):
    remembering = PacketEncoder()
    for to, is_first in sends:
        route, body = ("shop", to, f"not {to}"), first if is_first else second
        expected = encode_packet(Packet(*route, body, SENDER))
        encoded_route = encode_route(*route, SENDER)
        assert remembering.encode(encoded_route, body) == expected


def test_a_short_number_has_exactly_one_encoding():
    for number in (0, 1, 255, 256, 2**63 - 1):
        assert decode(int, encode(int, number, 3), 3) == number
    for data in (b"", b"\1", b"\1\0", b"\2\0\1", b"\2\1", b"\x08" + b"\xff" * 8, b"\x09" * 10):
        with pytest.raises(DecodeError):
            decode(int, data, 3)


def test_every_flipped_bit_and_every_truncation_of_a_message_is_refused():
    data = encode_message(core.TimeoutNow("n1", 3))
    damaged = [data[:size] for size in range(len(data))] + [data + b"\0"]
    damaged += [
        (int.from_bytes(data) ^ 1 << bit).to_bytes(len(data)) for bit in range(len(data) * 8)
    ]
    for one in damaged:
        with pytest.raises(DecodeError):
            decode_message(one)


@pytest.mark.parametrize(
    "payload, index",
    [
        (b"after a gap", 3),
        (core.Configuration(("n2", "n1")), 1),
        (core.Configuration(("n1", "n1")), 1),
        (core.Configuration(("n1",), learners=("n1",)), 1),
        (core.Configuration((), learners=("n1",)), 1),
    ],
)
def test_a_message_that_no_server_could_send_is_refused(payload, index):
    append = core.AppendEntriesRequest("n1", 2, core.ORIGIN, (core.Entry(1, index, payload),), 0)
    with pytest.raises(DecodeError):
        decode_message(encode_message(append))


@pytest.mark.long
@given(st.lists(messages, max_size=4), st.integers(1, 200))
def test_a_stream_is_split_into_its_frames_however_it_arrives(sent, size):
    stream, reader = b"".join(map(encode_message, sent)), FrameReader()
    pieces = [stream[start : start + size] for start in range(0, len(stream), size)]
    assert [decode_message(one) for piece in pieces for one in reader.feed(piece)] == sent


def test_a_frame_above_the_limit_is_refused_by_its_header():
    with pytest.raises(DecodeError, match="the limit is 100"):
        FrameReader(max_size=100).feed(frame(bytes(100))[:15])


def test_the_largest_append_under_the_datagram_limits_fits_into_a_datagram():
    count = DATAGRAM_LIMITS.catch_up_entries
    command = bytes(DATAGRAM_LIMITS.catch_up_bytes // count)
    entries = tuple(core.Entry(1, index + 1, command) for index in range(count))
    append = core.AppendEntriesRequest("n" * 64, 1, core.ORIGIN, entries, 0)
    assert len(encode_packet(Packet("c" * 64, "n" * 64, "a" * 300, append, SENDER))) < 65_507


def test_a_journal_of_format_1_is_read_and_written_unchanged():
    stored = bytes.fromhex((Path(__file__).parent / "journal-1.hex").read_text())
    log = core.Log(core.EntryId(2, 2), [core.Entry(3, 3, b"kept")])
    expected = DiskImage("n1", 1, core.Vote(3), core.Snapshot(2, 2, MEMBERS), log, cluster="shop")
    assert decode_journal(stored) == expected
    assert stored == JOURNAL


IDENTITIES = Identities(ClusterIdentity(11, 2, is_final=True), (("gone", 0), ("n1", 12)))
KNOWN = replace(MEMBERS, machine="kv", identities=IDENTITIES)
THIRD = DiskImage(
    "n1",
    1,
    core.Vote(2),
    core.Snapshot(2, 2, KNOWN),
    core.Log(core.EntryId(2, 2)),
    snapshot_file=SnapshotFile("2-1-1", 1, 8, (5,), b"digest"),
    promise=0.5,
    storage=12,
    origin=13,
    imported=b"import",
)
THIRD_WRITE = core.Persist(1, entries=(core.Entry(2, 3, KNOWN),))


def test_a_journal_of_format_3_is_read_and_written_unchanged():
    stored = bytes.fromhex((Path(__file__).parent / "journal-3.hex").read_text())
    disk = decode_journal(stored)
    assert disk == THIRD.after(THIRD_WRITE)
    assert disk.snapshot.configuration.identities == disk.log[3].payload.identities == IDENTITIES
    assert disk.snapshot_file.digest == b"digest"
    assert stored == encode_image(THIRD) + encode_writes([THIRD_WRITE])


def test_the_origin_in_a_journal_of_release_0_4_is_read():
    assert decode_journal(RECORDS[0] + encode_writes([core.Persist(77)]) + RECORDS[1]).origin == 77


def test_identities_and_reminders_survive_a_packet():
    append = core.AppendEntriesRequest("n2", 2, core.EntryId(2, 2), THIRD_WRITE.entries, 0)
    for body in (core.Reminder("n2", 3, core.EntryId(2, 9)), append):
        packet = Packet("shop", "n1", "a" * 2000, body, SENDER)
        assert (decoded := decode_packet(encode_packet(packet))) == packet
    assert decoded.body.entries[0].payload.identities == IDENTITIES


@pytest.mark.parametrize("padding", [b"", b"\0", b"\xff"])
def test_a_torn_last_record_is_dropped_whole(padding):
    last = encode_writes(WRITES[1:])
    for size in range(len(last)):
        torn = last[:size] + padding * (len(last) - size)
        if torn != last:
            assert decode_journal(b"".join([*RECORDS[:2], torn])) == FIRST.after(WRITES[0])


@pytest.mark.parametrize("length", [256, 512, 65_536])
def test_a_torn_record_is_dropped_whichever_part_of_its_header_was_written(length):
    empty = len(unframe(encode_writes([core.Persist(2, entries=(core.Entry(2, 3, b""),))])))
    for size in range(length - empty - 1, length - empty + 2):
        last = encode_writes([core.Persist(2, entries=(core.Entry(2, 3, b"x" * size),))])
        for cut in range(1, 16):
            for torn in (last[:cut].ljust(len(last), b"\0"), bytes(cut) + last[cut:]):
                assert decode_journal(b"".join([*RECORDS[:2], torn])) == FIRST.after(WRITES[0])


def test_a_frame_inside_a_command_does_not_make_a_torn_record_look_like_two():
    command = encode_entry(core.Entry(1, 1, b"a command may be any bytes"))
    last = encode_writes([core.Persist(2, entries=(core.Entry(2, 3, command),))])

    assert decode_journal(b"".join([*RECORDS[:2], bytes(15), last[15:]])) == FIRST.after(WRITES[0])


@pytest.mark.parametrize("padding", [b"\0", b"\xff"])
def test_many_erased_records_are_refused_if_the_length_of_the_first_is_left(padding):
    for cut in range(7, len(RECORDS[1]) - 1):
        with pytest.raises(DecodeError, match="damaged"):
            decode_journal(JOURNAL[: len(RECORDS[0]) + cut].ljust(len(JOURNAL), padding))


def test_an_erased_record_is_refused_if_a_torn_one_follows():
    with pytest.raises(DecodeError, match="damaged"):
        decode_journal(RECORDS[0] + bytes(len(RECORDS[1])) + RECORDS[2][:20])


@pytest.mark.parametrize("position", range(len(RECORDS)))
def test_a_newer_record_is_neither_damage_nor_a_torn_write(position):
    records = list(RECORDS)
    header = b"hr\xf0" + records[position][3:11]
    records[position] = header + crc32(header).to_bytes(4) + records[position][15:]

    with pytest.raises(NewerFormatError, match="upgrade") as caught:
        decode_journal(b"".join(records))

    assert "damage" not in str(caught.value)


def test_damage_before_the_last_record_is_refused():
    for position in range(len(JOURNAL) - len(RECORDS[-1])):
        damaged = bytearray(JOURNAL)
        damaged[position] ^= 0x10
        with pytest.raises(DecodeError, match="damaged"):
            decode_journal(bytes(damaged))


@pytest.mark.parametrize(
    "data", [b"", b"not a journal at all", RECORDS[0][:-1], RECORDS[1], RECORDS[0] + RECORDS[2]]
)
def test_anything_but_a_journal_is_refused(data):
    with pytest.raises(DecodeError):
        decode_journal(data)


@pytest.mark.parametrize("data", [RECORDS[1], JOURNAL + RECORDS[0], encode_image(THIRD) * 2])
def test_a_missing_or_second_image_is_explained(data):
    with pytest.raises(DecodeError, match=r"write\.replaces was ignored"):
        decode_journal(data)


@pytest.mark.parametrize("payload", [None, b"", b"x", replace(MEMBERS, level=2, machine="kv")])
def test_an_entry_survives_encoding(payload):
    data = encode_entry(entry := core.Entry(2, 3, payload))
    assert decode_entry(data) == entry
    with pytest.raises(DecodeError):
        decode_entry(data[:-1])


def test_an_installed_snapshot_may_replace_entries_of_an_older_term():
    disk = DiskImage("n1", log=core.Log(entries=[core.Entry(1, index, b"") for index in (1, 2, 3)]))
    base = core.EntryId(4, 2)
    write = core.Persist(1, core.Vote(4), core.Snapshot(2, 4, MEMBERS), base, 3, ())
    assert disk.after(write).log == core.Log(base)


@pytest.mark.parametrize("value", [(), (1, 2), "text", None])
def test_a_union_may_have_a_generic_member(value):
    kind = tuple[int, ...] | str | None
    assert decode(kind, encode(kind, value)) == value


def test_a_value_that_cannot_be_encoded_is_named_by_its_type():
    for attempt in (encoder(str), lambda value: encode_parts(str, value)):
        with pytest.raises(TypeError, match="cannot encode this float: AttributeError"):
            attempt(1.5)
