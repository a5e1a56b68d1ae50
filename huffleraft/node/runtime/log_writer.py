"""Writes the Raft log to disk, using group commit.

A disk sync costs about the same for one write as for a hundred, so the cost of a command depends
mostly on how many writes share a transaction. The writer never waits to fill a batch. All the
writes that the core requested during one sync simply go into the next transaction.

If the disk is full, writes are delayed and do not fail (W13). The writer retries the same batch
periodically, so the writes stay in order. Any other storage error is fatal and is reported to the
core. The writer also flushes the state machine, between log transactions.

The log waits for a flush, but not for a long one. While a flush is late or postponed, all new
entries and changed rows stay in memory, where they may grow by `snapshot_bytes` (see `room`). A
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
from huffleraft.node.ports import StateMachine, Storage
from huffleraft.node.runtime.wakeup import Wakeup
from huffleraft.node.settings import NodeSettings

_log = logging.getLogger("huffleraft.node")

_ENTRY_BYTES: Final = 1_024
"""The memory that an entry and its changed row may take, in addition to their data."""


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

        Use this while a flush would disturb other work, or would have to wait for it.
        """
        self._flushes_held += 1
        try:
            yield
        finally:
            self._flushes_held -= 1
            self._wakeup.set()

    @property
    def room(self) -> float:
        """How many more bytes the log may take now. Only postponed flushes set a limit."""
        if not self._flushes_held:
            return math.inf
        log = self._driver.server.log
        after = max(self._machine.flushed_index, log.base.index)
        logged = log.bytes_between(after + 1, log.last_index)
        logged += _ENTRY_BYTES * (log.last_index - after)
        # A small command can change many rows. Some rows are from entries before the delay.
        changed = self._machine.unflushed_bytes - self._settings.limits.uncommitted_bytes
        return self._settings.snapshot_bytes - max(logged, changed)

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
                if not await self._write_batch(batch):
                    return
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
        while self._must_wait():
            await self._wakeup.wait()
        return self._driver.next_batch()

    def _must_wait(self) -> bool:
        """Wait for `room` only while another node is known to lead, so that no vote has to wait."""
        server = self._driver.server
        return self.room <= 0 and server.leader not in (None, server.id)

    async def _write_batch(self, batch: Batch) -> bool:
        if is_written := await self._write(batch.writes):
            self._driver.written(batch)
            self._notify()
        return is_written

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
        ended = anyio.Event()
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(self._write_until, ended, name="log writer during a flush")
            await self._retrying(self._flush)
            ended.set()
            self._wakeup.set()
        self._notify()
        return self.failure is None

    async def _write_until(self, flush_ended: anyio.Event) -> None:
        """Go on with the log if a flush is late, as when it saves many rows for a copy."""
        with anyio.move_on_after(self._settings.heartbeat / 2):
            await flush_ended.wait()
            return
        with self.without_flushes():
            while not flush_ended.is_set() and self.failure is None:
                if self._full or self._must_wait() or not (batch := self._driver.next_batch()):
                    await self._wakeup.wait()
                else:
                    await self._write_batch(batch)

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
