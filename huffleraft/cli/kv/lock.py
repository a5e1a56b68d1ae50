"""`kv lock`: run a command while holding a lock, and stop the command if the lock is lost.

The command runs in its own process group, so that its child processes can be stopped along with it.
When `kv lock` has to stop the command, it waits for all of these processes to exit before it
releases the lock.
"""

from __future__ import annotations

import math
import os
import signal
import subprocess
import sys
import time
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from queue import Empty, SimpleQueue
from typing import Final, Self

import click

from huffleraft.cli.common.exits import fail
from huffleraft.cli.kv import lock_processes
from huffleraft.cli.kv.lock_processes import GRACE_SECONDS, ProcessTree
from huffleraft.cli.kv.requests import client_for
from huffleraft.client import SyncLock
from huffleraft.client.locking.locks import seconds_left
from huffleraft.errors import LockLost, TransactionRefused

_STOP_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT)
_FORWARDED_SIGNALS: Final = (signal.SIGUSR1, signal.SIGUSR2)
_SUSPEND_SIGNALS: Final = (signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU)

_POLL_SECONDS: Final = 0.05

_GRACE_SHARE: Final = 0.2
"""The fraction of the lock's TTL that is reserved for stopping the command.

If renewals fail, `kv lock` stops the command when only this fraction of the TTL is left. The
reserved time is at most `GRACE_SECONDS`.
"""


def run_with_lock(
    endpoints: str, timeout: float, key: str, command: list[str], ttl: int, wait: float | None
) -> None:
    """Run *command* while holding the lock *key*, and exit with the command's exit code."""
    signals = _Signals()
    with client_for(endpoints, timeout) as client, _handling(_STOP_SIGNALS, signals.interrupt):
        try:
            with client.lock(key, ttl=ttl, value=b"%d" % os.getpid(), timeout=wait) as held:
                signals.defer()
                code = _run(command, held, min(GRACE_SECONDS, ttl * _GRACE_SHARE), signals)
        except TimeoutError as error:
            fail(1, str(error))
        except TransactionRefused as error:
            fail(3, str(error))
        except LockLost:
            code = None
        finally:
            signals.defer()
    if code is None:
        fail(4, f"the lock {key!r} was lost while the command ran; check what the command has done")
    sys.exit(code)


class _Interrupted(SystemExit):
    """Ends the wait for the lock. Unlike SystemExit, it supports weak references."""


class _Signals:
    """The signal handlers of `kv lock`.

    While `kv lock` is waiting for the lock, a signal interrupts the wait. Once it holds the lock,
    signals are queued for the loop that supervises the command.
    """

    def __init__(self) -> None:
        self._queue: SimpleQueue[int] = SimpleQueue()
        self._is_deferring = False
        self._exit: weakref.ref[_Interrupted] | None = None

    def interrupt(self, signum: int) -> None:
        self.put(signum)
        # A second signal must not interrupt the cleanup, which withdraws our request for the lock.
        is_exiting = self._exit is not None and self._exit() is not None
        if not (self._is_deferring or is_exiting):
            raise self._start_exit(signum)

    def _start_exit(self, signum: int) -> _Interrupted:
        """Return the exception to raise, and set an alarm that raises another if it gets lost.

        A signal handler can run inside a finalizer or a C extension that discards exceptions.
        """
        error = _Interrupted(128 + signum)
        self._exit = weakref.ref(error)
        signal.signal(signal.SIGALRM, lambda *_: self.interrupt(signum))
        signal.setitimer(signal.ITIMER_REAL, _POLL_SECONDS, _POLL_SECONDS)
        return error

    def defer(self) -> None:
        self._is_deferring = True
        if self._exit is not None:
            signal.setitimer(signal.ITIMER_REAL, 0)

    def put(self, signum: int) -> None:
        self._queue.put(signum)

    def get(self, seconds: float) -> int | None:
        try:
            return self._queue.get(timeout=seconds)
        except Empty:
            return None


@contextmanager
def _handling(signums: tuple[int, ...], handle: Callable[[int], None]) -> Iterator[None]:
    """Install a signal handler within the block.

    A signal that is already ignored, such as SIGHUP under nohup, stays ignored.
    """
    previous = {
        signum: signal.signal(signum, lambda number, _: handle(number))
        for signum in signums
        if signum == signal.SIGCHLD or signal.getsignal(signum) != signal.SIG_IGN
    }
    try:
        yield
    finally:
        for signum, handler in previous.items():
            signal.signal(signum, handler)


def _run(arguments: list[str], held: SyncLock, grace: float, signals: _Signals) -> int | None:
    """Run the command and return the exit code, or None if the lock is lost or about to expire."""
    # Catch and discard suspend signals such as Ctrl-Z. A suspended process could not renew its
    # lock.
    caught = (signal.SIGCHLD, *_FORWARDED_SIGNALS, *_SUSPEND_SIGNALS)
    with _handling(caught, signals.put), _Watchdog(held) as watchdog:
        command = _Command(arguments, held, watchdog)
        stop_with: int | None = signal.SIGTERM
        try:
            while (code := command.poll()) is None:
                if not held.is_held or seconds_left(held) < grace:
                    return None
                signum = signals.get(_POLL_SECONDS)
                if signum in _STOP_SIGNALS:
                    stop_with = signum
                    return 128 + signum
                if signum in _FORWARDED_SIGNALS:
                    command.processes.send(signum)
            # A negative code means that a signal killed the command. Its child processes may still
            # be running, so the `finally` clause stops them.
            if code < 0:
                return 128 - code
            if held.is_held and code - 128 not in _STOP_SIGNALS:
                stop_with = None
            return code
        finally:
            if stop_with is not None:
                command.stop(stop_with)
            command.take_terminal_back()


class _Watchdog:
    """A helper process that stops the command if `kv lock` itself is killed or suspended."""

    def __init__(self, held: SyncLock) -> None:
        self._held = held
        self._expiry = -math.inf
        self._process = subprocess.Popen(
            [sys.executable, "-I", "-S", lock_processes.__file__],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            start_new_session=True,  # so that signals to our process group do not reach it
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        with self._process:
            self._process.kill()

    def update(self, pid: int) -> None:
        """Send the lock's expiry time and *pid* to the watchdog, if the expiry time has changed."""
        assert self._process.stdin is not None
        expiry = time.monotonic() + seconds_left(self._held)
        if expiry > self._expiry + _POLL_SECONDS:
            self._expiry = expiry
            # A broken pipe means that the watchdog has already stopped the command, or was killed.
            with suppress(BrokenPipeError):
                os.write(self._process.stdin.fileno(), b"%d %f\n" % (pid, expiry))


class _Command:
    """The user's command, which runs while the lock is held.

    The command becomes the terminal's foreground job only when it tries to use the terminal. Until
    then, the job that started `kv lock` stays in the foreground. Ctrl-C therefore still reaches a
    script that called `kv lock`, and a pager in the same pipeline can still read the keyboard.
    """

    def __init__(self, arguments: list[str], held: SyncLock, watchdog: _Watchdog) -> None:
        self._held = held
        self._watchdog = watchdog
        self._wants_terminal = False
        try:
            self._process = subprocess.Popen(
                arguments,
                env={**os.environ, "HUFFLERAFT_LOCK_NUMBER": str(held.number)},
                process_group=0,
                # Let the command inherit the file descriptors that the shell passed to us. It still
                # does not inherit those that Python opened.
                close_fds=False,
                # Tell the watchdog the command's pid before the command runs. This is safe after a
                # fork, because `update` acquires no threading lock.
                preexec_fn=lambda: watchdog.update(os.getpid()),  # noqa: PLW1509
            )
        except OSError as error:
            raise click.BadParameter(f"{arguments[0]} cannot be run: {error.strerror}") from None
        self.processes = ProcessTree(self._process.pid)

    def poll(self) -> int | None:
        """Return the command's exit code, or None if the command is still running.

        If job control has suspended the command, try to move the command to the terminal's
        foreground. If that succeeds, resume the command.
        """
        if self._process.returncode is not None:
            return self._process.returncode
        self._watchdog.update(self._process.pid)
        pid, status = os.waitpid(self._process.pid, os.WNOHANG | os.WUNTRACED)
        if pid and not os.WIFSTOPPED(status):
            self._process.returncode = os.waitstatus_to_exitcode(status)
            return self._process.returncode
        if pid and os.WSTOPSIG(status) in _SUSPEND_SIGNALS:
            self._wants_terminal = True
        if self._wants_terminal and _move_terminal(os.getpgrp(), self._process.pid):
            self._wants_terminal = False
            self.processes.send(signal.SIGCONT)
        return None

    def stop(self, signum: int) -> None:
        """Stop the command's processes. If the lock expires before they exit, send SIGKILL."""

        def is_out_of_time() -> bool:
            self.poll()
            self._watchdog.update(self._process.pid)
            return seconds_left(self._held) <= 0

        self.processes.stop(signum, is_out_of_time)
        self.poll()

    def take_terminal_back(self) -> None:
        """If the command is the foreground job, move `kv lock` back to the foreground."""
        _move_terminal(self._process.pid, os.getpgrp())


def _move_terminal(source: int, target: int) -> bool:
    """Move the terminal's foreground from the process group *source* to the group *target*.

    Change nothing unless *source* is in the foreground. Return whether *target* is now in the
    foreground.
    """
    blocked = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTTOU})
    try:
        with open("/dev/tty", "rb", buffering=0) as terminal:  # noqa: PTH123
            if os.tcgetpgrp(terminal.fileno()) == source:
                os.tcsetpgrp(terminal.fileno(), target)
            return os.tcgetpgrp(terminal.fileno()) == target
    except OSError:  # there is no terminal, or it has hung up
        return False
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, blocked)
