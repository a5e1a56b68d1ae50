"""Restore a backup into an empty data directory, to create the first node of a new cluster.

Nodes and clients must never confuse the new cluster with the old one, so a restore makes these
changes:

- The cluster gets a new random id, so it refuses the old cluster's nodes.
- The old members are forgotten, so their ids can be used again.
- The log continues at a much higher index, and each key's index is shifted by the same amount.
  Clients may still hold old indexes as `ETag` values or as session ids, and those must not match a
  new index.
- Sessions are dropped. A new session never reuses an id from the old cluster, or from another
  cluster restored from the same backup. If two clients shared a session id, the cluster could
  mistake one client's write for the other client's retry, and skip it.
"""

from __future__ import annotations

import logging
import secrets
import time
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import chain
from pathlib import Path
from typing import BinaryIO, Final

import anyio

from huffleraft.core import Configuration, NodeId, Persist, Snapshot, Vote
from huffleraft.errors import BackupUnusable, SnapshotDamaged
from huffleraft.node.classes.leader.stored import PIECES_PREFIX
from huffleraft.node.classes.placement import advice_on_size, choice_of
from huffleraft.node.classes.values.encoding import BATCHES_SINCE
from huffleraft.node.codec.keys import key_bytes
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.kv.key_rows import HISTORY, shift_indexes
from huffleraft.node.machine.removed_members import MEMBERS_KEY, level_in, machine_in, updated
from huffleraft.node.ports import Row
from huffleraft.node.store.backup import read_backup
from huffleraft.node.store.identity import Founding, Identity
from huffleraft.node.store.snapshots.format import Page, RowsPage
from huffleraft.node.store.sqlite import open_sqlite
from huffleraft.raftstore.lifecycle.listed_peers import RESTORED_ADDRESS
from huffleraft.raftstore.restore.workspace import restore_into

_log = logging.getLogger("huffleraft.node")

INDEXES_SKIPPED: Final = 1 << 32
"""The minimum amount by which a restore raises the log index.

The old cluster may have kept running after the backup, but it cannot have appended this many
entries. The new indexes are therefore higher than all of the old ones.
"""


def restore_backup(file: Path, data_dir: Path, node_id: NodeId | None = None) -> Identity:
    """Create the first node of a new cluster in *data_dir*, with the state in the backup *file*.

    Raises BackupUnusable if the file is unreadable or damaged, and ConfigurationInvalid if
    *data_dir* is not empty. Errors from opening the data directory are passed on. After an error,
    *data_dir* is left as it was.
    """
    with _reading(file) as stream:
        for _ in read_backup(stream)[1]:  # validate the whole file before writing anything
            pass
    return restore_into(data_dir, lambda work: build_node(file, work, node_id))


def build_node(
    file: Path, folder: Path, node_id: NodeId | None, kind: type | None = None
) -> Identity:
    """Create a new cluster's first node in the temporary *folder*, from the backup *file*.

    *kind* is the replicated class, if there is one and it is known.
    """
    identity = Identity(node_id or f"n-{secrets.token_hex(4)}", secrets.token_hex(16))
    with _reading(file) as stream:
        anyio.run(_fill, stream, folder, identity)
        stream.seek(0)
        _warn_if_large(stream, None if kind is None else choice_of(kind))
    return identity


def _warn_if_large(stream: BinaryIO, choice: str | None) -> None:
    """Warn if the restore moves the commands of a class with large attributes to the leader."""
    pages = read_backup(stream)[1]
    first = next(pages, None)
    members = _members_row(first)
    if first is None or not machine_in(members) or level_in(members) >= BATCHES_SINCE:
        return
    rows = (
        it for page in chain([first], pages) if isinstance(page, RowsPage) for it in page.records
    )
    size = sum(len(value) for key, value, *_ in rows if key.startswith(PIECES_PREFIX.encode()))
    if advice := advice_on_size(machine_in(members), choice, size):
        _log.warning("%s", advice)


@contextmanager
def _reading(file: Path) -> Iterator[BinaryIO]:
    try:
        with file.open("rb") as stream:
            stream.seek(0)  # fails for a pipe, which could not be read twice
            yield stream
    except SnapshotDamaged as damaged:
        raise BackupUnusable(str(file), damaged.what) from damaged
    except OSError as error:
        raise BackupUnusable(str(file), error.strerror or str(error)) from error


async def _fill(stream: BinaryIO, data_dir: Path, identity: Identity) -> None:
    backup, pages = read_backup(stream)
    founding = Founding(identity.node_id, identity.cluster_id, None)
    first = next(pages, None)
    machine = machine_in(_members_row(first))
    configuration = Configuration.of(
        {identity.node_id: RESTORED_ADDRESS}, level=NEWEST, machine=machine
    )
    # Derive the new log index from the Unix time, at 100,000 indexes per second. No cluster can
    # append entries that fast, so any cluster that was restored earlier is still at a lower index.
    # The new index is low enough to pass an empty node's plausibility check (`core.possible`).
    index = max(backup.copy.index + INDEXES_SKIPPED, time.time_ns() // 10_000)
    skipped = index - backup.copy.index
    snapshot = Snapshot(index, backup.term, configuration)
    store, _ = await open_sqlite(data_dir, found=founding)
    try:
        vote = Vote(backup.term, None)
        await store.write([Persist(1, vote=vote, snapshot=snapshot, base=snapshot.id)])
        kept = chain(() if first is None else (first,), pages)
        # Do not shift the indexes in the rows of a replicated class. Those rows do not record the
        # index of their last change, because different nodes flush them at different times.
        await store.replace_rows(_new_pages(kept, snapshot, 0 if machine else skipped), index)
    finally:
        with anyio.CancelScope(shield=True):
            await store.close()


def _members_row(first: Page | None) -> Row | None:
    """Return the backup's membership row. Its key sorts first, so it is on the *first* page."""
    if isinstance(first, RowsPage) and first.records and first.records[0][0] == b"":
        return Row(*first.records[0][1:])
    return None


def _new_pages(pages: Iterator[Page], snapshot: Snapshot, skipped: int) -> Iterator[Page]:
    """Yield the backup's *pages*, adjusted for the new cluster.

    Each log index is raised by *skipped*, and the old members are replaced by those of *snapshot*.
    """
    members = updated(None, snapshot.configuration, snapshot.last_included_index)
    yield RowsPage([(MEMBERS_KEY.encode(), *members)])
    for page in pages:
        if isinstance(page, RowsPage):
            yield RowsPage(
                [
                    (key, *shift_indexes(Row(value, version, changed_index), skipped))
                    for key, value, version, changed_index in page.records
                    if key != MEMBERS_KEY.encode() and not key.startswith(key_bytes(HISTORY))
                ]
            )
