"""Threads for calls that can block, in a process that may be unable to start another one.

A call gets a thread to itself, so one that hangs delays no other. A limit such as `pids.max` can
forbid new threads at any time. A node therefore reserves one at its start, and calls then take
turns. All threads are daemons, which keep neither an event loop nor the interpreter from exiting.

This module does not import anyio, because the blocking client must load quickly.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from threading import Condition, Thread
from typing import Final, TypeVar

from huffleraft.errors import HuffleraftError
from huffleraft.system.fork_safety import protect_from_forks

_log = logging.getLogger("huffleraft.node")

T = TypeVar("T")


class OutOfThreadsError(HuffleraftError, RuntimeError):
    """The process cannot start another thread."""

    def __str__(self) -> str:
        return (
            "this process cannot start another thread; raise its limit (`ulimit -u`, `TasksMax` or "
            "`pids.max`), or free some memory"
        )


def start_thread(thread: Thread) -> None:
    """Start *thread*, or raise OutOfThreadsError."""
    try:
        thread.start()
    except RuntimeError as error:
        raise OutOfThreadsError from error


class Workers:
    """Starts threads as they are needed. An idle one exits, unless it is the reserve."""

    def __init__(self) -> None:
        self.after_fork_in_child()
        protect_from_forks(self)

    def after_fork_in_child(self) -> None:
        """Start without threads or calls, because those of a parent do not exist in its child."""
        self._changed = Condition()  # never held during a call
        self._calls: deque[Callable[[], None]] = deque()
        self._threads = self._idle = self._reservations = 0
        self._has_warned = False

    def reserve(self) -> None:
        """Keep a thread until `release` is called. Raises OutOfThreadsError."""
        with self._changed:
            if not self._threads:
                self._start()
            self._reservations += 1

    def release(self) -> None:
        """End one reservation."""
        with self._changed:
            self._reservations -= 1
            self._changed.notify_all()

    def submit(self, work: Callable[[], T]) -> Future[T]:
        """Run *work* in a thread. Raise OutOfThreadsError if there is none, and none can start."""
        future: Future[T] = Future()
        with self._changed:
            if len(self._calls) >= self._idle:
                self._start_or_share()
            self._calls.append(partial(_settle, future, work))
            self._changed.notify_all()
        return future

    def _start_or_share(self) -> None:
        try:
            self._start()
        except OutOfThreadsError as error:
            if not self._has_warned:
                _log.warning("%s", error)
            self._has_warned = True
            if not self._threads:
                raise

    def _start(self) -> None:
        start_thread(Thread(target=self._work, name="huffleraft-worker", daemon=True))
        self._threads += 1
        self._idle += 1
        self._has_warned = False

    def _work(self) -> None:
        while (call := self._next_call()) is not None:
            call()
            del call  # an idle thread must not keep the result alive
            with self._changed:
                self._idle += 1

    def _next_call(self) -> Callable[[], None] | None:
        with self._changed:
            self._changed.wait_for(lambda: self._calls or self._idle > min(self._reservations, 1))
            self._idle -= 1
            if self._calls:
                return self._calls.popleft()
            self._threads -= 1
            return None


def _settle(future: Future[T], work: Callable[[], T]) -> None:
    try:
        result = work()
    except BaseException as error:  # noqa: BLE001  # the caller raises it
        future.set_exception(error)
    else:
        future.set_result(result)


WORKERS: Final = Workers()
"""The threads of this process."""
