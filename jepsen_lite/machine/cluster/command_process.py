"""The processes of a node that is started by one or more command lines."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from jepsen_lite.machine.cluster.family import signal_processes
from jepsen_lite.machine.cluster.process import BaseProcess, State
from jepsen_lite.machine.cluster.process_events import Phase, ProcessEvent, exit_code
from jepsen_lite.machine.cluster.process_state import birth_of
from jepsen_lite.support.environment import environment_with

FOREGROUND: Final = (
    "keep the server in the foreground: remove options such as --fork, --daemonize and --detach, "
    "and end a script with `exec server` instead of `server &`"
)


class CommandProcess(BaseProcess):
    """A node that runs commands. It is down as soon as one of them exits.

    The node's other processes are then killed, so that a restart finds its ports and files free.
    """

    processes: Sequence[asyncio.subprocess.Process] = ()
    """The process of each command, since the latest start."""
    programs: Sequence[str] = ()
    """A short name for each command, if the caller of `start` has set them."""
    _stopping = False
    _has_grace = False

    async def start(
        self,
        commands: Sequence[Sequence[str]],
        environment: Mapping[str, str | None],
        *,
        may_exit: bool = False,
        **options: Any,
    ) -> None:
        """Start the *commands* in the data directory, with the changes *environment* to our own.

        Their output goes to the log, unless the *options* for `asyncio.create_subprocess_exec`
        redirect it. Their exit is unexpected, unless they *may_exit*. Raise `OSError` if a program
        cannot be executed.
        """
        assert self.state is State.DOWN, f"{self.node} is already running"
        self._exit_requested, self._stopping, self._has_grace = may_exit, False, False
        self.data_dir.mkdir(exist_ok=True)
        started: list[asyncio.subprocess.Process] = []
        try:
            with self.log.open("ab") as log:
                self._log_start = log.tell()
                streams: dict[str, Any] = {
                    "stdin": asyncio.subprocess.DEVNULL,
                    "stdout": log,
                    "stderr": log,
                }
                for command in commands:
                    process = await self._family.spawn(
                        command,
                        cwd=self.data_dir,
                        env=environment_with(environment),
                        **(streams | options),
                    )
                    self._record(Phase.STARTED, len(started), process, birth=birth_of(process.pid))
                    started.append(process)
        except BaseException:
            self.signal_kill()
            raise
        finally:
            if started:
                self.processes, self.state = started, State.UP
                self._watch = asyncio.create_task(self._monitor())
                marking = asyncio.create_task(self._timer.keep_marking())
                self._watch.add_done_callback(lambda _: marking.cancel())

    def prepare_kill(self) -> None:
        """Stop the commands at once. Finding all processes of the node takes milliseconds."""
        self._family.stop_groups()

    async def stop(self, within: float) -> None:
        """Send SIGTERM, and kill the node if it has not exited after *within* seconds.

        The exit code does not affect the verdict. SIGTERM only gives a server the chance
        to release what SIGKILL would leak, such as shared memory.
        """
        try:
            if self.state is not State.DOWN:
                self.resume()
                self._exit_requested = self._stopping = True
                self._signal(signal.SIGTERM)
                with suppress(TimeoutError):
                    async with asyncio.timeout(within):
                        await self.gone()
        finally:
            self.signal_kill()
        await self.gone()

    def signal_kill(self) -> None:
        """Send SIGKILL without waiting. Use `gone` to wait for the exit."""
        self._has_grace = False
        super().signal_kill()

    def _ask_to_exit(self) -> None:
        """Signal only the commands. A pool's children would die in the middle of their work."""
        self._stopping = self._has_grace = True
        living = [one.pid for one in self.processes if one.returncode is None]
        signal_processes(living, signal.SIGTERM)

    async def _monitor(self) -> None:
        """Wait for the first command to exit, kill what remains of the node, and record it."""
        exits = [asyncio.create_task(process.wait()) for process in self.processes]
        done, _ = await asyncio.wait(exits, return_when=asyncio.FIRST_COMPLETED)
        expected = self._exit_requested
        if self._stopping:
            await asyncio.wait(exits)  # `stop` kills the commands that take too long
            if any(one.result() == -signal.SIGTERM for one in exits):
                # A shell dies of the signal without passing it on to the server.
                await self._family.terminate_orphans(lambda: self._has_grace)
        self._exit_requested = True
        has_forked = not expected and self._family.has_orphans()
        await self._family.kill()
        await asyncio.wait(exits)
        self._timer.mark()
        for index, (process, exited) in enumerate(zip(self.processes, exits, strict=True)):
            by_harness = expected or exited not in done
            self._record(
                Phase.ENDED, index, process, returncode=exited.result(), by_harness=by_harness
            )
        first = next(index for index, exited in enumerate(exits) if exited in done)
        self.returncode, self.exited_command = exits[first].result(), self._name_command(first)
        self.state = State.DOWN
        if not expected:
            why = f"exited unexpectedly with {exit_code(self.returncode)}{self.exited_command}"
            if has_forked and self.returncode == 0:
                why += f" and left a process in the background ({FOREGROUND})"
            self._report_unexpected_end(why + self.cause_of_exit())

    def cause_of_exit(self) -> str:
        """Return a clause with the cause that the node logged before it exited, or ""."""
        cause = self.returncode != -signal.SIGKILL and self.logged_cause()
        return f', after it logged "{cause}"' if cause else ""

    def _name_command(self, index: int) -> str:
        if not self.programs:
            return ""
        which = f", command {index + 1} of {len(self.programs)}" if self.programs[1:] else ""
        return f" ({self.programs[index]}{which})"

    def _record(
        self, event: Phase, index: int, process: asyncio.subprocess.Process, **known: Any
    ) -> None:
        """Record an event of a command. The commands of n1 are called n1, n1/2, n1/3 and so on."""
        name = f"{self.node}/{index + 1}" if index else self.node
        self._on_event(
            ProcessEvent(time_ns=self._now(), name=name, event=event, pid=process.pid, **known)
        )
