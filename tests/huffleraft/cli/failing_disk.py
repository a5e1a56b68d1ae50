"""Runs a node whose disk fails after WRITES writes.

    python -m tests.huffleraft.cli.failing_disk WRITES serve ...

Only writes to the write-ahead log count. Each later one fails with EIO.
"""

import errno
import os
import sys
from itertools import count
from pathlib import Path

from huffleraft.cli import main
from huffleraft.node.store.directory import WAL
from tests.huffleraft.node.store.system_calls import hooked
from tests.support.descriptors import refers_to

if __name__ == "__main__":
    writes, *args = sys.argv[1:]
    wal = Path(args[args.index("--data-dir") + 1], WAL)
    done = count()

    def fail(name: str, descriptor: int) -> None:
        if "write" not in name or not refers_to(descriptor, wal):
            return
        if next(done) >= int(writes):
            raise OSError(errno.EIO, os.strerror(errno.EIO))

    with hooked(fail):
        main(args)
