"""Build a restored node inside its data directory, and put it in place with one rename.

The directory may be the root of a volume, so a restore can neither replace it nor write beside it.
While the folder `restore.part` exists without a database, a node refuses to start, and another
restore starts over.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from huffleraft.errors import (
    ConfigurationInvalid,
    SchemaNewer,
    StorageCorrupt,
    StorageFull,
)
from huffleraft.errors.exits import MarkFile
from huffleraft.node.store.directory import DATABASE, IDENTITY, LOCK, RESTORING, WAL, DataDirectory
from huffleraft.node.store.identity import Identity, write_identity
from huffleraft.node.store.inspection import stored_identity
from huffleraft.node.store.os_errors import directory_errors
from huffleraft.system.paths import exists

_EVIDENCE = (*(mark.value for mark in MarkFile), "diverged.json")
"""The files that a start obeys even in an empty directory."""


def restore_into(data_dir: Path, build: Callable[[Path], Identity]) -> Identity:
    """Give the empty directory *data_dir* the node that *build* creates in a temporary folder.

    Raise ConfigurationInvalid if *data_dir* is not empty. If *build* fails, *data_dir* is left as
    it was.
    """
    with directory_errors(data_dir):
        if exists(data_dir / IDENTITY):  # The node may be running, and hold the lock.
            raise _not_empty(data_dir)
        is_new, had_lock = not exists(data_dir), exists(data_dir / LOCK)
        directory = DataDirectory.claim(data_dir)
        try:
            _require_empty(directory)
            return _build_and_move(directory, build)
        except BaseException:
            with suppress(OSError):  # Another program may have put a file there.
                if not had_lock:
                    (data_dir / LOCK).unlink()
                if is_new:
                    data_dir.rmdir()
            raise
        finally:
            directory.release()


def _require_empty(directory: DataDirectory) -> None:
    try:
        identity = stored_identity(directory)
    except (StorageCorrupt, SchemaNewer) as error:
        raise _not_empty(directory.path) from error
    if identity is not None:
        raise _not_empty(directory.path)
    for name in _EVIDENCE:
        if exists(directory.path / name):
            raise ConfigurationInvalid(
                f"{directory.path / name} is left from another node, and would apply to the "
                "restored one; move it out of the directory"
            )
    if directory.database.is_symlink():
        raise ConfigurationInvalid(
            f"{directory.database} is a symbolic link, which a restore would replace; remove it, "
            "and move the database after the restore"
        )


def _not_empty(data_dir: Path) -> ConfigurationInvalid:
    return ConfigurationInvalid(
        f"{data_dir} is not empty: it holds a node's data, which a restore never overwrites; "
        "choose another directory, or move that data away and keep it"
    )


def _build_and_move(directory: DataDirectory, build: Callable[[Path], Identity]) -> Identity:
    marker = directory.path / RESTORING
    work = marker / "node"
    must_stay_marked = exists(marker)
    marker.mkdir(0o700, exist_ok=True)
    try:
        directory.sync()
        if exists(work):
            shutil.rmtree(work)
        work.mkdir()
        identity = build(work)
        if exists(work / WAL):  # The last checkpoint has failed.
            raise StorageFull(str(work / DATABASE))
        # An interrupted first start may have left these, without any data.
        for leftover in (directory.wal, directory.kept_wal, directory.journal):
            leftover.unlink(missing_ok=True)
        directory.sync()
        (work / DATABASE).replace(directory.database)
        directory.sync()
        must_stay_marked = False
    finally:
        shutil.rmtree(work, ignore_errors=True)
        if not must_stay_marked:
            with suppress(OSError):
                marker.rmdir()
    write_identity(directory, identity)
    return identity
