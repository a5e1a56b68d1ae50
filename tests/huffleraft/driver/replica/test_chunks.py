"""The exact rules by which the chunks of a snapshot are read, sent and put in order."""

from dataclasses import replace

import pytest

from huffleraft import core
from huffleraft.core.policies.giving_way import STREAM_CHECKS
from huffleraft.driver import DiskImage, Driver, Timing
from huffleraft.driver.replica.packets import ChunkReceived, SnapshotChunk
from huffleraft.driver.replica.snapshots import downloads, drafts
from huffleraft.driver.replica.snapshots.downloads import Download
from huffleraft.driver.replica.snapshots.drafts import Draft
from huffleraft.driver.replica.snapshots.file_store import FileStore
from huffleraft.driver.replica.snapshots.readers import FileReader
from huffleraft.driver.replica.snapshots.snapshots import Snapshots
from huffleraft.driver.replica.snapshots.uploads import Upload

K = 4096  # the smallest chunk
TIMING = Timing(heartbeat=1, election_min=6, election_max=10)
LIMITS = core.Limits(bytes_per_append=2 * K, appends_in_flight=4)
REQUEST = core.InstallSnapshotRequest("a", 2, core.Snapshot(5, 2, core.Configuration.of({"a": ""})))


class Sender:
    """An upload whose first probe was answered at time 100. Offsets and sizes count in `K`."""

    def __init__(self, limits=LIMITS):
        self.now, self.upload = 100, Upload(REQUEST, 1000 * K, limits, TIMING, 100)
        assert self.send() == [(0, 0)]
        self.answer(0, 0)

    def send(self, after=0):
        self.now += after
        chunks = self.upload.chunks(lambda _, size: bytes(size), self.now)
        return [(one.offset / K, len(one.data) / K) for one in chunks]

    def answer(self, offset, received, after=0):
        self.now += after
        ack = ChunkReceived("b", 2, 5, int(received * K), int(offset * K))
        self.upload.acknowledge(ack, self.now)

    def exchange(self, *round_trips):
        """Deliver a window of chunks in each round trip, and return their sizes."""
        sizes = []
        for seconds in round_trips:
            chunks, self.now = self.send(), self.now + seconds
            for offset, size in chunks:
                self.answer(offset, offset + size)
            sizes.append([size for _, size in chunks])
        return sizes

    def lose_a_window(self):
        chunks = self.send()
        ((probe, _),) = self.send(after=1)
        self.answer(probe, chunks[0][0])
        return [size for _, size in chunks]


@pytest.mark.parametrize("round_trip", [0, 0.25])
def test_the_window_doubles_up_to_the_limits_of_appends(round_trip):
    assert Sender().exchange(*[round_trip] * 5) == [[1], [1, 1], [1] * 4, [2] * 4, [2] * 4]
    narrow = Sender(replace(LIMITS, bytes_in_flight=3 * K))
    assert narrow.exchange(*[round_trip] * 4) == [[1], [1, 1], [1] * 3, [1] * 3]


@pytest.mark.parametrize("round_trip, window", [(2.25, 8), (100, 4)])
def test_the_window_shrinks_by_at_most_half_once_chunks_wait_in_a_queue(round_trip, window):
    sender = Sender()
    sender.exchange(0.25, 0.25, 0.25, round_trip)
    assert sender.upload.window == window * K


def test_a_distant_peer_gets_as_much_more_as_can_wait_for_a_third_of_an_election_timeout():
    sender = Sender()
    sender.exchange(8)
    assert sender.upload.window == K * (8 + 2) / 8


def test_a_delay_of_the_smallest_window_counts_as_distance():
    sender = Sender()
    sender.exchange(0.25, 100)
    assert sender.upload.window == K
    sender.exchange(4)
    assert sender.upload.window == K * (4 + 2) / 4


def test_a_loss_leaves_one_chunk_in_flight_and_further_losses_shrink_it():
    sender = Sender()
    sender.exchange(0.25, 0.25, 0.25)
    assert [sender.lose_a_window() for _ in range(2)] == [[2] * 4, [2]]
    assert sender.upload.window == 4 * K
    assert sender.exchange(0.25, 0.25) == [[1], [1.25] * 2]


@pytest.mark.parametrize("round_trip, first, later", [(0.25, 1, 1), (4, 8, 2)])
def test_a_probe_follows_two_round_trips_of_silence(round_trip, first, later):
    sender = Sender()
    sender.exchange(round_trip)
    assert sender.upload.deadline == sender.now + first
    assert sender.send(after=0.5) == [(1, 1), (2, 1)]
    for wait in (first, later):
        assert sender.send(after=wait - 0.125) == []
        assert sender.send(after=0.125) == [(3, 0)]
    sender.answer(3, 3)  # only the answers were lost
    assert sender.send() == [(3, 1), (4, 1)]


def test_a_gap_causes_one_probe_at_once_and_a_stale_answer_none():
    sender = Sender()
    sender.exchange(0.25, 0.25)
    assert sender.send() == [(3, 1), (4, 1), (5, 1), (6, 1)]
    for offset, received in [(2, 1), (3, 3), (3, 1001)]:
        sender.answer(offset, received)
        assert sender.send() == []
    sender.answer(4, 3)
    assert sender.send() == [(7, 0)]
    sender.answer(5, 3)
    assert sender.send() == []
    sender.answer(3, 7)  # the chunk was only late
    assert sender.send()[0][0] == 7


def test_an_upload_stalls_if_the_peer_is_silent_or_takes_nothing():
    sender = Sender()
    sender.exchange(2)
    silent, stuck = 102 + 3 * 10 + 4 * 2, 102 + STREAM_CHECKS * 10
    assert [sender.upload.has_stalled(silent - early) for early in (0.5, 0)] == [False, True]
    sender.answer(0, 1, after=stuck - 103)
    assert [sender.upload.has_stalled(stuck - early) for early in (0.5, 0)] == [False, True]


def receive(pieces, draft=None):
    """Return the number of bytes that a download keeps of the (offset, size) pairs."""
    data = bytes(range(200))
    download = Download(SnapshotChunk(REQUEST, len(data), 0, b""), draft)
    for offset, size in pieces:
        download.add(SnapshotChunk(REQUEST, len(data), offset, data[offset : offset + size]))
    assert b"".join(download.parts) == data[: download.received]
    return download.received


def test_chunks_may_overlap_and_come_in_any_order():
    assert receive([(4, 4), (4, 0), (2, 3), (9, 1), (0, 3), (0, 2)]) == 8


def test_a_download_keeps_a_bounded_number_of_early_chunks():
    assert receive([(offset, 1) for offset in [*range(1, 100), 0]]) == 65


def test_a_download_drops_chunks_that_are_far_ahead_of_the_others_or_of_the_disk(monkeypatch):
    monkeypatch.setattr(downloads, "BACKLOG_BYTES", 10)
    assert receive([(0, 5), (14, 1), (15, 1), (5, 9)]) == 15
    assert receive([(offset, 1) for offset in range(30)], Draft("file")) == 20


@pytest.mark.parametrize("term, size, digest", [(1, 9, b"one"), (2, 8, b"one"), (2, 9, b"two")])
def test_a_chunk_of_another_snapshot_is_refused_and_the_download_continues(term, size, digest):
    disk, sent = DiskImage.new("b").next_boot(), []
    snapshots = Snapshots(Driver(disk, 0), disk, None, lambda *one: sent.append(one), is_new=True)
    first = SnapshotChunk(REQUEST, 9, 0, b"abc", b"one")
    other = SnapshotChunk(replace(REQUEST, term=term), size, 3, b"wxyz", digest)
    for chunk in (first, other, replace(first, offset=3)):
        snapshots.receive_chunk(chunk, 0)
    assert sent[1:] == [
        ("a", ChunkReceived("b", term, 5, 0, 3, digest)),
        ("a", ChunkReceived("b", 2, 5, 6, 3, b"one")),
    ]


def test_a_reader_holds_the_blocks_of_its_window_and_one_more(monkeypatch):
    monkeypatch.setattr(drafts, "BLOCK_SIZE", 10)
    data, store = bytes(range(55)), FileStore(1, pytest.fail)
    reader = FileReader(Draft.describing("file", data), store)

    def prefetch(offset, size, error=None):
        for _ in range(2):
            reader.prefetch(offset, size)
        tasks = list(store.tasks())
        for task in tasks:
            store.finish(task, data[task.offset :][: task.size], error, task.offset)
        return [(task.offset, task.size) for task in tasks]

    assert prefetch(12, 10) == [(10, 10), (20, 10), (30, 10)]
    assert prefetch(32, 50) == [(40, 10), (50, 5)]
    assert [reader.read(at, 3) for at in (20, 32, 39)] == [b"", data[32:35], data[39:40]]
    assert prefetch(0, 1, "missing") == [(0, 10), (10, 10)]
    assert (prefetch(0, 1), reader.failure) == ([], (0, "missing"))


def test_the_chunks_of_a_write_cannot_be_read_again_while_they_are_being_read():
    chunks = drafts.Chunks(Draft("file"), [b"a", b"b"])
    first = iter(chunks)
    next(first)
    with pytest.raises(ValueError, match="only once"):
        next(iter(chunks))
