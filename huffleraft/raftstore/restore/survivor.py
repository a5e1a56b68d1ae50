"""Build a new cluster from one stopped node's data, after a majority has been lost permanently.

The surviving node's log may lack acknowledged writes, and may contain unacknowledged ones. Without
a majority, there is no way to find out how much of the log was committed, so this module applies
all of it. It works on a copy of the data directory, and does not modify the original.
"""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Final

import anyio

from huffleraft.core import NodeId
from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.store.backup import Backup, header_of
from huffleraft.node.store.directory import DATABASE, IDENTITY, KEPT_WAL, WAL, DataDirectory
from huffleraft.node.store.identity import Identity
from huffleraft.node.store.inspection import find_identity, no_node, shared_lock
from huffleraft.node.store.snapshots.files import FOLDER, INCOMING
from huffleraft.node.store.sqlite import open_sqlite
from huffleraft.raftstore.lifecycle.opening import open_machine
from huffleraft.raftstore.restore.backup import build_node
from huffleraft.raftstore.restore.workspace import restore_into
from huffleraft.system.paths import exists

_ENTRIES: Final = 256
"""How many log entries are applied in one batch."""

_PIECE_BYTES: Final = 1 << 20


def restore_survivor(
    survivor: Path, data_dir: Path, node_id: NodeId | None = None, machine: type | None = None
) -> Identity:
    """Create the first node of a new cluster in *data_dir*, from the data directory *survivor*.

    *machine* is the replicated class, if the cluster had one. The file system of *data_dir* needs
    room for two temporary items: a copy of *survivor*, and a backup of its state. Raises the same
    errors as `restore_backup` and `inspection.inspect`.
    """
    if survivor.resolve() in data_dir.resolve().parents:
        raise ConfigurationInvalid(
            f"{data_dir} is within {survivor}, which cannot be copied into itself; choose a "
            "directory outside it"
        )
    if find_identity(survivor) is None:
        raise no_node(survivor)

    def build(work: Path) -> Identity:
        copied, file = work / "survivor", work / "backup"
        with shared_lock(survivor) as directory:
            _copy(directory, copied)
        anyio.run(_back_up, copied, file, machine)
        shutil.rmtree(copied)
        identity = build_node(file, work, node_id, machine)
        file.unlink()
        return identity

    return restore_into(data_dir, build)


def _copy(directory: DataDirectory, to: Path) -> None:
    """Copy the files that hold the node's state, following a symbolic link to the database."""
    sources = {name: directory.path / name for name in (DATABASE, IDENTITY, f"{FOLDER}/{INCOMING}")}
    sources |= {WAL: directory.wal, KEPT_WAL: directory.kept_wal}
    sources[f"{DATABASE}-journal"] = directory.journal
    (to / FOLDER).mkdir(parents=True)
    for name, source in sources.items():
        if exists(source):
            shutil.copyfile(source, to / name)


async def _back_up(data_dir: Path, file: Path, kind: type | None) -> None:
    """Apply the whole log in *data_dir*, and write the resulting state to the backup *file*."""
    store, recovered = await open_sqlite(data_dir)
    try:
        machine = await open_machine(store, recovered, kind)
        snapshot, entries = recovered.snapshot, recovered.entries
        if snapshot is not None and machine.last_applied < snapshot.last_included_index:
            await machine.restore(snapshot)
        left = [entry for entry in entries if entry.index > machine.last_applied]
        for start in range(0, len(left), _ENTRIES):
            await machine.apply(left[start : start + _ENTRIES])
            if machine.needs_flush:
                await machine.flush()
        copy = await machine.copy()
        async with await anyio.open_file(file, "wb") as stream:
            await stream.write(
                header_of(Backup(recovered.cluster_id, recovered.vote.current_term, copy))
            )
            for offset in range(0, copy.size, _PIECE_BYTES):
                await stream.write(await store.read_copy(copy, offset, _PIECE_BYTES))
    finally:
        with anyio.CancelScope(shield=True):
            await store.close()
