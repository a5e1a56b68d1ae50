"""Recording and choosing states, without a mount or a process."""

import inspect
import re
from itertools import combinations, permutations
from pathlib import Path

import msgspec
import pytest

from jepsen_lite.crashes import recorder
from jepsen_lite.crashes.exploration import Exploration
from jepsen_lite.crashes.recorder import Recorder
from jepsen_lite.crashes.recording import BEGIN_SYNC, METHODS, Recording, SavedRecording, StillDisk
from jepsen_lite.machine.disks import drive, operations
from jepsen_lite.machine.disks.model import ROOT
from jepsen_lite.plan import CrashModel

VERSION_1 = Path(__file__).with_name("recording-1")


class Program:
    """Makes calls on a recorded disk, which starts with the file f."""

    def __init__(self, model=CrashModel.STRICT):
        self.start = StillDisk(model, now=0)
        self.f = self.start.create(ROOT, b"f", 0o644).inode
        self.start.write(self.f, 0, b"old")
        self.start.write_back()
        self.pipe = []
        self.disk = Recorder(self.start.copy())
        self.disk.read_output = lambda: self.pipe.pop() if self.pipe else b""

    def explore(self, budget=10**6, every_call=False):
        self.disk.record_output(is_complete=True)
        return Exploration(Recording(self.start, self.disk.events), budget, every_call=every_call)


def contents(exploration):
    """Return the pairs of the output and the content of f."""
    return {
        (state.acknowledged, state.after.read(state.after.lookup(ROOT, b"f").inode, 0, 99))
        for state in exploration.states(set())
    }


def orders():
    for size in range(3):
        for syncs in combinations(("file", "directory"), size):
            yield from permutations(("rename", "print", *syncs))


@pytest.mark.long
@pytest.mark.parametrize("model", CrashModel)
def test_only_one_order_of_the_steps_of_a_save_is_safe(model):
    safe = []
    for order in orders():
        program = Program(model)
        new = program.disk.create(ROOT, b"t", 0o644).inode
        program.disk.write(new, 0, b"new")
        for step in order:
            if step == "print":
                program.pipe.append(b"ok\n")
            elif step == "rename":
                program.disk.rename(ROOT, b"t", ROOT, b"f")
            else:
                program.disk.sync(new if step == "file" else ROOT)
        if contents(program.explore()) <= {(b"", b"old"), (b"", b"new"), (b"ok\n", b"new")}:
            safe.append(order)
    assert safe == [("file", "rename", "directory", "print")]


def test_half_a_line_is_not_acknowledged_before_the_exit():
    program = Program()
    for piece in (b"1", b"2\n3", b"4"):
        program.pipe.append(piece)
        program.disk.sync(program.f)
    assert {output for output, _ in contents(program.explore())} == {b"", b"12\n", b"12\n34"}


def test_time_makes_nothing_durable():
    program = Program(CrashModel.EXT4)
    program.disk.write(program.f, 0, b"new")
    program.disk.advance(10**15)
    program.pipe.append(b"ok\n")
    assert (b"ok\n", b"old") in contents(program.explore())


def test_every_call_finds_data_that_is_overwritten_before_the_sync():
    program = Program()
    program.disk.write(program.f, 0, b"bad")
    program.disk.write(program.f, 0, b"new")
    assert (b"", b"bad") in contents(program.explore(every_call=True))


def test_a_file_can_be_written_after_it_was_deleted():
    program = Program()
    program.disk.hold(program.f)
    program.disk.unlink(ROOT, b"f")
    program.disk.write(program.f, 0, b"new")
    program.disk.sync(program.f)
    assert {len(list(one.after.walk())) for one in program.explore().states(set())} == {1, 2}


@pytest.mark.parametrize("budget", [1, 10, 80])
def test_a_small_budget_is_spread_over_the_whole_recording(budget):
    program = Program()
    for number in range(20):
        program.disk.write(program.f, 3 + number, b"x")
        program.disk.sync(program.f)
        program.pipe.append(b"ok\n")
    exploration = program.explore(budget)
    states = list(exploration.states(set()))
    assert sum(state.is_new for state in states) == len({state.key for state in states}) == budget
    points = {state.point for state in states}
    assert max(exploration.sizes) in points
    # One point gets all its states first.
    assert len(points) > min(budget, len(exploration.sizes)) - max(exploration.sizes.values())


def test_writes_are_torn_even_if_there_are_more_points_than_states():
    program = Program()
    for _ in range(200):
        program.disk.write(program.f, program.disk.attributes(program.f).size, b"new")
        program.pipe.append(b"ok\n")
    assert any(b"\0" in content for _, content in contents(program.explore(50)))


@pytest.mark.parametrize("limit", ["BYTES_MAX", "CALLS_MAX"])
def test_a_recording_that_is_too_large_is_refused(monkeypatch, limit):
    monkeypatch.setattr(recorder, limit, 1)
    program = Program()
    program.disk.write(program.f, 0, b"x")
    with pytest.raises(ValueError, match="at most"):
        program.disk.write(program.f, 0, b"x")


def test_every_call_of_the_kernel_that_changes_a_disk_is_recorded():
    called = re.findall(r"disk\.(\w+)\(", inspect.getsource(drive) + inspect.getsource(operations))
    reads = {"attributes", "counts", "listing", "lookup", "read", "readlink", "usage", "walk"}
    upkeep = {"advance", "forget", "forget_all", "hold", "note", "note_unmodelled"}
    recorded = METHODS - {BEGIN_SYNC, "set_attributes"}
    assert set(called) - reads - upkeep - {"crash", "release", "snapshot"} == recorded


def test_a_recording_of_version_2_is_read_with_its_gaps():
    saved = SavedRecording.read(VERSION_1.with_name("recording-2"))
    assert [gap.code for gap in saved.gaps] == ["partly-checked"]
    assert (b"saved\n", b"new\n") in contents(Exploration(saved.under(CrashModel.EXT4), 100))


def test_a_recording_of_version_2_is_read_with_its_held_sync():
    saved = SavedRecording.read(VERSION_1.with_name("recording-2-held"))
    recording = saved.under(CrashModel.EXT4)
    assert saved.recorder == "ptrace"
    assert BEGIN_SYNC in {event.name for event in recording.events}
    assert (b"saved\n", b"old\n") in contents(Exploration(recording, 100))


@pytest.mark.parametrize("version", [1, 2])
def test_a_recording_of_version_1_gets_no_new_states_even_after_a_replay(tmp_path, version):
    disk = Recorder(StillDisk(CrashModel.EXT4, now=0))
    log, file, untouched = (disk.create(ROOT, name, 0o644).inode for name in (b"l", b"f", b"u"))
    disk.write(file, 0, b"o" * 8192)
    disk.write(untouched, 0, b"o" * 2**20)
    disk.write(log, 0, b"n")
    disk.write(file, 4095, b"nn")
    SavedRecording(version, b"/data", disk.events[:-2], disk.events[-2:]).write(tmp_path)
    SavedRecording.read(tmp_path).write(tmp_path)
    states = Exploration(SavedRecording.read(tmp_path).under(CrashModel.EXT4), 100).states(set())
    found = {(state.after.read(log, 0, 1), state.after.read(file, 4095, 2)) for state in states}
    assert ((b"", b"on") in found) == (version == 2)


def test_a_recording_of_version_1_is_read():
    recording = SavedRecording.read(VERSION_1).under(CrashModel.EXT4)
    assert {event.name for event in recording.events} >= METHODS - {BEGIN_SYNC, "change_attributes"}
    assert (b"saved\n", b"old\n") in contents(Exploration(recording, 100))


@pytest.mark.parametrize(
    "change",
    [{"version": 5}, {"run": [["crash", [1], {}, 0]]}, {"run": [["write", [], {}, 0]]}, {"run": 1}],
)
def test_a_damaged_recording_is_refused(tmp_path, change):
    saved = msgspec.msgpack.decode((VERSION_1 / "recording").read_bytes())
    (tmp_path / "recording").write_bytes(msgspec.msgpack.encode(saved | change))
    with pytest.raises(ValueError, match=r"damaged|unknown call"):
        SavedRecording.read(tmp_path)
