"""Starts a new cluster from existing data: an import, a backup, or the journal of a survivor."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace

from huffleraft.core import Configuration, Log, LogIndex, NodeId, Snapshot
from huffleraft.core.possible import MAX_JUMP
from huffleraft.driver.disk import DiskImage, SnapshotFile
from huffleraft.driver.replica.journal import decode_journal, encode_image
from huffleraft.driver.replica.origins import hash_origin
from huffleraft.driver.replica.packets import SNAPSHOT_BYTES_MAX
from huffleraft.driver.replica.results import ApplyCommand, RestoreState
from huffleraft.driver.replica.snapshots.drafts import Draft
from huffleraft.driver.replica.snapshots.snapshot_tasks import RestoreSnapshot
from huffleraft.driver.replica.values import encode


def journal_from_state(
    node_id: NodeId,
    members: Mapping[NodeId, str],
    data: bytes | SnapshotFile,
    *,
    cluster: str,
    index: LogIndex = 1,
) -> bytes:
    """Return the journal for an initial member of a new cluster whose state starts as *data*.

    *data* is a snapshot of the state machine, as bytes or as a file from `SnapshotFiles.add`. It
    counts as taken at *index*. Every initial member needs the same *members*, *data* and *index*.
    *cluster* must be a name that was never used, so that the members of an earlier cluster cannot
    interfere.
    """
    if type(data) not in (bytes, SnapshotFile):
        raise TypeError(f"a snapshot must be bytes or a SnapshotFile, not {type(data).__name__}")
    if isinstance(data, bytes) and len(data) > SNAPSHOT_BYTES_MAX:
        raise ValueError(f"the snapshot has {len(data)} bytes; above 1 GiB, use SnapshotFiles.add")
    if type(index) is not int or not 1 <= index < MAX_JUMP // 2:  # a joiner must be able to jump
        raise ValueError(f"index is {index!r}; it must be an integer from 1 to 2**47 - 1")
    image = DiskImage.new(node_id, members, cluster=cluster)
    snapshot = Snapshot(index, 1, Configuration.of(members))
    image = replace(image, snapshot=snapshot, log=Log(snapshot.id))
    if isinstance(data, bytes):
        image, file = replace(image, snapshot_data=data), Draft.describing("", data)
    else:
        image, file = replace(image, snapshot_file=data), data
    state = encode(tuple[int, ...], (index, file.size, *file.checksums))
    origin = hash_origin(snapshot.configuration.voters, state)
    return encode_image(replace(image, origin=origin, imported=file.digest))


def replay_journal(journal: bytes) -> Iterator[RestoreState | RestoreSnapshot | ApplyCommand]:
    """Yield the snapshot in *journal*, if it has one, and then every later command.

    This is for recovery from a lost majority. A journal does not say which entries were committed,
    so the last commands may be ones that never were. Raises DecodeError if *journal* is damaged.
    """
    image = decode_journal(journal)
    included = image.snapshot.last_included_index if image.snapshot else 0
    if image.snapshot_file:
        yield RestoreSnapshot(image.snapshot_file, included)
    elif included:
        yield RestoreState(image.snapshot_data, included)
    for entry in image.log.between(included + 1, image.log.last_index):
        if isinstance(entry.payload, bytes):
            yield ApplyCommand(entry.payload, entry.index, None)
