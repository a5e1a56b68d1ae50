"""Remove a sync from the run of a crash test. The setup and the check keep theirs."""

import os
from fnmatch import fnmatch
from pathlib import Path
from unittest.mock import patch

from huffleraft.node.store.database import Database


def without_sync(run, pattern):
    """Return *run* without the syncs of the paths that match *pattern*."""
    fsync = os.fsync

    def unless_matching(descriptor):
        if not fnmatch(os.path.relpath(Path(f"/proc/self/fd/{descriptor}").readlink()), pattern):
            fsync(descriptor)

    return patch("os.fsync", unless_matching)(run)


def with_synchronous(run, setting):
    """Return *run* with another *setting* of SQLite's, whose syncs do not pass through Python."""
    pragma = Database.pragma

    def weakened(database, text):
        return pragma(database, text.replace("synchronous=FULL", f"synchronous={setting}"))

    return patch.object(Database, "pragma", weakened)(run)
