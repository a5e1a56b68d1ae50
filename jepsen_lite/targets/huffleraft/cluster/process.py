"""Start the process of one huffleraft node, wait for its `ready` line, and interpret its exit."""

from __future__ import annotations

import asyncio
import re
import shutil
import signal
from collections.abc import Awaitable, Callable, Coroutine
from pathlib import Path
from typing import Any, Final, Self

from jepsen_lite.machine.cluster.process import BaseProcess, NodeNotStarted, State
from jepsen_lite.machine.cluster.process_events import Phase, ProcessEvent, UnexpectedEnd
from jepsen_lite.machine.cluster.process_state import birth_of
from jepsen_lite.machine.forking.client import ForkedProcess
from jepsen_lite.nemeses.faults.members import LEFT
from jepsen_lite.nemeses.faults.raft import DISK_FAILED
from jepsen_lite.support.environment import environment_with, without
from jepsen_lite.targets.huffleraft.clients.connection import Connections
from jepsen_lite.targets.huffleraft.clients.http_api import HttpRequest, HttpResponse

_READY = re.compile(r"ready id=(?P<id>\S+) listen=(?P<address>\S+:\d{1,5}) .*\bboot=(?P<boot>\d+)")

DISK_REFUSALS: Final = frozenset({11, 14, 18, DISK_FAILED})
"""The exit codes for a disk that is corrupt, unwritable, full or failing."""

FOUND_NOBODY: Final = 21
"""The exit code of a joining node that could not reach any member. Restart such a node."""

STOP_SECONDS: Final = 30.0
"""How long to wait for a node to exit after SIGTERM.

A node should stop within 5 s, but may take longer on a busy host.
"""


class NodeProcess(BaseProcess):
    """Controls the operating system process of *node*, across restarts.

    *tell* is called with every `ProcessEvent`. *lost* is called when the node exits unexpectedly or
    fails to shut down cleanly.
    """

    def __init__(
        self,
        node: str,
        command: Callable[[Path], tuple[str, ...]],
        folder: Path,
        *,
        now: Callable[[], int],
        tell: Callable[[ProcessEvent], None],
        lost: Callable[[UnexpectedEnd], None],
    ) -> None:
        super().__init__(node, folder, now=now, tell=tell, lost=lost)
        self.pid = 0
        self.boot = 0
        self.port = 0
        self.address = ""
        """The host:port on which the node really listens, behind the proxy."""
        self.may_leave = False
        """Whether the node's removal was requested. If so, the exit code `LEFT` is expected."""
        self.disk_is_broken = False
        """Whether a disk failure was injected. If so, the exit code `DISK_FAILED` is expected."""
        self.command = command
        """A function that returns the node's command line for a given data directory."""
        self.fork: Callable[..., Awaitable[ForkedProcess]] | None = None
        """`ForkServers.spawn` with the node's disk, or None to execute the command."""
        self._ready: asyncio.Future[None] | None = None

    @property
    def is_running(self) -> bool:
        """Whether the node is up and has printed its `ready` line."""
        return self.state is State.UP and bool(self.port)

    @property
    def has_left(self) -> bool:
        """Whether the node exited because it was removed from the cluster."""
        return self.state is State.DOWN and self.may_leave and self.returncode == LEFT

    @property
    def is_still_to_come(self) -> bool:
        """Whether the node is down and has not finished starting or joining the cluster.

        Either it exited with `FOUND_NOBODY`, or it has never printed its `ready` line.
        """
        return self.state is State.DOWN and (self.returncode == FOUND_NOBODY or not self.boot)

    @property
    def has_data(self) -> bool:
        """Whether the node has created its files."""
        return self.data_dir.exists() and any(self.data_dir.iterdir())

    def copied(self, folder: Path, tell: Callable[[ProcessEvent], None]) -> Self:
        """Copy this node's data to *folder*, and return a clone of the node that uses the copy.

        This node must be down. The clone is not started.
        """
        copy = type(self)(
            self.node, self.command, folder, now=self._now, tell=tell, lost=lambda _end: None
        )
        self._copy_data(copy)
        return copy

    def _copy_data(self, copy: Self) -> None:
        shutil.copytree(self.data_dir, copy.data_dir)

    async def start(self, within: float) -> None:
        """Start the process and wait up to *within* seconds until it is listening.

        If the process exits or the wait times out, make sure that the process is dead and raise
        `NodeNotStarted`.
        """
        assert self.state is State.DOWN, f"{self.node} is already running"
        self._exit_requested = False
        ready = self._ready = asyncio.get_running_loop().create_future()
        self._watch = asyncio.create_task(await self._launch(ready))
        try:
            async with asyncio.timeout(within):
                await asyncio.shield(ready)
        except TimeoutError:
            await self.kill()
            raise NodeNotStarted(
                self.node, f"was not ready after {within:g} s", self.last_lines()
            ) from None
        except asyncio.CancelledError:
            self.signal_kill()
            raise

    async def _launch(self, ready: asyncio.Future[None]) -> Coroutine[Any, Any, None]:
        """Spawn the process, and return a coroutine that monitors it.

        The coroutine resolves the future *ready* when the node prints its `ready` line.
        """
        command = self.command(self.data_dir)
        process: asyncio.subprocess.Process | ForkedProcess
        with self.log.open("ab") as log:
            if self.fork is not None:
                process = await self.fork(command[command.index("serve") :], self._family, log)
            else:
                process = await self._family.spawn(
                    command,
                    stdin=asyncio.subprocess.DEVNULL,
                    stdout=asyncio.subprocess.PIPE,
                    stderr=log,
                    env=environment_with(without("HUFFLERAFT_")),
                )
        self._on_started(process.pid, birth_of(process.pid))
        return self._monitor(process, ready)

    def break_disk(self) -> None:
        """Make the node's disk fail until `mend_disk` is called."""
        self.disk_is_broken = True

    def mend_disk(self) -> None:
        """End the disk failure that `break_disk` injected."""
        self.disk_is_broken = False

    def heal_disk(self) -> None:
        """Permanently clear all simulated disk faults. This class has none, so it does nothing."""

    async def stop(self, within: float = STOP_SECONDS) -> None:
        """Send SIGTERM and wait. Report an `UnexpectedEnd` if the node hangs or exits uncleanly."""
        if self.state is State.DOWN:
            return
        self.resume()
        self._exit_requested = True
        self._signal(signal.SIGTERM)
        try:
            async with asyncio.timeout(within):
                await self.gone()
        except TimeoutError:
            await self.kill()
            self._report_unexpected_end(f"had not stopped {within:g} s after SIGTERM")
            return
        if self.returncode != 0 and not self.has_left:
            self._report_unexpected_end(f"exited with code {self.returncode} after SIGTERM")

    async def status(self, connections: Connections, *, with_hash: bool) -> HttpResponse:
        """Request `/v1/status` from the node. Raise `NoConnection` or `Broken` on failure."""
        request = HttpRequest("GET", "/v1/status" + ("?hash=true" if with_hash else ""))
        return await connections.exchange(self.address, request)

    async def _monitor(
        self, process: asyncio.subprocess.Process | ForkedProcess, ready: asyncio.Future[None]
    ) -> None:
        """Copy the process's stdout to the log, watch for its `ready` line, and record its exit."""
        assert process.stdout is not None
        marking = asyncio.create_task(self._timer.keep_marking())
        try:
            with self.log.open("ab", buffering=0) as log:
                while line := await _next_line(process.stdout):
                    log.write(line)
                    found = _READY.match(line.decode("utf-8", "replace"))
                    if found and found["id"] == self.node and not ready.done():
                        self._on_ready(found["address"], int(found["boot"]), ready)
        finally:
            marking.cancel()
        returncode = await process.wait()
        await self._family.kill()
        self._on_exit(returncode, ready)

    def _on_started(self, pid: int, birth: int | None) -> None:
        self.pid, self.state = pid, State.UP
        self._record(Phase.STARTED, birth=birth)

    def _on_ready(self, address: str, boot: int, ready: asyncio.Future[None]) -> None:
        """Record that the node has printed its `ready` line and is listening on *address*."""
        self.address, self.port, self.boot = address, int(address.rpartition(":")[2]), boot
        self._record(Phase.READY)
        ready.set_result(None)

    def _on_exit(self, returncode: int, ready: asyncio.Future[None]) -> None:
        self._timer.mark()
        self.returncode = returncode
        self.state = State.DOWN
        expected = (
            self._exit_requested
            or self.has_left
            or returncode == FOUND_NOBODY
            or (self.disk_is_broken and returncode == DISK_FAILED)
        )
        self._record(Phase.ENDED, returncode=self.returncode, by_harness=expected)
        if not expected:
            self._report_unexpected_end(f"exited unexpectedly with code {self.returncode}")
        if not ready.done():
            ready.set_exception(
                NodeNotStarted(self.node, f"exited with code {self.returncode}", self.last_lines())
            )
            # Retrieve the exception here. Otherwise asyncio would log "exception was never
            # retrieved" if the task that was waiting for `ready` has been cancelled.
            ready.exception()

    def _record(self, event: Phase, **known: Any) -> None:
        if event is not Phase.STARTED:
            known |= {"boot": self.boot, "port": self.port}
        self._on_event(
            ProcessEvent(time_ns=self._now(), name=self.node, event=event, pid=self.pid, **known)
        )


async def _next_line(stdout: asyncio.StreamReader) -> bytes:
    """Read the next line. A line that exceeds the stream's buffer limit is returned in pieces."""
    try:
        return await stdout.readuntil(b"\n")
    except asyncio.IncompleteReadError as error:
        return error.partial
    except asyncio.LimitOverrunError as error:
        return await stdout.read(error.consumed)
