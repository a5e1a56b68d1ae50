"""Runs a node whose disk is full at PAGES pages.

    python -m tests.huffleraft.cli.full_disk PAGES serve ...

The quota is SQLite's own (`max_page_count`), so the node gets a real "disk full" error, and the
test does not need root.
"""

import sys
from functools import partial

from huffleraft.cli import main
from huffleraft.node.store.sqlite import open_sqlite
from huffleraft.raftstore.lifecycle import opening

if __name__ == "__main__":
    pages, *args = sys.argv[1:]
    opening.open_sqlite = partial(open_sqlite, page_limit=int(pages))  # type: ignore[attr-defined]
    main(args)
