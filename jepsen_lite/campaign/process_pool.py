"""The default executor of a campaign: a process pool that survives the death of a process."""

from __future__ import annotations

import atexit
import multiprocessing
import os
import signal
import threading
from collections.abc import Callable
from concurrent.futures import BrokenExecutor, Executor, Future, ProcessPoolExecutor
from multiprocessing.connection import Connection, wait
from multiprocessing.context import SpawnContext, SpawnProcess
from typing import Any, Final, ParamSpec, TypeVar

from jepsen_lite.campaign.worker import stop_runs

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")

EXIT_SECONDS: Final = 45.0
"""How long a process may take to stop its runs. If it is killed, their supervisors stop them."""


class _Context(SpawnContext):
    """Remembers its processes, because an executor cannot kill them before Python 3.14."""

    def __init__(self) -> None:
        self._processes: list[SpawnProcess] = []

    def Process(self, **options: Any) -> SpawnProcess:  # type: ignore[override]  # noqa: N802
        self._processes = [one for one in self._processes if one.exitcode is None]
        self._processes.append(process := SpawnProcess(**options))
        return process

    def kill_all(self) -> None:
        for process in self._processes:
            if process.is_alive():
                process.kill()


class ProcessPool(Executor):
    """Runs each call at once, in an idle process or a new one.

    When a process of a `ProcessPoolExecutor` dies, all its calls fail and it accepts no others.
    This pool therefore has a separate executor for each process, so a death fails only one call.
    """

    def __init__(self) -> None:
        self._last_calls: dict[ProcessPoolExecutor, Future[object]] = {}
        self._context = _Context()
        # The processes exit when this pipe closes, which also happens if this process is killed.
        self._reader, self._writer = multiprocessing.Pipe(duplex=False)

    def submit(
        self, fn: Callable[Arguments, Result], /, *args: Arguments.args, **kwargs: Arguments.kwargs
    ) -> Future[Result]:
        """Start `fn(*args, **kwargs)` and return its future."""
        while True:
            idle = (process for process, call in self._last_calls.items() if call.done())
            process = next(idle, None) or ProcessPoolExecutor(
                1, self._context, _prepare_process, (self._reader,)
            )
            # A new process inherits the blocked signal, so Ctrl-C cannot interrupt its imports.
            blocked = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
            try:
                future = process.submit(fn, *args, **kwargs)
            except BrokenExecutor:
                del self._last_calls[process]
                process.shutdown()
                continue
            finally:
                signal.pthread_sigmask(signal.SIG_SETMASK, blocked)
            self._last_calls[process] = future  # type: ignore[assignment]  # Future is invariant
            return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stop all processes, including those that are in the middle of a call."""
        self._writer.close()
        killer = threading.Timer(EXIT_SECONDS, self._context.kill_all)
        killer.daemon = True
        killer.start()
        for process in self._last_calls:
            process.shutdown(wait, cancel_futures=cancel_futures)
        if wait:
            killer.cancel()
        self._reader.close()


def _prepare_process(pipe: Connection) -> None:
    """Make this process stop its runs and exit as soon as *pipe* closes."""

    def watch() -> None:
        wait([pipe])
        stop_runs()
        os._exit(0)

    signal.signal(signal.SIGINT, signal.SIG_IGN)  # on Ctrl-C, the parent closes the pipe
    atexit.register(stop_runs)
    threading.Thread(target=watch, daemon=True).start()
