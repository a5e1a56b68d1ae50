"""One member that keeps its snapshots in files: saving, restoring, migrating and failing."""

import errno
import io
import itertools
import os
import threading
import tracemalloc
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft import core, snapshot_files
from huffleraft.driver import (
    ApplyCommand,
    DecodeError,
    NewerFormatError,
    Replica,
    RestoreSnapshot,
    RestoreState,
    SnapshotFailed,
    SnapshotFile,
    SweepSnapshots,
    WriteSnapshot,
    decode_journal,
    encode_image,
)
from huffleraft.driver.replica.frames import frame_size
from huffleraft.driver.replica.snapshots import drafts
from huffleraft.driver.replica.snapshots.file_names import generate_name
from huffleraft.snapshot_files import SnapshotFiles
from tests.huffleraft.driver.test_obligations import breaks, flush, sole_leader

MIB = 1 << 20
FIXTURE = Path(__file__).with_name("journal-2.hex")


class Sole:
    """The only member of a cluster, on a host that does everything at once."""

    def __init__(self, folder, journal=b""):
        self.folder, self.files, self.journal = folder, SnapshotFiles(folder / "journal"), journal
        self.replica = Replica("n1", journal, 0, members={"n1": "a"}, snapshot_files=True)
        self.replica.tick(0)

    def perform(self, task):
        try:
            data = self.files.perform(task)
        except Exception as error:  # noqa: BLE001 - a host reports any failure
            self.replica.task_failed(task, error, 0)
        else:
            self.replica.task_done(task, data, 0)

    def settle(self):
        """Do all the work on the disk, and return the results."""
        for _ in range(2):
            for task in self.replica.snapshot_tasks():
                self.perform(task)
            self.journal = flush(self.replica, self.journal)
        return list(self.replica.results())

    def apply(self, command=b"x"):
        self.replica.propose(command, 0)
        self.journal = flush(self.replica, self.journal)
        return list(self.replica.results())

    def contents(self):
        return sorted(path.read_bytes() for path in self.folder.iterdir())


class Source:
    """A snapshot's data, which counts how often it is closed."""

    def __init__(self, *parts):
        self.parts, self.closed = parts, 0

    def __iter__(self):
        for part in self.parts:
            if isinstance(part, Exception):
                raise part
            yield part

    def close(self):
        self.closed += 1


@pytest.fixture
def sole(tmp_path):
    member = Sole(tmp_path)
    member.apply()
    return member


def restarted(sole):
    """Save the snapshot b"state", apply one more command, and restart."""
    sole.replica.take_snapshot(b"state", 0, index=sole.replica.applied)
    sole.settle()
    sole.apply(b"later")
    return Sole(sole.folder, sole.journal)


@given(st.lists(st.binary(max_size=12), max_size=8), st.integers(1, 7), st.data())
def test_checksums_do_not_depend_on_how_the_data_is_divided_and_cover_every_byte(parts, size, data):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(drafts, "BLOCK_SIZE", size)
        draft = drafts.Draft("1-1-1")
    whole = b"".join(drafts.Chunks(draft, parts))
    assert whole == b"".join(parts)
    for number, start in enumerate(range(0, len(whole), size)):
        block = bytearray(whole[start : start + size])
        draft.finished().check_block(number, bytes(block))
        block[data.draw(st.integers(0, len(block) - 1))] ^= 1
        with pytest.raises(DecodeError):
            draft.finished().check_block(number, bytes(block))


def test_the_journal_names_a_file_only_once_it_is_durable_and_the_old_one_goes_after_that(sole):
    replica = sole.replica
    replica.take_snapshot(b"old", 0, index=replica.applied)
    sole.settle()
    sole.apply()
    replica.take_snapshot(io.BytesIO(b"new\n"), 0, index=replica.applied)
    (task,) = replica.snapshot_tasks()
    with breaks("O2"):
        replica.task_done(task, b"", 0)
    assert replica.next_write() is None
    sole.perform(task)
    with breaks("O2"):
        replica.task_done(task, b"", 0)
    write = replica.next_write()
    replica.tick(0)
    assert list(replica.snapshot_tasks()) == []
    replica.written(write, 0)
    sole.settle()
    assert sole.contents() == [b"new\n"]


def test_both_files_stay_if_it_is_unknown_whether_the_journal_was_replaced(sole):
    sole.replica.take_snapshot(b"old", 0, index=sole.replica.applied)
    sole.settle()
    sole.apply()
    sole.replica.take_snapshot(b"new", 0, index=sole.replica.applied)
    sole.perform(*sole.replica.snapshot_tasks())
    write = sole.replica.next_write()
    sole.replica.write_failed("disk", 0)
    sole.replica.written(write, 0)
    sole.settle()
    assert sole.contents() == [b"new", b"old"]


def test_a_write_is_synced_whole_and_then_its_directory(tmp_path, monkeypatch):
    synced = []
    monkeypatch.setattr(snapshot_files, "sync_file", lambda fd: synced.append(os.fstat(fd).st_size))
    monkeypatch.setattr(snapshot_files, "sync", synced.append)
    files = SnapshotFiles(tmp_path / "journal")
    files.perform(WriteSnapshot("1-1-1", 0, [bytes(8 * MIB), b"ab"]))
    files.perform(WriteSnapshot("1-1-1", 8 * MIB + 2, [b"c"]))
    files.perform(SweepSnapshots(None))
    assert synced == [8 * MIB, 8 * MIB + 2, tmp_path, 8 * MIB + 3, tmp_path]


def test_a_file_that_is_deleted_while_it_is_saved_is_not_named_by_the_journal(sole):
    def parts():
        yield b"a"
        next(sole.folder.iterdir()).unlink()

    sole.replica.take_snapshot(parts(), 0, index=sole.replica.applied)
    assert [type(one) for one in sole.settle()] == [SnapshotFailed]


def test_every_source_is_closed_once_whether_or_not_it_is_used(sole):
    replica, sources = sole.replica, [Source(b"%d" % number) for number in range(8)]
    replica.take_snapshot(sources[0], 0, index=replica.applied)
    replica.take_snapshot(
        sources[1], 0, index=replica.applied
    )  # the same index as the one that is being saved
    for source in sources[2:4]:  # the second replaces the first, which is waiting
        sole.apply()
        replica.take_snapshot(source, 0, index=replica.applied)
    sole.settle()
    assert sole.contents() == [b"3"]
    replica.take_snapshot(sources[4], 0, index=replica.applied)  # the same index as the current one
    for source in sources[5:7]:
        sole.apply()
        replica.take_snapshot(source, 0, index=replica.applied)
    replica.stop(0)
    replica.take_snapshot(sources[7], 0, index=replica.applied)
    assert list(replica.snapshot_tasks()) == []
    assert [source.closed for source in sources] == [1] * 8


@pytest.mark.parametrize("parts_read", [0, 1])
def test_a_source_is_closed_when_a_host_with_its_own_storage_gives_up(sole, parts_read):
    sole.replica.take_snapshot(source := Source(b"a", b"b"), 0, index=sole.replica.applied)
    (task,) = sole.replica.snapshot_tasks()
    chunks = iter(task.chunks)
    assert len(list(itertools.islice(chunks, parts_read))) == parts_read
    sole.replica.task_failed(task, "full", 0)
    assert source.closed == 1
    chunks.close()
    assert source.closed == 1


def test_a_halt_interrupts_a_save_in_another_thread(sole):
    begun, halted = threading.Event(), threading.Event()

    def endless():
        for _ in range(1000):
            yield b"x"
            begun.set()
            halted.wait()

    sole.replica.take_snapshot(endless(), 0, index=sole.replica.applied)
    (task,) = sole.replica.snapshot_tasks()
    thread = threading.Thread(target=sole.perform, args=[task])
    thread.start()
    begun.wait()
    sole.replica.stop(0)
    halted.set()
    thread.join()
    assert (sole.contents(), sole.settle()) == ([], [core.Halt("stopped")])


@pytest.mark.parametrize("part", [OSError(errno.ENOSPC, "No space left"), KeyError(), "text"])
def test_a_failed_save_leaves_no_file_and_the_member_keeps_running(sole, part):
    sole.replica.take_snapshot(source := Source(b"begun", part), 0, index=sole.replica.applied)
    (failure,) = sole.settle()
    assert (failure.index, "could not be saved" in failure.reason) == (5, True)
    assert (sole.contents(), source.closed, sole.replica.server.snapshot) == ([], 1, None)
    sole.replica.take_snapshot(b"again", 0, index=sole.replica.applied)
    assert (sole.settle(), sole.contents()) == ([], [b"again"])


@pytest.mark.parametrize("failing", ["sync_file", "sync"])
def test_a_disk_that_is_found_full_only_at_the_sync_keeps_the_old_file(sole, monkeypatch, failing):
    def full(_):
        raise OSError(errno.ENOSPC, "No space left")

    sole.replica.take_snapshot(b"old", 0, index=sole.replica.applied)
    sole.settle()
    sole.apply()
    monkeypatch.setattr(snapshot_files, failing, full)
    sole.replica.take_snapshot(b"new", 0, index=sole.replica.applied)
    (failure,) = sole.settle()
    assert ("No space left" in failure.reason, sole.contents()) == (True, [b"old"])


@pytest.mark.parametrize("data", ["text", bytearray(b"a"), None])
def test_data_of_the_wrong_type_is_refused_at_once(sole, data):
    with pytest.raises(TypeError, match="bytes or an iterable of bytes"):
        sole.replica.take_snapshot(data, 0, index=sole.replica.applied)
    with pytest.raises(TypeError, match="bytes or an iterable of bytes"):
        sole.files.add(data)


def test_existing_data_may_be_added_as_bytes(sole):
    assert list(sole.files.read(sole.files.add(b"abc"))) == [b"abc"]


def test_leftovers_are_deleted_before_the_first_write_and_nothing_else_is(sole):  # Zeebe
    member = restarted(sole)
    own = generate_name(6, 1, 7)
    endings = (f"{own}.bak", "2026-12-30", "9-1-7", "2026-12-301798610400", f"1{own}", "é" * 12)
    others = [f"other.snapshot-{own}", *(f"journal.snapshot-{one}" for one in endings)]
    for name in (f"journal.snapshot-{own}", *others):
        (sole.folder / name).write_bytes(name.encode())
    for task in member.replica.snapshot_tasks():
        assert member.replica.next_write() is None
        member.perform(task)
    assert member.contents() == sorted([*map(str.encode, others), b"state"])
    assert member.replica.next_write()


def test_files_are_kept_if_the_journal_or_the_file_that_it_names_is_missing(sole):
    member = restarted(sole)
    next(sole.folder.iterdir()).rename(sole.files.path(generate_name(9, 1, 7)))
    member.settle()
    Sole(sole.folder).settle()
    assert sole.contents() == [b"state"]


def test_results_wait_for_a_restore(sole):
    member = restarted(sole)
    with breaks("O1"):
        member.replica.restored(0)
    (restore,) = member.settle()
    assert (member.settle(), member.replica.applied) == ([], 0)
    with member.files.open(restore.file) as file:
        assert (file.read(2), file.read()) == (b"st", b"ate")
    member.replica.restored(0)
    assert member.replica.applied == restore.index == 5
    assert member.settle() == [ApplyCommand(b"later", 6, None)]


@pytest.mark.parametrize("method", ["restore_failed", "write_failed"])
def test_after_a_failed_restore_nothing_touches_the_state_machine(sole, method):
    member = restarted(sole)
    member.settle()
    replica = member.replica
    read, write = replica.read(0), replica.propose(b"new", 0)
    member.settle()
    getattr(replica, method)("damaged", 0)
    replica.restored(0)
    *replies, halt = member.settle()
    assert replies == [
        core.Reply(read, core.Rejected(core.Reason.HALTED, None)),
        core.Reply(write, core.Unknown(None)),
    ]
    assert (halt.reason.endswith("damaged"), replica.applied) == (True, 0)


@pytest.mark.parametrize("contents", [b"", b"stat", b"stale"])
def test_a_damaged_file_raises_on_every_read_and_a_backup_repairs_it(sole, contents):
    (restore,) = restarted(sole).settle()
    sole.files.path(restore.file.name).write_bytes(contents)
    with sole.files.open(restore.file) as file:
        for _ in range(2):
            with pytest.raises(DecodeError, match="is damaged between bytes 0 and 5"):
                file.read()
    sole.files.path(restore.file.name).write_bytes(b"state")
    assert list(sole.files.read(restore.file)) == [b"state"]


def test_a_name_cannot_lead_out_of_the_directory(sole):
    with pytest.raises(ValueError, match="not the name of a snapshot file"):
        sole.files.path("1-1-1/../../x")


def journal_with_snapshot_inside():
    replica, journal = sole_leader()
    list(replica.results())
    replica.take_snapshot(b"inside", 0, index=replica.applied)
    return flush(replica, journal)


def test_a_snapshot_moves_out_of_the_journal_and_back(tmp_path):
    member = Sole(tmp_path, journal_with_snapshot_inside())
    assert list(member.replica.results()) == []  # the file does not exist yet
    (restore,) = member.settle()
    assert (member.contents(), b"inside" in member.journal) == ([b"inside"], False)
    with pytest.raises(ValueError, match="pass snapshot_files=True") as raised:
        Replica("n1", member.journal, 0)
    assert not isinstance(raised.value, DecodeError)
    data = b"".join(member.files.read(restore.file))
    image = replace(decode_journal(member.journal), snapshot_file=None, snapshot_data=data)
    assert next(Replica("n1", encode_image(image), 0).results()) == RestoreState(b"inside", 4)


@pytest.mark.parametrize("steps", range(5))
def test_a_crash_at_any_step_of_the_move_loses_nothing_and_leaves_one_file(tmp_path, steps):
    member = Sole(tmp_path, journal_with_snapshot_inside())

    def move():
        for task in member.replica.snapshot_tasks():
            if isinstance(task, WriteSnapshot):
                yield
                member.files.path(task.name).write_bytes(b"ins")
                yield
                member.files.path(task.name).unlink()
            member.perform(task)
        yield
        member.journal = member.replica.next_write().data
        yield

    assert len(list(itertools.islice(move(), steps))) == steps
    again = Sole(tmp_path, member.journal)
    (restore,) = again.settle()
    assert list(again.files.read(restore.file)) == again.contents() == [b"inside"]


def test_a_failed_move_leaves_the_journal_as_it_was(tmp_path):
    member = Sole(tmp_path / "missing", journal := journal_with_snapshot_inside())
    sweep, halt = member.settle()
    assert isinstance(sweep, SnapshotFailed)
    assert ("could not be moved to a file" in halt.reason, member.journal) == (True, journal)


def test_a_stored_journal_that_names_a_file_opens_and_is_newer_than_format_1(tmp_path):
    journal = bytes.fromhex(FIXTURE.read_text("ascii"))
    with pytest.raises(NewerFormatError, match="has format 2, and this release reads 1"):
        frame_size(journal)
    (tmp_path / "journal.snapshot-3-1-1").write_bytes(b"state")
    member = Sole(tmp_path, journal)
    file = SnapshotFile("3-1-1", 5, MIB, (0xA393D2FB,))
    assert member.settle() == [RestoreSnapshot(file, 3)]
    assert list(member.files.read(file)) == [b"state"]
    member.replica.restored(0)
    assert member.settle() == [ApplyCommand(b"later", 4, None)]


def test_the_journal_that_follows_a_save_leaves_out_most_trailing_entries(sole):
    for _ in range(6):
        sole.apply(bytes(MIB))
    member = restarted(sole)
    assert sole.replica.server.log.base.index == 0
    assert 4 * MIB < len(sole.journal) < 5 * MIB
    assert [type(one) for one in member.settle()] == [RestoreSnapshot]


@pytest.mark.long
def test_saving_and_restoring_need_memory_for_a_few_blocks(sole):
    tracemalloc.start()
    try:
        sole.replica.take_snapshot((bytes(MIB) for _ in range(32)), 0, index=sole.replica.applied)
        sole.settle()
        (restore,) = Sole(sole.folder, sole.journal).settle()
        assert sum(map(len, sole.files.read(restore.file))) == 32 * MIB
        assert tracemalloc.get_traced_memory()[1] < 6 * MIB
    finally:
        tracemalloc.stop()


def test_a_snapshot_inside_the_journal_is_copied_once_to_save_it_and_once_to_read_it():
    (replica, _), data = sole_leader(), bytes(4 * MIB)
    list(replica.results())
    tracemalloc.start()
    try:
        replica.take_snapshot(data, 0, index=replica.applied)
        journal = replica.next_write().data
        assert tracemalloc.get_traced_memory()[1] < 1.5 * len(data)
        assert next(Replica("n1", journal, 0).results()).data == data
        assert tracemalloc.get_traced_memory()[1] < 2.5 * len(data)
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("found", [b"ab", b"abcd"])
def test_a_file_whose_size_changed_between_two_writes_is_named_and_not_continued(tmp_path, found):
    files = SnapshotFiles(tmp_path / "journal")
    name = files.add(b"abc").name
    files.path(name).write_bytes(found)
    with pytest.raises(OSError, match=f"{name} was changed by another program"):
        files.perform(WriteSnapshot(name, 3, iter([b"def"])))
