"""Commands of ours in processes that are forked from one that has imported everything.

What a node imports takes a second of computing, and the tests start hundreds of processes.  Here
`python -m tests.support.fork_server` imports it once for each process of tests, and forks for each
command.  That has arguments, environment, streams, session and process id of its own; its end is an
interpreter's.  How `python -m huffleraft` starts is seen where tests type that themselves.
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

_ASKING = threading.Lock()


class Forked:
    """`huffleraft ARGS...` on the descriptors *streams*; to be used as `subprocess.Popen` is."""

    def __init__(self, args: Sequence[str], env: Mapping[str, str], streams: Sequence[int]) -> None:
        self.returncode: int | None = None
        self._told, telling = Pipe(duplex=False)
        with _ASKING, telling:
            server = _server()
            server.send((list(args), dict(env)))
            for descriptor in (telling.fileno(), *streams):
                send_handle(server, descriptor, None)
        self.pid: int = self._told.recv()

    def poll(self) -> int | None:
        """Its exit status, if it has ended."""
        if self.returncode is None and self._told.poll():
            self.returncode = self._told.recv()
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        """Its exit status, minus the signal's number if one ended it.  Raises TimeoutExpired."""
        if self.returncode is None and not self._told.poll(timeout):
            raise subprocess.TimeoutExpired("huffleraft", timeout or 0)
        code = self.poll()
        assert code is not None
        return code

    def send_signal(self, signum: int) -> None:
        """Send a signal, unless it has ended."""
        if self.poll() is None:
            os.kill(self.pid, signum)

    def kill(self) -> None:
        """End it without a word."""
        self.send_signal(signal.SIGKILL)


@cache
def _server() -> Connection:
    """The way to the process that forks, which lives as long as this one."""
    here, there = Pipe()
    command = [sys.executable, "-m", "tests.support.fork_server", str(there.fileno())]
    env = {**os.environ, "PYTHONUNBUFFERED": "1"}
    process = subprocess.Popen(command, pass_fds=[there.fileno()], env=env, start_new_session=True)
    there.close()
    atexit.register(process.wait)
    atexit.register(here.close)  # is called first, and ends it
    return here


def _next_command(asked: Connection) -> list[str]:
    """Return once for each command that is asked for, each time in a process of its own."""
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # nobody waits for those that tell of an end
    while True:
        try:
            args, env = asked.recv()
        except EOFError:  # the tests are over
            os._exit(0)
        telling, *streams = [recv_handle(asked) for _ in range(4)]
        if os.fork() == 0:
            asked.close()
            if _is_command(Connection(telling)):
                for number, descriptor in enumerate(streams):
                    os.dup2(descriptor, number)
                    os.close(descriptor)
                os.environ.clear()
                os.environ.update(env)
                return list(args)
        for descriptor in (telling, *streams):
            os.close(descriptor)


def _is_command(telling: Connection) -> bool:
    """Fork again: the new process is the command, and this one tells its id and how it ends."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    pid = os.fork()
    if pid == 0:
        telling.close()
        os.setsid()
        return True
    telling.send(pid)
    _, status = os.waitpid(pid, 0)
    telling.send(os.waitstatus_to_exitcode(status))
    os._exit(0)


if __name__ == "__main__":
    import huffleraft.cli.cluster.members
    import huffleraft.cli.kv.requests
    import huffleraft.raftstore  # noqa: F401

    gc.freeze()  # a page that nobody writes to is shared
    main(_next_command(Connection(int(sys.argv[1]))))
