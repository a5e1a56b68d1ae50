"""Writes the Raft log to disk, using group commit.

A disk sync costs about the same for one write as for a hundred, so the cost of a command depends
mostly on how many writes share a transaction. The writer never waits to fill a batch. All the
writes that the core requested during one sync simply go into the next transaction.

If the disk is full, writes are delayed and do not fail (W13). The writer retries the same batch
periodically, so the writes stay in order. Any other storage error is fatal and is reported to the
core. The writer also flushes the state machine, between log transactions.

Nothing can be flushed while the node copies its state, so all new entries and changed rows stay in
memory. They may grow by `snapshot_bytes` during one copy, in step with its progress (see `room`). A
leader keeps to that by leaving commands in their queue, and a follower by writing its log later.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final

import anyio

from huffleraft.core import Persist
from huffleraft.driver import Batch, Driver
from huffleraft.driver.history_keeper import HistoryKeeper
from huffleraft.driver.slow_leader import transfer_awaits_own_disk
from huffleraft.driver.timers import NEVER
from huffleraft.errors import HuffleraftError, StateNotSaved, StorageFailed, StorageFull
from huffleraft.node.ports import CopyProgress, StateMachine, Storage
from huffleraft.node.runtime.wakeup import Wakeup
from huffleraft.node.settings import NodeSettings

_log = logging.getLogger("huffleraft.node")

_ENTRY_BYTES: Final = 1_024
"""The memory that an entry and its changed row may take, in addition to their data."""

_HEAD_START: Final = 1 / 8
"""The share of `snapshot_bytes` that may be written before a copy has made any progress."""


class LogWriter:
    """Takes batches of writes from the Raft driver, and writes them to disk one after another.

    *notify* is called after each batch, after a flush of the state machine, and when `failure` is
    set. *note_full* is called with the error each time the disk is full, and with None once the
    write has succeeded. Each write includes the history that *keeper* has.
    """

    def __init__(
        self,
        driver: Driver,
        storage: Storage,
        machine: StateMachine,
        settings: NodeSettings,
        notify: Callable[[], None],
        note_full: Callable[[StorageFull | None], None] = lambda _: None,
        keeper: HistoryKeeper | None = None,
    ) -> None:
        self._driver = driver
        self._keeper = keeper
        self._history_wanted = False
        self._storage = storage
        self._machine = machine
        self._settings = settings
        self._notify = notify
        self._report_full = note_full
        self._flush_wanted = False
        self._flushes_held = 0
        self.copy: CopyProgress | None = None
        """The progress of the copy that the store is making, if any."""
        self._copy_began = 0  # the log's last index when the latest copy began
        self._flush_after = 0.0
        """The time at which to retry a flush that raised StateNotSaved, or 0 if none failed."""
        self._wakeup = Wakeup()
        self._full = False
        self.failure: HuffleraftError | None = None
        """The storage error that stopped the writer, or None while it is working."""

    def want_flush(self) -> None:
        """Schedule a state machine flush after the next transaction, even if no flush is due."""
        self._flush_wanted = True
        self._wakeup.set()

    @property
    def history_due(self) -> float:
        """When to call `want_history`, unless the log is written before."""
        return self._keeper.due if self._keeper and not self._history_wanted else NEVER

    def want_history(self) -> None:
        """Schedule a write for the history, even if the log needs none."""
        self._history_wanted = True
        self._wakeup.set()

    @contextmanager
    def without_flushes(self) -> Iterator[None]:
        """Postpone flushes of the state machine until the ``with`` block exits.

        Use this while copying or replacing the whole state machine. A flush would have to wait
        until the copy or replacement is finished, and would meanwhile block all log writes.
        """
        self._flushes_held += 1
        try:
            yield
        finally:
            self._flushes_held -= 1
            self._wakeup.set()

    def note_copy(self, progress: CopyProgress | None) -> None:
        """Take note of the *progress* of a copy, or of its end, and let waiting writes go on."""
        if self.copy is None:
            self._copy_began = self._driver.server.log.last_index
        had_room, self.copy = self.room > 0, progress
        if not had_room:
            self._wakeup.set()
            self._notify()

    @property
    def room(self) -> float:
        """How many more bytes the log may take now. Only postponed flushes set a limit."""
        if not self._flushes_held:
            return math.inf
        log, allowed = self._driver.server.log, float(self._settings.snapshot_bytes)
        if self.copy is not None:
            share = min(1, self.copy.done / max(self.copy.total, allowed))
            allowed *= _HEAD_START + (1 - _HEAD_START) * share
        after = max(self._copy_began, self._machine.flushed_index, log.base.index)
        logged = log.bytes_between(after + 1, log.last_index)
        logged += _ENTRY_BYTES * (log.last_index - after)
        # A small command can change many rows. Some rows are from entries before the copy began.
        changed = self._machine.unflushed_bytes - self._settings.limits.uncommitted_bytes
        return allowed - max(logged, changed)

    def release(self) -> bool:
        """Start writing the pending batch. Return whether there is anything to write."""
        if has_batch := self._driver.has_batch:
            self._wakeup.set()
        return has_batch

    async def run(self) -> None:
        """Write batches and flush the state machine. Stop if cancelled or if the storage fails."""
        while self.failure is None:
            await self._wakeup.wait()
            while batch := await self._next_batch():
                if not await self._write(batch.writes):
                    return
                self._driver.written(batch)
                self._notify()
                # Under load, this inner loop may never exit. So check after every transaction
                # whether a flush is due.
                if not await self._flush_if_due():
                    return
            # A driver that has halted has dropped writes, so the history may be ahead of the disk.
            if self._history_wanted and not self._driver.halted and not await self._write(()):
                return
            if not await self._flush_if_due():
                return

    async def _next_batch(self) -> Batch | None:
        """Wait for `room` while another node is known to lead, so that no vote has to wait."""
        driver = self._driver
        while self.room <= 0 and driver.server.leader not in (None, driver.server.id):
            await self._wakeup.wait()
        return driver.next_batch()

    async def _write(self, writes: tuple[Persist, ...]) -> bool:
        """Store *writes*, which are all that the driver has. Return False if the storage failed."""
        history, self._history_wanted = self._keeper.take() if self._keeper else None, False
        return await self._retrying(partial(self._storage.write, writes, history))

    async def _flush_if_due(self) -> bool:
        """Flush the state machine if a flush is due. Return False if the storage failed."""
        if self._flushes_held or not (self._flush_wanted or self._machine.needs_flush):
            return True
        if transfer_awaits_own_disk(self._driver.server):
            return True
        if self._flush_after and anyio.current_time() < self._flush_after:
            return True
        self._flush_wanted = False
        flushed = await self._retrying(self._flush)
        self._notify()
        return flushed

    async def _flush(self) -> None:
        """Flush the state machine.

        If the state machine cannot save its state, log the error and try again later. No data is
        lost, because the entries stay in the Raft log.
        """
        try:
            await self._machine.flush()
        except StateNotSaved as unsaved:
            if not self._flush_after:
                _log.error("%s", unsaved)
            self._flush_after = anyio.current_time() + self._settings.flush_interval
        else:
            self._flush_after = 0.0

    async def _retrying(self, work: Callable[[], Awaitable[None]]) -> bool:
        """Run *work*, retrying for as long as the disk is full. Return False on any other error."""
        while True:
            try:
                await work()
            except StorageFull as full:
                self._note_full(full)
                await anyio.sleep(self._settings.storage_retry)
            except HuffleraftError as failure:
                self._fail(failure)
                return False
            except Exception as failure:  # noqa: BLE001  # we no longer know what is durable
                _log.exception("unexpected storage error")
                self._fail(StorageFailed(f"{type(failure).__name__}: {failure}"))
                return False
            else:
                if self._full:
                    self._note_room()
                return True

    def _note_full(self, full: StorageFull) -> None:
        self._report_full(full)
        if not self._full:
            self._full = True
            _log.error("%s", full)

    def _note_room(self) -> None:
        self._full = False
        self._report_full(None)
        _log.info("the disk has room again, and writes have resumed")

    def _fail(self, failure: HuffleraftError) -> None:
        self.failure = failure
        self._notify()
