"""Perform runs in several processes, with the same result as in one."""

from __future__ import annotations

import gc
import multiprocessing
import os
import signal
import threading
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import redirect_stdout, suppress
from itertools import islice
from multiprocessing.connection import wait
from multiprocessing.process import BaseProcess
from pathlib import Path
from queue import SimpleQueue
from typing import Any, Final, TypeAlias

from huffleraft.lab.errors import NoServer, WorkerDied
from huffleraft.lab.files import load_server
from huffleraft.lab.interface import ServerClass
from huffleraft.lab.programs.program import Program
from huffleraft.lab.rules import Stage
from huffleraft.lab.shrink import FailureKind
from huffleraft.lab.stages import Outcome, check_run

FIRST_RUNS: Final = 10
"""So many runs are performed before any worker starts, because most mistakes show in them."""

AHEAD: Final = 8
"""How many runs for each worker may begin while an earlier one is still unfinished."""

JOBS_MAX: Final = 8
"""The default number of workers on a large machine. More would take longer to start than to run."""

_Task: TypeAlias = tuple[Stage, int, frozenset[FailureKind]]


def default_jobs() -> int:
    """Return how many workers suit this machine."""
    return min(JOBS_MAX, len(_cores()) or os.cpu_count() or 1)


def _cores() -> list[int]:
    """Return the cores that this process may use, or none if the system does not say."""
    return sorted(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else []


class Workers:
    """Tests *server*, which was loaded from *path*, in up to *jobs* processes."""

    def __init__(self, server: ServerClass, path: Path, jobs: int) -> None:
        self._server, self._path, self._jobs = server, path, jobs
        self._processes: list[BaseProcess] = []
        self._tasks: dict[Any, deque[_Task]] = {}
        """The unfinished tasks for each worker's connection."""
        self._done: dict[_Task, Outcome | NoServer] = {}
        self._explained: frozenset[FailureKind] = frozenset()

    def outcomes(self, stage: Stage, seeds: Iterable[int]) -> Iterator[Outcome]:
        """Yield the outcome of each of *seeds*, in order. Explain each kind of failure once."""
        for outcome in self._outcomes(stage, iter(seeds)):
            is_known = outcome.failure in self._explained  # A worker may not have known that yet.
            if outcome.failure:
                self._explained |= {outcome.failure}
            yield outcome._replace(explanation=None) if is_known else outcome

    def _outcomes(self, stage: Stage, seeds: Iterator[int]) -> Iterator[Outcome]:
        if not self._processes:
            for seed in islice(seeds, FIRST_RUNS if self._jobs > 1 else None):
                yield check_run(self._server, stage, seed, self._explained)
        begun: deque[_Task] = deque()
        for seed in seeds:
            begun.append((stage, seed, self._explained))
            self._submit(begun[-1])
            while begun and (begun[0] in self._done or len(begun) >= AHEAD * self._jobs):
                yield self._outcome(begun.popleft())
        yield from map(self._outcome, begun)

    def close(self) -> None:
        """Stop the workers, even in the middle of a run, and the learner's program."""
        for connection in self._tasks:
            connection.close()
        if isinstance(self._server, Program):
            self._server.close()
        for process in self._processes:
            process.join(5)
            process.kill()

    def _start(self) -> None:
        context = multiprocessing.get_context("spawn")
        ours, theirs = context.Pipe()
        cores = _cores()[len(self._processes) :: self._jobs]
        process = context.Process(target=_work, args=(self._path, theirs, cores))
        handler = signal.signal(signal.SIGINT, signal.SIG_IGN)  # The worker inherits this.
        try:
            process.start()
        finally:
            signal.signal(signal.SIGINT, handler)
            theirs.close()
        self._processes.append(process)
        self._tasks[ours] = deque()

    def _submit(self, task: _Task) -> None:
        if len(self._processes) < self._jobs:
            self._start()
        while min(map(len, self._tasks.values())) >= 2:
            self._receive()
        connection = min(self._tasks, key=lambda one: len(self._tasks[one]))
        self._tasks[connection].append(task)
        with suppress(OSError):  # `_receive` reports a dead worker.
            connection.send(task)

    def _outcome(self, task: _Task) -> Outcome:
        while task not in self._done:
            self._receive()
        if isinstance(outcome := self._done.pop(task), NoServer):
            raise outcome
        return outcome

    def _receive(self) -> None:
        ready: list[Any] = wait([one for one, tasks in self._tasks.items() if tasks])
        for connection in ready:
            stage, seed, _ = task = self._tasks[connection].popleft()
            try:
                self._done[task] = connection.recv()
            except (EOFError, OSError):
                raise WorkerDied(
                    "A process exited while it was testing your code. To repeat that run, add "
                    f"--stage {stage.value} --seed {seed}"
                ) from None


def _work(path: Path, connection: Any, cores: list[int]) -> None:
    # Unlike SIG_IGN, a handler is not inherited by the learner's program, which needs the signal.
    signal.signal(signal.SIGINT, lambda *_: None)
    with redirect_stdout(None):
        server = load_server(path)
    if cores and isinstance(server, Program):
        # A worker and its program take turns. On shared cores, they would wait for other pairs.
        with suppress(OSError):
            os.sched_setaffinity(0, cores)
    gc.set_threshold(50_000)  # A run keeps all its steps, so frequent collections find nothing.
    tasks: SimpleQueue[_Task] = SimpleQueue()

    def leave(*_: object) -> None:
        if isinstance(server, Program):
            server.kill()
        os._exit(0)

    def listen() -> None:
        with suppress(EOFError, OSError):
            while True:
                tasks.put(connection.recv())
        leave()  # The parent has finished, or was killed.

    signal.signal(signal.SIGTERM, leave)
    threading.Thread(target=listen, daemon=True).start()
    while True:
        outcome: Outcome | NoServer
        try:
            outcome = check_run(server, *tasks.get())
        except NoServer as error:
            outcome = error
        with suppress(OSError):
            connection.send(outcome)
