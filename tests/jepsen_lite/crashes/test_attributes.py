"""Modes, owners and times are part of a state, and are ordered as ext4 orders them."""

import os
from functools import partial
from pathlib import Path

import pytest

from jepsen_lite.crashes.exploration import Exploration
from jepsen_lite.crashes.recording import SavedRecording
from jepsen_lite.machine.disks.model import ROOT
from jepsen_lite.plan import CrashModel
from tests.jepsen_lite.crashes.programs import old
from tests.jepsen_lite.crashes.test_states import Program

EXT4, STRICT = CrashModel
EXPLICIT = {
    "utime": lambda disk, file: disk.change_attributes(file, mtime=5),
    "chmod": lambda disk, file: disk.change_attributes(file, mode=0o600),
    "chown": lambda disk, file: disk.change_attributes(file, uid=5),
}
CHANGES = EXPLICIT | {
    "write": lambda disk, file: disk.write(file, 0, b"old"),
    "truncate": lambda disk, file: disk.truncate(file, 3),
}


def has_changed(disk):
    file = disk.lookup(ROOT, b"f")
    return (file.mtime, file.mode & 0o777, file.uid) != (0, 0o644, 0)


def checked(program):
    return [state.after for state in program.explore().states(set()) if state.is_new]


@pytest.mark.parametrize("model", CrashModel)
@pytest.mark.parametrize("name", CHANGES)
def test_only_the_strict_model_lets_an_attribute_outlive_an_earlier_name(model, name):
    program = Program(model)
    program.disk.advance(5)
    program.disk.mkdir(ROOT, b"d", 0o755)
    CHANGES[name](program.disk, program.f)
    found = {(len(list(disk.walk())) == 3, has_changed(disk)) for disk in checked(program)}
    assert (True, True) in found
    assert ((False, True) in found) == (model == STRICT)


@pytest.mark.parametrize("name", CHANGES)
def test_states_that_differ_only_in_an_attribute_are_both_checked(name):
    program = Program(EXT4)
    program.disk.sync(ROOT)
    program.disk.advance(5)
    CHANGES[name](program.disk, program.f)
    assert sorted(map(has_changed, checked(program))) == [False, True]


@pytest.mark.parametrize("model", CrashModel)
@pytest.mark.parametrize(
    "steps, durable_under",
    [
        ("change fsync", {EXT4, STRICT}),
        ("change fdatasync", set()),
        ("change append fdatasync", {EXT4}),
        ("change directory", {EXT4}),
        ("change begin finish", {EXT4, STRICT}),
        ("begin change finish", set()),
    ],
)
def test_an_attribute_needs_a_full_sync(model, steps, durable_under):
    for change in EXPLICIT.values():
        program = Program(model)
        disk, file = program.start, program.f
        actions = {
            "change": partial(change, disk, file),
            "append": partial(disk.write, file, 3, b"x"),
            "fsync": partial(disk.sync, file),
            "fdatasync": partial(disk.sync, file, data_only=True),
            "directory": partial(disk.sync, ROOT),
            "begin": partial(disk.begin_sync, file, ticket=0),
            "finish": partial(disk.sync, file, ticket=0),
        }
        disk.advance(5)
        for step in steps.split():
            actions[step]()
        assert all(map(has_changed, map(disk.after, disk.outcomes(0)))) == (model in durable_under)


@pytest.mark.parametrize("name, states", [("2-times", 83), ("3", 26)])
def test_a_stored_recording_keeps_its_number_of_states(name, states):
    """Both record one run, with `touch`, `chmod`, an overwrite and 16 unsynced files."""
    saved = SavedRecording.read(Path(__file__).with_name(f"recording-{name}"))
    assert sum(one.is_new for one in Exploration(saved.under(EXT4), 999).states(set())) == states


@pytest.mark.long
@pytest.mark.parametrize("recorder", ["fuse", "ptrace"])
def test_a_lost_mode_is_shown_with_advice(crash, recorder):
    run, check = "chmod 700 f; echo 1", "! read line || test -x f"
    (failure,) = crash(run, check, setup=old, recorder=recorder).failures
    assert (failure.calls[0].name, failure.calls[0].fate) == ("chmod", "lost")
    assert failure.advice.startswith("Sync f after call 1 (chmod f to 700)")


@pytest.mark.long
def test_a_touch_is_never_older_than_an_earlier_write(crash):
    def run():
        for _ in range(5):
            old()
            os.utime(".")
            assert Path().stat().st_mtime_ns >= Path("f").stat().st_mtime_ns

    crash(run, "true", states=1, recorder="fuse")


@pytest.mark.long
def test_a_check_that_rejects_the_initial_files_is_refused_whatever_their_times(crash):
    with pytest.raises(ValueError, match="from before the run"):
        crash("echo 1 >> f", "grep 1 f", setup=old)
