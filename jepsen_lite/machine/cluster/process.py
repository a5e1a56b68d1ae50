"""Kill, pause and resume the processes of one node, whatever program they run."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
from abc import ABC, abstractmethod
from collections.abc import Callable
from enum import Enum
from pathlib import Path
from typing import Final

from jepsen_lite.machine.cluster.family import POLL_SECONDS, Family
from jepsen_lite.machine.cluster.process_events import ProcessEvent, UnexpectedEnd
from jepsen_lite.machine.cluster.process_state import ProcessStat
from jepsen_lite.machine.cluster.timed_log import LogTimer, TimedLog
from jepsen_lite.support.values import printable_lines

TAIL_BYTES: Final = 4_096
PAUSE_POLLS: Final = 2_000
"""How often to check whether a node has stopped. A process stops only when it gets the CPU."""

LOG_LINES: Final = 8
"""How many of a node's last log lines a finding quotes."""


class State(Enum):
    """The state of a node's process, as tracked by the harness."""

    DOWN = "down"
    UP = "up"
    PAUSED = "paused"


class NodeNotStarted(RuntimeError):  # noqa: N818  # our style omits the Error suffix
    """A node exited while it was starting, or did not start in time."""

    def __init__(self, node: str, why: str, last_lines: str) -> None:
        super().__init__(f"{node} {why}; its last log lines:\n{last_lines or '(none)'}")
        self.node = node


class BaseProcess(ABC):
    """Controls the operating system processes of *node*, across restarts.

    The node's files are in *folder*. *tell* is called with every `ProcessEvent`. *lost* is called
    when the node exits unexpectedly.
    """

    def __init__(
        self,
        node: str,
        folder: Path,
        *,
        now: Callable[[], int],
        tell: Callable[[ProcessEvent], None],
        lost: Callable[[UnexpectedEnd], None],
    ) -> None:
        self.node = node
        self.log = folder / "log"
        self.data_dir = folder / "data"
        self.state = State.DOWN
        self.returncode: int | None = None
        self.exited_command = ""
        """A phrase that names the command whose exit took the node down. It follows the code."""
        self._log_start = 0  # the size of the log at the latest start
        self._now = now
        self._on_event = tell
        self._on_unexpected_end = lost
        self._family = Family(folder)
        self._exit_requested = False  # whether the harness has signaled the node to exit
        self._watch: asyncio.Task[None] | None = None  # finishes when the node is down
        folder.mkdir(parents=True, exist_ok=True)
        self._timer = LogTimer(self.log, now)

    @abstractmethod
    async def stop(self, within: float) -> None:
        """Send SIGTERM, and kill the node if it has not exited after *within* seconds."""

    @property
    def is_running(self) -> bool:
        """Whether the node is neither down nor paused."""
        return self.state is State.UP

    @property
    def is_ending(self) -> bool:
        """Whether the process was sent SIGKILL or SIGTERM but has not exited yet."""
        return self._exit_requested and self.state is not State.DOWN

    def mark_shutdown(self) -> None:
        """Record that the rest of the log was printed after the run."""
        self._timer.mark(shutdown=True)

    def prepare_kill(self) -> None:  # noqa: B027  # only a node with several processes needs it
        """Stop the node at once, if sending SIGKILL to all its processes takes a while."""

    def _signal(self, number: signal.Signals) -> None:
        """Send a signal to all of the node's processes."""
        self._family.signal(number)

    def _is_stopped(self) -> bool:
        """Return whether a signal has paused all of the node's processes."""
        return self._family.is_stopped()

    def family(self) -> list[ProcessStat]:
        """Return the node's living processes."""
        return self._family.members()

    async def kill(self) -> int | None:
        """Send SIGKILL and wait. Return the exit code, or None if the node was already down."""
        if self.state is State.DOWN:
            return None
        self.signal_kill()
        await self.gone()
        return self.returncode

    async def terminate(self, grace: float) -> None:
        """Send SIGTERM, and SIGKILL if the node is still there after *grace* seconds."""
        if self.state is State.DOWN:
            return
        self.resume()
        self._exit_requested = True
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(grace):
                    self._ask_to_exit()
                    await self.gone()
        finally:
            await self.kill()

    def _ask_to_exit(self) -> None:
        self._signal(signal.SIGTERM)

    def signal_kill(self) -> None:
        """Send SIGKILL without waiting. Use `gone` to wait for the exit."""
        self._exit_requested = True
        self._signal(signal.SIGKILL)

    async def gone(self) -> None:
        """Wait until the node's processes have exited and their output is in the log."""
        if self._watch is not None:
            await asyncio.shield(self._watch)

    async def pause(self) -> bool:
        """Send SIGSTOP, and return whether the kernel then reports the node as stopped."""
        if self.state is not State.UP:
            return False
        self._signal(signal.SIGSTOP)
        self.state = State.PAUSED
        for _ in range(PAUSE_POLLS):
            if self._is_stopped():
                return True
            await asyncio.sleep(POLL_SECONDS)
            if self.state is not State.PAUSED:
                break
            self._signal(signal.SIGSTOP)  # a process may have forked just before it stopped
        return False

    def resume(self) -> None:
        """Send SIGCONT if the harness has paused the node."""
        if self.state is State.PAUSED:
            self.state = State.UP
            self._signal(signal.SIGCONT)

    def last_lines(self) -> str:
        """Return the last `TAIL_BYTES` of the node's log, in a form that is safe to print."""
        with contextlib.suppress(OSError), self.log.open("rb") as log:
            size = log.seek(0, os.SEEK_END)
            log.seek(max(0, size - TAIL_BYTES))
            return printable_lines(log.read(TAIL_BYTES).decode("utf-8", "replace").strip())
        return ""

    def exit_lines(self, count: int) -> str:
        """Return the last *count* lines since the latest start, and earlier ones about trouble."""
        lines = TimedLog(self.log).ending(*self._since_start(), count)
        return "\n".join(line.text for line in lines)

    def logged_cause(self) -> str:
        """Return in one line what the log since the latest start gives as the cause of an exit."""
        lines = TimedLog(self.log).cause(*self._since_start())
        return " ".join(line.text.strip(" |") for line in lines)

    def _since_start(self) -> tuple[int, int]:
        with contextlib.suppress(OSError):
            size = self.log.stat().st_size
            return self._log_start if self._log_start <= size else 0, size
        return 0, 0

    def _report_unexpected_end(self, why: str) -> None:
        self._on_unexpected_end(
            UnexpectedEnd(
                self.node,
                self._now(),
                self.returncode,
                why,
                self.last_lines(),
                self.exit_lines(LOG_LINES),
            )
        )
