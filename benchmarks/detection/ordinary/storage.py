"""A durable dictionary."""

import os
from asyncio import get_running_loop
from collections.abc import Mapping
from typing import Any

from benchmarks.detection.ordinary.host import Host

SNAPSHOT_UPDATES = 500
_DEFERRED_SECONDS = 120


class Table:
    """Rows in memory, with a journal of updates and a snapshot after every 500 of them."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._synced_at = get_running_loop().time()
        self.rows: dict[str, Any] = {}
        records = host.journal.recover()
        self._updates = len(records)
        for kind, changes in records:
            if not (kind == "snapshot" and host.bug == "restart-ignores-snapshot"):
                self._apply(changes)

    def update(self, changes: Mapping[str, Any], *, sync: bool = True) -> None:
        """Store *changes* atomically. None deletes a row."""
        now = get_running_loop().time()
        sync &= self._host.bug != "deferred-fsync" or now > self._synced_at + _DEFERRED_SECONDS
        self._write("update", changes, sync=sync)
        if sync:
            self._synced_at = now
        self._apply(changes)
        self._updates += 1
        if self._updates >= SNAPSHOT_UPDATES:
            self._write("snapshot", self.rows, sync=True)
            self._updates = 0

    def _write(self, kind: str, rows: Mapping[str, Any], *, sync: bool) -> None:
        try:
            self._host.journal.write([[kind, rows]], sync=sync)
        except OSError as error:  # Only a restart can find out what reached the disk.
            self._host.log(f"cannot write the journal: {error}")
            os._exit(1)

    def _apply(self, changes: Mapping[str, Any]) -> None:
        for key, value in changes.items():
            if value is None:
                self.rows.pop(key, None)
            else:
                self.rows[key] = value
