"""Stop the faults of a run that can no longer pass."""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from math import inf
from typing import Any, Final, TypeVar

from jepsen_lite.machine.cluster import BaseCluster
from jepsen_lite.nemeses import Journal
from jepsen_lite.run.stages import unless_stopped
from jepsen_lite.run_checks import early
from jepsen_lite.support.clock import seconds

Result = TypeVar("Result")

POLL_SECONDS: Final = 0.2

FIRST_CHECK_SECONDS: Final = 4.0
"""A run whose faults take less time than this does not pay for a second process."""

AFTER_CRASH_SECONDS: Final = 20.0
"""How long the faults continue after a crash that is not a finding, in case it leads to one."""

_TOO_LONG: Final = (
    "the faults were cut off because they took too long (--keep-going continues them)"
)
STOPPED_AFTER: Final = "the faults were stopped after {} (--keep-going continues them)"


@dataclass
class EarlyStop:
    """Watches a run. *after_crash* is how many seconds the faults may continue after a crash."""

    cluster: BaseCluster
    journal: Journal
    after_crash: float
    deadline_ns: float = inf
    """After this time, the faults stop in any case, when the next one begins."""
    reason: str = ""
    """Why the faults were stopped, or "" if they were not."""
    has_only_timed_out: bool = False
    """Whether they were stopped by the deadline, and not because the system failed."""
    is_simulated: bool = False
    is_checked: Callable[[], bool] = lambda: False
    """Returns whether the current fault checks the history by itself, and must not be cut off."""

    async def guard(self, injecting: Coroutine[Any, Any, Result]) -> Result | None:
        """Return the result of *injecting*, or cancel it, set `reason` and return None."""
        stop = asyncio.Event()
        watching = asyncio.create_task(self._watch(stop))
        try:
            return await unless_stopped(injecting, stop)
        finally:
            watching.cancel()
            await asyncio.wait([watching])

    async def _watch(self, stop: asyncio.Event) -> None:
        await asyncio.sleep(FIRST_CHECK_SECONDS)
        checker = _simulated_checker if self.is_simulated else _checker
        with checker(self.cluster) as has_violation:
            while not (cause := self._cause(has_violation)):  # noqa: ASYNC110
                await asyncio.sleep(POLL_SECONDS)
        self.reason = cause
        stop.set()

    def _cause(self, has_violation: Callable[[], bool]) -> str:
        if has_violation() and not self.is_checked():
            return STOPPED_AFTER.format("the first violation")
        # Wait for a later fault to begin, because the current one may still explain the crash.
        latest = (*self.journal.closed[-1:], *self.journal.active)
        for crash in self.cluster.unexpected_ends[:1]:
            if any(seconds(one.begin_ns - crash.time_ns) > self.after_crash for one in latest):
                return STOPPED_AFTER.format(f"the crash of {crash.node}")
        self.has_only_timed_out = any(fault.begin_ns > self.deadline_ns for fault in latest)
        return _TOO_LONG if self.has_only_timed_out else ""


@contextmanager
def _simulated_checker(cluster: BaseCluster) -> Iterator[Callable[[], bool]]:
    """Check in this process, at fixed simulated times, so that the seed decides when a run stops.

    The times double, so all checks together cost at most twice as much as the final one.
    """
    due_ns = 0

    def has_violation() -> bool:
        nonlocal due_ns
        if cluster.now() < due_ns:
            return False
        due_ns = 2 * cluster.now()
        return early.has_certain_violation(cluster.run_folder)

    yield has_violation


@contextmanager
def _checker(cluster: BaseCluster) -> Iterator[Callable[[], bool]]:
    """Run `early` during the block. It gets our module path, which may lead to a user's model."""
    with subprocess.Popen(
        [sys.executable, "-P", "-m", early.__name__, str(cluster.run_folder)],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    ) as process:
        try:
            yield lambda: process.poll() == early.VIOLATION
        finally:
            process.kill()
