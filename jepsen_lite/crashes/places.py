"""Choose the directory under test, and fill it with files without touching any of the user's.

With a mount namespace, a private tmpfs hides the directory. Without one, the commands take turns in
the real directory. It must then be empty before each turn, so only our own files are ever deleted.
"""

from __future__ import annotations

import fcntl
import os
import random
import shutil
import stat
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from struct import Struct
from typing import Final

from jepsen_lite.crashes.options import Options
from jepsen_lite.crashes.sandbox import cleaning_up, why_no_mounts
from jepsen_lite.machine.disks import copying
from jepsen_lite.machine.disks.model import SnapshotEntry
from jepsen_lite.machine.disks.mounts import Mounts
from jepsen_lite.plan import InvalidPlan
from jepsen_lite.support import folders

_DEFAULT_NAME: Final = "data"
_WHOLE_FILE_LOCK: Final = Struct("h30x")  # a `struct flock` in which only the type is set


@contextmanager
def directory_under_test(options: Options, recorded: Path | None) -> Iterator[tuple[Path, Path]]:
    """Yield a new run folder, and the directory under test.

    A replay uses the *recorded* path if this machine allows that, and removes what it has created.
    """
    runs, wanted = options.runs.resolve(), options.directory or recorded
    place = wanted and wanted.resolve()
    if place and any(path.is_relative_to(place) for path in (runs, Path(__file__).resolve())):
        raise InvalidPlan(
            f"--dir must hold only the data, and neither {runs} nor jepsen-lite itself"
        )
    has_mounts = why_no_mounts() is None
    with ExitStack() as stack:
        try:
            folder = folders.new_run_folder(runs, 0)
            stack.enter_context(folders.in_use(folder))
            if has_mounts and not recorded:
                place = place or folder / _DEFAULT_NAME
                place.mkdir(parents=True, exist_ok=True)
            elif place is None or not _try_to_use(place, options, stack):
                place = _temporary_directory(stack)
        except OSError as error:
            raise InvalidPlan(f"cannot create {error.filename}: {error.strerror}") from None
        yield folder, place


def is_default(directory: Path) -> bool:
    """Return whether a crash test has chosen *directory* itself, on this machine or another."""
    return directory.name == _DEFAULT_NAME and folders.is_run_name(directory.parent.name)


@contextmanager
def filled(
    mounts: Mounts | None, directory: Path, entries: Iterable[SnapshotEntry]
) -> Iterator[None]:
    """From within a sandbox, let *directory* hold the files *entries* during the block."""
    with emptied(mounts, directory):
        fill(directory, entries)
        yield


@contextmanager
def emptied(mounts: Mounts | None, directory: Path) -> Iterator[None]:
    """From within a sandbox, provide an empty *directory*, and discard its files afterwards."""
    if mounts is None:
        _require_empty(directory)
        status, extended = directory.stat(), _extended_attributes(directory)
        with cleaning_up(lambda: _restore(directory, status, extended)):
            yield
    else:
        mounts.mount_empty(directory)
        yield
        mounts.unmount(directory)


def fill(directory: Path, entries: Iterable[SnapshotEntry]) -> None:
    """Write the files *entries* into *directory*. Raise InvalidPlan if they do not fit."""
    if os.geteuid() not in {0, directory.stat().st_uid}:  # Only its owner may set its attributes.
        entries = (entry for entry in entries if entry.path)
    try:
        copying.save(entries, directory, exist_ok=True)
    except OSError as error:
        raise InvalidPlan(f"cannot write the files in {directory}: {error}") from None


def delete(path: Path) -> None:
    """Delete *path* and all below it, whatever their modes are. No symlink is followed."""
    if not stat.S_ISDIR(path.lstat().st_mode):
        path.unlink()
        return
    directories = [path]
    for directory in directories:
        directory.chmod(0o700)
        with os.scandir(directory) as children:
            directories += (Path(each) for each in children if each.is_dir(follow_symlinks=False))
    shutil.rmtree(path)


def _try_to_use(place: Path, options: Options, stack: ExitStack) -> bool:
    """Reserve *place* until *stack* closes. Return False if a replay has to use another path."""
    has_mounts = why_no_mounts() is None
    try:
        stack.enter_context(_reserved(place, options.progress))
    except OSError:
        if options.directory:
            raise
        return has_mounts  # A sandbox then creates the path in its own namespace.
    if has_mounts:
        return True
    _require_empty(place)
    if os.access(place, os.W_OK | os.X_OK):
        return True
    if options.directory:
        raise InvalidPlan(f"without a mount namespace, --dir must be writable, and {place} is not")
    return False


def _temporary_directory(stack: ExitStack) -> Path:
    """Return a local directory. In a container, the run folder is often shared with the host."""
    folder = folders.new_temporary_folder("crash").resolve()
    stack.callback(delete, folder)
    if os.geteuid() == 0:
        folder.chmod(0o711)  # A command may switch to another user.
    (folder / _DEFAULT_NAME).mkdir()
    return folder / _DEFAULT_NAME


@contextmanager
def _reserved(directory: Path, progress: Callable[[str], None]) -> Iterator[None]:
    """Wait until no other test has reserved *directory*. If it is missing, create it for a time."""
    missing: set[Path] = set()
    lock = None
    try:
        while True:
            missing |= {path for path in (directory, *directory.parents) if not path.exists()}
            directory.mkdir(parents=True, exist_ok=True)
            if (lock := _try_to_lock(directory)) is not None:
                break
            progress(f"waiting for another crash test in {directory}")
            time.sleep(random.SystemRandom().uniform(0.1, 0.3))
        yield
    finally:
        for path in sorted(missing, reverse=True):
            with suppress(OSError):
                path.rmdir()
        if lock is not None:
            os.close(lock)


def _try_to_lock(directory: Path) -> int | None:
    """Return a descriptor that holds the only read lock on *directory*, or None.

    Some stores call `flock` on their directory. A read lock of `fcntl` is in nobody's way, because
    a write lock needs a descriptor that is open for writing.
    """
    with suppress(FileNotFoundError), ExitStack() as stack:  # The other test may just remove it.
        descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
        stack.callback(os.close, descriptor)
        fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, _WHOLE_FILE_LOCK.pack(fcntl.F_RDLCK))
        other = fcntl.fcntl(descriptor, fcntl.F_OFD_GETLK, _WHOLE_FILE_LOCK.pack(fcntl.F_WRLCK))
        is_alone = _WHOLE_FILE_LOCK.unpack(other) == (fcntl.F_UNLCK,)
        if is_alone and os.path.samestat(os.fstat(descriptor), directory.stat()):
            stack.pop_all()
            return descriptor
    return None


def _require_empty(directory: Path) -> None:
    if any(directory.iterdir()):
        raise InvalidPlan(
            f"{directory} has files in it, and this machine allows no mount namespace to protect "
            "them; name an empty directory with --dir, and let --setup copy any initial files"
        )


def _extended_attributes(path: Path) -> set[str]:
    with suppress(OSError):
        return set(os.listxattr(path))
    return set()


def _restore(directory: Path, status: os.stat_result, extended: set[str]) -> None:
    """Make *directory* empty again, with the attributes in *status* and no new *extended* ones."""
    if directory.is_symlink() or not directory.is_dir():  # Unlike a mount point, it can be removed.
        directory.unlink(missing_ok=True)
        directory.mkdir()
    with suppress(PermissionError):
        directory.chmod(0o700)
    for path in list(directory.iterdir()):
        delete(path)
    with suppress(PermissionError):
        for name in _extended_attributes(directory) - extended:
            os.removexattr(directory, name)
        directory.chmod(stat.S_IMODE(status.st_mode))
        os.utime(directory, ns=(status.st_atime_ns, status.st_mtime_ns))
        os.chown(directory, status.st_uid, status.st_gid)
