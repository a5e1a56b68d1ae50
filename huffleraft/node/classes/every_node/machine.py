"""The state machine that also applies calls, which every node runs on an object of its own."""

from __future__ import annotations

import math
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from msgspec.structs import replace

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.core.types import LogIndex, Term
from huffleraft.errors import FrameInvalid, StateNotSaved
from huffleraft.node.classes.every_node.initial import InitialValues
from huffleraft.node.classes.every_node.own_object import OwnObject
from huffleraft.node.classes.every_node.rows import replayed_rows
from huffleraft.node.classes.every_node.undo import Undo
from huffleraft.node.classes.failures import RowsMissing
from huffleraft.node.classes.leader import stored
from huffleraft.node.classes.leader.batches import Change, is_of_batch
from huffleraft.node.classes.leader.machine import LeaderMachine, Operation
from huffleraft.node.classes.listings import Heads
from huffleraft.node.classes.messages import (
    SHARE_INITIAL,
    Call,
    Outcome,
    Returned,
    ShareInitial,
    Timed,
    apply_call,
    decode_entry,
    encode_entry,
    with_offer,
)
from huffleraft.node.classes.placement import EVERY_NODE
from huffleraft.node.classes.table_rows import Fetched, TableRows
from huffleraft.node.classes.values.attributes import saved_names
from huffleraft.node.classes.values.encoding import BATCHES_SINCE, CHECKED_SINCE, STRICT_SINCE
from huffleraft.node.machine.commands import Register, RegisterOwned
from huffleraft.node.machine.format import encode as framed
from huffleraft.node.machine.removed_members import MEMBERS_KEY
from huffleraft.node.machine.results import Refused
from huffleraft.node.machine.transitions import NOTHING, Applied, register
from huffleraft.node.ports import Row


class EveryNodeMachine(LeaderMachine):
    """Applies both kinds of entry. While calls hold the state, each flush encodes the object."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._object = OwnObject(self.definition, self._own)
        self.initial = InitialValues(self._object, self.definition.changes)
        self._is_saved_by_this_class = True
        """Whether the stored rows were written by the running version of the class.

        Loading sets this to False, since another version may have written the rows. The next save
        sets it to True.
        """
        self._ready: tuple[LogIndex, Applied, float, float] | None = None
        """The index, the effects and the two times of the call that `_rows_for` ran last.

        The only way to find out which rows of its tables a command needs is to run it. So
        `_rows_for` runs the command, and `_execute` merely returns the effects stored here.
        """

    def runs_batches(self, level: int) -> bool:
        """Return whether commands run on the leader, at the cluster version *level*."""
        return level >= BATCHES_SINCE and self.definition.choice != EVERY_NODE

    @property
    def obsolete_through(self) -> LogIndex:
        """See `ports.BatchingStateMachine`."""
        return self._logged.progress.obsolete_through

    def is_raised_by(self, level: int) -> bool:
        """See `ports.BatchingStateMachine`."""
        return self._level < BATCHES_SINCE <= level

    # On the leader.

    def as_proposed(self, command: bytes, term: Term, now: float, level: int = 0) -> bytes:
        """Return *command* with the current time added, ready to be appended to the leader's log.

        That is the cluster's time (see `At.time`) and the Unix time. *level* is the cluster version
        at the end of the leader's log.
        """
        entry = encode_entry(command, self._clock.at(self._time, term, now), time.time())
        has_object = self._logged.saved is None and not self.runs_batches(level)
        if has_object and self.initial.missing and level >= CHECKED_SINCE and not self._unfinished:
            self._object.level = level
            is_asked = command == SHARE_INITIAL
            if offer := self.initial.offer(self._last_applied, now, is_asked=is_asked):
                return with_offer(entry, offer)
        return entry

    # Applying entries.

    def _decode(self, entry: Entry) -> Operation | None:
        if not _is_call(entry):
            return super()._decode(entry)
        assert isinstance(entry.payload, bytes), "a call is a command"
        try:
            return decode_entry(entry.payload)
        except FrameInvalid as fault:
            return Refused(fault.why)

    def apply_at_once(
        self, entries: Sequence[Entry], bytes_max: float = math.inf
    ) -> Sequence[bytes] | None:
        """Return None if a call may need rows of a table, which are not known in advance."""
        if self.definition.tables and any(map(_is_call, entries)):
            return None
        return super().apply_at_once(entries, bytes_max)

    def _batches(self, commands: Sequence[Operation | None]) -> Iterator[tuple[int, int]]:
        if self.definition.tables and any(isinstance(one, Timed) for one in commands):
            return ((number, number + 1) for number in range(len(commands)))
        return super()._batches(commands)

    async def _rows_for(self, commands: Sequence[Operation | None]) -> dict[str, Row | None]:
        """Run a call of a class with tables. Fetch missing rows and retry, until it completes."""
        rows = await super()._rows_for(commands)
        if not (self.definition.tables and isinstance(command := commands[0], Timed)):
            return rows
        self._heads = Heads()
        index, fetched = self._last_applied + 1, Fetched(self._heads)
        while True:
            tables = replayed_rows(self._memtable, fetched, index, self._level)
            times = self._time, self._timestamp
            try:
                with suppress(RowsMissing):
                    applied = self._replay(command, index, tables)
                    self._ready = index, applied, self._time, self._timestamp
            finally:
                # The command may have advanced the clocks. Reset them, because other tasks must not
                # see the new times until the command is applied.
                self._time, self._timestamp = times
            if fetched.missing is None:
                if tables.obstacle is not None:
                    raise tables.obstacle
                return rows
            await fetched.read_missing(self._reader, self._reader.of)

    def _execute(
        self, rows: Mapping[str, Row | None], index: LogIndex, operation: Operation
    ) -> Applied:
        match operation:
            case Timed():
                applied = self._effects_of(operation, index)
                if self._level >= BATCHES_SINCE:
                    self._logged.note_replay()
                return applied
            case Refused():
                is_strict = self._level >= STRICT_SINCE
                return Applied(framed(Refused(FrameInvalid.code) if is_strict else operation))
            case Configuration() if rows.get(MEMBERS_KEY):
                self._raise_level(operation.level, index)
        return super()._execute(rows, index, operation)

    def _raise_level(self, level: int, index: LogIndex) -> None:
        if self._level < CHECKED_SINCE <= level:
            self.initial.last_command = index
        if self.is_raised_by(level):
            self._logged.progress.obsolete_through = index

    def _apply_change(self, change: Change) -> Applied:
        if change.state is not None:
            self.initial.last_command = self._logged.progress.index
        return super()._apply_change(change)

    def _effects_of(self, operation: Timed, index: LogIndex) -> Applied:
        if not self.definition.tables:
            return self._replay(operation, index, None)
        assert self._ready is not None, "_rows_for runs the command first"
        assert self._ready[0] == index, "_rows_for ran a different command"
        _, applied, self._time, self._timestamp = self._ready
        return applied

    def _replay(self, operation: Timed, index: LogIndex, rows: TableRows | None) -> Applied:
        """Run a command that the leader has logged for every node."""
        if self._logged.saved is not None:
            self._own.target, self.mismatch = self.definition.load(self._logged.saved), None
            self._runner.note_applied(None)
        if operation.offer:
            self.initial.take(operation.offer)
        if isinstance(operation.command, ShareInitial):
            return NOTHING
        self._time = max(self._time, operation.time)
        self._timestamp = max(self._timestamp, operation.timestamp)
        match operation.command:
            case Register():
                return register(self._sessions, index)
            case RegisterOwned(owner=owner):
                return register(self._sessions, index, owner)
            case Call() as call:
                return self._replay_call(call, index, rows)

    def _replay_call(self, call: Call, index: LogIndex, rows: TableRows | None) -> Applied:
        changed: dict[str, Row | None] = {}

        def run() -> Outcome:
            outcome = self._object.run(call, self._at(index), self._level, rows)
            if rows is not None and isinstance(outcome, Returned):
                changed.update(rows.changed)
            return outcome

        if self._level >= CHECKED_SINCE:
            self.initial.last_command = index
        applied = apply_call(self._sessions, index, call, run)
        return replace(applied, rows=tuple(changed.items())) if changed else applied

    # Reading.

    def _ask(self, call: Call, rows: TableRows | None) -> Outcome:
        if self._logged.saved is not None or self._can_copy_own_object():
            return super()._ask(call, rows)
        target, at = self._own.target, self._at(self._last_applied)
        undo = Undo(target)
        # A signal handler may raise before the undo is done. The state must not be saved then.
        earlier, self._unfinished = self._unfinished, "a query"
        try:
            return self.definition.call(target, call, at, self._level, rows, is_command=False)
        finally:
            undo.take_back()
            self._unfinished = earlier

    def _can_copy_own_object(self) -> bool:
        """Return whether the commands now run on the leader, and the last call's state is saved."""
        if not self.runs_batches(self._level):
            return False
        try:
            self._saved_for_queries()
        except StateNotSaved:
            return False
        return True

    # Comparing the state with that of other nodes.

    def state_parts(self) -> dict[str, bytes]:
        """Return the state as named parts, which nodes use to compare their states.

        A part of an own object gets a new name whenever its structure changes. Nodes that run
        different versions of the class therefore compare only the parts that have the same
        structure in both versions.

        Raises StateNotSaved.
        """
        definition, parts = self.definition, super().state_parts()
        if self._logged.saved is not None:
            return parts
        if self._level >= CHECKED_SINCE and self.initial.missing and not self.initial.last_command:
            return parts  # Each node still has its own initial values, which nothing has used.
        if definition.attributes is None:
            return parts | {f"saved state#{definition.fingerprint}": self._encode_state()}
        return parts | definition.attributes.parts(self._own.target, self._level)

    async def digest(self, index: LogIndex | None = None) -> tuple[bytes, LogIndex]:
        """Return the state hash and its log index.

        If another version of the class may have written the stored rows, save the object first.
        """
        if not (self._is_saved_by_this_class or self._restoring) and self._level >= STRICT_SINCE:
            self._prepare_flush()
        return await super().digest(index)

    # Saving and loading.

    def _pieces_to_save(self) -> dict[str, bytes]:
        pieces = super()._pieces_to_save()
        if self.definition.has_attributes and (initial := self.initial.row()) is not None:
            pieces[stored.INITIAL_KEY] = initial
        return pieces

    def _save(self) -> None:
        super()._save()
        self._is_saved_by_this_class = True

    async def _load(self, index: LogIndex, members: Row | None) -> None:
        await super()._load(index, members)
        definition, saved = self.definition, stored.state_in(self._pieces)[2]
        self._is_saved_by_this_class = saved is None
        row = self._pieces.get(stored.INITIAL_KEY)
        self.initial = InitialValues(self._object, definition.changes, row)
        if saved and self._logged.saved is None and definition.attributes is not None:
            self.initial.restore_added(saved_names(saved))


def _is_call(entry: Entry) -> bool:
    return isinstance(entry.payload, bytes) and not is_of_batch(entry.payload)
