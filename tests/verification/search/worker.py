"""A process that prepares one search, and then runs each seed in a fork of its own.

A simulator may replace the clocks of its process, and a run may leave anything behind in memory. So
no two searches share a process, and a seed gives the same run whichever seeds came before it.
"""

import os
import pickle
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from multiprocessing.connection import Connection, Pipe
from pathlib import Path
from typing import NamedTuple

from huffleraft.playground.import_hook import patch_imports
from tests.bugs.known_bugs.catalogue import BUGS
from tests.verification.search.result import Prepared, Result, describe
from tests.verification.search.table import Search

CRASHED = "crashed"
_CLEANUP_SECONDS = 10


class Shrink(NamedTuple):
    """Asks a worker for a smaller run that fails *check*, as *seed* did."""

    seed: int
    check: str


class Worker:
    """The runner's end of a worker process.

    Send a seed or a `Shrink` to `connection`, and receive a `Result` and the counts that the search
    requires. If the search cannot be prepared, the process prints why, and exits.
    """

    def __init__(self, search: Search, options: Mapping[str, object]) -> None:
        memory = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
        self._folder = tempfile.mkdtemp(prefix="search-", dir=memory)
        self.connection, theirs = Pipe()
        with theirs:
            self._process = subprocess.Popen(
                [sys.executable, "-m", __name__, str(theirs.fileno())],
                stdin=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
                # A failure must repeat even if it depends on the order of a set of strings.
                env={"PYTHONHASHSEED": "0", **os.environ, "TMPDIR": self._folder},
                process_group=0,
            )
            self.connection.send((search, options))

    def close(self) -> None:
        """Stop the process and everything that it started, and delete its temporary files."""
        self._signal(signal.SIGINT)
        with suppress(EOFError, OSError), self.connection:
            while self.connection.poll(_CLEANUP_SECONDS):  # until the fork has exited too
                self.connection.recv_bytes()
        self._signal(signal.SIGKILL)
        self._process.wait()
        shutil.rmtree(self._folder, ignore_errors=True)

    def _signal(self, number: int) -> None:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self._process.pid, number)


def _serve(runner: Connection) -> None:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # a simulation would survive KeyboardInterrupt
    search, options = runner.recv()
    if not search.has_own_bugs and (bug := options.pop("bug", None)):
        patch_imports(BUGS[bug].patches)
    prepared = search.prepare(**options)
    with suppress(EOFError, ConnectionError):
        while True:
            request = runner.recv()
            with tempfile.TemporaryDirectory() as folder:
                result = _answer(prepared, request, Path(folder))
            runner.send((result, sorted(prepared.required), sorted(prepared.completes)))


def _answer(prepared: Prepared, request: int | Shrink, folder: Path) -> Result:
    if isinstance(request, int):
        return run_in_fork(prepared, request, folder)
    return run_in_fork(Prepared(partial(prepared.shrink, request.check)), request.seed, folder)


def run_in_fork(prepared: Prepared, seed: int, folder: Path) -> Result:
    """Run one seed in a child process, and add its CPU time to the result."""
    reading, writing = os.pipe()
    if (child := os.fork()) == 0:
        try:
            with os.fdopen(writing, "wb") as pipe:
                pipe.write(pickle.dumps(_run(prepared, seed, folder)))
        finally:
            os._exit(0)  # simulated nodes that were killed must not clean up
    os.close(writing)
    with os.fdopen(reading, "rb") as pipe:
        data = pipe.read()
    _, status, usage = os.wait4(child, 0)
    if data and not status:
        result = pickle.loads(data)
    else:
        code = os.waitstatus_to_exitcode(status)
        result = Result(failures={CRASHED: f"the run exited with {code}, without a result"})
    return replace(result, seconds=usage.ru_utime + usage.ru_stime)


def _run(prepared: Prepared, seed: int, folder: Path) -> Result:
    try:
        return prepared.run(seed, folder)
    except AssertionError as error:
        name = getattr(error, "name", "assertion")  # an InvariantViolation has one
        return Result(failures={name: describe(error)})
    except BaseException as error:  # noqa: BLE001  # it is reported
        return Result(failures={CRASHED: describe(error)})


if __name__ == "__main__":
    _serve(Connection(int(sys.argv[1])))
