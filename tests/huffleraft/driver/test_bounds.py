"""The driver's small parts, exactly at their limits."""

from zlib import crc32

import pytest

from huffleraft import core
from huffleraft.driver import (
    DecodeError,
    DiskImage,
    Driver,
    Replica,
    SnapshotFile,
    Timing,
    journal_from_state,
)
from huffleraft.driver.identity import Mismatch
from huffleraft.driver.promises import Promises
from huffleraft.driver.replica.addresses import Addresses
from huffleraft.driver.replica.frames import HEADER_SIZE, FrameReader, frame, torn_frame_size_max
from huffleraft.driver.replica.origins import hash_origin
from huffleraft.driver.replica.signs_of_life import BUSY_TIMEOUTS, SignsOfLife
from huffleraft.driver.replica.snapshots.file_store import FileStore
from huffleraft.driver.timers import seconds_until
from tests.huffleraft.driver.members import change_to
from tests.huffleraft.driver.replica.scenes import working


def test_a_host_waits_between_a_millisecond_and_a_second():
    assert [seconds_until(deadline, 5) for deadline in (4, 5.5, 9)] == [0.001, 0.5, 1]


@pytest.mark.parametrize(
    "name, value",
    [
        *(("heartbeat", 0), ("heartbeat", 0.6), ("clock_drift", 0), ("clock_drift", 1)),
        *(("election_max", 0.5), ("election_max", float("inf"))),
    ],
)
def test_a_timing_that_cannot_work_is_refused_by_name(name, value):
    assert Timing(election_min=1, election_max=1)
    with pytest.raises(ValueError, match=name):
        Timing(**{name: value})


def test_a_stream_may_hold_empty_frames_and_frames_of_the_largest_size():
    reader, frames = FrameReader(HEADER_SIZE + 3), [frame(b"abc"), frame(b"")]
    assert reader.feed(b"".join(frames)) == frames
    with pytest.raises(DecodeError, match="limit"):
        reader.feed(frame(b"abcd")[:HEADER_SIZE])


@pytest.mark.parametrize("filler", [b"\0", b"\xff"])
def test_each_written_byte_of_a_torn_length_limits_the_frame(filler):
    headers = [b"hr\1\2\3\4\5\6"[:kept].ljust(HEADER_SIZE, filler) for kept in (1, 4, 6, 8)]
    lengths = [torn_frame_size_max(one) - HEADER_SIZE for one in [*headers, b"hr" + b"\1\2" * 6]]
    assert lengths == [0xFFFFFFFF, 0x02FFFFFF, 0x020304FF, 0x02030405, 0xFFFFFFFF]


def test_a_snapshot_file_has_one_checksum_for_each_block():
    file = SnapshotFile("file", 2, 1, (crc32(b"a"), crc32(b"b")))
    with pytest.raises(DecodeError, match="between bytes 1 and 2"):
        file.check_block(1, b"a")
    for block_size in (0, 2):
        with pytest.raises(ValueError, match="one checksum"):
            SnapshotFile("file", 2, block_size, file.checksums)


def test_an_import_has_an_index_below_2_to_the_47():
    assert journal_from_state("a", {"a": ""}, b"", cluster="", index=2**47 - 1)
    with pytest.raises(ValueError, match="index"):
        journal_from_state("a", {"a": ""}, b"", cluster="", index=2**47)


def test_the_address_that_was_heard_longest_ago_is_forgotten_first():
    addresses = Addresses("a")
    for number in [*range(256), 0, 256]:
        addresses.heard(str(number), "there")
    assert [number for number in range(257) if not addresses.of(str(number))] == [1]


def test_a_busy_follower_repeats_its_acknowledgement_for_a_limited_time_in_each_write():
    signs, at = SignsOfLife(Timing(election_min=2, election_max=3)), core.EntryId(1, 1)
    append, other_term = (core.AppendEntriesRequest("a", term, at, (), 0) for term in (2, 3))
    signs.last, end = core.AppendEntriesResponse("b", 2, at, True, 1, None), 3 * BUSY_TIMEOUTS
    for start in (10, 1000):
        answers = [signs.answer(append, start + delay) for delay in (0, 0.9, 1, end - 0.1, end)]
        assert answers == [None, None, signs.last, signs.last, None]
        assert signs.answer(other_term, start + 2) is None
        signs.finished()
        assert not signs.is_busy


def test_a_long_write_does_not_end_with_a_response_for_every_heartbeat():
    """They would block a slow link for seconds."""
    driver, at = Driver(DiskImage.new("b", {"a": "", "b": ""}).next_boot(), 0), core.EntryId(1, 1)
    for read_round in range(1, 500):
        driver.handle(core.Received(core.AppendEntriesRequest("a", 2, at, (), 0, read_round)), 0)
    driver.written(driver.next_batch())
    responses = [one.message for one in driver.outgoing() if isinstance(one, core.Send)]
    assert len(responses) < 100
    assert responses[-1].read_round == 499


def test_the_timeout_of_a_replica_lasts_until_its_deadline():
    replica = Replica("a", b"", 0, members={"a": "", "b": ""})
    assert replica.timeout(replica.deadline - 0.25) == pytest.approx(0.25)


@pytest.mark.parametrize("wrong", [{1: "there"}, {"b": 1}])
def test_the_ids_and_addresses_of_new_members_must_be_text(wrong):
    replica = Replica("a", b"", 0)
    for voters, learners in ((wrong, {}), ({"a": ""}, wrong)):
        with pytest.raises(TypeError, match="must be strings"):
            change_to(replica, voters, 0, learners=learners)


def test_an_explanation_names_the_member_whose_storage_was_replaced():
    assert Mismatch.SELF_REPLACED.explain("n1", "n2").startswith("n1 ")
    assert Mismatch.PEER_REPLACED.explain("n1", "n2").startswith("n2 ")


def test_a_failed_deletion_is_reported_with_the_index_of_its_snapshot():
    reports = []
    store = FileStore(1, reports.append)
    store.create(7)
    store.keep_only(())
    (task,) = store.tasks()
    store.finish(task, b"", "read-only", 0)
    assert [(one.index, "read-only" in one.reason) for one in reports] == [(7, True)]


def test_an_origin_has_the_same_number_as_in_release_0_4_0():
    assert hash_origin(("a", "b"), b"state") == 7617598395153395


def test_a_longer_promise_counts_once_the_leases_from_before_it_have_ended():
    cluster = working("ab", lease=True)
    (name,) = cluster.leaders()
    cluster.up[name].read(cluster.now, lease=True)
    cluster.run(0.05)
    server, promises = cluster.up[name].server, Promises(Timing(election_min=1))
    promises.note(*server.peers, 0.5, now=0)
    promises.note(*server.peers, 1, now=10)
    assert [promises.is_lease_unfounded(server, now) for now in (10.9, 11)] == [True, False]


def test_a_long_write_does_not_end_with_a_response_to_every_heartbeat():
    driver = Driver(DiskImage.new("b", {"a": "a", "b": "b"}).next_boot(), 0.0)
    for number in range(500):
        entries = (core.Entry(2, 2, b"x"),)
        request = core.AppendEntriesRequest("a", 2, core.EntryId(1, 1), entries, 0, number)
        driver.handle(core.Received(request), 0.0)
    driver.written(driver.next_batch())
    responses = [one.message for one in driver.outgoing() if isinstance(one, core.Send)]
    assert (len(responses), responses[-1].match, responses[-1].read_round) == (64, 2, 499)
