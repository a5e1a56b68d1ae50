"""`JournalFile` on a real file system, with power losses, kills and errors at every system call."""

import errno
import itertools
import os
import re
import shutil
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path
from random import Random

import pytest

from huffleraft import core, journal_file
from huffleraft.driver import (
    DecodeError,
    DiskImage,
    ObligationError,
    decode_journal,
    encode_image,
    encode_writes,
)
from huffleraft.driver.replica.frames import frame_parts
from huffleraft.journal_file import JournalFile
from huffleraft.playground.patching import Patch
from tests.huffleraft.node.store.system_calls import hooked
from tests.verification.power_loss.disk import Call, Disk
from tests.verification.power_loss.recorder import Recorder

NESTED = Path("data", "n1", "journal")


@pytest.fixture(autouse=True)
def no_real_syncs(monkeypatch):
    """The model of the disk notes each sync, so no test needs to wait for the real one."""
    monkeypatch.setattr(os, "fsync", lambda _: None)


@pytest.fixture
def path(tmp_path):
    return tmp_path / NESTED


@pytest.fixture
def journal(path):
    with JournalFile(path) as opened:
        opened.write(b"image,", replaces=True)
        opened.write(b"record", replaces=False)
        yield opened


# Crashes.


class Killed(BaseException):
    """The process is gone, but what it wrote is still in the page cache."""


@contextmanager
def each_call(hook):
    """Call *hook* before each system call that changes or syncs a file."""
    pwrite = os.pwrite

    def in_parts(descriptor, data, offset):
        hook("pwrite", descriptor)
        return pwrite(descriptor, data[:700], offset)

    with pytest.MonkeyPatch.context() as patch, hooked(hook):
        patch.setattr(os, "pwrite", in_parts)
        yield


def state_in(data):
    return decode_journal(data) if data else None


def run_member(kind, path, recorder):
    """Start, append, replace and append. Promise the states that a restart may find."""
    with kind(path) as journal:
        state = state_in(journal.read())
        for replaces in (True, False, False, True, False):
            if replaces:
                after = (state or DiskImage.new("n1", {"n1": "a"})).next_boot()
                data = encode_image(after)
            else:
                entry = core.Entry(1, state.log.last_index + 1, b"command " * 100)
                write = core.Persist(1, entries=(entry,))
                after, data = state.after(write), encode_writes([write])
            recorder.promise(("may", after))
            recorder.look()
            journal.write(data, replaces)
            recorder.promise(("must", after))
            recorder.look()
            state = after


def record(kind, root, fault=None, at=-1):
    """Record a member's run. If its call number *at* raises *fault*, record a restart too."""
    root.mkdir()
    recorder, numbers, is_hit, is_looking = Recorder(root), itertools.count(), False, False

    def hook(name, descriptor):
        nonlocal is_hit
        if is_looking:
            return
        if next(numbers) == at:
            is_hit = True
            raise fault
        recorder(name, descriptor)

    def look(real=recorder.look):
        nonlocal is_looking
        is_looking = True
        real()
        is_looking = False

    recorder.look = look
    with each_call(hook):
        try:
            run_member(kind, root / NESTED, recorder)
            assert not is_hit, "the error was swallowed"
        except (OSError, Killed):
            assert is_hit
            run_member(kind, root / NESTED, recorder)
    return recorder.calls if is_hit or fault is None else None


def check_power_losses(calls, scratch, tries, seen):
    """After each call, open disks that a power loss could leave, and require a promised state."""
    disk, rng, allowed = Disk(), Random(1), [None]
    for call in calls:
        if isinstance(call, Call):
            disk.ask(call)
        else:
            allowed = [call[1]] if call[0] == "must" else [*allowed, call[1]]
        for image in (disk.left(rng) for _ in range(tries)):
            key = tuple((name, image.contents[number]) for name, number in image.names.items())
            if key not in seen:
                scratch.mkdir()
                image.write(scratch)
                with JournalFile(scratch / NESTED) as journal:
                    state = state_in(journal.read())
                shutil.rmtree(scratch)
                seen[key] = state
            assert seen[key] in allowed
            if allowed[0] is not None:
                mark = dict(key)[f"{NESTED}.lock"]
                assert mark.strip(b"\0"), "the loss of this journal would go unnoticed"


def check_crashes(kind, folder, faults=(), tries=20):
    seen = {}
    check_power_losses(record(kind, folder / "plain"), folder / "left", tries, seen)
    for number, fault in enumerate(faults):
        for at in itertools.count():
            if (calls := record(kind, folder / f"{number}-{at}", fault, at)) is None:
                assert at > 25, "too few system calls were seen"
                break
            check_power_losses(calls, folder / "left", 4, seen)


@pytest.mark.long
def test_a_power_loss_at_any_system_call_loses_no_finished_write(tmp_path):
    check_crashes(JournalFile, tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("fault", [Killed(), OSError(errno.EIO, "planted")], ids=["kill", "error"])
def test_a_fault_at_any_call_and_then_a_power_loss_in_the_restart_loses_nothing(fault, tmp_path):
    check_crashes(JournalFile, tmp_path, [fault])


PLANTED = {
    "append": ("sync_file(self._file.fileno())", "pass"),
    "new file": ("sync_file(new.fileno())", "pass"),
    "reset mark": ("_Mark())\n            sync_file(lock.fileno())", "_Mark())"),
    "first mark": ("sync_file(lock.fileno())  # from", "pass  # from"),
    "rename": ("sync(self._target.parent)", "pass"),
    "parents": ("for folder in path.parents:", "for folder in path.parents[:1]:"),
    "top folder": ("for folder in path.parents:", "for folder in path.parents[:2]:"),
    "own folder": ("for folder in path.parents:", "for folder in path.parents[1:]:"),
}


@pytest.mark.long
@pytest.mark.parametrize(
    "name",
    [pytest.param(one, marks=[pytest.mark.long] * (one == "own folder")) for one in PLANTED],
)
def test_the_crashes_reveal_each_missing_sync(name, tmp_path):
    source = Patch("journal_file", *PLANTED[name]).applied_to(
        Path(journal_file.__file__).read_text("utf-8")
    )
    planted = {"__name__": journal_file.__name__}
    exec(source, planted)

    with pytest.raises((AssertionError, DecodeError, FileNotFoundError)):
        check_crashes(planted["JournalFile"], tmp_path, [Killed()])


@pytest.mark.parametrize("replaces", [False, True])
def test_nothing_is_written_or_read_after_a_failed_call(replaces, tmp_path):
    for at in itertools.count():
        numbers = itertools.count()

        def fail(*_, at=at, numbers=numbers):
            if next(numbers) == at:
                raise OSError(errno.ENOSPC, "No space left on device")

        with JournalFile(tmp_path / f"journal-{at}") as journal:
            journal.write(b"image", replaces=True)
            try:
                with each_call(fail):
                    journal.write(b"more", replaces)
                break
            except OSError as error:
                failure = error
            assert (failure.errno, str(journal.path) in str(failure)) == (errno.ENOSPC, True)
            with pytest.raises(OSError, match=r"failed earlier.*No space"):
                journal.write(b"again", replaces=True)
            with pytest.raises(OSError, match="failed earlier"):
                journal.read()
    assert at >= 3
    assert not any(one.stat().st_size for one in tmp_path.glob("*.new")), "space was not freed"


# Damage.


def test_every_change_to_a_synced_byte_is_refused(journal, path):
    journal.close()
    whole = path.read_bytes()
    for at in range(len(whole)):
        flipped = whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :]
        for damaged in (flipped, whole[:at], whole[:at].ljust(len(whole), b"\0")):
            path.write_bytes(damaged)
            with pytest.raises(DecodeError, match="damaged"):
                JournalFile(path)
            assert path.read_bytes() == damaged


def test_an_older_copy_of_the_journal_is_refused(journal, path):
    older = journal.read()
    journal.write(b"newer", replaces=True)
    journal.close()
    path.write_bytes(older)

    with pytest.raises(DecodeError, match="was replaced"):
        JournalFile(path)


def test_an_older_lock_file_is_named_and_can_be_moved_aside(journal, path):
    lock = path.with_name(f"{path.name}.lock")
    older = lock.read_bytes()
    journal.write(b"newer", replaces=True)
    journal.close()
    lock.write_bytes(older)

    with pytest.raises(DecodeError, match=lock.name):
        JournalFile(path)
    lock.rename(path.with_name("aside"))
    with JournalFile(path) as reopened:
        assert reopened.read() == b"newer"


@pytest.mark.parametrize("lock", [None, b"", b"not a mark" * 9])
def test_a_journal_without_a_mark_opens_whole(lock, tmp_path):
    stored = bytes.fromhex((Path(__file__).parent / "driver/replica/journal-1.hex").read_text())
    (tmp_path / "journal").write_bytes(stored)
    if lock is not None:
        (tmp_path / "journal.lock").write_bytes(lock)

    with JournalFile(tmp_path / "journal", create=False) as journal:
        assert journal.read() == stored
        journal.write(b"next", replaces=True)

    (tmp_path / "journal").write_bytes(b"nex")
    with pytest.raises(DecodeError):
        JournalFile(tmp_path / "journal")


def test_the_lock_file_keeps_its_format(journal, path):
    stored = "6872010000000c10ba65114b4df93f000000000000000ce9a90bef"

    assert path.with_suffix(".lock").read_bytes().hex() == stored


def test_an_empty_file_is_not_a_first_start(tmp_path):
    (tmp_path / "journal").touch()

    with pytest.raises(DecodeError, match="it is empty"):
        JournalFile(tmp_path / "journal")


def test_a_deleted_journal_is_not_a_first_start(journal, path):
    journal.close()
    path.unlink()

    with pytest.raises(FileNotFoundError, match="was lost"):
        JournalFile(path)


def test_without_create_a_missing_journal_is_refused_and_nothing_is_created(path, tmp_path):
    with pytest.raises(FileNotFoundError, match="not a first start"):
        JournalFile(path, create=False)

    assert list(tmp_path.iterdir()) == []


def swap_file(path):
    shutil.copy(path, path.with_name("copy")).replace(path)


def swap_folder(path):
    shutil.copytree(path.parent.rename(path.parent.with_name("away")), path.parent)


@pytest.mark.long
@pytest.mark.parametrize("replaces", [False, True])
@pytest.mark.parametrize("during", [False, True])
@pytest.mark.parametrize(
    "change",
    [
        Path.unlink,
        swap_file,
        swap_folder,
        lambda path: path.write_bytes(b"older"),
        lambda path: shutil.rmtree(path.parent),
        lambda path: path.with_suffix(".lock").unlink(),
    ],
)
def test_a_write_fails_if_the_files_were_taken_away(change, during, replaces, journal, path):
    changes = [change]

    def hook(name, _):
        if changes and (name == "fsync" or not during):
            changes.pop()(path)

    if not during:
        hook("", -1)
    with hooked(hook), pytest.raises(OSError, match="journal"):
        journal.write(b"lost", replaces)


# Paths and arguments.


@pytest.mark.parametrize("link", [NESTED, *NESTED.parents[:2]])
@pytest.mark.parametrize("is_loop", [False, True])
def test_a_link_that_leads_nowhere_is_refused(link, is_loop, path, tmp_path):
    (tmp_path / link).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / link).symlink_to(tmp_path / (link if is_loop else "unmounted"))

    with pytest.raises(FileNotFoundError, match="leads nowhere"):
        JournalFile(path)

    assert not (tmp_path / "unmounted").exists()


def test_a_link_to_the_journal_shares_its_lock_and_stays_a_link(journal, path, tmp_path):
    (link := tmp_path / "link").symlink_to(path)
    with pytest.raises(BlockingIOError):
        JournalFile(link)
    journal.close()

    with JournalFile(link) as linked:
        linked.write(b"new", replaces=True)

    assert (link.is_symlink(), path.read_bytes()) == (True, b"new")


def test_a_relative_path_survives_a_change_of_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with JournalFile("journal") as journal:
        monkeypatch.chdir(tmp_path.parent)
        journal.write(b"image", replaces=True)

    assert (tmp_path / "journal").read_bytes() == b"image"


@pytest.mark.parametrize("create", [os.mkdir, os.mkfifo])
def test_only_a_regular_file_can_be_a_journal(create, tmp_path):
    create(tmp_path / "journal")

    with pytest.raises(OSError, match="regular file"):
        JournalFile(tmp_path / "journal")


def test_a_wrong_call_changes_nothing(journal, path):
    journal.close()
    with pytest.raises(OSError, match="closed"):
        journal.write(b"late", replaces=False)
    with JournalFile(path) as again:
        with pytest.raises(ObligationError, match="must replace"):
            again.write(b"after a torn record", replaces=False)
        with pytest.raises(ValueError, match="empty"):
            again.write(b"", replaces=True)
        with pytest.raises(TypeError, match="bytes"):
            again.write("text", replaces=True)
        assert again.read() == b"image,record"


# The lock.


def test_a_second_object_is_refused_until_the_first_is_closed(journal, path, tmp_path):
    shutil.copytree(path.parent, tmp_path / "backup")
    for _ in range(2):
        with pytest.raises(BlockingIOError, match="in use"):
            JournalFile(path)
        journal.write(b"new", replaces=True)
    journal.close()

    JournalFile(path).close()


def test_deleting_the_lock_file_does_not_admit_a_second_user(journal, path):
    path.with_suffix(".lock").unlink()

    with pytest.raises(BlockingIOError):
        JournalFile(path)


def python(program, *arguments, **options):
    """Start *program* with nothing installed."""
    root = str(Path(__file__).parents[2])
    start = f"import os, sys; sys.path.append({root!r}); from huffleraft.journal_file import *\n"
    command = [sys.executable, "-I", "-S", "-c", start + program, *arguments]
    return subprocess.Popen(command, text=True, stdout=subprocess.PIPE, **options)


@pytest.mark.long
def test_a_second_process_is_refused_after_the_first_has_copied_the_folder(journal, path, tmp_path):
    shutil.copytree(path.parent, tmp_path / "backup")

    with python("JournalFile(sys.argv[1])", path, stderr=subprocess.STDOUT) as second:
        assert "is in use" in second.stdout.read()


FORKING = """
journal = JournalFile(sys.argv[1])
journal.write(b"image", True)
if os.fork() == 0:
    try:
        journal.write(b" from the child", False)
    except OSError as error:
        journal.close()
        print(error, flush=True)
sys.stdin.read()
"""


@pytest.mark.long
def test_a_forked_child_neither_writes_nor_releases_nor_keeps_the_lock(path):
    with python(FORKING, path, stdin=subprocess.PIPE) as parent:
        assert "belongs to the parent process" in parent.stdout.readline()
        with pytest.raises(BlockingIOError):
            JournalFile(path)

        parent.kill()
        parent.wait()

        with JournalFile(path) as journal:  # the child still waits for its input to end
            assert journal.read() == b"image"


def test_a_journal_that_cannot_be_examined_does_not_count_as_new(tmp_path, monkeypatch):
    path, stat = tmp_path / "journal", os.stat
    path.write_bytes(b"entries")

    def failing(file, **options):
        if str(file) == str(path) and options.get("follow_symlinks", True):
            raise OSError(errno.EIO, "the disk failed")
        return stat(file, **options)

    monkeypatch.setattr(os, "stat", failing)
    with pytest.raises(OSError, match="the disk failed"):
        JournalFile(path, create=True).close()


def test_each_refusal_has_its_error_number_and_names_the_journal(journal, path, tmp_path):
    def number(call, *arguments, **options):
        with pytest.raises(OSError, match=re.escape(str(tmp_path))) as raised:
            call(*arguments, **options)
        return raised.value.errno

    os.mkfifo(tmp_path / "pipe.lock")
    (tmp_path / "link.lock").symlink_to(path)
    assert number(JournalFile, path) == errno.EWOULDBLOCK
    assert number(JournalFile, path.parent) == errno.EINVAL
    assert number(JournalFile, tmp_path / "pipe") == errno.EINVAL
    assert number(JournalFile, tmp_path / "link") == errno.ELOOP
    assert number(JournalFile, tmp_path / "none", create=False) == errno.ENOENT
    swap_file(path)
    assert number(journal.read) == errno.ESTALE
    assert number(journal.read) == errno.EBADF


def test_only_their_owner_can_use_the_files(journal, path):
    journal.snapshots.add(b"state")

    assert [one.stat().st_mode & 0o777 for one in path.parent.iterdir()] == [0o600] * 3


def test_a_lock_file_of_a_newer_release_is_refused(journal, path):
    journal.close()
    path.with_suffix(".lock").write_bytes(b"".join(frame_parts([bytes(12)], version=99)))

    with pytest.raises(DecodeError, match="newer release"):
        JournalFile(path)
