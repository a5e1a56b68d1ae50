"""Snapshots in a cluster: slow disks and links, crashes, and members that keep them in memory."""

import errno
import itertools
from dataclasses import replace

import pytest

from huffleraft import conformance, core, snapshot_files
from huffleraft.driver import DATAGRAM_LIMITS, ReadSnapshot, WriteSnapshot, decode_journal
from huffleraft.driver.replica.snapshots import drafts
from tests.huffleraft.driver.members import change_to
from tests.huffleraft.driver.replica.snapshot_scenes import LIMITS, NAMES, Member, SnapshotScene

MIB = 1 << 20
DATAGRAMS = replace(DATAGRAM_LIMITS, trailing_entries=2)


@pytest.fixture(autouse=True)
def small_blocks_and_no_syncs(monkeypatch):
    monkeypatch.setattr(drafts, "BLOCK_SIZE", 50_000)
    monkeypatch.setattr(snapshot_files, "sync", lambda _: None)
    monkeypatch.setattr(snapshot_files, "sync_file", lambda _: None)


def test_commands_commit_promptly_while_every_member_saves_a_snapshot(tmp_path):  # etcd
    cluster = SnapshotScene(tmp_path)
    cluster.write()
    leader = cluster.leader
    term = leader.replica.server.current_term
    for member in cluster.hosts.values():
        member.disk_speed = 125_000
        member.take_snapshot(300_000)
    cluster.run(2)
    assert leader.replica.is_saving_snapshot
    for count in range(2, 22):
        cluster.write()
        assert len(leader.state) == count
    assert leader.replica.server.log.base.index > 0
    assert leader.replica.server.current_term == term


def stall_followers(cluster, seconds):
    """Make both followers write a journal with a snapshot inside, which takes *seconds*."""
    cluster.write()
    for member in (cluster.follower, cluster.third):
        member.disk_speed = 100_000 / seconds
        member.take_snapshot(100_000)
        member.disk_speed = MIB
    cluster.write()


@pytest.mark.long
def test_the_leader_stays_while_its_followers_write_snapshots_into_their_journals(tmp_path):
    cluster = SnapshotScene(
        tmp_path, in_memory=("follower", "third"), recordings=tmp_path / "recordings"
    )
    leader = cluster.leader
    term = leader.replica.server.current_term
    for count in (2, 4):  # together the two stalls last longer than one may
        stall_followers(cluster, 12)
        read = leader.replica.read(cluster.now)
        leader.pump()
        cluster.run(11)
        assert (len(leader.state), read in leader.answers) == (count - 1, False)
        cluster.run(1.2)
        assert (len(leader.state), type(leader.answers[read].outcome)) == (count, core.ReadReady)
    assert leader.replica.server.current_term == term
    for member in cluster.hosts.values():
        member.crash()
    conformance.assert_conforms(cluster.observer.recordings)


@pytest.mark.long
def test_the_leader_does_not_wait_for_ever_for_followers_that_write_snapshots(tmp_path):
    cluster = SnapshotScene(tmp_path, in_memory=("follower", "third"))
    stall_followers(cluster, 1000)
    cluster.run(19)
    assert cluster.leader.replica.server.leader == cluster.leader.name
    cluster.until(lambda: cluster.leader.replica.server.leader is None, seconds=3)


@pytest.mark.long
@pytest.mark.parametrize("size", [0, 50_000, 120_001])
@pytest.mark.parametrize("in_memory", [(), ("leader",), ("follower",)])
def test_members_with_and_without_files_exchange_snapshots(tmp_path, in_memory, size):
    cluster = SnapshotScene(tmp_path, in_memory=in_memory)
    cluster.leave_follower_behind(size)
    cluster.catch_up()
    assert len(cluster.follower.restores) == 1


def test_an_empty_snapshot_is_transferred(tmp_path):
    cluster = SnapshotScene(tmp_path, limits=replace(LIMITS, trailing_entries=0))
    cluster.follower.crash()
    voters = {name: name for name in NAMES}  # a change adds an entry, but no command
    change_to(cluster.leader.replica, voters, cluster.now, learners={"new": "new"})
    cluster.run(0.2)
    cluster.leader.take_snapshot()
    cluster.run(0.5)
    cluster.follower.start()
    cluster.until(lambda: cluster.follower.restores)
    assert [path.stat().st_size for path in cluster.follower.stored()] == [0]


@pytest.mark.long
def test_a_crash_after_any_step_leaves_a_member_that_recovers_and_cleans_up(tmp_path):
    def run(folder, role, crash_at):
        folder.mkdir()
        cluster, steps = SnapshotScene(folder), itertools.count()
        cluster.write(3)
        victim = getattr(cluster, role)
        victim.take_snapshot(60_000)
        cluster.run(0.05)

        def after_step(member):
            if member is victim and member.replica:
                member.check_disk()
                if next(steps) == crash_at:
                    member.crash()

        cluster.follower.crash()
        cluster.write(5)
        expected, cluster.after_step = list(cluster.leader.state), after_step
        cluster.leader.take_snapshot(20_000)
        cluster.run(0.03)
        cluster.follower.start()
        cluster.run(0.3)
        if victim.replica:
            assert cluster.follower.state == expected
            return False
        victim.start()
        cluster.until(lambda: all(one.state == expected for one in cluster.hosts.values()))
        cluster.run(0.1)
        assert len(victim.stored()) == 1
        return True

    for role in ("leader", "follower"):
        crashes = next(n for n in itertools.count() if not run(tmp_path / f"{role}{n}", role, n))
        assert crashes > 15


@pytest.mark.long
def test_the_file_that_is_being_sent_outlives_a_newer_snapshot(tmp_path):
    cluster = SnapshotScene(tmp_path, limits=replace(LIMITS, trailing_entries=4))
    cluster.follower.bandwidth, leader = 400_000, cluster.leader
    cluster.leave_follower_behind(600_000)
    sent = leader.replica.server.snapshot.last_included_index
    cluster.until(cluster.follower.stored)
    cluster.write(2)
    leader.take_snapshot(10)
    cluster.run(0.2)
    assert len(leader.stored()) == 2
    cluster.catch_up()
    cluster.run(0.1)
    assert (cluster.follower.restores, leader.failures, len(leader.stored())) == ([sent], [], 1)


def write_steadily(cluster, seconds):
    """Write 10 commands a second, and take a snapshot of 200 kB after every 5."""
    for _ in range(2 * seconds):
        cluster.write(5, seconds=0.25)
        cluster.leader.take_snapshot(200_000)
        cluster.run(0.25)


@pytest.mark.long
@pytest.mark.parametrize("in_memory", [(), ("leader", "follower")])
def test_one_snapshot_is_enough_under_steady_writes(tmp_path, in_memory):  # openraft, Consul
    cluster = SnapshotScene(tmp_path, in_memory=in_memory)
    cluster.follower.bandwidth, leader, follower = 80_000, cluster.leader, cluster.follower
    cluster.leave_follower_behind(200_000)
    write_steadily(cluster, 2)
    assert (follower.restores, len(leader.stored())) == ([], 0 if in_memory else 2)
    assert len(leader.replica.server.log) > 20
    assert len(decode_journal(leader.journal).log) == LIMITS.trailing_entries
    write_steadily(cluster, 2)
    assert (follower.state, len(follower.restores)) == (leader.state, 1)
    assert len(leader.replica.server.log) == LIMITS.trailing_entries
    assert leader.replica.outrun_peers == {}


@pytest.mark.parametrize("ending", ["a faster link", "a halt"])
@pytest.mark.parametrize("in_memory", [(), ("leader", "follower")])
@pytest.mark.long
def test_the_leader_names_a_member_that_the_writes_outrun(tmp_path, in_memory, ending):
    cluster = SnapshotScene(
        tmp_path, limits=replace(LIMITS, retained_bytes=1500), in_memory=in_memory
    )
    cluster.follower.bandwidth, leader, follower = 80_000, cluster.leader, cluster.follower
    cluster.leave_follower_behind(200_000)
    write_steadily(cluster, 2)
    for _ in range(3):
        write_steadily(cluster, 1)
        ((peer, reason),) = leader.replica.outrun_peers.items()
        assert (peer, "exceed retained_bytes (1500)" in reason) == (follower.name, True)
        assert len(leader.replica.server.log) < 15
        assert max(len(leader.stored()), len(follower.stored())) <= 2
    if ending == "a halt":
        leader.replica.stop(cluster.now)
    else:
        cluster.follower.bandwidth = 10 * MIB
        write_steadily(cluster, 3)
        assert follower.state == leader.state
    assert leader.replica.outrun_peers == {}


def test_a_leader_that_restarts_without_its_retained_entries_conforms(tmp_path):
    cluster = SnapshotScene(tmp_path, recordings=tmp_path / "recordings")
    cluster.follower.bandwidth, leader = 80_000, cluster.leader
    cluster.leave_follower_behind(200_000)
    write_steadily(cluster, 1)
    expected, kept = leader.state, len(leader.replica.server.log)
    leader.crash()
    leader.start()
    assert len(leader.replica.server.log) < kept
    cluster.until(lambda: leader.state == cluster.follower.state == expected)
    for member in cluster.hosts.values():
        member.crash()
    conformance.assert_conforms(cluster.observer.recordings)


@pytest.mark.long
@pytest.mark.parametrize("in_memory", [(), ("follower",)])
def test_a_transfer_starts_again_if_the_receiver_restarts_at_once(tmp_path, in_memory):  # LogCabin
    cluster = SnapshotScene(tmp_path, in_memory=in_memory)
    cluster.follower.bandwidth, follower = 200_000, cluster.follower
    cluster.leave_follower_behind(200_000)
    cluster.until(lambda: cluster.follower.bytes_received > 150_000)
    assert follower.restores == []
    follower.crash()
    follower.start()
    cluster.catch_up(seconds=2)
    assert len(follower.stored()) == (0 if in_memory else 1)


@pytest.mark.long
@pytest.mark.parametrize(
    "limits, bandwidth, latency",
    [(LIMITS, 30_000, 0), (LIMITS, 500_000, 0.02), (DATAGRAMS, 500_000, 0.1)],
)
def test_a_transfer_fills_a_slow_link_without_holding_up_heartbeats(
    tmp_path, monkeypatch, limits, bandwidth, latency
):
    monkeypatch.setattr(drafts, "BLOCK_SIZE", MIB)  # a chunk ends where a block ends
    cluster = SnapshotScene(tmp_path, limits=limits)
    cluster.follower.bandwidth, cluster.follower.latency = bandwidth, latency
    cluster.leave_follower_behind(6 * bandwidth)
    cluster.catch_up(seconds=9)
    assert cluster.follower.longest_wait < 0.6
    assert cluster.follower.bytes_received < 7.1 * bandwidth


def test_a_transfer_survives_a_link_on_which_one_chunk_outlasts_the_election_timeout(tmp_path):
    cluster = SnapshotScene(tmp_path)
    cluster.follower.bandwidth = 4000
    cluster.leave_follower_behind(16_000)
    cluster.catch_up(seconds=15)


@pytest.mark.long
@pytest.mark.parametrize("loss, jitter", [(0.1, 0), (0, 0.02), (0.2, 0.02)])
def test_loss_and_reordering_cause_few_repeated_chunks(tmp_path, loss, jitter):
    cluster = SnapshotScene(tmp_path, limits=DATAGRAMS)
    cluster.follower.loss, cluster.follower.jitter = loss, jitter
    cluster.leave_follower_behind(2 * MIB)
    cluster.catch_up(seconds=15)
    assert cluster.follower.bytes_received < 2 * MIB * (1.2 + 3 * loss)


def test_chunks_shrink_if_the_link_loses_every_large_packet(tmp_path):
    cluster = SnapshotScene(tmp_path)
    send = cluster.send
    cluster.send = lambda source, to, packet: len(packet) > 10_000 or send(source, to, packet)
    cluster.leave_follower_behind(300_000)
    cluster.catch_up()


@pytest.mark.long
def test_a_receiver_with_a_slow_disk_holds_a_bounded_backlog(tmp_path, monkeypatch):
    monkeypatch.setattr(drafts, "BLOCK_SIZE", MIB)
    cluster = SnapshotScene(tmp_path)
    cluster.leave_follower_behind(60 * MIB)
    cluster.until(cluster.follower.stored)
    follower, begin_task, held = cluster.follower, cluster.follower.begin_task, []
    follower.begin_task = held.append
    cluster.run(2)
    assert 8 * MIB < follower.replica._snapshots._download.backlog <= 17 * MIB
    follower.begin_task = begin_task
    follower.later(0, begin_task, *held)
    cluster.catch_up()


def test_a_damaged_file_is_not_sent_and_a_new_snapshot_is_the_remedy(tmp_path):  # Zeebe
    cluster = SnapshotScene(tmp_path)
    cluster.leave_follower_behind(120_000)
    leader = cluster.leader
    with leader.stored()[0].open("r+b") as file:
        file.seek(119_000)
        file.write(b"rot")
    cluster.run(4)
    assert cluster.follower.restores == []
    assert ["damaged between bytes 100000 and 120000" in one for one in leader.failures] == [True]
    assert sum(isinstance(task, ReadSnapshot) for task in leader.tasks) < 15
    cluster.write()
    leader.take_snapshot()
    cluster.catch_up()
    cluster.run(0.1)
    assert len(leader.stored()) == len(cluster.follower.stored()) == 1


def test_a_receiver_with_a_full_disk_halts_and_catches_up_after_a_restart(tmp_path):  # ArcadeDB
    cluster = SnapshotScene(tmp_path)
    follower = cluster.follower

    def full(chunks):
        yield from chunks
        raise OSError(errno.ENOSPC, "No space left on device")

    def perform(task):
        if isinstance(task, WriteSnapshot) and task.offset:
            task = replace(task, chunks=full(task.chunks))
        return follower.files.perform(task)

    follower.perform = perform
    cluster.leave_follower_behind(120_000)
    cluster.until(lambda: follower.halts)
    assert "could not be stored: [Errno 28] No space" in follower.halts[0].reason
    assert follower.stored() == []
    follower.perform = follower.files.perform
    follower.start()
    cluster.catch_up()


def test_a_member_acknowledges_entries_during_a_long_restore_whose_file_stays(tmp_path):
    cluster = SnapshotScene(
        tmp_path, limits=replace(LIMITS, retained_bytes=0)
    )  # for a second snapshot
    follower = cluster.follower
    follower.restore_time = 3
    cluster.leave_follower_behind(1000)
    cluster.until(lambda: follower.restores)
    cluster.follower.loss = 1
    cluster.write(5)
    cluster.leader.take_snapshot()
    cluster.run(0.1)
    cluster.follower.loss = 0
    cluster.third.crash()
    cluster.write(seconds=1.5)
    assert (len(cluster.leader.state), follower.state, len(follower.stored())) == (11, [], 2)
    cluster.catch_up()
    cluster.run(0.1)
    assert len(follower.stored()) == 1


@pytest.mark.long
@pytest.mark.parametrize("is_damaged", [False, True])
def test_the_conformance_check_accepts_a_host_with_files(tmp_path, is_damaged):
    recordings = tmp_path / "recordings"
    cluster = SnapshotScene(tmp_path, recordings=recordings)
    follower = cluster.follower
    cluster.leave_follower_behind(1000)
    cluster.write(3)
    cluster.catch_up()
    follower.crash()
    if is_damaged:  # with its full size, so that only the restore notices
        follower.stored()[0].write_bytes(bytes(1000))
    follower.restore_time = 1
    follower.start()
    cluster.run(0.5)
    refs = follower.replica.read(cluster.now), follower.replica.propose(b"x", cluster.now)
    follower.pump()
    cluster.write(seconds=1)
    assert bool(follower.halts) is is_damaged
    assert isinstance(
        follower.answers[refs[0]].outcome, core.Rejected if is_damaged else core.ReadReady
    )
    for member in cluster.hosts.values():
        member.crash()
    assert conformance.check(recordings).violations == ()


@pytest.mark.long
@pytest.mark.parametrize("proof", ["checked", "sent"])
def test_the_loss_of_a_file_is_reported_even_after_an_earlier_read_error(proof, tmp_path):
    cluster = SnapshotScene(tmp_path)
    leader = cluster.leader

    def fail_once(task):
        if not isinstance(task, ReadSnapshot):
            return leader.files.perform(task)
        leader.perform = leader.files.perform
        raise OSError("a passing error")

    leader.perform = fail_once
    cluster.leave_follower_behind(1000)
    cluster.until(lambda: leader.failures)
    if proof == "checked":
        leader.take_snapshot(1000)  # It finds the file intact, and keeps it.
        cluster.run(0.2)
    else:
        cluster.catch_up()
        cluster.run(0.2)
    assert len(leader.failures) == 1

    leader.stored()[0].unlink()
    if proof == "sent":
        cluster.add(Member(cluster, "new")).start()
        voters = {name: name for name in NAMES}
        change_to(leader.replica, voters, cluster.now, learners={"new": "new"})
        leader.pump()
    cluster.run(10)

    assert len(leader.failures) == 2
    assert "take a new one" in leader.failures[1]
