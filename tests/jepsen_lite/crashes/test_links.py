"""A crash test changes no real file through a link, and shows the files to no other user."""

import os
from pathlib import Path

import pytest

from jepsen_lite import Verdict
from jepsen_lite.crashes.links import copy_linked, protect_linked
from jepsen_lite.machine.disks import copying
from jepsen_lite.plan import CrashModel, InvalidPlan

SAVE = "echo new > f"
CHECK = "grep -x -e old -e new f && echo checked >> f"


@pytest.fixture
def data(tmp_path):
    """An empty directory beside the folder `real`, whose files must stay as they are."""
    (real := tmp_path / "real").mkdir()
    (real / "f").write_text("old\n")
    os.utime(real / "f", (0, 0))  # A file from the last 10 ms would seem to be written by the run.
    (real / "chain").symlink_to("f")
    (tmp_path / "other").mkdir()
    (tmp_path / "other/inner").symlink_to("../real/f")
    (tmp_path / "other/loop").symlink_to(".")
    (tmp_path / "data").mkdir()
    yield tmp_path / "data"
    assert sorted(path.name for path in real.iterdir()) == ["chain", "f"]
    assert (real / "f").read_text() == "old\n"


def copy_of(data):
    disk = copying.load(data, CrashModel.EXT4, None)
    copy_linked(disk, data, None)
    protect_linked(None, data, disk.walk())  # Nothing is left to protect.
    copying.save(disk.walk(), copy := data.with_name("copy"))
    return copy


@pytest.mark.parametrize(
    "target, path",
    [
        ("../real/f", "link"),
        ("{top}/real/chain", "link"),
        ("../real", "link/chain"),
        ("../other", "link/loop/inner"),
        ("via/f", "link"),
    ],
)
def test_a_link_that_leads_outside_becomes_a_copy(data, target, path):
    (data / "link").symlink_to(target.format(top=data.parent))
    (data / "via").symlink_to("../real")

    file = copy_of(data) / path

    assert file.read_text() == "old\n"
    file.write_text("new\n")


@pytest.mark.parametrize(
    "target", ["f", "{data}/f", "../data/f", "link", "/dev/null", "/dev/stdout", "../no/such"]
)
def test_a_harmless_link_stays(data, target):
    (data / "link").symlink_to(target := target.format(data=data))
    assert (copy_of(data) / "link").readlink() == Path(target)


@pytest.mark.parametrize("target", ["..", "/", "../real/missing"])
def test_a_link_that_cannot_be_copied_is_refused(data, target):
    (data / "link").symlink_to(target)
    with pytest.raises(InvalidPlan, match="could change your real files"):
        copy_of(data)


@pytest.mark.long
def test_the_commands_get_a_copy_and_only_the_user_can_read_what_is_kept(crash, data):
    (data / "f").symlink_to("../real/f")
    os.link(data / "../real/f", data / "hard")

    result = crash(SAVE, CHECK, setup="echo old >> hard", directory=data, states=4, jobs=1)

    assert result.verdict is Verdict.FALSE
    assert [path.name for path in result.folder.glob("[rf]*") if path.stat().st_mode & 0o77] == []


@pytest.mark.long
@pytest.mark.parametrize("recorder, machine", [("fuse", "mounts"), ("ptrace", "no_mounts")])
def test_a_link_from_the_setup_is_copied_also_for_a_replay(crash, data, request, recorder, machine):
    request.getfixturevalue(machine)
    setup = "touch gone; rm gone; ln -s ../real/f f"
    result = crash(
        f"touch g; {SAVE}; sync g", CHECK, setup=setup, directory=data, recorder=recorder
    )
    assert result.verdict is crash(None, CHECK, replay=result.folder).verdict is Verdict.FALSE


@pytest.mark.long
def test_a_check_can_only_read_through_a_link_of_the_run(crash, data, mounts):
    run = "ln -s ../other link; sync .; echo linked"
    check = "echo x > link/inner; touch link/new; ! read line || grep old link/inner"

    result = crash(run, check, directory=data, during_recovery=True)

    assert result.passed, result
    assert crash(None, check, replay=result.folder).passed
    assert not (data / "../other/new").exists()


@pytest.mark.long
def test_without_a_namespace_no_check_gets_such_a_link(crash, data, no_mounts):
    with pytest.raises(InvalidPlan, match="cannot make read-only"):
        crash("ln -s ../real/f f", CHECK, directory=data, recorder="ptrace")
