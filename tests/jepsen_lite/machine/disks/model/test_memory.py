"""The memory of a disk is bounded, and its own count of it can be trusted."""

import gc
import tracemalloc
import weakref

import pytest

from jepsen_lite.machine.disks.model import ROOT, volume
from jepsen_lite.plan import CrashModel
from tests.jepsen_lite.machine.disks.model.folder import Folder

MIB = 1 << 20
PAGE = b"p" * 4096

ENDLESS = {
    "rewrite a page": lambda f, n: f.write("a", b"%d" % n, 0),
    "create and delete": lambda f, n: f.write(f"{n}", PAGE).fsync(f"{n}").unlink(f"{n}"),
    "replace by rename": lambda f, _: f.write("t", PAGE).rename("t", "a"),
    "replace by truncation": lambda f, _: f.truncate("a", 0).write("a", PAGE).close("a"),
    "rename": lambda f, _: f.rename("a", "b").rename("b", "a"),
    "punch": lambda f, _: f.write("a", PAGE, 0).fallocate("a", 3, 5, 5),
}
GROWING = {
    "append and sync": lambda f, _: f.write("a", PAGE).fsync("a"),
    "append zeros": lambda f, n: f.write("a", b"\0", n * 8192),
    "create": lambda f, n: f.write(f"{n}".ljust(255, "x"), b""),
    "mkdir": lambda f, n: f.mkdir(f"{n}".ljust(255, "x")),
    "snapshot": lambda f, n: f.write("a", b"%d" % n, 0).disk.snapshot(),
}


@pytest.mark.long
@pytest.mark.parametrize("model", CrashModel)
@pytest.mark.parametrize("name", ENDLESS)
def test_an_endless_loop_does_not_grow_the_memory(model, name, monkeypatch):
    monkeypatch.setattr(volume, "MAX_PENDING", 24)
    folder, sizes = Folder(model, a=PAGE), []
    for number in range(100, 200):
        ENDLESS[name](folder, number)
        sizes.append(folder.disk.memory)

    assert max(sizes[50:]) <= max(sizes[:50])


@pytest.mark.long
@pytest.mark.parametrize("model", CrashModel)
@pytest.mark.parametrize("name", ENDLESS | GROWING)
def test_the_disk_counts_at_least_the_memory_that_python_allocates(model, name):
    folder = Folder(model, capacity=4 * MIB, a=PAGE)
    tracemalloc.start()
    try:
        for number in range(300):
            (ENDLESS | GROWING)[name](folder, number)
        gc.collect()
        allocated, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()

    assert allocated <= folder.disk.memory <= 4 * MIB


@pytest.mark.parametrize("model", CrashModel)
def test_exceeding_the_capacity_fails_and_is_recorded(model):
    folder = Folder(model, capacity=MIB).write("a", PAGE * 200)
    with pytest.raises(OSError, match="ENOSPC"):
        folder.write("a", PAGE * 56)

    assert folder.disk.counts().unmodelled == ("needed more than the 1 MiB that its disk can hold",)
    assert folder.disk.counts().refused_writes == 0
    assert folder.files() == {"a": PAGE * 200}
    assert folder.disk.memory <= MIB


@pytest.mark.parametrize("model", CrashModel)
def test_deleted_files_and_snapshots_make_room_for_new_data(model):
    folder = Folder(model, capacity=MIB, a=PAGE * 100)
    snapshot = folder.disk.snapshot()
    assert not snapshot.dropped

    folder.unlink("a").write("b", PAGE * 200)

    assert (snapshot.dropped, snapshot.entries) == (True, [])
    assert folder.disk.counts().unmodelled == ()


def test_pending_removals_keep_only_a_part_of_the_capacity():
    folder = Folder(CrashModel.STRICT, capacity=8 * MIB)
    for _ in range(60):
        folder.write("a", PAGE * 20).fsync("a").unlink("a")

    assert folder.disk.memory <= MIB


def test_many_small_appends_take_no_more_than_their_page():
    folder = Folder(a=b"")
    before = folder.disk.memory
    for _ in range(500):
        folder.write("a", b"x")

    assert folder.disk.memory - before < 3 * 4096


def test_zeros_take_no_memory():
    folder = Folder(capacity=MIB // 8).write("a", bytes(2 * MIB)).fsync("a")
    folder.fallocate("a", 0, 0, 1 << 40).write("a", b"end").fsync("a").disk.crash(0)

    assert folder.disk.read(folder.inode("a"), (1 << 40) - 1, 10) == b"\0end"


def test_a_deleted_file_lives_until_the_kernel_forgets_it():
    folder = Folder()
    disk, empty = folder.disk, folder.disk.memory
    inode = folder.write("a", PAGE).inode("a")
    disk.hold(inode)
    disk.hold(inode)
    folder.unlink("a").fsync()
    disk.forget(inode, 1)
    assert disk.read(inode, 0, 4096) == PAGE

    disk.forget(inode, 1)

    assert disk.memory == empty
    with pytest.raises(OSError, match="ESTALE"):
        disk.read(inode, 0, 1)


@pytest.mark.parametrize("model", CrashModel)
def test_an_unnamed_file_can_be_given_a_name_or_be_forgotten(model):
    folder = Folder(model)
    disk = folder.disk
    named, forgotten = (disk.create_unnamed(0o600).inode for _ in range(2))
    for inode in (named, forgotten):
        disk.hold(inode)
        disk.write(inode, 0, PAGE)
        disk.sync(inode)
    disk.link(named, ROOT, b"a")
    disk.forget_all()

    assert folder.fsync().disk.memory == Folder(model, a=PAGE).disk.memory
    assert folder.after_crash(0) == {"a": PAGE}


def test_a_snapshot_keeps_its_moment_and_skips_zeros():
    folder = Folder().mkdir("d").write("d/a", b"data", 8192)
    folder.disk.symlink(ROOT, b"link", b"d/a")
    before = folder.disk.memory
    snapshot = folder.disk.snapshot()
    assert folder.disk.memory > before + 4096
    folder.disk.release(snapshot)
    assert folder.disk.memory == before

    folder.write("d/a", b"more", 8192).unlink("d/a")

    assert [(each.path, each.target, list(each.chunks())) for each in snapshot.entries] == [
        (b"", b"", []),
        (b"d", b"", []),
        (b"d/a", b"", [(8192, b"data")]),
        (b"link", b"d/a", []),
    ]


@pytest.mark.parametrize("model", CrashModel)
def test_a_discarded_disk_frees_its_files_without_a_garbage_collection(model):
    folder = Folder(model, a=PAGE).mkdir("d").mkdir("d/e").write("d/e/b", PAGE).fsync("d/e/b")
    folder.rename("a", "d/a")
    gc.disable()
    try:
        disks = [folder.disk, folder.disk.copy(), *map(folder.disk.after, folder.disk.outcomes(0))]
        inodes = [weakref.ref(inode) for disk in disks for _, inode in disk._root.walk()]
        del folder, disks
        assert not any(inode() for inode in inodes)
    finally:
        gc.enable()
