"""Return the database's free pages to the file system.

SQLite keeps the pages of deleted data for reuse. With `auto_vacuum=INCREMENTAL`, it can move pages
from the end of the file into the gaps and then truncate the file, a given number of pages at a time
(https://sqlite.org/pragma.html#pragma_incremental_vacuum). The store does this in small steps and
mainly while idle, because a busy Raft log soon needs the space that compaction has freed.

`auto_vacuum` must be enabled when a database is created. An older database may lack the setting.
Startup rebuilds such a database if the database is mostly free pages and holds little data.
"""

from __future__ import annotations

import logging
import time

from huffleraft.errors import StorageFull
from huffleraft.store.database import Database

logger = logging.getLogger("huffleraft.store")

KEPT_PAGES = 1 << 10
"""The number of free pages that an idle store keeps for reuse (4 MiB)."""

KEPT_PAGES_UNDER_LOAD = 32 << 10
"""The number of free pages that a busy store keeps (128 MiB).

A single log compaction frees fewer pages than this, so the log can reuse all the freed pages.
"""

_STEP_PAGES_MAX = 256

_STEP_SECONDS = 0.01
"""A step releases no further page after this long, because log writes wait for the step.

SQLite searches its list of free pages for each page that it releases. A fixed number of pages would
therefore take time in proportion to the free space.
"""

_REWRITTEN_PAGES_MAX = 32 << 10
"""A database is rebuilt at startup only if at most this many pages (128 MiB) are in use."""

_INCREMENTAL = 2


def vacuum(database: Database, kept: int) -> bool:
    """Release some free pages, keeping at least *kept*, and return whether any were released.

    The file shrinks at the next checkpoint.
    """
    free = _free_pages(database)
    if free <= kept or database.pragma("auto_vacuum") != _INCREMENTAL:
        return False
    deadline = time.monotonic() + _STEP_SECONDS
    # Count only a fraction of the pages as written, because most of them are simply cut off the end
    # of the file.
    with database.transaction(_STEP_PAGES_MAX // 4):
        for _ in range(min(_STEP_PAGES_MAX, free - kept)):
            database.execute("PRAGMA incremental_vacuum(1)")
            if time.monotonic() >= deadline:
                break
    return True


def enable_vacuum(database: Database) -> None:
    """Turn on `auto_vacuum` for a database that lacks it, if rebuilding the database is cheap.

    The rebuild temporarily needs disk space for a second copy of the pages in use. The database is
    rebuilt only if the pages in use make up at most half of the file.
    """
    if database.pragma("auto_vacuum") == _INCREMENTAL:
        return
    free = _free_pages(database)
    used = database.pragma("page_count") - free
    if free < max(used, KEPT_PAGES) or used > _REWRITTEN_PAGES_MAX:
        return
    try:
        with database.errors():
            database.pragma("auto_vacuum=INCREMENTAL")
            database.execute("VACUUM")
    except StorageFull as full:
        logger.warning("could not release %d free pages: %s", free, full)
    else:
        logger.info("rebuilt %s and released %d free pages", database.path, free)


def _free_pages(database: Database) -> int:
    with database.errors():
        free: int = database.pragma("freelist_count")
    return free
