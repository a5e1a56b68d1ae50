"""Run a user's command or function, and leave no process behind.

Each `Sandbox` is a forked process, with a private mount namespace if the machine allows one. It
provides the files in the directory under test, starts a `Program`, and outlives it.
"""

from __future__ import annotations

import gc
import multiprocessing
import os
import pickle
import select
import signal
import socket
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Final, Generic, NamedTuple, NoReturn, TypeVar

from jepsen_lite.crashes.flushing import flushing
from jepsen_lite.crashes.options import Action
from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.machine.cluster.family import kill_tree
from jepsen_lite.machine.disks.boot import new_boot_id
from jepsen_lite.machine.disks.mounts import Mounts
from jepsen_lite.machine.namespaces.privileges import call_libc
from jepsen_lite.machine.proxy.server import CommandRefused
from jepsen_lite.support.descriptors import close_all_but, open_directories
from jepsen_lite.support.forks import STOP_SIGNALS, exits_within, fork

EXIT_SECONDS: Final = 15.0
"""How long a sandbox may take to clean up before it is killed."""

_LOG_BYTES: Final = 8192
_PR_SET_PDEATHSIG: Final = 1
_PR_SET_CHILD_SUBREAPER: Final = 36

_R = TypeVar("_R")
_T = TypeVar("_T")

_cleanups: list[Callable[[], object]] = []
"""What a sandbox must still do if it is stopped."""


class Exit(NamedTuple):
    """How a program ended."""

    status: int | None
    """The exit status, the negated number of a signal, or None after a timeout."""
    log: str
    """The end of what it printed."""


class Sandbox(Generic[_R, _T]):
    """A new process, in which *function* handles one request at a time.

    The function gets the mounts of a new namespace, or None if the machine allows none. With
    *needs_mounts*, `result` raises FaultUnavailable on such a machine.
    """

    def __init__(
        self, function: Callable[[Mounts | None, _R], _T], *, needs_mounts: bool = False
    ) -> None:
        self._has_mounts = needs_mounts or why_no_mounts() is None
        self._ours, self._theirs = multiprocessing.Pipe()
        parent = os.getpid()
        self._process = _fork(lambda: self._main(function, parent))
        self._theirs.close()

    def submit(self, request: _R) -> None:
        """Start a call of the function, under a new boot ID if there is a namespace."""
        # `result` reports a lost connection. `send` would first copy all files into one buffer.
        with suppress(ConnectionError), os.fdopen(self._ours.fileno(), "wb", closefd=False) as pipe:
            pickle.dump(request, pipe)

    def result(self) -> _T:
        """Wait for the function, and return its value or raise its exception."""
        try:
            value: _T | Exception = self._ours.recv()
        except (EOFError, ConnectionError):
            raise FaultUnavailable("a process of the crash test was killed") from None
        if isinstance(value, Exception):
            raise value
        return value

    def close(self) -> None:
        """Stop the function, and every process that it has started."""
        self._process.terminate()
        # Python misses a signal that comes just before a read. Closing our end would not wake the
        # sandbox, because later ones have inherited it.
        with self._ours, socket.socket(fileno=os.dup(self._ours.fileno())) as ours:
            ours.shutdown(socket.SHUT_RDWR)
        if not exits_within(self._process, EXIT_SECONDS):
            assert self._process.pid is not None
            kill_tree(self._process.pid)
        self._process.join()

    def _main(self, function: Callable[[Mounts | None, _R], _T], parent: int) -> NoReturn:
        gc.freeze()  # A collection would copy all of the parent's memory.
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGTERM, _abandon)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])
        os.setsid()  # Ctrl-C must not reach a check, which would then seem to have failed.
        call_libc("prctl", _PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
        call_libc("prctl", _PR_SET_PDEATHSIG, signal.SIGTERM.value, 0, 0, 0)
        if os.getppid() != parent:
            _abandon()
        self._ours.close()
        os.register_at_fork(after_in_child=self._theirs.close)
        try:
            requests = os.fdopen(self._theirs.fileno(), "rb", closefd=False)
            request = pickle.load(requests)  # noqa: S301  # our parent wrote it
            mounts = Mounts(None, in_place=True) if self._has_mounts else None
            while True:
                if mounts:
                    new_boot_id()
                self._theirs.send(function(mounts, request))
                del request  # Otherwise the files of two states would be in memory.
                request = pickle.load(requests)  # noqa: S301
        except CommandRefused as error:
            self._theirs.send(
                FaultUnavailable(f"a crash test does not work on this machine: {error}")
            )
        except Exception as error:  # noqa: BLE001  # the parent raises it
            self._theirs.send(error)
        finally:
            _abandon()


class Program:
    """Starts *action* in *directory*, from within a sandbox.

    Its standard output goes to the descriptor *stdout*, or else to the log. The new process first
    calls *prepare*.
    """

    def __init__(
        self,
        action: Action,
        directory: Path,
        stdin: bytes,
        stdout: int | None = None,
        prepare: Callable[[], object] = lambda: None,
    ) -> None:
        self.poller = select.epoll()
        self.readers: dict[int, Callable[[], object]] = {}
        self._log = bytearray()
        self._status: int | None = None
        self._has_children = True
        self._exits, wakeup = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self._log_pipe, log = os.pipe()
        os.set_blocking(self._log_pipe, False)
        self._pipes = self._exits, wakeup, self._log_pipe, log

        def main() -> None:
            _redirect(stdin, stdout or log, log)
            prepare()
            _perform(flushing(action) if stdout else action, directory)

        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        self._process = _fork(main)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        signal.set_wakeup_fd(wakeup, warn_on_full_buffer=False)
        self.watch(self._exits, self._reap)
        self.watch(self._log_pipe, self._read_log)
        self._reap()

    def watch(self, descriptor: int, reader: Callable[[], object]) -> None:
        """While waiting, call *reader* whenever *descriptor* is readable."""
        self.readers[descriptor] = reader
        self.poller.register(descriptor, select.EPOLLIN)

    def wait(self, seconds: float) -> Exit:
        """Wait for the program's first process."""
        self._serve(lambda: self._status is None, seconds)
        self._read_log()
        return Exit(self._status, self._log.decode(errors="replace"))

    def wait_for_all(self, seconds: float) -> bool:
        """Wait for the processes that the program left behind. Return whether all have exited."""
        self._serve(lambda: self._has_children, seconds)
        return not self._has_children

    def close(self) -> None:
        """Kill what is left of the program. It must not be waiting for a disk that we serve."""
        signal.set_wakeup_fd(-1)
        self._process.kill()
        self._process.join()
        self._process.close()
        _kill_descendants()
        self.poller.close()
        for pipe in self._pipes:
            os.close(pipe)

    def _serve(self, is_waiting: Callable[[], bool], seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while is_waiting() and (left := deadline - time.monotonic()) > 0:
            for descriptor, _ in self.poller.poll(min(left, 60)):
                self.readers[descriptor]()

    def _read_log(self) -> None:
        self._log += read_available(self._log_pipe)
        del self._log[:-_LOG_BYTES]

    def _reap(self) -> None:
        read_available(self._exits)
        try:
            while exited := os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                if exited.si_pid == self._process.pid and self._status is None:
                    self._status = self._process.exitcode
                else:
                    os.waitpid(exited.si_pid, 0)
        except ChildProcessError:
            self._has_children = False


@cache
def why_no_mounts() -> str | None:
    """Return why a sandbox cannot have a mount namespace on this machine, or None."""

    def mount(mounts: Mounts | None, _: None) -> None:
        assert mounts is not None
        mounts.mount_empty(Path("/dev"))  # Any directory would do, because the mount is private.

    with closing(Sandbox(mount, needs_mounts=True)) as sandbox:
        sandbox.submit(None)
        try:
            sandbox.result()
        except FaultUnavailable as error:
            return str(error)
    return None


@contextmanager
def cleaning_up(cleanup: Callable[[], object]) -> Iterator[None]:
    """After the block, or if this sandbox is stopped, kill its descendants and call *cleanup*."""
    _cleanups.append(cleanup)
    try:
        yield
    finally:
        _kill_descendants()
        cleanup()
        _cleanups.remove(cleanup)


def read_available(pipe: int) -> bytes:
    """Return what a non-blocking *pipe* holds, up to its default capacity."""
    try:
        return os.read(pipe, 1 << 16)
    except BlockingIOError:
        return b""


def _fork(main: Callable[[], object]) -> multiprocessing.process.BaseProcess:
    """Start a process that does not inherit our `_cleanups`."""

    def start() -> None:
        _cleanups.clear()
        main()

    return fork(start)


def _redirect(stdin: bytes, stdout: int, stderr: int) -> None:
    """Give this process its own standard streams, process group and signal handlers."""
    os.setpgid(0, 0)  # A shell's `kill 0` must not reach the sandbox.
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)
    # Some builds of Python, such as conda's, lack `os.memfd_create`.
    with os.fdopen(call_libc("memfd_create", b"stdin", 0), "w+b") as file:
        file.write(stdin)
        file.seek(0)
        for number, descriptor in enumerate((file.fileno(), stdout, stderr)):
            os.dup2(descriptor, number)
    sys.stdin, sys.stdout, sys.stderr = (
        os.fdopen(number, mode, 1, "utf-8", "surrogateescape", closefd=False)
        for number, mode in enumerate("rww")
    )


def _perform(action: Action, directory: Path) -> None:
    os.environ.update(OLDPWD=str(Path.cwd()), PWD=str(directory))
    os.chdir(directory)
    if isinstance(action, str):
        for ignored_by_python in (signal.SIGPIPE, signal.SIGXFSZ):
            signal.signal(ignored_by_python, signal.SIG_DFL)
        os.execv("/bin/sh", ["sh", "-c", action])  # noqa: S606
    try:
        action()
    except SystemExit:
        raise
    except BaseException as error:  # noqa: BLE001  # pytest.fail does not raise an Exception
        *frames, last = traceback.format_exception(error)
        sys.exit("".join(frames) + last[: _LOG_BYTES // 4].rstrip())


def _abandon(*_: object) -> NoReturn:
    """Kill all descendants of this process, clean up, and exit."""
    signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
    signal.set_wakeup_fd(-1)
    # A process that waits for the disk cannot die until the connection is closed.
    # Directories stay open, because a lock on one keeps other tests out until we have cleaned up.
    close_all_but(0, 1, 2, *open_directories())
    _kill_descendants()
    for cleanup in _cleanups:
        with suppress(OSError):
            cleanup()
    os._exit(0)


def _kill_descendants() -> None:
    with suppress(ChildProcessError):
        while True:  # The children of a dead child become ours.
            if not os.waitpid(-1, os.WNOHANG)[0]:
                _kill_children()
                os.wait()


def _kill_children() -> None:
    for pid in filter(str.isdigit, os.listdir("/proc")):  # noqa: PTH208  # only names are needed
        with suppress(OSError):
            os.waitid(os.P_PID, int(pid), os.WEXITED | os.WNOHANG | os.WNOWAIT)  # only for a child
            os.kill(int(pid), signal.SIGKILL)
