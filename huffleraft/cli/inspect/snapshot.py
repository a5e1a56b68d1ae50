"""Implements `inspect snapshot`, for backups and for the snapshot files of a data directory."""

from __future__ import annotations

from collections.abc import Iterator
from io import BufferedReader
from pathlib import Path

from huffleraft.cli.common.exits import fail
from huffleraft.cli.common.output import Output, print_fields, print_json
from huffleraft.errors import ConfigurationInvalid, SchemaNewer, SnapshotDamaged
from huffleraft.node.codec.keys import CLIENTS_END
from huffleraft.node.kv.key_rows import decode_row
from huffleraft.node.machine.removed_members import MEMBERS_KEY, members_in
from huffleraft.node.ports import Row
from huffleraft.node.store.identity import read_identity
from huffleraft.node.store.inspection import no_node, shared_lock
from huffleraft.node.store.os_errors import directory_errors
from huffleraft.node.store.snapshot_file import SnapshotFile, read_header
from huffleraft.node.store.snapshots.files import FOLDER, NAMES
from huffleraft.node.store.snapshots.format import RowsPage


def show_snapshot(path: Path, output: Output, *, values: bool) -> None:
    """Verify and describe a snapshot file, or every snapshot file in a data directory.

    With *values*, also print one line per key.
    """
    if not path.is_dir():
        _show(path, None, output, values=values)
        return
    with directory_errors(path), shared_lock(path):
        identity = read_identity(path)
        files = sorted(file for file in path.glob(f"{FOLDER}/*") if file.name in NAMES)
        if not files and identity is None:
            raise no_node(path)
        if not files:
            raise ConfigurationInvalid(
                f"{path} contains no snapshot files; `huffleraft inspect state` "
                "shows the node's own state"
            )
        for file in files:
            _show(file, identity.cluster_id if identity else None, output, values=values)


def _show(file: Path, cluster_id: str | None, output: Output, *, values: bool) -> None:
    """Verify and describe *file*. If the file contains no cluster id, show *cluster_id*."""
    as_json = output is not Output.TABLE
    try:
        with file.open("rb") as stream:
            found = read_header(stream)
            origin = {"file": str(file), "cluster_id": found.cluster_id or cluster_id}
            facts = {**origin, **_summarize(found, stream)}
            if as_json:
                print_json(facts)
            else:
                print_fields({name: _join_names(value) for name, value in facts.items()})
            for key in _keys(found, stream) if values and facts["sound"] else ():
                if as_json:
                    print_json(key)
                else:
                    print(" ".join(f"{name}={value!r}" for name, value in key.items()))
    except SnapshotDamaged as damage:
        if as_json:
            print_json({"file": str(file), "sound": False, "what": damage.what})
        fail(11, f"{file} is damaged or truncated: {damage.what}; use another copy")
    except OSError as error:
        fail(14, f"{file} cannot be read: {error.strerror}; give a backup or a data directory")
    except SchemaNewer as newer:
        fail(
            12,
            f"{file} has format version {newer.found}, but this release reads up to {newer.known}; "
            "use the newer huffleraft that wrote it",
        )


def _join_names(value: object) -> object:
    return ", ".join(value) if isinstance(value, tuple) else value


def _summarize(found: SnapshotFile, stream: BufferedReader) -> dict[str, object]:
    """Read and verify all pages of a snapshot file, and return a summary of the snapshot.

    If the node has received only part of the file, the pages are not read. The summary then has the
    header's fields and the amount received so far.
    """
    copy = found.copy
    facts: dict[str, object] = {"index": copy.index, "term": found.term}
    about = {"bytes": copy.size, "sha256": copy.digest.hex()}
    if copy.is_draft:
        about = dict.fromkeys(about)
    if found.received is not None:
        return {**facts, **about, "received": found.received, "sound": None}
    members, keys, sessions = members_in(None), 0, 0
    for page in found.pages(stream):
        if isinstance(page, RowsPage):
            keys += sum(_is_client_key(record[0]) for record in page.records)
            if page.records[0][0] == MEMBERS_KEY.encode():
                members = members_in(Row(*page.records[0][1:]))
        else:
            sessions += len(page.records)
    facts |= {"members": members.members, "former_members": members.removed}
    return {**facts, "keys": keys, "sessions": sessions, **about, "sound": True}


def _keys(found: SnapshotFile, stream: BufferedReader) -> Iterator[dict[str, object]]:
    for page in found.pages(stream):
        for record in page.records if isinstance(page, RowsPage) else ():
            if _is_client_key(key := record[0]):
                value, version, index, _, _ = decode_row(Row(*record[1:]))
                yield {"key": key.decode(), "version": version, "index": index, "value": value}


def _is_client_key(key: bytes) -> bool:
    """Return False for the internal rows, which hold the members, leases and history."""
    return MEMBERS_KEY.encode() < key < CLIENTS_END
