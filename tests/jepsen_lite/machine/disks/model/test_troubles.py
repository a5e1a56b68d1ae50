"""Failed syncs, full disks and flipped bits."""

import errno
from collections import Counter

import pytest

from jepsen_lite.machine.disks.values import DiskCounts, Trouble
from jepsen_lite.plan import CrashModel
from tests.jepsen_lite.machine.disks.model.folder import Folder

OLD, NEW = b"o" * 8192, b"n" * 4096


def after_failed_sync(model, offset=0, data=NEW):
    folder = Folder(model, a=OLD).write("a", data, offset)
    folder.disk.trouble = Trouble.FAILING_SYNC
    with pytest.raises(OSError, match="EIO"):
        folder.fsync("a")
    folder.disk.trouble = None
    return folder


@pytest.mark.parametrize("model", CrashModel)
@pytest.mark.parametrize("offset", [0, 8192])
def test_a_retry_of_a_failed_sync_succeeds_and_writes_nothing(model, offset):
    for seed in range(10):
        folder = after_failed_sync(model, offset).fsync("a").at(100)
        folder.disk.write_back()

        assert folder.files()["a"][offset:].startswith(NEW)
        assert folder.disk.counts() == DiskCounts(writes=1, syncs=2, failed_syncs=1)
        assert folder.disk.crash(seed).files[0].ranges == ((offset, offset + 4096),)
        assert folder.files() == {"a": OLD}


@pytest.mark.parametrize("model", CrashModel)
def test_writing_the_same_bytes_again_after_a_failed_sync_stores_them(model):
    folder = after_failed_sync(model).write("a", NEW, 0).fsync("a")

    assert folder.after_crash(0) == {"a": NEW + OLD[4096:]}


@pytest.mark.parametrize("model", CrashModel)
def test_appending_after_a_failed_sync_leaves_a_hole_that_a_repair_fills(model):
    folder = after_failed_sync(model, 8192).write("a", b"end").fsync("a")

    assert folder.after_crash(0) == {"a": OLD + bytes(4096) + b"end"}
    folder.disk.repair()
    assert folder.files() == folder.after_crash(1) == {"a": OLD + NEW + b"end"}


def test_writing_zeros_again_after_a_failed_sync_stores_them():
    folder = after_failed_sync(CrashModel.EXT4, data=bytes(4096))

    assert folder.write("a", b"\0", 0).fsync("a").after_crash(0) == {"a": bytes(4096) + OLD[4096:]}


def test_a_repair_restores_a_lost_tail_but_not_in_a_file_that_has_changed_since():
    untouched, changed = (after_failed_sync(CrashModel.EXT4, 8192) for _ in range(2))
    for folder in (untouched, changed):
        folder.disk.repair()
        assert folder.after_crash(0) == {"a": OLD}
    changed.write("a", b"x", 0)
    untouched.disk.repair()
    changed.disk.repair()

    assert untouched.files() == {"a": OLD + NEW}
    assert changed.files() == {"a": b"x" + OLD[1:]}


def test_a_full_disk_refuses_only_appends_new_blocks_and_new_files():
    folder = Folder(a=b"o" * 100, zeros=bytes(8192), kept=b"").truncate("a", 9000)
    folder.fallocate("kept", 1, 0, 8192).fdatasync("kept").disk.crash(0)
    folder.write("holed", OLD).fallocate("holed", 3, 0, 4096).disk.reset_counts()
    folder.disk.trouble = Trouble.FULL
    before = folder.files()
    refused = [
        lambda: folder.write("a", NEW, 100),
        lambda: folder.write("zeros", b"x"),
        lambda: folder.write("holed", b"x", 0),
        lambda: folder.write("holed", b"x", len(OLD)),
        lambda: folder.write("new", b""),
        lambda: folder.mkdir("new"),
        lambda: folder.fallocate("a", 0, 0, 5000),
    ]
    for call in refused:
        with pytest.raises(OSError) as caught:
            call()
        assert caught.value.errno == errno.ENOSPC

    assert folder.files() == before
    assert folder.disk.usage().free == 0
    assert folder.disk.counts() == DiskCounts(refused_writes=len(refused))
    folder.write("a", NEW, 0).write("zeros", OLD, 0).write("kept", OLD).fsync("kept")
    folder.rename("a", "b").truncate("b", 1).unlink("b")


@pytest.mark.parametrize("model", CrashModel)
def test_a_flip_changes_one_durable_bit_and_a_repair_undoes_it(model):
    for seed in range(10):
        folder = Folder(model, a=bytes(9000) + b"\x01data").write("a", b"unsynced")
        good = folder.files()["a"]
        flipped = folder.disk.flip_bit(seed)
        bad = bytearray(good)
        bad[flipped.offset] ^= 1 << flipped.bit

        assert flipped.path == "a"
        assert 9000 <= flipped.offset < 9005
        assert folder.files()["a"] == bad
        assert folder.after_crash(seed)["a"][:9005] == bad[:9005]
        folder.disk.repair()
        assert folder.files()["a"][:9005] == folder.after_crash(0)["a"][:9005] == good[:9005]


def test_there_is_nothing_to_flip_without_durable_data():
    assert Folder(zeros=bytes(5000)).write("new", NEW).disk.flip_bit(0) is None


def test_flips_favour_the_files_that_the_node_wrote_but_not_the_large_ones():
    def flipped(seed):
        folder = Folder(idle=b"i").write("large", b"x" * 100_000).write("small", b"x")
        return folder.fsync("large").fsync("small").disk.flip_bit(seed).path

    counts = Counter(map(flipped, range(80)))

    assert 0 < counts["idle"] < 15 < min(counts["large"], counts["small"])


@pytest.mark.parametrize("same_value", [True, False])
def test_a_repair_leaves_a_rewritten_byte_alone(same_value):
    folder = Folder(a=b"o")
    folder.disk.flip_bit(0)
    data = folder.files()["a"] if same_value else b"!"
    folder.write("a", data, 0).fsync("a").disk.crash(0)
    folder.disk.repair()

    assert folder.files() == {"a": data}


@pytest.mark.parametrize("repair_first", [True, False])
def test_a_flip_does_not_come_back_when_its_rewrite_is_lost(repair_first):
    found = set()
    for seed in range(20):
        folder = Folder(a=b"o")
        folder.disk.flip_bit(seed)
        folder.write("a", b"!", 0)
        steps = [folder.disk.repair, lambda: folder.disk.crash(seed)]  # noqa: B023
        for step in steps if repair_first else reversed(steps):
            step()
        found.add(folder.files()["a"])

    assert found == {b"o", b"!"}


def test_a_repair_reaches_a_page_that_was_copied_with_the_flipped_bit():
    folder = Folder(a=b"o", b=b"")
    folder.disk.flip_bit(0)
    folder.write("a", b"more").rename("a", "b").at(1).disk.repair()

    assert folder.files() == folder.fsync().after_crash(0) == {"b": b"omore"}


@pytest.mark.parametrize("model", CrashModel)
def test_a_failing_disk_does_not_store_a_write_that_is_in_flight(model):
    """That write would turn a silently lost tail into a hole, which the program may refuse."""
    for seed in range(30):
        folder = after_failed_sync(model, 8192).fsync("a")
        folder.disk.trouble = Trouble.FAILING_SYNC
        folder.write("a", NEW, 12288).disk.crash(seed)
        assert len(folder.files()["a"]) == 8192
