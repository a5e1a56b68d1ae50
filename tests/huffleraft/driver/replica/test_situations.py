"""Situations in which users of other Raft libraries have reported bugs, named in the comments."""

from dataclasses import replace

import pytest

from huffleraft import core
from huffleraft.driver import ApplyCommand, Replica, RestoreState
from huffleraft.driver.replica.packets import ChunkReceived, SnapshotChunk
from tests.huffleraft.driver.members import change_to
from tests.huffleraft.driver.replica.cluster import INITIAL, LIMITS, OperatedCluster
from tests.huffleraft.driver.replica.world import STEADY
from tests.huffleraft.driver.test_obligations import flush, sole_leader

CHUNK, CHUNKS = 2000, 20


class Transfer(OperatedCluster):
    """A calm cluster, in which `follower` is about to need a snapshot from `sender`."""

    def __init__(self, commands=CHUNKS):
        self.chunks, self.drops = [], lambda *_: False
        super().__init__(1, STEADY, limits=replace(LIMITS, bytes_per_append=CHUNK))
        self.passes = self.note_packet
        self.run(2)
        self.sender = self.leader()
        self.follower, self.third = (self.hosts[one] for one in INITIAL if one != self.sender.name)
        self.follower.crash()
        self.write(commands)
        self.sender.take_snapshot()
        self.third.take_snapshot()
        self.follower.start()

    def write(self, commands):
        for _ in range(commands):
            self.propose(self.leader(), size=CHUNK - 10)
        self.run(0.5)

    def note_packet(self, source, _target, body):
        if isinstance(body, SnapshotChunk) and body.data:
            self.chunks.append(body.offset // CHUNK)
        return not self.drops(source, body)

    def until(self, condition, seconds=5):
        super().until(condition, seconds, step=0.002)

    def halfway(self):
        self.until(lambda: CHUNKS // 2 in self.chunks)

    def caught_up(self, seconds=5):
        self.until(lambda: self.follower.state == self.history, seconds)


def test_a_cluster_of_one_answers_only_after_its_write():  # etcd
    replica, _ = sole_leader()
    replica.propose(b"a", 0)
    write = replica.next_write()
    assert list(replica.results()) == []
    replica.written(write, 0)
    assert [type(one) for one in replica.results()] == [ApplyCommand, core.Reply]


def test_a_durable_state_machine_resumes_though_no_commit_index_was_stored():  # etcd, CubeFS
    replica, journal = sole_leader()
    refs = [replica.propose(command, 0) for command in (b"a", b"b")]
    journal = flush(replica, journal)
    first = next(one for one in replica.results() if one.ref == refs[0])
    replica = Replica("n1", journal, 0, last_applied=first.index)
    replica.tick(0)
    flush(replica)
    assert list(replica.results()) == [ApplyCommand(b"b", first.index + 1, None)]


def test_a_snapshot_may_be_serialized_while_the_log_moves_on():  # etcd
    replica, journal = sole_leader()
    for command in (b"a", b"b"):
        replica.propose(command, 0)
        journal = flush(replica, journal)
        list(replica.results())
    replica.take_snapshot(b"after a", 0, index=5)
    replica.take_snapshot(b"older, but finished later", 0, index=2)
    for _ in range(3):  # Curvine: each restart must leave a journal that is just as good
        journal = flush(replica, journal)
        replica = Replica("n1", journal, 0)
        journal = flush(replica, journal)
        assert list(replica.results()) == [RestoreState(b"after a", 5), ApplyCommand(b"b", 6, None)]


@pytest.mark.long
@pytest.mark.parametrize("downtime", [0, 3])
def test_a_follower_that_is_killed_during_a_transfer_catches_up(downtime):  # etcd, openraft
    world = Transfer()
    world.halfway()
    world.follower.crash()
    world.run(downtime)
    world.follower.start()
    world.caught_up()


def test_the_last_chunk_is_not_repeated_when_only_its_acknowledgement_is_lost():  # openraft
    world = Transfer()
    world.drops = lambda _, body: isinstance(body, ChunkReceived) and len(world.chunks) == CHUNKS
    world.caught_up()
    world.drops = lambda *_: False
    world.run(0.3)
    assert world.chunks == list(range(CHUNKS))
    assert not world.sender.replica.server.streams


@pytest.mark.long
def test_a_transfer_that_timed_out_resumes_where_it_stopped():  # Zeebe
    world = Transfer()
    world.halfway()
    world.isolated = world.follower.name
    world.until(lambda: not world.sender.replica.server.streams)
    world.isolated = None
    world.caught_up()
    assert world.chunks.count(0) == 1


def test_a_newer_snapshot_replaces_a_partial_download():
    world = Transfer()
    world.halfway()
    world.isolated = world.follower.name
    world.write(4)
    world.sender.take_snapshot()
    world.until(lambda: not world.sender.replica.server.streams)
    world.isolated = None
    world.caught_up()
    assert world.chunks.count(0) == 2


@pytest.mark.long
@pytest.mark.parametrize("seconds_per_chunk", [0.25, 0.5])
def test_a_slow_link_is_not_filled_with_copies_of_a_chunk(seconds_per_chunk):  # Zeebe
    world = Transfer(commands=8)
    world.follower.bandwidth = CHUNK / seconds_per_chunk
    world.caught_up(seconds=40 * seconds_per_chunk)
    assert world.chunks == list(range(8))


@pytest.mark.long
def test_an_install_may_take_longer_than_any_timeout():  # NuRaft
    world = Transfer()
    world.halfway()
    finish_write = world.follower.finish_write
    world.follower.finish_write = lambda: world.follower.later(3, finish_write)
    world.caught_up()
    world.follower.finish_write = finish_write
    world.write(1)
    world.caught_up()
    assert world.chunks == list(range(CHUNKS))


@pytest.mark.long
def test_a_member_joins_from_a_snapshot_that_does_not_name_it():  # etcd, raft-rs
    world = Transfer()
    world.sender.request(
        change_to(world.sender.replica, INITIAL, world.now, learners={"n4": "n4.example"}), ""
    )
    world.until(lambda: world.hosts["n4"].state == world.history)


def test_a_transfer_ends_with_its_leader_and_the_next_leader_starts_again():  # ScyllaDB
    world = Transfer()
    world.halfway()
    old = world.sender
    world.drops = lambda source, body: source == old.name and isinstance(body, SnapshotChunk)
    old.request(old.replica.transfer_leadership(world.third.name, world.now), "")
    world.until(lambda: world.leader() is world.third)
    assert not old.replica.server.streams
    world.caught_up()


def test_a_partial_download_is_freed_once_it_cannot_be_used():  # Ra
    world = Transfer()
    world.halfway()
    world.drops = lambda _, body: isinstance(body, SnapshotChunk)
    world.sender.crash()
    world.until(lambda: world.follower.replica.server.leader == world.third.name)
    assert not world.follower.replica._snapshots._download


def test_a_follower_may_compact_entries_whose_acknowledgements_were_lost():  # ScyllaDB
    world = Transfer()
    world.caught_up()
    name = world.follower.name
    world.drops = lambda source, body: source == name and getattr(body, "match", 0) > 0
    world.write(6)
    world.follower.take_snapshot()
    world.drops = lambda *_: False
    world.write(1)
    world.caught_up()
