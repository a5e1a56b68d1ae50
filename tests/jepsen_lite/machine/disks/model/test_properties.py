"""Generated programs with power losses, compared with an independent oracle."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from jepsen_lite.machine.disks.model.extents import Extents
from jepsen_lite.machine.disks.values import Losses
from jepsen_lite.plan import CrashModel
from tests.jepsen_lite.machine.disks.model.oracle import State
from tests.jepsen_lite.machine.disks.model.programs import Run, programs, seeded_program


def check_crash(run, after, losses):
    run.oracle.check_posix(after)
    if run.ext4:
        run.oracle.check_ext4(after)
    check_lost_data(run, after, losses)
    check_lost_names(run.seen, after, losses)
    assert run.disk.crash(0) == Losses()
    assert State.of(run.disk) == after


def check_lost_data(run, after, losses):
    before, paths = run.seen, run.seen.paths()
    listed = {paths[loss.path]: loss for loss in losses.files}
    assert len(listed) == len(losses.files)
    assert listed.keys() == {
        inode for inode, data in before.files.items() if data != after.files.get(inode, b"")
    }
    for inode, loss in listed.items():
        seen, left = before.files[inode], after.files.get(inode, b"")
        differing = [
            at for at, (old, new) in enumerate(zip(seen, left, strict=False)) if old != new
        ]
        written = {at // 4096 for at, byte in enumerate(seen) if byte}
        lost = [*differing, *(at for at in range(len(left), len(seen)) if at // 4096 in written)]
        assert (loss.lost, loss.size_before, loss.size_after) == (len(lost), len(seen), len(left))
        runs = []
        for at in lost:
            if runs and at - runs[-1][1] < 512:
                runs[-1][1] = at + 1
            else:
                runs.append([at, at + 1])
        assert loss.ranges == tuple(map(tuple, runs[:8]))
        assert loss.zeros == sum(not left[at] for at in differing)
        assert 0 <= loss.kept <= len(seen) - loss.lost


def check_lost_names(before, after, losses):
    assert bool(losses.names) == (before.paths() != after.paths())
    named = {
        path.rpartition("/")[2] for loss in losses.names for path in (loss.path, loss.to) if path
    }
    for inode in before.directories.keys() & after.directories.keys():
        changed = before.directories[inode].items() ^ after.directories[inode].items()
        assert {name.decode() for name, _ in changed} <= named or losses.omitted


@pytest.mark.long
@pytest.mark.parametrize("model", CrashModel)
@given(program=programs)
def test_a_power_loss_leaves_an_allowed_state_and_reports_the_difference(model, program):
    Run(model, check_crash).play(program)


@pytest.mark.long
@pytest.mark.parametrize("model", CrashModel)
@pytest.mark.parametrize(
    "seeds", [range(10), pytest.param(range(10, 600), marks=pytest.mark.full)], ids=["few", "many"]
)
def test_longer_programs_also_leave_allowed_states(model, seeds):
    for seed in seeds:
        Run(model, check_crash).play(seeded_program(seed))


@pytest.mark.parametrize("model", CrashModel)
@pytest.mark.parametrize("by_syncs", [True, False])
def test_a_power_loss_with_nothing_unsynced_changes_nothing(model, by_syncs):
    for seed in range(10):
        run = Run(model, None)
        for kind, arguments in seeded_program(seed):
            if kind != "crash":
                run.step(kind, arguments)
        before = State.of(run.disk)
        if by_syncs:
            for inode in [*before.files, *before.directories]:
                run.disk.sync(inode, data_only=True)
        else:
            run.disk.write_back()

        assert run.disk.crash(seed) == Losses()
        assert State.of(run.disk) == before


@pytest.mark.parametrize("model", CrashModel)
def test_the_same_seed_gives_the_same_losses(model):
    def losses(seed):
        found = []
        Run(model, lambda _, after, lost: found.append((after, lost))).play(seeded_program(seed))
        return found

    assert [losses(seed) for seed in range(5)] == [losses(seed) for seed in range(5)]


@pytest.mark.long
@given(st.lists(st.tuples(st.booleans(), st.integers(0, 12), st.integers(0, 12)), min_size=8))
def test_extents_behave_like_a_set(steps):
    extents, pages = Extents(), set()
    for adding, first, stop in steps:
        span = set(range(first, stop))
        assert not span or extents.covers(first, stop) == (span <= pages)
        (extents.add if adding else extents.remove)(first, stop)
        pages = pages | span if adding else pages - span
        assert extents.total == len(pages)
        assert extents.runs == sum(page - 1 not in pages for page in pages)
