"""Check that a storage keeps every acknowledged write intact when its process is killed.

This is obligation O2 in docs/embed/core.md. A child process writes until it is killed with SIGKILL.
The check finds writes that were acknowledged too early, and writes that were only partly stored. It
cannot find a missing fsync, because unsynced pages are lost only when the power fails.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from itertools import count
from multiprocessing import get_context
from multiprocessing.connection import Connection
from pathlib import Path

import anyio

from huffleraft.core import Entry, Persist, Vote
from huffleraft.ports import Storage
from huffleraft.testing.rows import last_index
from huffleraft.testing.storages import Disk, open_or_fail
from huffleraft.testing.verdict import require

_ACKNOWLEDGED = 20
"""The child process is killed after it has acknowledged this many groups of writes.

The child may finish a few more groups before the signal arrives.
"""


def check_kills(disk_at: Callable[[Path], Disk[Storage]], folder: Path, *, kills: int = 5) -> None:
    """Raise NotConforming if killing the writing process loses an acknowledged write.

    `disk_at(folder)` must return the disk to test. A child process also calls *disk_at*, so it must
    be an importable function or class.
    """
    for _ in range(kills):
        acknowledged = _write_and_kill(disk_at, folder)
        anyio.run(_require_kept, disk_at(folder), acknowledged)


def _write_and_kill(disk_at: Callable[[Path], Disk[Storage]], folder: Path) -> int:
    """Start a process that writes to *folder*, kill it, and return the last acknowledged index."""
    processes = get_context("spawn")
    receiver, sender = processes.Pipe(duplex=False)
    writer = processes.Process(target=_write, args=(disk_at, folder, sender))
    writer.start()
    sender.close()
    acknowledged = 0
    with suppress(EOFError):
        for _ in range(_ACKNOWLEDGED):
            acknowledged = receiver.recv()
        writer.kill()
        while True:
            acknowledged = receiver.recv()
    writer.join()
    return acknowledged


def _write(disk_at: Callable[[Path], Disk[Storage]], folder: Path, sender: Connection) -> None:
    anyio.run(_write_forever, disk_at(folder), sender)


async def _write_forever(disk: Disk[Storage], sender: Connection) -> None:
    """Write to *disk* forever, in atomic groups of three writes.

    The first write stores a vote, the second appends two entries, and the third appends one more.
    """
    storage, recovered = await disk.open()
    last, term = last_index(recovered), recovered.vote.current_term
    for number in count(1, 3):
        term += 1
        entries = [Entry(term, last + place, b"%d" % place) for place in (1, 2, 3)]
        group = (
            Persist(number, vote=Vote(term, "n1")),
            Persist(number + 1, entries=tuple(entries[:2])),
            Persist(number + 2, entries=tuple(entries[2:])),
        )
        await storage.write(group)
        last += 3
        sender.send(last)


async def _require_kept(disk: Disk[Storage], acknowledged: int) -> None:
    storage, recovered = await open_or_fail(disk)
    last = last_index(recovered)
    promise = "acknowledged writes must survive a kill"
    require(last >= acknowledged, promise, f"the log ends at {last}, before {acknowledged}")
    entry = recovered.entries[-1]
    whole = entry.payload == b"3" and entry.term == recovered.vote.current_term
    require(whole, "a group of writes must be atomic", f"found {recovered.vote} and last {entry}")
    await disk.close(storage)
