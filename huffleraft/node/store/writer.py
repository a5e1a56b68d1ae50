"""The writer thread, which does a store's disk I/O on behalf of an event loop.

A commit blocks for milliseconds, so it must not run on the event loop. SQLite is also safest when
each connection is used by a single thread.

We use a dedicated thread with a queue, not a thread pool, for two reasons:

- The thread runs writes in the order in which the Raft core issued them (rule O2 in
  docs/generated/rules.md). A pool would not preserve that order.
- Handing a job to a pool costs 90 microseconds of CPU on asyncio and 180 on trio. Handing it to the
  dedicated thread costs half as much.

Results return to the event loop through `call_soon_threadsafe` on asyncio and `run_sync_soon` on
trio.

If the thread dies, every waiting caller gets an error. Without that error, the node would wait for
its disk forever while still appearing healthy. A thread that hangs in a system call cannot report
anything, so a second thread watches it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from queue import Empty, SimpleQueue
from threading import Event, Thread
from time import monotonic
from typing import Generic, Protocol, TypeVar, cast

import anyio
from anyio.lowlevel import current_token

from huffleraft.errors import StorageFailed
from huffleraft.system.threads import WORKERS, OutOfThreadsError, start_thread

T = TypeVar("T")

_IDLE_AFTER = 0.05
"""The writer thread counts as idle after this many seconds without a job."""

_QUIET_EVERY = 0.5
"""An idle writer thread calls `Writer.on_quiet` at intervals of this many seconds."""

_WATCH_EVERY = 0.5
"""The watching thread calls `Writer.on_watch` at intervals of this many seconds."""


@dataclass(slots=True)
class _Job(Generic[T]):
    """A function to run in the writer thread, and its result or error."""

    work: Callable[[], T]
    settle: Callable[[], None]
    """Called in the writer thread when the job is done, to wake the task that is waiting for it."""
    result: T | None = None
    error: BaseException | None = None


class _TrioToken(Protocol):
    """The part of `trio.lowlevel.TrioToken` that we use, defined here since trio is optional."""

    def run_sync_soon(self, fn: Callable[[], object]) -> None: ...


class Writer:
    """A thread that runs jobs for one event loop, one at a time and in submission order."""

    def __init__(self, name: str) -> None:
        """Start the thread, or raise OutOfThreadsError. Call this in the loop that awaits jobs."""
        self.on_idle: Callable[[], bool] = lambda: False
        """A callback that the writer thread runs when it has no jobs. The callback must not raise.

        If the callback returns True and the thread stays idle, the thread calls it again. It also
        does so when `is_quiet` has become true.
        """
        self.on_quiet: Callable[[], None] = lambda: None
        """A callback that runs periodically once `on_idle` has finished. It must not raise."""
        self.on_watch: Callable[[float], None] = lambda _: None
        """Called periodically in another thread, with the seconds without progress in a job."""
        self.progress: Callable[[], int] = lambda: 0
        """Returns a number that changes when a job makes progress. Another thread calls it."""
        self.written_at = 0.0
        """The `time.monotonic` time of the latest write. The owner sets it for `is_quiet`."""
        native = current_token().native_token
        self._loop = native if isinstance(native, asyncio.AbstractEventLoop) else None
        self._trio = None if self._loop is not None else cast("_TrioToken", native)
        self._jobs: SimpleQueue[_Job[object] | None] = SimpleQueue()
        self._current: _Job[object] | None = None
        self._next_quiet = monotonic() + _QUIET_EVERY
        self._ended = False
        self._why_ended = "the writer thread has exited"
        self._clean_up: Callable[[], None] = lambda: None
        self._exited = Event()
        # Use a daemon thread, so that a program that forgets to close its store can still exit.
        self._thread = Thread(target=self._work, name=name, daemon=True)
        WORKERS.reserve()  # for the files that this thread does not read or write
        try:
            start_thread(Thread(target=self._watch, name=f"{name}-watch", daemon=True))
            start_thread(self._thread)
        except OutOfThreadsError:
            self._end()
            raise

    async def run(self, work: Callable[[], T]) -> T:
        """Run *work* in the writer thread, and return its result or raise its exception.

        If the caller is cancelled, *work* still runs, but its result is discarded. Raise
        StorageFailed if the thread exits before it runs *work*.
        """
        if self._loop is not None:
            return await self._run_on_asyncio(work, self._loop)
        return await self._run_on_trio(work)

    def run_blocking(self, work: Callable[[], T], seconds: float) -> T:
        """Like `run`, but block the calling thread. Raise TimeoutError after *seconds*."""
        done = Event()
        job = _Job(work, done.set)
        self._submit(cast("_Job[object]", job))
        if not done.wait(seconds):
            raise TimeoutError
        return _outcome(job)

    def submit(self, work: Callable[[], object]) -> None:
        """Queue *work* to run in the writer thread, without waiting for it.

        *work* must not raise. This method may be called from the writer thread itself.
        """
        self._jobs.put(_Job(work, lambda: None))

    @property
    def has_jobs(self) -> bool:
        """Whether a job is waiting to run."""
        return not self._jobs.empty()

    @property
    def is_busy(self) -> bool:
        """Whether a job is running, and has not been abandoned."""
        return self._current is not None and not self._ended

    @property
    def is_quiet(self) -> bool:
        """Whether the latest write is so long ago that no other is likely to follow soon."""
        return monotonic() - self.written_at >= _QUIET_EVERY

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        """Have the event loop run *callback* soon, unless the loop has finished."""
        try:
            if self._loop is not None:
                self._loop.call_soon_threadsafe(callback)
            else:
                assert self._trio is not None
                self._trio.run_sync_soon(callback)
        except RuntimeError:  # Every job passes here, and `suppress` would be slower.
            pass

    async def stop(self) -> None:
        """Stop the thread once all previously queued jobs have finished."""
        await self.run(lambda: self._jobs.put(None))

    def abandon(self, why: str, clean_up: Callable[[], None]) -> None:
        """Stop waiting for a job that hangs. It and all later jobs raise StorageFailed with *why*.

        If the job ever returns, the thread runs *clean_up* and exits.
        """
        self._why_ended, self._clean_up, self._ended = why, clean_up, True
        self._fail(self._current)
        self._fail_waiting()

    async def _run_on_asyncio(self, work: Callable[[], T], loop: asyncio.AbstractEventLoop) -> T:
        done: asyncio.Future[None] = loop.create_future()

        def wake() -> None:
            if not done.done():
                done.set_result(None)

        job = _Job(work, lambda: self.call_on_loop(wake))
        self._submit(cast("_Job[object]", job))
        await done
        return _outcome(job)

    async def _run_on_trio(self, work: Callable[[], T]) -> T:
        done = anyio.Event()
        job = _Job(work, lambda: self.call_on_loop(done.set))
        self._submit(cast("_Job[object]", job))
        await done.wait()
        return _outcome(job)

    def _submit(self, job: _Job[object]) -> None:
        self._jobs.put(job)
        # Check `_ended` only after queuing the job, in case the thread is exiting right now. Then
        # either the exiting thread or this method fails the queued job, so the caller never waits
        # forever.
        if self._ended:
            self._fail_waiting()

    def _work(self) -> None:
        try:
            while (job := self._next()) is not None:
                self._current = job
                try:
                    job.result = job.work()
                # Every exception is passed to the caller of `run`.
                except BaseException as error:  # noqa: BLE001
                    job.error = error
                job.settle()
            self._clean_up()
        finally:
            self._end()

    def _end(self) -> None:
        self._ended = True
        self._exited.set()
        self._fail_waiting()
        WORKERS.release()

    def _next(self) -> _Job[object] | None:
        """Wait for the next job and return it, running the callbacks while there is none."""
        more, was_quiet = True, False
        while not self._ended:
            self._current = None
            try:
                return self._jobs.get(timeout=_IDLE_AFTER if more else _QUIET_EVERY)
            except Empty:
                self._current = _Job(self.on_idle, lambda: None)  # the callbacks can hang too
            if more or not was_quiet:
                was_quiet = self.is_quiet
                more = self.on_idle()
            if was_quiet and not more and monotonic() >= self._next_quiet:
                self._next_quiet = monotonic() + _QUIET_EVERY
                self.on_quiet()
        return None

    def _watch(self) -> None:
        # Count intervals instead of reading a clock. Otherwise, if the whole process is paused,
        # the current job would appear to have hung for that long.
        seen_job, seen_progress, intervals = None, 0, 0
        while not self._exited.wait(_WATCH_EVERY):
            job, progress = self._current, self.progress()
            is_stuck = job is not None and job is seen_job and progress == seen_progress
            seen_job, seen_progress, intervals = job, progress, intervals + 1 if is_stuck else 0
            self.on_watch(intervals * _WATCH_EVERY)

    def _fail_waiting(self) -> None:
        with suppress(Empty):
            while True:
                self._fail(self._jobs.get_nowait())

    def _fail(self, job: _Job[object] | None) -> None:
        if job is not None:
            job.error = StorageFailed(self._why_ended)
            job.settle()


def _outcome(job: _Job[T]) -> T:
    if job.error is not None:
        try:
            raise job.error
        finally:
            job.error = None  # Break the reference cycle between the exception and this frame.
    return cast("T", job.result)
