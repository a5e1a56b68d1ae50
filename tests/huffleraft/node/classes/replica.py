"""One node's state machine for a class, with a log, but without a cluster."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import lru_cache
from random import Random
from typing import Any, Self

import anyio

from huffleraft.core import Configuration, Entry, Snapshot
from huffleraft.errors import StateNotSaved
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.classes.messages import Call, Result, StrictCall, decode_result, encode_entry
from huffleraft.node.classes.methods import methods_of
from huffleraft.node.classes.placement import EVERY_NODE
from huffleraft.node.codec import levels
from huffleraft.node.machine.commands import Register, SessionStamp
from huffleraft.node.machine.format import encode
from huffleraft.node.ports import Batch
from tests.huffleraft.node.kv.memory_rows import Copied, MemoryRows
from tests.support.seed import SEED, seed_on_failure

SESSION = 2
"""The session that every replica has."""

_methods_of = lru_cache(maxsize=16)(methods_of)


def call(kind: type, name: str, *arguments: Any, level: int = 5, sequence: int = 0) -> bytes:
    """The call as a node with the class *kind* proposes it; with a *sequence*, in `SESSION`."""
    method = _methods_of(kind)[name]
    packed = method.pack(method.in_order(arguments, {}))
    stamp = SessionStamp(SESSION, sequence) if sequence else None
    if level < 5:
        return encode(Call(name, packed, stamp))
    return encode(StrictCall(name, packed, stamp, None, method.count_needed(packed)))


class Replica:
    """Applies commands, and after a restart applies again what it had not flushed.

    The commands are those of a class that runs on every node, unless they run *on_leader*.
    """

    machine: ClassMachine

    def __init__(self, kind: type, level: int, on_leader: bool = False) -> None:
        self.kind, self.level, self.rows, self.on_leader = kind, level, MemoryRows(), on_leader
        self.members = Configuration.of({"n1": "n1:1"}, level=level, machine=kind.__name__)
        self._log = [Entry(1, 1, self.members), Entry(1, 2, encode_entry(encode(Register()), 0))]

    @classmethod
    async def open(cls, kind: type, level: int = levels.NEWEST, on_leader: bool = False) -> Self:
        replica = cls(kind, level, on_leader)
        await replica.start()
        return replica

    @property
    def state(self) -> dict[str, Any]:
        """The attributes of the replicated object."""
        saved = self.machine._logged.saved
        return vars(
            self.machine._own.target if saved is None else self.machine.definition.load(saved)
        )

    async def start(self, kind: type | None = None) -> None:
        """Start again as after a crash, perhaps with another version of the class."""
        self.kind = kind or self.kind
        flushed = self.rows.last_applied
        self.machine = await ClassMachine.open(self.rows, flushed, kind=self.kind)
        if not self.on_leader:
            self.machine.definition.choice = EVERY_NODE
        await self.machine.apply(self._log[flushed:])

    async def restart(self, kind: type | None = None) -> None:
        """Stop as a node does, which flushes if it can, and start again."""
        with suppress(StateNotSaved):
            await self.machine.flush()
        await self.start(kind)

    async def install_snapshot(self, kind: type) -> None:
        """Become a new node with the class *kind*, which is sent this state as a snapshot."""
        await self.machine.flush()
        other = await self.open(kind, self.level, self.on_leader)
        other.rows.staged = Copied(self.rows.rows, self.rows.session_rows)
        self.kind, self.rows, self.machine = kind, other.rows, other.machine
        await self.machine.restore(Snapshot(len(self._log), 1, self.members))

    def run_batch(self, commands: list[bytes], entry_bytes: int = 1 << 20) -> Batch:
        """Run *commands* as a leader does, without logging anything."""
        return self.machine.run_batch(commands, 1, len(self._log), entry_bytes, 1.0)

    async def append(self, payloads: list[bytes]) -> None:
        """Log and apply *payloads*."""
        done = len(self._log)
        self._log += [Entry(1, index, one) for index, one in enumerate(payloads, done + 1)]
        await self.machine.apply(self._log[done:])

    async def lead(self, commands: list[bytes]) -> list[Result]:
        """Run all *commands* as a leader does, in as many batches as that takes."""
        results: list[bytes] = []
        while len(results) < len(commands):
            batch = self.run_batch(commands[len(results) :])
            await self.append(batch.entries)
            results += batch.results
        return list(map(decode_result, results))

    async def apply(self, command: bytes) -> Result:
        if self.on_leader:
            return (await self.lead([command]))[0]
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
