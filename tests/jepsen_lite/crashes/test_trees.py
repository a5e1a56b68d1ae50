"""In a tree of unrelated names, files are similar if the program treats them alike."""

from itertools import product
from pathlib import Path

import msgspec
import pytest

from jepsen_lite.crashes.exploration import Exploration
from jepsen_lite.crashes.recording import SavedRecording
from jepsen_lite.machine.disks.model import ROOT
from jepsen_lite.plan import CrashModel
from tests.jepsen_lite.crashes.test_states import Program

ODD = 17


def unpack(finish=lambda _disk, _file, _is_odd: None):
    """Return a program that has written eight files into each of eight folders, and those files."""
    program, files = Program(CrashModel.EXT4), []
    disk, names = program.disk, [letter.encode() for letter in "stuvwxyz"]
    folders = [disk.mkdir(ROOT, name, 0o755).inode for name in names]
    for number, (folder, name) in enumerate(product(folders, names)):
        files.append(file := disk.create(folder, name + b"." + name, 0o644).inode)
        disk.write(file, 0, b"x")
        finish(disk, file, number == ODD)
    return program, files


def damaged_alone(exploration, files):
    """Return the numbers of the files that some state damages while all the others are whole."""
    found = set()
    for state in exploration.states(set()):
        present = {entry.attributes.inode for entry in state.after.walk()}
        if present >= set(files):
            damaged = [at for at, one in enumerate(files) if state.after.read(one, 0, 9) != b"x"]
            found.update(damaged * (len(damaged) == 1))
    return found


def test_only_a_file_with_other_changes_joins_the_representatives():
    program, files = unpack(lambda disk, file, is_odd: is_odd and disk.write(file, 0, b"y"))
    assert set(files) - program.disk.represented() == {files[at] for at in (0, ODD, 32, 63)}
    assert len(program.disk.extra_outcomes()) == 60


@pytest.mark.long
def test_each_file_is_lost_alone_if_the_budget_allows_it():
    program, files = unpack()
    assert len(damaged_alone(program.explore(150), files)) == len(files)


@pytest.mark.long
def test_the_one_file_without_a_sync_is_found_with_fewer_states_than_files():
    program, files = unpack(lambda disk, file, is_odd: is_odd or disk.sync(file))
    exploration = program.explore(30)
    assert len(exploration.groups) < 10
    assert ODD in damaged_alone(exploration, files)


@pytest.mark.long
@pytest.mark.parametrize("version, states", [(3, 337), (4, 111)])
def test_a_stored_tree_keeps_its_number_of_states(version, states):
    saved = SavedRecording.read(Path(__file__).with_name("recording-4"))
    recording = msgspec.structs.replace(saved, version=version).under(CrashModel.EXT4)
    assert sum(one.is_new for one in Exploration(recording, 999).states(set())) == states
