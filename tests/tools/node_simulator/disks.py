"""What stands for the thread that owns a node's database: it takes simulated time.

The database is SQLite's own.  A job is done in one moment, and whoever waits hears of it later: so
a kill falls before a write, or between a write and its acknowledgement.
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
"""Seconds: the slowness of a disk that is well."""

IDLE_AFTER = 0.05
"""As for the thread."""


class Killed(BaseException):
    """The process that was to go on is no more."""


@dataclass(slots=True)
class Disk:
    """How one node's disk behaves, and who is told when the node is to die on it."""

    chance: Random
    kill: Callable[[], None]
    slowness: float = QUICK
    """Seconds that a job may take, and again its acknowledgement."""
    room: float = math.inf
    """For so many transactions more."""
    is_broken: bool = False
    """Whether each transaction fails."""
    fuse: int = 0
    """After so many transactions more the node is killed; 0 for never."""

    @property
    def is_full(self) -> bool:
        """Whether it takes no transaction."""
        return self.room <= 0

    @is_full.setter
    def is_full(self, is_full: bool) -> None:
        self.room = 0 if is_full else math.inf

    def require_room(self) -> None:
        """Raise StorageFailed or StorageFull, if it is in that state."""
        if self.is_broken:
            raise StorageFailed("the disk is broken")
        if self.is_full:
            raise StorageFull("the disk")

    def committed(self) -> None:
        """A transaction is durable, and nothing has come of it yet."""
        self.room -= 1
        if self.fuse:
            self.fuse -= 1
            if not self.fuse:
                self.kill()
                raise Killed


DISKS: Final[dict[str, Disk]] = {}
"""Those of all nodes, by their names."""


def disk_in_use() -> Disk:
    """That of the node whose code is running."""
    life = NODE.get()
    assert life is not None, "a node does it"
    return DISKS[life.node]


class SimulatedWriter:
    """Takes the place of `huffleraft.store.writer.Writer`."""

    def __init__(self, _name: str) -> None:
        self.on_idle: Callable[[], bool] = lambda: False
        self._disk = disk_in_use()
        self._loop = asyncio.get_running_loop()
        self._free = 0.0
        self._jobs = 0

    async def run(self, work: Callable[[], T]) -> T:
        """Do *work* after all that was asked before; whoever is cancelled is not heard, as ever."""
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
            except BaseException as raised:  # noqa: BLE001  # whatever it is, it is the caller's
                error = raised
            self._loop.call_at(self._moment(), settle, outcome, error)
            self._rest()

        self._loop.call_at(self._moment(), act)
        return await done

    def submit(self, work: Callable[[], object]) -> None:
        """Do *work* after all that was asked before; nobody waits."""

        def act() -> None:
            with suppress(Killed):
                work()

        self._loop.call_at(self._moment(), act)

    async def stop(self) -> None:
        """There is no thread to be ended."""
        self.on_idle = lambda: False

    def _moment(self) -> float:
        """When the next thing happens: no two at once, or they might change places."""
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
