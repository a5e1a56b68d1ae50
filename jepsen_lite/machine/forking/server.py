"""The fork server. Its arguments are the module to run, and the modules to import beforehand.

Its standard input is a socket. Each message is a `Request`, with three descriptors: the program's
standard output, its standard error, and a pipe that gets its process ID and later its exit code.
The server never runs the program itself, so a new process inherits nothing from an earlier one.
"""

from __future__ import annotations

import gc
import os
import runpy
import signal
import socket
import sys
from contextlib import suppress
from importlib import import_module
from typing import Final

import msgspec

from jepsen_lite.machine.cluster.family import set_tag
from jepsen_lite.machine.disks.values import Entrance
from jepsen_lite.machine.forking.entrance import enter

READY: Final = b"ready\n"

_REQUEST_BYTES_MAX: Final = 1 << 17


class Request(msgspec.Struct, frozen=True):
    """Run the program with *arguments*, in the family that has *tag*, and on *disk*."""

    arguments: tuple[bytes, ...]
    tag: int | None
    disk: Entrance | None


def main() -> None:
    """Serve requests until the socket is closed, and then wait for the programs to exit."""
    program, *imports = sys.argv[1:]
    gc.disable()
    for name in imports:
        with suppress(ModuleNotFoundError):  # The program will report it, unless it is optional.
            import_module(name)
    gc.freeze()
    gc.enable()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # The kernel then reaps our children.
    os.write(1, READY)
    with socket.socket(fileno=os.dup(0)) as harness:
        while True:
            message, descriptors, _, _ = socket.recv_fds(harness, _REQUEST_BYTES_MAX, 3)
            if not message:
                with suppress(ChildProcessError):
                    os.wait()
                os._exit(0)
            if os.fork() == 0:
                break
            for descriptor in descriptors:
                os.close(descriptor)
    _run(program, msgspec.json.decode(message, type=Request), *descriptors)


def _run(program: str, request: Request, stdout: int, stderr: int, status: int) -> None:
    """Run *program* in a child, and report its exit code, which only its parent can learn."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    for number, descriptor in enumerate((os.open(os.devnull, os.O_RDONLY), stdout, stderr)):
        os.dup2(descriptor, number)
        os.close(descriptor)
    if child := os.fork():
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        with suppress(BrokenPipeError):
            os.write(status, b"%d\n" % code)
        os._exit(0)
    os.setsid()
    if request.tag is not None:
        set_tag(request.tag)
    os.write(status, b"pid %d\n" % os.getpid())
    os.close(status)
    if request.disk is not None:
        enter(request.disk)
    sys.argv[1:] = map(os.fsdecode, request.arguments)
    runpy.run_module(program, run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    main()
