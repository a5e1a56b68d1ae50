"""Check that a node's recovered log, snapshot, rows and vote are consistent with each other."""

from __future__ import annotations

from typing import NoReturn

from huffleraft.core.types import EntryId
from huffleraft.errors import StorageCorrupt
from huffleraft.node.ports import Recovered


def check_integrity(file: str, recovered: Recovered) -> None:
    """Raise StorageCorrupt for *file* if the parts of *recovered* contradict each other.

    The parts are the log, the snapshot, the state machine's rows and the vote. Each has already
    passed its own checksum, so a contradiction means that they were written at different times.
    These conditions must hold:

    - The log starts at or before the snapshot's last included entry, and agrees with the snapshot
      on that entry's term.
    - The last applied index is not beyond the end of the log.
    - No entry has a term later than the node's current term.

    The last applied index may be higher or lower than the snapshot's index. A lower index means
    that the snapshot has not been installed yet. The caller then checks that the snapshot's data is
    on disk.
    """

    def refuse(where: str, what: str) -> NoReturn:
        raise StorageCorrupt(file, where, what)

    base, entries, snapshot = recovered.base, recovered.entries, recovered.snapshot
    last = entries[-1].id if entries else base
    included = snapshot.id if snapshot is not None else EntryId(0, 0)
    held = f"the log holds entries {base.index + 1} to {last.index}"
    if not base.index <= included.index <= last.index:
        refuse(
            "the row of table snapshot", f"the snapshot ends at index {included.index}, but {held}"
        )
    if recovered.last_applied > last.index:
        refuse(
            f"log entry {last.index + 1}",
            f"the state is applied up to index {recovered.last_applied}, but {held}",
        )
    position = included.index - base.index
    at_included = entries[position - 1].term if position else base.term
    if at_included != included.term:
        refuse(
            "the row of table snapshot",
            f"the snapshot's last entry, {included.index}, has term {included.term}, but that "
            f"entry has term {at_included} in the log",
        )
    if last.term > recovered.vote.current_term:
        refuse(
            "the row of table vote",
            f"the current term {recovered.vote.current_term} is below the log's term {last.term}",
        )
