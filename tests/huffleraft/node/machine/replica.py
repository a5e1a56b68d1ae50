"""One node's state machine for a class, with a log, but without a cluster."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from random import Random
from typing import Any, Self

import anyio

from huffleraft.core import Configuration, Entry, Snapshot
from huffleraft.errors import StateNotSaved
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.classes.messages import Call, Result, StrictCall, decode_result, encode_entry
from huffleraft.node.classes.methods import methods_of
from huffleraft.node.classes.table_machine import select_machine_class
from huffleraft.node.codec import levels
from huffleraft.node.machine.commands import Register, SessionStamp
from huffleraft.node.machine.format import encode
from tests.huffleraft.node.kv.memory_rows import Copied, MemoryRows
from tests.support.seed import SEED, seed_on_failure

SESSION = 2
"""The session that every replica has."""


def call(kind: type, name: str, *arguments: Any, level: int = 5, sequence: int = 0) -> bytes:
    """The call as a node with the class *kind* proposes it; with a *sequence*, in `SESSION`."""
    method = methods_of(kind)[name]
    packed = method.pack(method.in_order(arguments, {}))
    stamp = SessionStamp(SESSION, sequence) if sequence else None
    if level < 5:
        return encode(Call(name, packed, stamp))
    return encode(StrictCall(name, packed, stamp, None, method.count_needed(packed)))


class Replica:
    """Applies commands, and after a restart applies again what it had not flushed."""

    machine: ClassMachine

    def __init__(self, kind: type, level: int) -> None:
        self.kind, self.level, self.rows = kind, level, MemoryRows()
        self.members = Configuration.of({"n1": "n1:1"}, level=level, machine=kind.__name__)
        self._log = [Entry(1, 1, self.members), Entry(1, 2, encode_entry(encode(Register()), 0))]

    @classmethod
    async def open(cls, kind: type, level: int = levels.NEWEST) -> Self:
        replica = cls(kind, level)
        await replica.start()
        return replica

    @property
    def state(self) -> dict[str, Any]:
        """The attributes of the replicated object."""
        return vars(self.machine._target)

    async def start(self, kind: type | None = None) -> None:
        """Start again as after a crash, perhaps with another version of the class."""
        self.kind = kind or self.kind
        flushed = self.rows.last_applied
        self.machine = await select_machine_class(self.kind).open(
            self.rows, flushed, kind=self.kind
        )
        await self.machine.apply(self._log[flushed:])

    async def restart(self, kind: type | None = None) -> None:
        """Stop as a node does, which flushes if it can, and start again."""
        with suppress(StateNotSaved):
            await self.machine.flush()
        await self.start(kind)

    async def install_snapshot(self, kind: type) -> None:
        """Become a new node with the class *kind*, which is sent this state as a snapshot."""
        await self.machine.flush()
        other = await self.open(kind, self.level)
        other.rows.staged = Copied(self.rows.rows, self.rows.session_rows)
        self.kind, self.rows, self.machine = kind, other.rows, other.machine
        await self.machine.restore(Snapshot(len(self._log), 1, self.members))

    async def apply(self, command: bytes) -> Result:
        index = len(self._log) + 1
        timestamp = 1e9 + index % 2 if self.level >= 5 else None  # leaders' clocks differ
        self._log.append(Entry(1, index, encode_entry(command, index, timestamp)))
        (result,) = await self.machine.apply(self._log[-1:])
        return decode_result(result)

    async def call(self, name: str, *arguments: Any, sequence: int = 0) -> Result:
        """Run a command or a query."""
        command = call(self.kind, name, *arguments, level=self.level, sequence=sequence)
        if self.machine.methods[name].is_command:
            return await self.apply(command)
        return decode_result(self.machine.recall(command) or await self.machine.query(command))


def for_many_seeds(check: Callable[[Random], Any], count: int, test: str) -> None:
    """Await *check* with *count* generators. A failure says how to repeat the *test*."""

    async def run() -> None:
        for number in range(count):
            try:
                await check(Random(f"{SEED} {number}"))
            except Exception as error:
                raise AssertionError(f"case {number} failed: {error!r}") from error

    with seed_on_failure(f".venv/bin/python -m pytest -m '' '{test}'"):
        anyio.run(run)
