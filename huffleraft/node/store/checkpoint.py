"""Checkpoint SQLite's write-ahead log (WAL) in a way that makes a lost or wrong WAL detectable.

At startup, the WAL may be missing for one of two reasons:

- SQLite copied it into the database file and then deleted it, as it does whenever a connection
  closes. This also happens if someone opens a killed node's database in another tool. No data is
  lost.
- The WAL was deleted without being copied. The most recently acknowledged writes are then lost.

To tell these cases apart, the `boot` table has a flag that means "the database file is complete".
While a node runs, the database file holds the value false, and the WAL holds a newer write that
sets the flag to true. So if SQLite copies the whole WAL on close, the flag in the file becomes
true. If the WAL is merely deleted, the flag in the file stays false, and startup reports the loss.

A checkpoint by a running node must leave the flag false in the database file, so it takes three
steps:

1. Set the flag to false. Like every write, this goes to the WAL.
2. Copy the WAL's pages to the database file.
3. Set the flag to true, as the first write of the next WAL.

Steps 1 and 3 each write a new stamp (see `huffleraft.node.store.stamp`). SQLite's pages may reach
the disk in any order, so step 2 begins by writing the stamp of step 1 into the file, and ends by
marking it there as finished. A file with only some of the pages then matches neither an earlier
copy of this WAL nor the next WAL.

Suppose that the node is killed between these steps, and another tool then opens and closes the
database. The flag would be false and the WAL gone, although no data was lost. To avoid that false
alarm, the WAL is hard-linked under a second name during the steps, and startup restores it from the
link.
"""

from __future__ import annotations

import os
from functools import partial

from huffleraft.errors import StorageFull
from huffleraft.node.store import metadata
from huffleraft.node.store.database import Database
from huffleraft.node.store.directory import DataDirectory
from huffleraft.node.store.os_errors import file_errors
from huffleraft.node.store.stamp import Stamp, overwrite_file_stamp

_SPARE_BYTES = 16 << 10
"""The disk space to reserve during a checkpoint.

The checkpoint may fill the disk. The reserved space lets the store write the "file is complete"
flag afterwards.
"""


def checkpoint(directory: DataDirectory, database: Database, boot: int) -> bool:
    """Copy the write-ahead log into the database file, and return whether that succeeded.

    *boot* is the node's current boot counter, which is stored in the same row as the "file is
    complete" flag. Return False if the disk is too full or the checkpoint could not finish. Raise
    StorageFailed for any other failure.
    """
    spare = directory.spare
    try:
        with file_errors(spare), directory.linked_wal():
            try:
                if database.must_grow:
                    # Use random bytes, because a file system may store zeros without using space.
                    database.retrying(lambda: spare.write_bytes(os.urandom(_SPARE_BYTES)))
                done = _copy_pages(directory, database, boot)
            finally:
                database.retrying(lambda: spare.unlink(missing_ok=True))
            database.run_pending_write()
    except StorageFull as full:
        database.postpone_checkpoint(full)
        return False
    return done


def _copy_pages(directory: DataDirectory, database: Database, boot: int) -> bool:
    """Start a checkpoint, and return whether all pages were copied.

    The rest becomes the pending write, so that no other write gets ahead of it on a full disk.
    """
    with database.transaction(frames=1):
        stamp = metadata.update_boot(database, boot, complete=False)
    done = False
    try:
        _stamp_file(directory, stamp)
        done = database.checkpoint()
    except StorageFull as full:
        database.postpone_checkpoint(full)
    database.pending_write = partial(_finish, directory, database, stamp, done=done)
    return done


def _finish(directory: DataDirectory, database: Database, stamp: Stamp, *, done: bool) -> None:
    if done:
        stamp = stamp.finished()
        _stamp_file(directory, stamp)
    with database.transaction(frames=1):
        metadata.update_boot(database, stamp.boot, complete=True, after=stamp)


def _stamp_file(directory: DataDirectory, stamp: Stamp) -> None:
    with file_errors(directory.database):
        overwrite_file_stamp(directory.open_database(), stamp)
