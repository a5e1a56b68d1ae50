"""Marks a data directory that lacks what its node has acknowledged, and refuses to start from it.

Only the peers' memory shows that a directory is out of date. A service manager restarts a node that
has stopped, so without the mark the node would get back in as soon as the leader changed.
"""

from __future__ import annotations

import logging
import os
from pathlib import Path
from typing import Final

from huffleraft.core.types import NodeId
from huffleraft.errors import EntriesLost
from huffleraft.system.file_sync import sync

_log = logging.getLogger("huffleraft.node")

_FILE: Final = "entries-lost.txt"


def mark_directory(data_dir: Path, error: EntriesLost) -> None:
    """Record *error* in *data_dir*, or log that this has failed."""
    try:
        (data_dir / _FILE).write_text(f"{error}\n", "utf-8")
        sync(data_dir / _FILE)
        sync(data_dir)
    except OSError as failure:
        _log.error("could not mark %s as out of date; do not restart it: %s", data_dir, failure)


def check_unmarked(data_dir: Path, node_id: NodeId) -> None:
    """Raise EntriesLost if *data_dir* has been marked."""
    if os.path.lexists(data_dir / _FILE):
        raise EntriesLost(node_id, f"an earlier start found that, and wrote {data_dir / _FILE}")
