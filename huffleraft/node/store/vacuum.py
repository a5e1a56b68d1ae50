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
from huffleraft.node.store.database import Database

logger = logging.getLogger("huffleraft.store")

KEPT_PAGES = 1 << 10
"""The number of free pages that an idle store keeps for reuse (4 MiB)."""

KEPT_PAGES_UNDER_LOAD = 32 << 10
"""The number of free pages that a busy store keeps (128 MiB).

A single log compaction frees fewer pages than this, so the log can reuse all the freed pages.
"""

_STEP_PAGES_FIRST = 8
_STEP_PAGES_MAX = 256

_STEP_SECONDS = 0.01
"""A step should take about this much CPU time, because log writes wait for the step.

SQLite searches its list of free pages for each page that it releases. A fixed number of pages would
therefore take time in proportion to the free space.
"""

_REWRITTEN_PAGES_MAX = 32 << 10
"""A database is rebuilt at startup only if at most this many pages (128 MiB) are in use."""

_INCREMENTAL = 2


class Vacuum:
    """Releases the free pages of *database* in short steps.

    A step is one statement, because `sqlite3` must regain the GIL after each. Its size follows from
    the CPU time of the previous step. Wall time would include the waits for the GIL and for the
    commit, which a smaller step does not shorten.
    """

    def __init__(self, database: Database) -> None:
        self._database = database
        self._step_pages = _STEP_PAGES_FIRST

    def step(self, kept: int) -> bool:
        """Release some free pages, keeping at least *kept*, and return whether any were released.

        The file shrinks at the next checkpoint.
        """
        database = self._database
        free = _free_pages(database)
        if free <= kept or database.pragma("auto_vacuum") != _INCREMENTAL:
            self._step_pages = _STEP_PAGES_FIRST  # next time, there may be far more free pages
            return False
        pages = min(self._step_pages, free - kept)
        began = time.thread_time()
        with database.errors():
            database.run_all_steps(f"PRAGMA incremental_vacuum({pages})")
        self._step_pages = _next_step_pages(pages, time.thread_time() - began)
        # Count only a fraction of the pages as written, because most of them are simply cut off the
        # end of the file.
        database.wrote(_STEP_PAGES_MAX // 4)
        return True


def _next_step_pages(pages: int, seconds: float) -> int:
    """Return the size of the step after one that took *seconds* for *pages*. It at most doubles."""
    fitting = int(pages * _STEP_SECONDS / seconds) if 2 * seconds > _STEP_SECONDS else 2 * pages
    return max(1, min(fitting, _STEP_PAGES_MAX))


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
