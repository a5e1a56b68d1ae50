"""Attributes, special files, and the errors of invalid calls."""

import stat

import pytest

from jepsen_lite.machine.disks.model import ROOT
from jepsen_lite.machine.disks.model.disk import KEEP_SIZE, PUNCH_HOLE
from tests.jepsen_lite.machine.disks.model.folder import SECOND, Folder

FILE, DIRECTORY = 2, 3
INVALID = [
    ("ENOENT", "lookup", ROOT, b"missing"),
    ("ENOTDIR", "lookup", FILE, b"a"),
    ("ESTALE", "attributes", 99),
    ("EEXIST", "create", ROOT, b"a", 0o644),
    ("EEXIST", "mkdir", ROOT, b"..", 0o755),
    ("EINVAL", "create", ROOT, b"../outside", 0o644),
    ("ENAMETOOLONG", "create", ROOT, b"x" * 256, 0o644),
    ("EPERM", "mknod", ROOT, b"device", stat.S_IFCHR),
    ("ENOENT", "symlink", ROOT, b"link", b""),
    ("EINVAL", "readlink", FILE),
    ("EPERM", "link", DIRECTORY, ROOT, b"b"),
    ("EISDIR", "unlink", ROOT, b"d"),
    ("ENOTDIR", "rmdir", ROOT, b"a"),
    ("ENOTEMPTY", "rmdir", ROOT, b"d"),
    ("EEXIST", "rename", ROOT, b"a", DIRECTORY, b"f", 1),
    ("ENOENT", "rename", ROOT, b"a", ROOT, b"b", 2),
    ("EINVAL", "rename", ROOT, b"a", ROOT, b"b", 4),
    ("EISDIR", "write", DIRECTORY, 0, b"x"),
    ("EINVAL", "write", FILE, -1, b"x"),
    ("EFBIG", "truncate", FILE, 1 << 62),
    ("EINVAL", "fallocate", FILE, 0, 0, 0),
    ("E.*NOTSUP", "fallocate", FILE, 8, 0, 4096),
]


@pytest.mark.parametrize("case", INVALID, ids=lambda case: f"{case[1]}-{case[0]}")
def test_an_invalid_call_fails_as_on_linux_and_changes_nothing(case):
    error, call, *arguments = case
    folder = Folder(a=b"data").mkdir("d").write("d/f", b"")
    before = folder.files(), folder.disk.counts(), folder.disk.memory

    with pytest.raises(OSError, match=error):
        getattr(folder.disk, call)(*arguments)

    assert (folder.files(), folder.disk.counts(), folder.disk.memory) == before


def test_special_files_and_attributes_survive_a_power_loss():
    disk = Folder().at(1).disk
    link = disk.symlink(ROOT, b"link", b"target", uid=7, gid=8)
    socket = disk.mknod(ROOT, b"socket", stat.S_IFSOCK | 0o600)
    disk.set_attributes(socket.inode, mode=0o640, gid=9, mtime=5)
    disk.sync(ROOT)
    disk.crash(0)

    assert disk.readlink(link.inode) == b"target"
    assert disk.lookup(ROOT, b"link")[2:6] == (1, 7, 8, 6)
    assert disk.lookup(ROOT, b"socket") == socket._replace(
        mode=stat.S_IFSOCK | 0o640, gid=9, mtime=5
    )


def test_changes_set_the_times_and_the_blocks():
    folder = Folder(a=b"").at(1).write("a", b"x", 8192).at(2).rename("a", "b")
    file = folder.disk.lookup(ROOT, b"b")

    assert (file.mtime, file.ctime, file.size, file.blocks) == (SECOND, 2 * SECOND, 8193, 8)
    assert folder.disk.attributes(ROOT).mtime == 2 * SECOND


def test_a_hole_past_the_end_changes_only_the_time():
    folder = Folder(a=b"x").at(1)

    folder.disk.fallocate(FILE, PUNCH_HOLE | KEEP_SIZE, 1, 100)

    assert folder.disk.attributes(FILE).mtime == SECOND
    assert not folder.disk.unsynced_work()
