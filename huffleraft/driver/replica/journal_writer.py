"""Turns the driver's batches into writes to a `Replica`'s journal. O2"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace

from huffleraft.core import Persist, WriteNumber
from huffleraft.driver.disk import DiskImage
from huffleraft.driver.driver import Batch, Driver
from huffleraft.driver.errors import ObligationError
from huffleraft.driver.history import History, Leaderships
from huffleraft.driver.history_keeper import HistoryKeeper
from huffleraft.driver.loss import Dispute, Loss
from huffleraft.driver.promises import promise_of
from huffleraft.driver.replica.journal import encode_image, encode_with_history
from huffleraft.driver.timers import NEVER


@dataclass(frozen=True, slots=True)
class Write:
    """Bytes for the journal. Make them durable, and then call `Replica.written`."""

    data: bytes = field(repr=False)
    replaces: bool
    """If true, atomically replace the whole journal with *data*. Otherwise append *data*."""
    number: WriteNumber
    """The number of the last `Persist` included in this write, or 0 if it includes none."""


class JournalWriter:
    """Keeps one write in flight. *promise* is the one that the journal held at the start."""

    def __init__(self, driver: Driver, keeper: HistoryKeeper, promise: float) -> None:
        self._driver, self._keeper = driver, keeper
        self._leaderships: Leaderships = ()  # those in the journal
        self._is_history_due = False
        self._in_flight: tuple[Write, Batch | None] | None = None
        self._promise = promise_of(driver.timing, driver.server.limits)
        self._earlier_promise, self._is_outdated = promise, True
        self._dispute: Dispute | None = None
        self.is_boot_durable = False
        """Whether the first write of this start has finished."""
        self.pending_mark: Loss | None = None
        """The mark that the last write of this start must store, until that write has ended."""

    def store_mark(self, mark: Loss) -> None:
        """Replace the journal once more, although the server has halted."""
        self.pending_mark, self._is_outdated = mark, True

    def store_dispute(self, dispute: Dispute | None) -> None:
        """Keep *dispute* in the journal, from the next write on."""
        if dispute != self._dispute and self._driver.halted is None:
            self._dispute, self._is_outdated = dispute, True

    @property
    def deadline(self) -> float:
        """When the history needs a write of its own."""
        return NEVER if self._is_history_due else self._keeper.due

    def tick(self, now: float) -> None:
        """Take note of `deadline`. Drop a longer promise of an earlier start once it is kept."""
        self._is_history_due |= now >= self._keeper.due
        if self._earlier_promise > self._promise and now >= self._driver.promised_until:
            self._earlier_promise, self._is_outdated = 0.0, True

    def next_write(self, image: Callable[[], DiskImage], *, needs_image: bool) -> Write | None:
        """Start the next write, if any. *image* returns the contents for a new journal."""
        if self._in_flight is not None or self._driver.halted is not None:
            return self._mark_write(image)
        batch = self._driver.next_batch()
        writes = batch.writes if batch else ()
        number = writes[-1].write if writes else 0
        if needs_image or self._is_outdated or any(one.snapshot for one in writes):
            write = self._replacement(image(), number)
        elif writes or self._is_history_due:
            write = Write(self._record(writes), replaces=False, number=number)
        else:
            return None
        self._in_flight = write, batch
        return write

    def _record(self, writes: tuple[Persist, ...]) -> bytes:
        stored, history = self._leaderships, self._take_history()
        is_same = history.leaderships is stored
        return encode_with_history(writes, History(history.committed) if is_same else history)

    def _take_history(self) -> History:
        history = self._keeper.take()
        self._leaderships, self._is_history_due = history.leaderships, False
        return history

    def _mark_write(self, image: Callable[[], DiskImage]) -> Write | None:
        if self._in_flight is not None or self.pending_mark is None:
            return None
        self._in_flight = self._replacement(image(), 0), None
        return self._in_flight[0]

    def _replacement(self, image: DiskImage, number: WriteNumber) -> Write:
        self._is_outdated = False
        promise = max(self._promise, self._earlier_promise)
        dispute = None if self.pending_mark else self._dispute  # a mark protects the whole log
        mark, history = self.pending_mark, self._take_history()
        contents = replace(image, promise=promise, mark=mark, dispute=dispute, history=history)
        return Write(encode_image(contents), replaces=True, number=number)

    def check(self, write: Write) -> None:
        """Raise ObligationError unless *write* is in flight."""
        if self._in_flight is None or write is not self._in_flight[0]:
            raise ObligationError("O2", "this write is not in flight; report each one exactly once")

    def finish(self) -> None:
        """Report to the driver that the write in flight is durable."""
        assert self._in_flight is not None, "`check` comes first"
        if (batch := self._in_flight[1]) is not None:
            self._driver.written(batch)
        if not self._is_outdated:
            self.pending_mark = None
        self._in_flight, self.is_boot_durable = None, True
