"""Check that a database file and its write-ahead log (WAL) belong together.

Files that were copied at different times can each be intact. An old WAL would then undo newer
writes in the database file, and a new WAL would hide that the file lacks some.

The file receives its stamps from the WAL (see `huffleraft.node.store.stamp`). So after any crash,
its stamp is either one of those in the WAL, or the one that the WAL's first stamp replaced.

Other SQLite tools and releases up to 0.5.0 run checkpoints without a new stamp. If that may have
happened, `require_nothing_undone` also compares the data with and without the WAL.
"""

from __future__ import annotations

from contextlib import closing, suppress
from pathlib import Path

from sqlalchemy import Connection

from huffleraft.errors import FilesMixed, StorageCorrupt
from huffleraft.node.ports import Recovered
from huffleraft.node.store import metadata, raft_log, wal
from huffleraft.node.store.database import PAGE_BYTES, ReadOnlyDatabase
from huffleraft.node.store.directory import DATABASE, DataDirectory
from huffleraft.node.store.stamp import (
    BOOT_PAGES,
    FoundStamp,
    Stamp,
    find_stamp,
    read_file_stamp,
    without_stamp,
)
from huffleraft.system.paths import exists

_JOURNAL_MAGIC = bytes.fromhex("d9d505f920a163d7")


def require_paired(directory: DataDirectory, scan: wal.Scan) -> None:
    """Raise StorageCorrupt if the files are of different times. *scan* is of `current_wal`."""
    log, found = directory.current_wal, _file_stamp(directory)
    _require_no_old_journal(directory, scan)
    if log == directory.kept_wal:
        _require_checkpointed(directory, scan)
    else:
        _require_no_newer_link(directory, scan, found)
    if scan.committed:
        _require_stamp_in_log(found, log, scan)
    elif scan.frames and found and _is_unfinished(found):
        raise _mismatch(log, "newer than")


def _is_unfinished(found: FoundStamp) -> bool:
    """Return whether the file is in the middle of a checkpoint."""
    return found.complete is False and found.stamp != found.stamp.finished()


def _require_stamp_in_log(found: FoundStamp | None, log: Path, scan: wal.Scan) -> None:
    logged = _log_stamps(log, scan)
    if not logged:
        if found and found.complete is not None and not _is_of_another_tool(found, log, scan):
            raise _mismatch(log, "older than")
        return
    stamps = [written.stamp for written in logged]
    tokens = {token for stamp in stamps for token in (stamp.token, stamp.finished().token)}
    if logged[0].complete is not None:
        tokens.add(stamps[0].previous)
    stored = found.stamp if found else Stamp()
    if stored.token in tokens or (found is None and _is_rebuild(log, scan)):
        return
    raise _mismatch(log, "older than" if stamps[-1].number < stored.number else "newer than")


def _is_of_another_tool(found: FoundStamp, log: Path, scan: wal.Scan) -> bool:
    """Return whether *log*, which has no stamp, may hold a tool's writes to a stopped node's file.

    A node of any release writes the `boot` row to each of its logs.
    """
    pages = {frame.page for frame in wal.committed_frames(log, scan)}
    return bool(found.complete) and pages.isdisjoint(BOOT_PAGES)


def _is_rebuild(log: Path, scan: wal.Scan) -> bool:
    """Return whether *log* holds a `VACUUM`, which rewrites every page and can move the stamp."""
    pages = {frame.page for frame in wal.committed_frames(log, scan)}
    return pages.issuperset(range(1, max(BOOT_PAGES) + 1))


def _require_checkpointed(directory: DataDirectory, scan: wal.Scan) -> None:
    """Raise StorageCorrupt unless the database file has every page of the WAL's second name.

    SQLite copies all pages before it deletes a WAL. If they differ now, replaying them would mix
    old pages with newer ones.
    """
    kept = directory.kept_wal
    frames = wal.committed_frames(kept, scan)
    if not frames:
        return
    pages = frames[-1].database_pages
    offsets = {frame.page: frame.offset for frame in frames if frame.page <= pages}
    if directory.database.stat().st_size != pages * PAGE_BYTES or any(
        without_stamp(_page_at(kept, offset))
        != without_stamp(_page_at(directory.database, (page - 1) * PAGE_BYTES))
        for page, offset in offsets.items()
    ):
        raise StorageCorrupt(
            kept.name,
            "its pages",
            f"they differ from {DATABASE}, so another tool has modified the database, or files "
            "were removed or copied at different times; nothing was changed",
        )


def _require_no_newer_link(
    directory: DataDirectory, scan: wal.Scan, found: FoundStamp | None
) -> None:
    """Raise StorageCorrupt if the WAL's second name, which a start deletes, has newer writes."""
    kept = directory.kept_wal
    if not exists(kept) or kept.samefile(directory.wal):
        return
    try:
        kept_scan = wal.scan(kept)
    except StorageCorrupt:  # Without hard links it is a copy, which a crash may have torn.
        return
    in_file = found.stamp.number if found else 0
    position = _position(kept, kept_scan)
    if position > _position(directory.wal, scan) and position[0] > in_file:
        raise _mismatch(kept, "newer than")


def _position(log: Path, scan: wal.Scan) -> tuple[int, int]:
    """Return the number of the last stamp in *log* and its length, which orders logs by age."""
    stamps = _log_stamps(log, scan)
    return stamps[-1].stamp.number if stamps else 0, scan.committed


def _require_no_old_journal(directory: DataDirectory, scan: wal.Scan) -> None:
    """Raise StorageCorrupt if SQLite would roll the database back to its creation.

    SQLite uses a rollback journal until a new database is in WAL mode. Bytes 16 to 19 of that
    journal hold the number of pages to which a rollback cuts the database.
    """
    if not exists(directory.journal):
        return
    header = _page_at(directory.journal, 0)
    is_of_creation = header.startswith(_JOURNAL_MAGIC) and int.from_bytes(header[16:20]) <= 1
    if is_of_creation and (scan.committed or directory.database_bytes() > PAGE_BYTES):
        raise _mismatch(directory.journal, "older than")


def require_nothing_undone(directory: DataDirectory, recovered: Recovered) -> None:
    """Raise StorageCorrupt if the file alone is ahead of *recovered*, its state with the WAL."""
    found = _file_stamp(directory)
    if found and found.complete is False:
        return  # The last checkpoint had its own stamp.
    is_ahead = False
    # A file that cannot be read alone proves nothing, because a checkpoint may be half done.
    with (
        suppress(StorageCorrupt),
        closing(ReadOnlyDatabase(directory.database, with_log=False)) as database,
        database.errors(),
    ):
        is_ahead = _is_ahead(database.connection, recovered)
    if is_ahead:
        raise _mismatch(directory.wal, "older than")


def _is_ahead(connection: Connection, recovered: Recovered) -> bool:
    """Return whether the database has something that Raft never takes back and *recovered* lacks.

    Each page of a half-done checkpoint is from the past of *recovered*, so it is never ahead.
    """
    vote, term = metadata.read_vote(connection), recovered.vote.current_term
    if (
        metadata.read_boot(connection)[0] > recovered.boot
        or (vote.current_term, bool(vote.voted_for)) > (term, bool(recovered.vote.voted_for))
        or metadata.read_last_applied(connection) > recovered.last_applied
        or metadata.read_base(connection)[0].index > recovered.base.index
    ):
        return True
    if vote.current_term < term:
        return False
    # A follower drops entries only for conflicting ones, and never those of its current term.
    base, entries, *_ = raft_log.read(connection)
    ids = [base, *(entry.id for entry in entries)]
    last = recovered.entries[-1].id if recovered.entries else recovered.base
    return last in ids[:-1] or last.term < ids[-1].term == term


def _file_stamp(directory: DataDirectory) -> FoundStamp | None:
    with suppress(FileNotFoundError), directory.database.open("rb") as file:
        return read_file_stamp(file.fileno())
    return None


def _log_stamps(log: Path, scan: wal.Scan) -> list[FoundStamp]:
    """Return the committed stamps in *log*, oldest first."""
    frames = (frame for frame in wal.committed_frames(log, scan) if frame.page in BOOT_PAGES)
    return [found for frame in frames if (found := find_stamp(_page_at(log, frame.offset)))]


def _page_at(path: Path, offset: int) -> bytes:
    with path.open("rb") as file:
        file.seek(offset)
        return file.read(PAGE_BYTES)


def _mismatch(log: Path, relation: str) -> FilesMixed:
    return FilesMixed(
        log.name,
        "its pages",
        f"it is {relation} {DATABASE} or belongs to another database, as happens when files are "
        "copied at different times; nothing was changed",
    )
