"""Give the nodes directories whose paths are short enough for a Unix socket.

If the run folder is too deep, the nodes work in a private temporary directory, and their files move
to the run folder when they have stopped. A symlink would not do, because a server may resolve it,
or build the path from its working directory. The same happens if the run folder cannot hold
symlinks, which the disks need.

The temporary directory has a link to its run folder, and the harness locks it. If the harness is
killed, `restore_abandoned` can therefore finish the job.
"""

from __future__ import annotations

import os
import shutil
import stat
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from jepsen_lite.support.folders import allows_symlinks, in_use, reclaim

DIRECTORY_BYTES_MAX: Final = 60
"""The longest path of a node's directory. A socket's path has at most 103 to 107 bytes."""

_PREFIX: Final = "jepsen-"
_RUN_LINK: Final = "jepsen-lite-run"


@contextmanager
def data_directories(run_folder: Path, names: Sequence[str]) -> Iterator[dict[str, Path]]:
    """Yield the directory of each node. Afterwards, they are `nodes/NAME/data` in *run_folder*."""
    run_folder = run_folder.resolve()
    final = {name: run_folder / "nodes" / name / "data" for name in names}
    has_links = allows_symlinks(run_folder)
    is_usable = has_links and all(map(_is_short, final.values()))
    parent = None if is_usable else _best_parent(run_folder)
    if parent is None:
        yield final
        return
    root = Path(tempfile.mkdtemp(prefix=_PREFIX, dir=parent))
    with in_use(root):
        try:
            (root / _RUN_LINK).symlink_to(run_folder)
            if os.getuid() == 0:
                root.chmod(0o711)  # root may run the servers as another user
            (root / "nodes").mkdir(0o755)
            short = {name: root / "nodes" / name / "data" for name in names}
            for name, data in short.items():
                data.parent.mkdir(0o755)
                data.mkdir(0o755)
                data.with_name("log").symlink_to(final[name].with_name("log"))
                final[name].parent.mkdir(parents=True, exist_ok=True)
                if has_links:
                    final[name].symlink_to(data)
            yield short
        finally:
            _restore(root, run_folder)


def restore_run(run_folder: Path) -> None:
    """Move the data of a killed run to *run_folder*. Its nodes must have exited."""
    for root in {link.readlink().parents[2] for link in _links(run_folder)}:
        _restore_if_abandoned(root, lambda folder: folder == run_folder.resolve())


def restore_abandoned(has_stopped: Callable[[Path], bool]) -> None:
    """Move the data of each killed run to its run folder, if *has_stopped* is true for that."""
    for parent in _parents():
        for root in parent.glob(f"{_PREFIX}????????"):
            _restore_if_abandoned(root, has_stopped)


def reclaim_disks(folder: Path) -> bool:
    """Call `reclaim` for each node in *folder*, and return whether no disk process has any."""
    moved = [link.readlink() for link in _links(folder)]
    directories = [node / "data" for node in folder.glob("nodes/*")]
    return all([reclaim(directory) for directory in (*directories, *moved)])  # noqa: C419  # try all


def _links(run_folder: Path) -> list[Path]:
    """Return the links in *run_folder* that lead to the temporary directories of its nodes."""
    paths = (node / "data" for node in run_folder.glob("nodes/*"))
    targets = {one: one.readlink() for one in paths if one.is_symlink()}
    return [
        link
        for link, target in targets.items()
        if target.match(f"{_PREFIX}*/*/*/*") and not target.is_relative_to("/proc")
    ]


def _restore_if_abandoned(root: Path, may_restore: Callable[[Path], bool]) -> None:
    with suppress(OSError, ValueError):  # it is in use, or it is not the directory of a run
        status = root.lstat()  # any user can write to the temporary directory
        if stat.S_ISDIR(status.st_mode) and status.st_uid == os.getuid():
            run_folder = (root / _RUN_LINK).readlink()  # the harness locks before it links
            with in_use(root, alone=True):
                if may_restore(run_folder) and reclaim_disks(root):
                    _restore(root, run_folder)


def _restore(root: Path, run_folder: Path) -> None:
    """Move the nodes' files from *root* to *run_folder*, if that still exists. Delete *root*."""
    for directory, inner, _ in os.walk(root):
        for path in (Path(directory, name) for name in inner):
            with suppress(OSError):  # a node may have made a directory read-only
                if not path.is_symlink():
                    path.chmod(path.stat().st_mode | stat.S_IRWXU)
    for link in _links(run_folder):
        link.unlink()
    if (run_folder / "nodes").is_dir():
        _move(root / "nodes", run_folder / "nodes")
    shutil.rmtree(root, ignore_errors=True)


def _move(source: Path, destination: Path) -> None:
    """Move *source*, or merge it into *destination*. Skip what cannot be copied, like a socket."""
    is_directory = source.is_dir() and not source.is_symlink()
    if not os.path.lexists(destination):
        if source.is_symlink() and source.readlink() == destination:
            return  # the link to a log that was never written
        with suppress(OSError):  # this fails between file systems
            source.rename(destination)
            return
        with suppress(OSError):
            if is_directory:
                shutil.copytree(source, destination, symlinks=True)
            else:
                shutil.copy2(source, destination, follow_symlinks=False)
    elif is_directory:
        for path in source.iterdir():
            _move(path, destination / path.name)


def _is_short(path: Path) -> bool:
    return len(bytes(path)) <= DIRECTORY_BYTES_MAX


def _parents() -> list[Path]:
    names = (tempfile.gettempdir(), "/tmp", "/var/tmp")  # noqa: S108
    return [path for path in dict.fromkeys(Path(name).resolve() for name in names) if path.is_dir()]


def _best_parent(run_folder: Path) -> Path | None:
    """Return where to create the temporary directory, if possible on the disk of *run_folder*."""

    def is_usable(path: Path) -> bool:
        mode = path.stat().st_mode
        return (
            _is_short(path / f"{_PREFIX}12345678/nodes/n100/data")
            and os.access(path, os.W_OK | os.X_OK)
            # Otherwise, other users could replace our directory.
            and path.stat().st_uid in {0, os.getuid()}
            and (bool(mode & stat.S_ISVTX) or not mode & (stat.S_IWGRP | stat.S_IWOTH))
            # `prepare` may put a program in a node's directory.
            and not os.statvfs(path).f_flag & getattr(os, "ST_NOEXEC", 0)
        )

    device = run_folder.stat().st_dev
    usable = filter(is_usable, _parents())
    return min(usable, key=lambda path: path.stat().st_dev != device, default=None)
