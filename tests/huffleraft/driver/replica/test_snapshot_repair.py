"""A snapshot's hash exposes damage, and a new snapshot at the same index repairs it."""

from dataclasses import replace
from hashlib import sha256
from zlib import crc32

import pytest

from huffleraft.driver import DecodeError, decode_journal
from huffleraft.driver.replica.snapshots.readers import MemoryReader
from huffleraft.snapshot_files import SnapshotFiles
from tests.huffleraft.driver.replica.snapshot_scenes import SnapshotScene
from tests.huffleraft.driver.replica.test_snapshot_files import Sole, Source
from tests.huffleraft.driver.replica.test_snapshot_transfers import small_blocks_and_no_syncs  # noqa: F401

SIZE = 200_000


def forge(path):
    """Change the start of a file, but not its CRC-32, by adding that checksum's polynomial."""
    data = path.read_bytes()
    start = int.from_bytes(data[:5], "little") ^ 0x1DB710641
    path.write_bytes(start.to_bytes(5, "little") + data[5:])
    assert crc32(path.read_bytes()) == crc32(data)


def intercept(member, change):
    """Pass each chunk and each response to a chunk that *member* sends through *change*."""
    snapshots = member.replica._snapshots
    send = snapshots._send
    snapshots._send = lambda to, body: send(to, change(body))


def test_a_restore_notices_a_change_that_keeps_the_checksums(tmp_path):
    files = SnapshotFiles(tmp_path / "journal")
    file = files.add([b"some ", b"state"])
    assert file.digest == sha256(b"some state").digest()
    forge(files.path(file.name))
    with files.open(file) as stream, pytest.raises(DecodeError, match="SHA-256"):
        stream.read(1)


def test_a_snapshot_in_memory_is_hashed_only_as_far_as_it_has_been_read():
    reader = MemoryReader(b"abcdefg")
    for offset in (0, 3, 1, 5):
        assert reader.digest == b""
        reader.read(offset, 2)
    assert reader.digest == sha256(b"abcdefg").digest()


@pytest.mark.parametrize("in_memory", [(), ("leader", "follower")])
def test_a_snapshot_that_changes_on_its_way_is_sent_again(tmp_path, in_memory):  # Atomix
    cluster, damaged = SnapshotScene(tmp_path, in_memory=in_memory), []

    def damage_once(chunk):
        if damaged or not chunk.data:
            return chunk
        damaged.append(chunk)
        return replace(chunk, data=chunk.data.upper())

    intercept(cluster.leader, damage_once)
    cluster.leave_follower_behind(20_000)
    cluster.catch_up(seconds=1)
    assert (len(damaged), len(cluster.follower.failures)) == (1, 0 if in_memory else 1)


@pytest.mark.long
def test_the_leader_learns_that_its_file_does_not_match_its_hash(tmp_path):
    cluster = SnapshotScene(tmp_path)
    cluster.leave_follower_behind(SIZE)
    forge(*cluster.leader.stored())
    cluster.until(lambda: cluster.leader.failures)
    assert ("SHA-256" in cluster.leader.failures[0], cluster.follower.restores) == (True, [])


@pytest.fixture
def sole(tmp_path):
    member = Sole(tmp_path)
    member.settle()
    member.apply()
    return member


@pytest.mark.parametrize(
    "size, damage", [(0, "lost"), (SIZE, "lost"), (SIZE, "cut"), (SIZE, "forged"), (SIZE, None)]
)
def test_a_snapshot_at_the_same_index_replaces_only_a_bad_file(sole, size, damage):
    sole.replica.take_snapshot(bytes(size), 0, index=sole.replica.applied)
    sole.settle()
    (path,) = sole.folder.iterdir()
    if damage == "lost":
        path.unlink()
    elif damage == "cut":
        path.write_bytes(bytes(size - 1))
    elif damage == "forged":
        forge(path)
    sole.replica.take_snapshot(source := Source(b"new"), 0, index=sole.replica.applied)
    assert sole.replica.is_saving_snapshot
    assert (sole.settle(), source.closed, sole.replica.is_saving_snapshot) == ([], 1, False)
    file = decode_journal(sole.journal).snapshot_file
    assert (sole.files.path(file.name) == path) == (damage is None)
    restored = b"".join(sole.files.read(file))
    assert [restored] == sole.contents() == [b"new" if damage else bytes(size)]


def test_a_newer_snapshot_does_not_wait_for_the_whole_check(sole):
    sole.replica.take_snapshot(bytes(SIZE), 0, index=sole.replica.applied)
    sole.settle()
    sole.replica.take_snapshot(b"same index", 0, index=sole.replica.applied)
    sole.apply()
    sole.replica.take_snapshot(b"newer", 0, index=sole.replica.applied)
    for _ in range(2):
        sole.perform(*sole.replica.snapshot_tasks())
    assert b"newer" in sole.contents()


def replace_during_a_transfer(folder, pad, change=lambda chunk: chunk):
    """Lose the leader's file when a part has been sent, and save ``pad(state)`` instead."""
    cluster = SnapshotScene(folder)
    leader = cluster.leader
    intercept(leader, change)
    cluster.leave_follower_behind(SIZE)
    cluster.until(cluster.follower.stored)
    leader.stored()[0].unlink()
    cluster.until(lambda: leader.failures)
    assert 0 < cluster.follower.stored()[0].stat().st_size < SIZE
    leader.replica.take_snapshot(
        pad(b" ".join(leader.state)), cluster.now, index=leader.replica.applied
    )
    leader.pump()
    return cluster


@pytest.mark.parametrize("size", [SIZE, 100])
def test_a_replacement_with_other_bytes_is_sent_from_its_start(tmp_path, size):  # HashiCorp
    chunks = []
    cluster = replace_during_a_transfer(
        tmp_path, lambda state: state.rjust(size), lambda chunk: chunks.append(chunk) or chunk
    )
    late = next(chunk for chunk in chunks if chunk.data)
    send = cluster.leader.replica._snapshots._send
    intercept(cluster.leader, lambda chunk: send(cluster.follower.name, late) or chunk)
    cluster.catch_up(seconds=3)
    assert (len(cluster.leader.failures), cluster.follower.failures) == (1, [])
