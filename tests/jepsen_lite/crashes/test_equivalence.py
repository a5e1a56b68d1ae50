"""Generated programs have the same crash states under both recorders.

Set RECORDER_SEEDS to try more programs.
"""

import os
import stat

import pytest

from jepsen_lite.crashes.recorders import record_with
from jepsen_lite.crashes.recording import PRINT, Recording, StillDisk
from jepsen_lite.crashes.states import key_of
from jepsen_lite.machine.tracing import closes, files, syncs, writes
from jepsen_lite.machine.tracing.numbers import NATIVE
from jepsen_lite.machine.tracing.steps import Sync
from jepsen_lite.plan import CrashModel
from tests.jepsen_lite.crashes.generated import program
from tests.jepsen_lite.machine.disks.machine import require_disks
from tests.jepsen_lite.machine.tracing.requirement import require_tracing
from tests.support.planted import first_in_ci

pytestmark = pytest.mark.long

SEEDS = range(int(os.environ.get("RECORDER_SEEDS", "6")))


@pytest.fixture(autouse=True)
def _both_recorders():
    require_disks()
    require_tracing()


def whole_writes(events):
    """Join the pieces into which FUSE cuts a write. The programs print between any two calls."""
    joined = []
    for event in events:
        if event.name == "write" and joined[-1].name == "write":
            inode, offset, data = joined.pop().args
            assert event.args[:2] == (inode, offset + len(data))
            joined.append(event._replace(args=(inode, offset, data + event.args[2])))
        else:
            joined.append(event)
    return joined


def states(recorder, seed, directory):
    """Yield each line of a program with the states that a crash could leave at that time."""
    model = CrashModel.STRICT if seed % 3 == 2 else CrashModel.EXT4
    start = StillDisk(model, now=0, uid=os.geteuid(), gid=os.getegid())
    take = record_with(recorder)(program(seed), start, directory, 100)
    assert (take.exit.status, take.unmodelled) == (0, ()), take.exit.log
    events = whole_writes(take.events)
    for index, disk in Recording(start, events).replay():
        if index < len(events) and events[index].name == PRINT:
            found = {key_of(disk.after(outcome).walk(), b"") for outcome in disk.outcomes(0)}
            for line in events[index].args[0].decode().splitlines():
                call, _, times = line.partition("\t")
                has_times = times == str(sorted(entry.attributes.mtime for entry in disk.walk()))
                yield call, found, has_times or f"the run saw other times under {recorder}"


def first_difference(seed, directory):
    pairs = zip(states("fuse", seed, directory), states("ptrace", seed, directory), strict=True)
    differences = (
        (at, fuse[0], traced[0]) for at, (fuse, traced) in enumerate(pairs) if fuse != traced
    )
    return next(differences, None)


@pytest.mark.full
@pytest.mark.parametrize("seed", SEEDS)
def test_both_recorders_give_the_same_states(tmp_path, seed):
    assert first_difference(seed, tmp_path) is None


def hide(call):
    return lambda patch: patch.setitem(NATIVE.harmless, call, NATIVE.others[call])


def replace(owner, name, value):
    return lambda patch: patch.setattr(owner, name, value)


def only_for_files(self, inode, status=None, copy_time=files.Files.copy_time):
    if not stat.S_ISDIR(self.disk.attributes(inode).mode):
        copy_time(self, inode, status)


# None of these changes the final files, so the tracer's own comparison cannot find them. Each
# comes with the first seed that is known to catch it.
PLANTED_BUGS = {
    "fdatasync is missed": (hide("fdatasync"), 0),
    "syncfs is missed": (hide("syncfs"), 1),
    "sync_file_range is missed": (hide("sync_file_range"), 18),
    "a directory gets our own time": (replace(files.Files, "copy_time", only_for_files), 0),
    "closes are missed": (replace(closes.Closes, "watch", lambda *_: None), 12),
    "RWF_DSYNC is missed": (replace(writes, "_RWF_DSYNC", 0), 0),
    "O_DSYNC syncs the whole file": (replace(writes, "Sync", lambda *args: Sync(*args[:3])), 2),
    "fdatasync counts as fsync": (replace(syncs, "Sync", lambda *args: Sync(*args[:2])), 19),
}


@pytest.mark.parametrize("bug", first_in_ci(PLANTED_BUGS))
def test_a_planted_bug_gives_other_states(tmp_path, monkeypatch, bug):
    plant, first_seed = PLANTED_BUGS[bug]
    plant(monkeypatch)
    assert any(first_difference(seed, tmp_path) for seed in range(first_seed, first_seed + 100))
