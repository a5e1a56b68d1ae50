"""The part of the `engine` that applies log entries to the rows in memory."""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import Final, Generic, TypeVar

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.core.types import LogIndex
from huffleraft.errors import StateNotSaved
from huffleraft.node.machine.base import EngineBase
from huffleraft.node.machine.removed_members import MEMBERS_KEY
from huffleraft.node.machine.transitions import Applied
from huffleraft.node.ports import Row, SessionRow

Operation = TypeVar("Operation")
"""The decoded payload of a log entry. Each subclass of `Engine` has its own type for it."""

_FETCHED_KEYS_MAX: Final = 128
"""The most keys whose rows are fetched together. Each row may have a megabyte."""


class Applying(EngineBase, ABC, Generic[Operation]):
    """Applies entries in batches. A subclass decodes and executes each command."""

    __slots__ = ()

    # Hooks for subclasses.

    @abstractmethod
    def _decode(self, entry: Entry) -> Operation | None:
        """Decode the payload of *entry*. Return None for a no-op entry."""

    @abstractmethod
    def _keys_of(self, operation: Operation | None) -> tuple[str, ...]:
        """Return the keys whose rows must be fetched before *operation* can run."""

    _with_ranges: type | tuple[()] = ()
    """The type of the operations that may read ranges of keys."""

    def _reads_ranges(self, operation: Operation | None) -> bool:
        """Return whether *operation* reads a range of keys, and so needs a batch of its own."""
        del operation
        return False

    @abstractmethod
    def _execute(
        self, rows: Mapping[str, Row | None], index: LogIndex, operation: Operation
    ) -> Applied:
        """Run *operation* as the entry at log *index*.

        *rows* maps each key that the operation needs to its row, or to None if the key is missing.
        """

    # Applying.

    async def apply(self, entries: Sequence[Entry], bytes_max: float = math.inf) -> Sequence[bytes]:
        """Apply *entries*, and return the encoded result of each, in order.

        This stops early, after the entry with which the results exceed *bytes_max*.

        An entry that is not a command has an empty result. Raises ValueError if the entries do not
        directly follow `last_applied`, and RuntimeError if another `apply` or a `restore` is
        running or did not finish. Errors from `Rows.fetch` propagate, and the batch that needed
        those rows is not applied.
        """
        commands = self._decode_next(entries)
        results: list[bytes] = []
        self._applying = True
        try:
            for begin, end in self._batches(commands):
                rows = await self._rows_for(commands[begin:end])
                batch = self._run_batch(entries[begin:end], commands[begin:end], rows, bytes_max)
                del rows
                results += batch
                if (bytes_max := bytes_max - sum(map(len, batch))) < 0:
                    break
        finally:
            self._applying = False
        return results

    def apply_at_once(
        self, entries: Sequence[Entry], bytes_max: float = math.inf
    ) -> Sequence[bytes] | None:
        """Apply *entries* without awaiting, and return their results. See `apply`.

        If they need rows from disk, apply nothing and return None.
        """
        commands = self._decode_next(entries)
        if not any(
            self._reads_ranges(one) for one in commands if isinstance(one, self._with_ranges)
        ):
            rows = self._memtable.all_known(chain.from_iterable(map(self._keys_of, commands)))
            if rows is not None:
                return self._run_batch(entries, commands, rows, bytes_max)
        self._decoded = tuple(entries), commands  # the caller will pass these entries to `apply`
        return None

    def _decode_next(self, entries: Sequence[Entry]) -> list[Operation | None]:
        """Check that *entries* may be applied now, and return their decoded payloads."""
        if self._restoring:
            raise RuntimeError("cannot apply entries while a snapshot is being restored")
        if self._applying:
            raise RuntimeError("cannot apply entries while another apply is still running")
        self._require_next(entries)
        decoded, self._decoded = self._decoded, None
        if decoded is not None and decoded[0] == entries:
            return decoded[1]
        return list(map(self._decode, entries))

    def _batches(self, commands: Sequence[Operation | None]) -> Iterator[tuple[int, int]]:
        """Split *commands* into batches, and yield the start and end position of each batch.

        The rows that one batch needs can be fetched together.
        """
        begin = keys = 0
        for number, command in enumerate(commands):
            if isinstance(command, self._with_ranges) and self._reads_ranges(command):
                if begin < number:
                    yield begin, number
                yield number, number + 1
                begin, keys = number + 1, 0
                continue
            needed = len(self._keys_of(command))
            if keys and keys + needed > _FETCHED_KEYS_MAX:
                yield begin, number
                begin, keys = number, 0
            keys += needed
        if begin < len(commands):
            yield begin, len(commands)

    def _run_batch(
        self,
        entries: Sequence[Entry],
        commands: Sequence[Operation | None],
        rows: dict[str, Row | None],
        bytes_max: float,
    ) -> list[bytes]:
        """Apply *entries*, and return their results.

        A task may be waiting for a flush that ends exactly at one of these entries. In that case,
        apply the entries up to that one, give the unflushed changes to the task, and then apply the
        remaining entries.
        """
        until = self._flush_index.within(self._last_applied, len(entries))
        if until is None:
            return self._run(entries, commands, rows, bytes_max)
        results = self._run(entries[:until], commands[:until], rows, bytes_max)
        if len(results) < until:
            return results
        try:
            self._flush_index.applied(self._begin_flush())
        except StateNotSaved:
            self._flush_index.give_up()
        bytes_max -= sum(map(len, results))
        return results + self._run(entries[until:], commands[until:], rows, bytes_max)

    def _run(
        self,
        entries: Sequence[Entry],
        commands: Sequence[Operation | None],
        rows: dict[str, Row | None],
        bytes_max: float,
    ) -> list[bytes]:
        """Apply *entries* without awaiting. *rows* must have every key that they need."""
        if self._unfinished is not None:
            raise RuntimeError(f"cannot apply entries, because {self._unfinished} did not finish")
        self._unfinished = "a batch of commands"
        results: list[bytes] = []
        changed_rows: dict[str, Row | None] = {}
        changed_sessions: dict[LogIndex, SessionRow | None] = {}
        for entry, command in zip(entries, commands, strict=True):
            if bytes_max < 0:
                break
            if command is None:
                results.append(b"")
                continue
            applied = self._execute(rows, entry.index, command)
            results.append(applied.result)
            bytes_max -= len(applied.result)
            for key, row in applied.rows:
                rows[key] = changed_rows[key] = row
            if isinstance(command, Configuration):
                self._require_same_machine(command)
                self._take_members(rows[MEMBERS_KEY])
            for session, session_row in applied.sessions:
                self._sessions.write(session, session_row)
                changed_sessions[session] = session_row
        self._memtable.write(changed_rows, changed_sessions)
        self._last_applied += len(results)
        self._unfinished = None
        return results

    async def _rows_for(self, commands: Sequence[Operation | None]) -> dict[str, Row | None]:
        """Fetch all the rows that *commands* need."""
        return await self._reader.of(chain.from_iterable(map(self._keys_of, commands)))

    def _require_next(self, entries: Sequence[Entry]) -> None:
        expected = self._last_applied
        for entry in entries:
            expected += 1
            if entry.index != expected:
                raise ValueError(f"cannot apply entry {entry.index}: the next one is {expected}")
