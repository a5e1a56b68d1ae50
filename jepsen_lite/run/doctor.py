"""Find out what this machine allows, by trying each kind of fault on two tiny nodes."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Final

from jepsen_lite.machine.networks import NetworkUnavailable, NodeNetwork, open_network
from jepsen_lite.machine.proxy.links import CLIENTS, Link, LinkReport
from jepsen_lite.machine.proxy.proxy import ProxyFailed
from jepsen_lite.run.launch import load_target

TRIAL_SECONDS: Final = 20.0

_NODE: Final = """
import socket, sys
host, port, peer_host, peer_port = sys.argv[1:]
listener = socket.create_server((host, int(port)))
print(flush=True)
peer = None
for line in sys.stdin:
    peer = peer or socket.create_connection((peer_host, int(peer_port)))
    peer.sendall(b"x")
"""
"""A node that listens, prints a line, and then sends a byte to its peer for each line of input."""

_NOT_IDENTIFIED: Final = (
    "a node's connection counted as a client's. The proxy must be able to read /proc/PID/fd of "
    "the nodes, so /proc must belong to this PID namespace and must not hide your own processes."
)


def try_signals() -> str | None:
    """Pause and kill a process group. Return why that failed, or None if it worked."""
    command = [sys.executable, "-I", "-S", "-c", "input()"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True) as process:
        try:
            os.killpg(process.pid, signal.SIGSTOP)
            _, status = os.waitpid(process.pid, os.WUNTRACED)
            os.killpg(process.pid, signal.SIGKILL)
        except OSError as error:
            return f"cannot send a signal to a child process ({error.strerror})."
    return None if os.WIFSTOPPED(status) else "SIGSTOP did not pause a child process."


async def try_network(kind: str) -> str | None:
    """Delay and cut a link in a network of this *kind*. Return why that failed, or None."""
    with tempfile.TemporaryDirectory() as folder:
        try:
            async with open_network(kind, ("n1", "n2"), ("peer",), Path(folder)) as network:
                if network.cannot_cut is not None:
                    return f"{network.cannot_cut}."
                async with asyncio.timeout(TRIAL_SECONDS):
                    return await _try_faults(network)
        except TimeoutError:
            return f"two nodes exchanged no data within {TRIAL_SECONDS:g} s."
        except NetworkUnavailable as error:
            return str(error.__cause__ or error)
        except (ProxyFailed, OSError) as error:
            return str(error)


def try_target(name: str) -> tuple[bool, str]:
    """Return whether the target *name* is installed, and its version or how to install it."""
    try:
        return True, load_target(name, {})[1].version() or "installed"
    except Exception as error:  # noqa: BLE001  # one broken target must not hide the others
        return False, " ".join(str(error).split()) or type(error).__name__


async def _try_faults(network: NodeNetwork) -> str | None:
    link = Link("n1", "n2")

    async def is_counted(counter: Callable[[LinkReport], int]) -> bool:
        """Wait for a byte from n1. Return False if the network mistakes n1 for a client."""
        while not counter((report := await network.report()).of(link)):
            if report.of(Link(CLIENTS, "n2")).connections:
                return False
            await asyncio.sleep(0.01)
        return True

    async with _node(network, "n2", "n1"), _node(network, "n1", "n2") as n1:
        await network.delay({link: 0.001})
        n1.write(b"\n")
        if not await is_counted(lambda report: report.bytes_delayed and report.bytes_passed):
            return _NOT_IDENTIFIED
        await network.cut([link])
        n1.write(b"\n")
        await is_counted(lambda report: report.bytes_held)
        _, client = await asyncio.open_connection(network.host("n2"), network.public("n2")["peer"])
        client.close()
    return None


@asynccontextmanager
async def _node(network: NodeNetwork, name: str, peer: str) -> AsyncIterator[asyncio.StreamWriter]:
    """Run a node until the block exits, and yield its input. Raise OSError if it does not start."""
    own = network.host(name), str(network.listen(name)["peer"])
    other = network.host(peer), str(network.public(peer)["peer"])
    process = await asyncio.create_subprocess_exec(
        *network.wrap(name, [sys.executable, "-I", "-S", "-c", _NODE, *own, *other]),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        start_new_session=True,
    )
    assert process.stdin is not None
    assert process.stdout is not None
    try:
        if (line := await process.stdout.readline()) != b"\n":
            output = (line + await process.stdout.read()).decode(errors="replace")
            await process.wait()
            raise OSError(f"a node did not start: {output.strip()}")
        await network.started(name, [process.pid])
        yield process.stdin
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        process.stdin.close()
        await process.wait()
