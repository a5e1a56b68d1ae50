"""The advice is to wait for a sync if the program has that sync, but gets ahead of it."""

import pytest

from jepsen_lite.crashes.recording import Recording
from jepsen_lite.crashes.repairs import places_in
from jepsen_lite.machine.disks.model import ROOT
from tests.jepsen_lite.crashes.test_states import Program


@pytest.mark.parametrize(
    "between, is_ahead",
    [
        ("", False),
        ("unlink", True),
        ("truncate", True),
        ("print rename", True),
        ("truncate write unlink", False),
        ("unlink sync", False),
    ],
)
def test_any_call_can_overtake_a_sync_before_it_begins(between, is_ahead):
    program = Program()
    program.start.reset_counts()
    disk = program.disk
    new = disk.create(ROOT, b"new", 0o644).inode
    steps = {
        "write": lambda: disk.write(new, 0, b"x"),
        "unlink": lambda: disk.unlink(ROOT, b"f"),
        "truncate": lambda: disk.truncate(program.f, 0),
        "rename": lambda: disk.rename(ROOT, b"new", ROOT, b"f"),
        "print": lambda: program.pipe.append(b"ok\n"),
        "sync": lambda: disk.sync(ROOT),
    }
    for step in ["write", *between.split()]:
        steps[step]()
    disk.sync(new)
    after_write = places_in(Recording(program.start, disk.events))[2]
    assert (len(disk.events) - 1 in after_write.sync.points) == is_ahead
