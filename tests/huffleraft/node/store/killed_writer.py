"""A process that writes until it is killed, or until its disk fails.

`python -m tests.huffleraft.node.store.killed_writer DIRECTORY [WRITES]` prints the last index of
each acknowledged write. With WRITES, only that many system calls to write succeed. The process then
prints the errors of two failed attempts, and exits.
"""

from __future__ import annotations

import errno
import sys
from contextlib import nullcontext
from itertools import count
from pathlib import Path

import anyio

from huffleraft.core.effects import Persist
from huffleraft.core.types import Vote
from huffleraft.errors import HuffleraftError
from huffleraft.node.ports import Flush, Row
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from tests.huffleraft.node.store.strategies import FOUNDING, commands
from tests.huffleraft.node.store.system_calls import Hook, hooked


async def write_forever(store: SqliteStore, last: int) -> None:
    """Write forever, and print the last index after each write."""
    for number in count(1):
        entries = commands(last + 1, number % 40 + 1)
        last = entries[-1].index
        vote = Vote(1 + number, "n2") if number % 7 == 0 else None
        await store.write((Persist(number, vote=vote, entries=entries),))
        print(last, flush=True)
        if number % 20 == 0:
            rows = {f"key {i}": Row(b"%d" % last, 1, last) for i in range(number % 50)}
            await store.flush(Flush(last, rows, {}))


def fail_after(writes: int) -> Hook:
    """Return a hook that lets only the first *writes* writes succeed."""
    left = count(writes, -1)

    def hook(name: str, _: int) -> None:
        if "write" in name and next(left) <= 0:
            raise OSError(errno.EIO, "the disk is broken")

    return hook


async def main(directory: Path, writes: int | None) -> None:
    """Open the directory, and append to its log."""
    store, recovered = await open_sqlite(directory, found=FOUNDING)
    last = recovered.base.index + len(recovered.entries)
    with hooked(fail_after(writes)) if writes is not None else nullcontext():
        for _ in range(2):
            try:
                await write_forever(store, last)
            except HuffleraftError as error:
                print(error.code, error, flush=True)
        await store.close()


if __name__ == "__main__":
    limit = int(sys.argv[2]) if len(sys.argv) > 2 else None
    anyio.run(main, Path(sys.argv[1]), limit)
