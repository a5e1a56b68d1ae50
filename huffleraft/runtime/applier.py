"""The one queue of `Apply`, `Restore`, `Reply` and `ReadReady`, and who works it off (O1).

An answer stands behind the `Apply` it rests on, so by the time it is given the state machine
holds what it speaks of.  What needs no more than memory is done within the node's turn; for the
rest a task waits, and the turns go on.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from time import perf_counter
from typing import TypeAlias, assert_never

import anyio
import anyio.lowlevel

from huffleraft.core.configuration import Configuration
from huffleraft.core.effects import Apply, Committed, ReadReady, Reply, Restore
from huffleraft.core.log import Entry, Snapshot, bytes_of
from huffleraft.core.types import LogIndex, Term
from huffleraft.errors import HuffleraftError, StorageFailed, StorageFull
from huffleraft.ports import DurableStateMachine, PromptStateMachine
from huffleraft.runtime.wakeup import Wakeup
from huffleraft.settings import NodeSettings

_log = logging.getLogger("huffleraft.node")

Queued: TypeAlias = Apply | Restore | Reply | ReadReady

_AT_ONCE = 256
"""Entries applied, at most, between two moments at which other tasks may run."""

_SECONDS_AT_ONCE = 0.02
"""About so long it may take: with slow commands there are fewer of them at once."""


class Applier:
    """Works off one node's queue, in order (O1).

    *answer* is called for each `Reply`, with the result where the command was committed, and
    for each `ReadReady`; *tell* when members changed, or the machine failed.  *without_flushes* is
    entered while the machine is restored, for a flush would wait for that, and the log for the
    flush.
    """

    def __init__(
        self,
        machine: DurableStateMachine,
        settings: NodeSettings,
        *,
        answer: Callable[[Reply | ReadReady, bytes], None],
        tell: Callable[[], None],
        without_flushes: Callable[[], AbstractContextManager[None]],
    ) -> None:
        self._machine = machine
        self._prompt = machine if isinstance(machine, PromptStateMachine) else None
        self._settings = settings
        self._answer = answer
        self._tell = tell
        self._without_flushes = without_flushes
        self._queue: deque[Queued] = deque()
        self._wakeup = Wakeup()
        self._waits = False
        self._at_once = _AT_ONCE
        self._idle: anyio.Event | None = None
        self._stop: tuple[LogIndex, Callable[[], None]] | None = None
        # Of the last entries applied: where they begin, and the result of each.
        self._first: LogIndex = 0
        self._results: Sequence[bytes] = ()
        self.bytes_applied = 0
        """Bytes of commands applied since the start."""
        self.installs = 0
        """Snapshots of others that have replaced the machine's state since the start."""
        self.failure: HuffleraftError | None = None
        """Why nothing is applied any more; None while it is."""

    def put(self, effect: Queued) -> None:
        """Add *effect* at the end; `release` lets it be worked on."""
        self._queue.append(effect)

    def call_at(self, index: LogIndex, callback: Callable[[], None]) -> None:
        """Call *callback* once *index* is applied, if possible before the next entry is.

        This replaces an earlier callback that is still waiting.
        """
        self._stop = index, callback
        self._call_if_reached()

    def _call_if_reached(self) -> None:
        if self._stop is not None and self._stop[0] <= self._machine.last_applied:
            (_, callback), self._stop = self._stop, None
            callback()

    def _batch_size(self) -> int:
        """The most entries that may be applied in one go."""
        if self._stop is None:
            return self._at_once
        return min(self._at_once, self._stop[0] - self._machine.last_applied)

    def release(self) -> None:
        """Let what was put be worked off: now, as far as nothing has to be waited for."""
        if self._queue and not self._waits and self.failure is None:
            try:
                self._work_off_at_once()
            except Exception as failure:  # noqa: BLE001  # nobody knows the machine's state now
                self._fail(failure)
                return
            if self._queue:
                self._waits = True
                self._wakeup.set()

    async def run(self) -> None:
        """Work the queue off until cancelled, or until the machine fails."""
        while True:
            await self._wakeup.wait()
            try:
                await self._work_off()
            except Exception as failure:  # noqa: BLE001  # likewise
                self._fail(failure)
            self._waits = False
            if self._idle is not None:
                self._idle.set()
            if self.failure is not None:
                return

    def _fail(self, failure: Exception) -> None:
        if isinstance(failure, HuffleraftError):
            self.failure = failure
        else:
            self.failure = StorageFailed(f"applying: {type(failure).__name__}: {failure}")
            self.failure.__cause__ = failure
        self._tell()

    async def drained(self) -> None:
        """Return once all that was put is worked off, or never will be."""
        if self._queue and self.failure is None:
            self._idle = anyio.Event()
            self._wakeup.set()
            await self._idle.wait()

    async def _work_off(self) -> None:
        while self._queue:
            self._work_off_at_once()
            if self._queue:
                match effect := self._queue.popleft():
                    case Apply(entries):
                        self._applied(entries, await self._apply(entries))
                    case Restore(snapshot):
                        await self._restore(snapshot)
                    case _:
                        raise AssertionError(f"nothing has to be waited for by {effect!r}")

    def _work_off_at_once(self) -> None:
        """Work the queue off up to what has to be waited for."""
        while self._queue:
            match effect := self._queue[0]:
                case Reply() if isinstance(effect.outcome, Committed):
                    self._answer(effect, self._result_at(effect.outcome.index))
                case ReadReady() | Reply():
                    self._answer(effect, b"")
                case Apply(entries):
                    if self._prompt is None or len(entries) > self._batch_size():
                        return
                    began = perf_counter()
                    results = self._prompt.apply_at_once(entries)
                    if results is None:
                        return
                    self._adapt((perf_counter() - began) / len(entries))
                    self._applied(entries, results)
                    self._call_if_reached()
                case Restore():
                    return
                case _:
                    assert_never(effect)
            self._queue.popleft()

    def _applied(self, entries: tuple[Entry, ...], results: Sequence[bytes]) -> None:
        self._first, self._results = entries[0].index, results
        self.bytes_applied += bytes_of(entries)
        if Configuration in [type(entry.payload) for entry in entries]:
            self._tell()  # this node may have left by it

    def _result_at(self, index: LogIndex) -> bytes:
        """The result of the entry at *index*, which was applied just now.

        Whoever wants the members that there are already is told where their configuration stands:
        that may be long ago, and it has no result.
        """
        return self._results[index - self._first] if index >= self._first else b""

    async def _apply(self, entries: tuple[Entry, ...]) -> Sequence[bytes]:
        """Apply *entries*, a long run in parts: the node must not miss a heartbeat for it."""
        gathered: list[bytes] = []
        while len(gathered) < len(entries):
            if gathered:
                await anyio.lowlevel.checkpoint()
            part = entries[len(gathered) :][: self._batch_size()]
            began = perf_counter()
            results = await self._machine.apply(part)
            self._adapt((perf_counter() - began) / len(part))
            gathered.extend(results)
            self._call_if_reached()
        return gathered

    def _adapt(self, each: float) -> None:
        """Apply as many at once as there is time for, if *each* takes so many seconds."""
        if each * _AT_ONCE < _SECONDS_AT_ONCE:
            self._at_once = _AT_ONCE
        else:
            self._at_once = max(1, int(_SECONDS_AT_ONCE / each))

    async def _restore(self, snapshot: Snapshot) -> None:
        """Replace the machine's state; while the disk is full, again and again (W13)."""
        complained = False
        with self._without_flushes():
            while True:
                try:
                    await self._machine.restore(snapshot)
                except StorageFull as full:
                    if not complained:
                        _log.error(
                            "the snapshot up to %d cannot be installed yet: %s",
                            snapshot.last_included_index,
                            full,
                        )
                    complained = True
                    await anyio.sleep(self._settings.storage_retry)
                else:
                    break
        self.installs += 1
        self._call_if_reached()
        _log.info("installed the snapshot that ends with entry %d of term %d", *_facts(snapshot))
        self._tell()


def _facts(snapshot: Snapshot) -> tuple[LogIndex, Term]:
    return snapshot.last_included_index, snapshot.last_included_term
