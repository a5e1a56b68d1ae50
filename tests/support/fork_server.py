"""Runs huffleraft commands in processes forked from one that has already imported everything.

A node's imports take a second of CPU time, and the tests start hundreds of processes. So each test
process starts `python -m tests.support.fork_server` once, which then forks for each command. A
command has its own arguments, environment, streams, session and process id, and exits like any
interpreter. Tests of the startup of `python -m huffleraft` run that command themselves.
"""

from __future__ import annotations

import atexit
import gc
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from functools import cache
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from multiprocessing.reduction import recv_handle, send_handle

from huffleraft.cli import main

_REQUEST_LOCK = threading.Lock()


class Forked:
    """Runs `huffleraft ARGS...` on the descriptors *streams*, with the interface of `Popen`."""

    def __init__(self, args: Sequence[str], env: Mapping[str, str], streams: Sequence[int]) -> None:
        self.returncode: int | None = None
        self._status, status_pipe = Pipe(duplex=False)
        with _REQUEST_LOCK, status_pipe:
            server = _server()
            server.send((list(args), dict(env)))
            for descriptor in (status_pipe.fileno(), *streams):
                send_handle(server, descriptor, None)
        self.pid: int = self._status.recv()

    def poll(self) -> int | None:
        """Return the exit status, or None if the process is still running."""
        if self.returncode is None and self._status.poll():
            self.returncode = self._status.recv()
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        """Return the exit status, or minus the number of a fatal signal. Raises TimeoutExpired."""
        if self.returncode is None and not self._status.poll(timeout):
            raise subprocess.TimeoutExpired("huffleraft", timeout or 0)
        code = self.poll()
        assert code is not None
        return code

    def send_signal(self, signum: int) -> None:
        """Send a signal, unless the process has exited."""
        if self.poll() is None:
            os.kill(self.pid, signum)

    def kill(self) -> None:
        """Send SIGKILL."""
        self.send_signal(signal.SIGKILL)


@cache
def _server() -> Connection:
    """Start the fork server, which lives as long as this process, and return its connection."""
    here, there = Pipe()
    command = [sys.executable, "-m", "tests.support.fork_server", str(there.fileno())]
    env = {**os.environ, "PYTHONUNBUFFERED": "1"}
    process = subprocess.Popen(command, pass_fds=[there.fileno()], env=env, start_new_session=True)
    there.close()
    atexit.register(process.wait)
    atexit.register(here.close)  # runs first, and makes the server exit
    return here


def _next_command(requests: Connection) -> list[str]:
    """Wait for requests, and return each one's arguments in a newly forked process."""
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # reap the status reporters automatically
    while True:
        try:
            args, env = requests.recv()
        except EOFError:  # the test process has exited
            os._exit(0)
        status_pipe, *streams = [recv_handle(requests) for _ in range(4)]
        if os.fork() == 0:
            requests.close()
            if _fork_command(Connection(status_pipe)):
                for number, descriptor in enumerate(streams):
                    os.dup2(descriptor, number)
                    os.close(descriptor)
                os.environ.clear()
                os.environ.update(env)
                return list(args)
        for descriptor in (status_pipe, *streams):
            os.close(descriptor)


def _fork_command(status_pipe: Connection) -> bool:
    """Fork again, and return True in the child. The parent reports its pid and exit status."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    pid = os.fork()
    if pid == 0:
        status_pipe.close()
        os.setsid()
        return True
    status_pipe.send(pid)
    _, status = os.waitpid(pid, 0)
    status_pipe.send(os.waitstatus_to_exitcode(status))
    os._exit(0)


if __name__ == "__main__":
    import huffleraft.cli.cluster.members
    import huffleraft.cli.kv.requests
    import huffleraft.raftstore  # noqa: F401

    gc.freeze()  # keeps memory pages shared with the forks
    main(_next_command(Connection(int(sys.argv[1]))))
