"""Replaces the thread that owns a node's database, so that its jobs take simulated time.

The database is a real SQLite database. A job runs in an instant, and its caller gets the result
later. A kill can therefore come before a write, or between a write and its acknowledgement.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from random import Random
from typing import Final, TypeVar

from huffleraft.errors import StorageFailed, StorageFull
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE

T = TypeVar("T")

QUICK = 0.002
"""The longest delay of a healthy disk, in seconds."""

IDLE_AFTER = 0.05
"""Seconds without a job after which idle work starts, as in the real thread."""


class Killed(BaseException):
    """The node was killed while this job was running."""


@dataclass(slots=True)
class Disk:
    """One node's simulated disk. *kill* is called after ``fuse`` more transactions."""

    chance: Random
    kill: Callable[[], None]
    slowness: float = QUICK
    """The longest delay before a job, and again before its acknowledgement, in seconds."""
    room: float = math.inf
    """The number of transactions until the disk is full."""
    is_broken: bool = False
    """Whether each transaction fails."""
    fuse: int = 0
    """The number of transactions after which the node is killed, or 0 for never."""
    idle_steps: int = 0
    """For how many steps the next copy reads nothing, as if it were elsewhere in a large state."""

    @property
    def is_full(self) -> bool:
        """Whether the disk has no space for another transaction."""
        return self.room <= 0

    @is_full.setter
    def is_full(self, is_full: bool) -> None:
        self.room = 0 if is_full else math.inf

    def require_room(self) -> None:
        """Raise StorageFailed if the disk is broken, or StorageFull if it is full."""
        if self.is_broken:
            raise StorageFailed("the disk is broken")
        if self.is_full:
            raise StorageFull("the disk")

    def committed(self) -> None:
        """Count a transaction that is durable but not yet acknowledged, and maybe kill the node."""
        self.room -= 1
        if self.fuse:
            self.fuse -= 1
            if not self.fuse:
                self.kill()
                raise Killed


DISKS: Final[dict[str, Disk]] = {}
"""The disk of each node, by name."""


def disk_in_use() -> Disk:
    """Return the disk of the node whose code is running."""
    life = NODE.get()
    assert life is not None, "a node does it"
    return DISKS[life.node]


class SimulatedWriter:
    """Replaces `huffleraft.node.store.writer.Writer`."""

    is_quiet = True

    def __init__(self, _name: str) -> None:
        self.on_idle: Callable[[], bool] = lambda: False
        self._disk = disk_in_use()
        self._loop = asyncio.get_running_loop()
        self._free = 0.0
        self._jobs = 0

    async def run(self, work: Callable[[], T]) -> T:
        """Run *work* after all earlier jobs. It runs even if the caller is cancelled."""
        done: asyncio.Future[T] = self._loop.create_future()

        def settle(outcome: T | None, error: BaseException | None) -> None:
            if done.done():
                return
            if error is not None:
                done.set_exception(error)
            else:
                done.set_result(outcome)

        def act() -> None:
            outcome, error = None, None
            try:
                outcome = work()
            except BaseException as raised:  # noqa: BLE001  # re-raised in the caller
                error = raised
            self._loop.call_at(self._moment(), settle, outcome, error)
            self._rest()

        self._loop.call_at(self._moment(), act)
        return await done

    def run_blocking(self, work: Callable[[], T], _seconds: float) -> T:
        """Run *work* at once, or sometimes find the thread too busy."""
        if self._disk.chance.random() < 0.02:
            raise TimeoutError
        return work()

    def submit(self, work: Callable[[], object]) -> None:
        """Run *work* after all earlier jobs, without waiting for it."""

        def act() -> None:
            with suppress(Killed):
                work()

        self._loop.call_at(self._moment(), act)

    @property
    def has_jobs(self) -> bool:
        """Whether a job, or the acknowledgement of one, is still to come."""
        return self._free > self._loop.time()

    async def stop(self) -> None:
        """Cancel the idle-time maintenance. Unlike the real writer, this has no thread to stop."""
        self.on_idle = lambda: False

    def _moment(self) -> float:
        """Return the time of the next action. Times are distinct, so that the order is kept."""
        taken = self._disk.chance.random() * self._disk.slowness + 1e-6
        self._free = max(self._free, self._loop.time()) + taken
        return self._free

    def _rest(self) -> None:
        self._jobs += 1
        self._loop.call_later(IDLE_AFTER, self._idle, self._jobs)

    def _idle(self, jobs: int) -> None:
        with suppress(Killed):
            if jobs == self._jobs and self.on_idle():
                self._rest()
