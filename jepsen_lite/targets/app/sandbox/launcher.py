"""The command of an application's node. It starts one shell command, and ends as that does."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import socket
import sys
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path
from typing import Final, NoReturn

from jepsen_lite.machine.namespaces.privileges import (
    CLONE_NEWNET,
    CLONE_NEWNS,
    call_libc,
    create_user_namespace,
)
from jepsen_lite.machine.proxy.server import CommandRefused
from jepsen_lite.masking import mask_values
from jepsen_lite.targets.app.sandbox import relay, view
from jepsen_lite.targets.app.sandbox.launch import PID_NOTE, RELEASE, VARIABLE, Launch, call_note

_CLONE_NEWIPC: Final = 0x0800_0000
_PR_CAPBSET_DROP, _PR_SET_NO_NEW_PRIVS = 24, 38
_LAST_WORDS_SECONDS: Final = 0.2
"""How long to wait for more output after the command's exit. Its children may still be writing."""


def main() -> NoReturn:
    """Run the process whose name and shell command are in `sys.argv`."""
    name = sys.argv[1]
    launch = Launch(**json.loads(os.environ.pop(VARIABLE)))
    supplier, requests = socket.socketpair()
    output, log = os.pipe()
    started, start = os.pipe()
    if not (child := os.fork()):
        supplier.close()
        os.close(start)
        _become_application(launch, requests, log, started)
    with suppress(OSError):  # A fault may have filled the disk.
        Path(PID_NOTE).write_text(str(child), "ascii")
    requests.close()
    os.close(log)
    code = asyncio.run(_attend(launch, child, supplier, output, start, notes_calls=name != RELEASE))
    if code > 0:
        sys.stdout.write(f"{name} has failed with code {code}\n")
    if code < 0:
        with suppress(OSError):  # SIGKILL has no other action
            signal.signal(-code, signal.SIG_DFL)
        os.kill(os.getpid(), -code)
    sys.exit(code)


def _become_application(
    launch: Launch, requests: socket.socket, log: int, started: int
) -> NoReturn:
    try:
        if launch.is_isolated:
            _isolate(launch)
            if not os.fork():
                os.close(log)
                relay.supply_sockets(requests)
                os._exit(0)
        else:
            os.chdir(launch.copy)
        if not os.read(started, 1):
            os._exit(1)
        for stream in (1, 2):
            os.dup2(log, stream)
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it
        variables = os.environ | launch.variables | {"PWD": str(Path.cwd())}
        os.execve("/bin/sh", ["sh", "-c", sys.argv[2]], variables)  # noqa: S606
    except (OSError, CommandRefused) as error:
        os.write(2, os.fsencode(f"cannot isolate the application: {error}\n"))
    finally:
        os._exit(1)


def _isolate(launch: Launch) -> None:
    stage = Path("stage").absolute()
    stage.mkdir(exist_ok=True)
    create_user_namespace()
    call_libc("unshare", CLONE_NEWNET | CLONE_NEWNS | _CLONE_NEWIPC)
    relay.raise_loopback()
    installed = list(map(Path, launch.installed))
    view.enter(stage, Path(launch.folder), Path(launch.copy), Path(launch.temporary), installed)
    # Without this, an application that root starts could undo the mounts.
    call_libc("prctl", _PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    with suppress(OSError):  # There is no further capability.
        for capability in count():
            call_libc("prctl", _PR_CAPBSET_DROP, capability, 0, 0, 0)


async def _attend(
    launch: Launch,
    child: int,
    supplier: socket.socket,
    output: int,
    start: int,
    *,
    notes_calls: bool,
) -> int:
    """Relay the connections and the output of *child*, and return its exit code."""

    def call_service(role: str) -> socket.socket:
        if notes_calls:
            Path(call_note(role)).touch()
        return socket.socket()

    loop, inside = asyncio.get_running_loop(), partial(relay.inner_socket, supplier)
    loop.add_signal_handler(signal.SIGTERM, os.kill, child, signal.SIGTERM)
    servers = []
    with suppress(ConnectionError):  # The child could not isolate itself, and has said why.
        if launch.is_isolated:
            for role, port in launch.services.items():
                servers.append(await relay.forward(inside(), port, partial(call_service, role)))
            servers.append(await relay.forward(socket.socket(), launch.port, inside))
        os.write(start, b".")
    copying = asyncio.create_task(_copy_output(output, launch.secrets))
    _, status = await asyncio.to_thread(os.waitpid, child, 0)
    await asyncio.wait([copying], timeout=_LAST_WORDS_SECONDS)
    return os.waitstatus_to_exitcode(status)


async def _copy_output(output: int, secrets: list[str]) -> None:
    reader, unfinished = asyncio.StreamReader(), b""
    protocol = asyncio.StreamReaderProtocol(reader)
    await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, os.fdopen(output, "rb"))
    while True:
        data = await reader.read(1 << 16)
        # A secret must not be cut in two, so only whole lines are written.
        lines, newline, unfinished = (unfinished + (data or b"\n" * bool(unfinished))).rpartition(
            b"\n"
        )
        sys.stdout.buffer.write(os.fsencode(mask_values(os.fsdecode(lines + newline), secrets)))
        sys.stdout.flush()
        if not data:
            return
