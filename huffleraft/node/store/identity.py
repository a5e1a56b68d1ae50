"""The identity of a data directory, and the initial contents of a new one.

The file `identity.json` is written once, after the database has been created. It lets a program
find out which node owns the directory without opening the database. It also proves that a database
once existed. A directory that has this file must therefore also have a database. If the database is
missing or empty, the directory is damaged and must not be initialized again.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path

import msgspec

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.core.types import NodeId, Vote
from huffleraft.errors import IdentityMismatch, StorageCorrupt
from huffleraft.node.codec.checksums import checksum
from huffleraft.node.store.directory import IDENTITY, IDENTITY_DRAFT, DataDirectory
from huffleraft.node.store.os_errors import directory_errors
from huffleraft.system.file_sync import sync_file

_FILE_BYTES_MAX = 4096


@dataclass(frozen=True, slots=True)
class Identity:
    """The ids of the node and cluster that own a data directory. They never change."""

    node_id: NodeId
    cluster_id: str

    @property
    def checksum(self) -> str:
        """The checksum of the two ids, as stored in `identity.json`."""
        return checksum("identity file", self.node_id, self.cluster_id).hex()


@dataclass(frozen=True, slots=True)
class Founding:
    """The initial contents for an empty data directory.

    With a *configuration*, the node is an initial member of a new cluster. Every initial member
    starts in term 1, with a log whose only entry is that configuration. Without a configuration,
    the node will join an existing cluster and starts with only its identity.
    """

    node_id: NodeId
    cluster_id: str
    configuration: Configuration | None

    @property
    def identity(self) -> Identity:
        """The identity that the new directory will have."""
        return Identity(self.node_id, self.cluster_id)

    @property
    def vote(self) -> Vote:
        """The node's initial term and vote."""
        return Vote(1 if self.configuration is not None else 0, None)

    @property
    def entries(self) -> tuple[Entry, ...]:
        """The node's initial log entries."""
        return () if self.configuration is None else (Entry(1, 1, self.configuration),)

    def require(self, found: Identity) -> None:
        """Raise IdentityMismatch unless *found* has the same node id and cluster id as this object.

        *found* is the identity stored in an existing data directory.
        """
        if found.node_id != self.node_id:
            raise IdentityMismatch("node id", found.node_id, self.node_id)
        if found.cluster_id != self.cluster_id:
            raise IdentityMismatch("cluster id", found.cluster_id, self.cluster_id)


class _File(msgspec.Struct, forbid_unknown_fields=True):
    node_id: str
    cluster_id: str
    seal: str  # The checksum of the node id and the cluster id.


def write_identity(directory: DataDirectory, identity: Identity) -> None:
    """Durably write `identity.json`, which marks *directory* as initialized and names its node."""
    ids = {"node_id": identity.node_id, "cluster_id": identity.cluster_id}
    draft = directory.path / IDENTITY_DRAFT
    with draft.open("w", encoding="utf-8") as file:
        file.write(json.dumps({**ids, "seal": identity.checksum}, indent=2) + "\n")
        file.flush()
        sync_file(file.fileno())
    draft.replace(directory.path / IDENTITY)
    directory.sync()


def read_identity(data_dir: Path) -> Identity | None:
    """Return the identity in `identity.json`, or None if *data_dir* was never initialized.

    The database is not opened. Raise StorageCorrupt if the file is damaged, and DataDirUnwritable
    if it cannot be read.
    """
    with directory_errors(data_dir):
        try:
            with (data_dir / IDENTITY).open("rb") as file:
                raw = file.read(_FILE_BYTES_MAX)
        except (FileNotFoundError, NotADirectoryError):
            return None
    try:
        fields = msgspec.json.decode(raw, type=_File)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise StorageCorrupt(IDENTITY, "its JSON", str(error)) from error
    identity = Identity(fields.node_id, fields.cluster_id)
    if fields.seal != identity.checksum:
        raise StorageCorrupt(IDENTITY, "its checksum", "it does not match the ids")
    return identity
