"""Creates the new data directory for `huffleraft restore`."""

from __future__ import annotations

from pathlib import Path
from shlex import quote

from huffleraft.cli.common.exits import fail
from huffleraft.node.classes.loading import class_named
from huffleraft.node.store.identity import Identity
from huffleraft.node.store.inspection import inspect
from huffleraft.raftstore.restore.backup import restore_backup
from huffleraft.raftstore.restore.survivor import restore_survivor


def from_backup(file: Path, data_dir: Path, node_id: str | None) -> None:
    """Restore the backup *file* into *data_dir*."""
    _print_result(restore_backup(file, data_dir, node_id), data_dir)


def from_survivor(
    survivor: Path, data_dir: Path, node_id: str | None, machine: str | None, *, force: bool
) -> None:
    """Create the first node of a new cluster from *survivor*, a stopped node's data directory.

    If *force* is false, restore nothing: report the term and index of the survivor's last log
    entry, and exit with code 1.
    """
    if not force:
        holds = inspect(survivor).holds
        last = holds.entries[-1].id if holds.entries else holds.base
        fail(
            1,
            f"the log in {survivor} ends with term {last.term}, index {last.index}, and may lack "
            "acknowledged writes; choose the surviving node whose log ends with the highest term "
            "and, among those, the highest index, then pass --force",
        )
    kind = None if machine is None else class_named(machine)
    _print_result(restore_survivor(survivor, data_dir, node_id, kind), data_dir)


def _print_result(restored: Identity, data_dir: Path) -> None:
    print(
        f"restored {restored.node_id} of the new cluster {restored.cluster_id}; start it with "
        f"`huffleraft serve --data-dir {quote(str(data_dir))}`, then have the other nodes join it"
    )
