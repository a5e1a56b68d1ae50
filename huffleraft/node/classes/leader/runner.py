"""Run a batch of commands on the leader, and find out what they change.

The leader has applied its whole log, so nothing is speculative beyond this batch. The commands get
an object of their own, and see the applied rows under those that the batch has written. Nothing
here changes the replicated state. That happens when the batch is committed, as on any other node.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from huffleraft.core.types import LogIndex
from huffleraft.errors import BadRequest, FrameInvalid, StateNotSaved
from huffleraft.machine.methods import At
from huffleraft.node.classes.changes import ClassMismatch
from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.failures import RowsMissing
from huffleraft.node.classes.leader.batches import Change
from huffleraft.node.classes.leader.costs import Costs
from huffleraft.node.classes.leader.difference import difference
from huffleraft.node.classes.messages import (
    COMMANDS,
    Call,
    Failed,
    Outcome,
    RaisedWithMessage,
    Returned,
    ShareInitial,
    apply_call,
    with_message,
)
from huffleraft.node.classes.table_rows import TableRows
from huffleraft.node.classes.values.attributes import Holder
from huffleraft.node.classes.values.encoding import BATCHES_SINCE
from huffleraft.node.classes.values.likeness import are_alike
from huffleraft.node.classes.values.losses import Purpose
from huffleraft.node.machine.commands import Register, RegisterOwned
from huffleraft.node.machine.format import encode as framed
from huffleraft.node.machine.results import Refused
from huffleraft.node.machine.sessions import SessionsView
from huffleraft.node.machine.transitions import NOTHING, Applied, register
from huffleraft.node.ports import Row, SessionRow

CHANGE_BYTES_MAX: Final = 16 << 20
"""The most that one call may change, including its result."""

_SECONDS: Final = 0.05
_BYTES: Final = 1 << 20
"""A batch starts no further call after this time, or once its rows and results have this size."""


class NotAdoptedError(Exception):
    """A command needs the attributes, which this version of the class has not yet saved."""


class _EntangledError(Exception):
    """The batch must run again, with a save after each call.

    Either a call must be taken back, or it may have seen something that the state does not keep.
    """


class _Sessions:
    """The *applied* sessions, under those that the batch has used."""

    def __init__(self, applied: SessionsView) -> None:
        self._applied = applied
        self.used: dict[LogIndex, SessionRow] = {}

    def get(self, session: LogIndex) -> SessionRow | None:
        return self.used.get(session) or self._applied.get(session)

    def evicted_by(self, session: LogIndex, row: SessionRow) -> tuple[LogIndex, ...]:
        del session, row
        return ()  # Each node evicts sessions when it applies the batch.


class State(NamedTuple):
    """The applied state, on which a batch runs."""

    saved: bytes | None
    """The attributes, or None if this version of the class must adopt them first."""
    sessions: SessionsView
    rows_for: Callable[[LogIndex, dict[str, Row | None]], TableRows]
    """Returns the rows for the call at an index, given those that the batch has written."""
    is_outdated: bool
    """Whether a later version of the class has led, which may be able to read more rows."""


@dataclass
class _Draft:
    """A batch that is being run."""

    state: State
    saved: bytes | None
    """The attributes as of the last save, or None if they must be adopted first."""
    sessions: _Sessions
    saves_each: bool
    """Whether the attributes are saved after each call, and not only at the end."""
    target: Any = None
    """The object, or None if it must be loaded from `saved`."""
    rows: dict[str, Row | None] = field(default_factory=dict)
    results: list[bytes] = field(default_factory=list)
    size: int = 0


class BatchRunner:
    """Runs the commands of *definition*.

    A command must behave as if its object had just been loaded. So an object is used again only if
    a save has shown that it holds nothing else, and no other batch has been applied since.
    """

    def __init__(self, definition: Definition, costs: Costs) -> None:
        self._definition, self._costs = definition, costs
        self._proposed: tuple[Change | None, Any] = None, None
        """The last batch's change and object. That batch may never be committed."""
        self._kept: Any = None

    def note_applied(self, change: Change | None) -> None:
        """Note that the node has applied *change*, or something other than a batch."""
        proposed, target = self._proposed
        self._kept = target if change == proposed else None
        self._proposed = None, None

    def run(self, commands: Sequence[bytes], first: At, state: State) -> tuple[Change, list[bytes]]:
        """Run at least the first of *commands*, and return the change and their results.

        *first* is the first call's index and time.

        Raises NotAdoptedError, ClassMismatch, or an error of the disk, if the first cannot run.
        """
        try:
            draft = _Draft(state, state.saved, _Sessions(state.sessions), len(commands) == 1)
            return self._attempt(draft, commands, first)
        except _EntangledError:
            draft = _Draft(state, state.saved, _Sessions(state.sessions), saves_each=True)
            return self._attempt(draft, commands, first)

    def adoption(self, before: bytes | None, own: Any, last: At, purpose: Purpose) -> Change:
        """Return the change that gives the attributes the form of this version of the class.

        It has their initial values, and the defaults of new fields, and is not limited in size. If
        no batch has saved them *before*, they are those of the node's *own* object. The times stay
        those of the *last* command. Raises ClassMismatch.
        """
        definition = self._definition
        try:
            target = own if before is None else definition.load(before, purpose)
            saved = definition.save(target, BATCHES_SINCE, Holder.NOBODY)
        except StateNotSaved as error:
            raise definition.changes.mismatch(
                f"this version of {definition.name} cannot save the state: {error.why}"
            ) from error
        state = difference(before or b"", saved)
        return Change(last.time, last.timestamp, state=state, version=definition.version)

    def _attempt(
        self, draft: _Draft, commands: Sequence[bytes], first: At
    ) -> tuple[Change, list[bytes]]:
        before, deadline = draft.saved, time.perf_counter() + _SECONDS
        draft.target, self._kept = self._kept, None
        for index, command in enumerate(commands, first.index):
            try:
                result = self._execute(draft, command, At(index, first.time, first.timestamp))
            except (NotAdoptedError, ClassMismatch, TimeoutError):
                if not draft.results:
                    raise
                break
            draft.results.append(result)
            draft.size += len(result)
            if draft.size > _BYTES or time.perf_counter() > deadline:
                break
        if not draft.saves_each and draft.target is not None and self._save(draft, 0):
            raise _EntangledError
        used = draft.sessions.used.items()
        sessions = [(it, row.sequence, row.used_index, row.result) for it, row in used]
        change = Change(first.time, first.timestamp, sessions, draft.rows)
        if before is not None and draft.saved is not None and draft.saved != before:
            change.state = difference(before, draft.saved)
        self._proposed = change, draft.target
        return change, draft.results

    def _execute(self, draft: _Draft, command: bytes, at: At) -> bytes:
        try:
            applied = self._apply(draft, command, at)
        except (BadRequest, FrameInvalid) as error:
            return framed(Refused(error.why))
        for session, row in applied.sessions:
            assert row is not None, "no session is evicted here"
            draft.sessions.used.pop(session, None)  # so that they stay in the order of their use
            draft.sessions.used[session] = row
        return applied.result

    def _apply(self, draft: _Draft, command: bytes, at: At) -> Applied:
        match COMMANDS.decode(command):
            case Call() as call:
                return apply_call(
                    draft.sessions, at.index, call, lambda: self._call(draft, call, at)
                )
            case Register():
                return register(draft.sessions, at.index)
            case RegisterOwned(owner=owner):
                return register(draft.sessions, at.index, owner)
            case ShareInitial():
                if draft.saved is None:
                    raise NotAdoptedError
                return NOTHING

    def _call(self, draft: _Draft, call: Call, at: At) -> Outcome:
        if draft.saved is None:
            raise NotAdoptedError
        began = time.perf_counter()
        if draft.target is None:
            draft.target = self._definition.load(draft.saved, Purpose.COMMAND)
        outcome = self._outcome(draft, call, at)
        if not self._definition.has_attributes:
            draft.target = None  # It may have cached rows, and a new one costs nothing.
        self._costs.note_call(call.method, began)
        return outcome

    def _outcome(self, draft: _Draft, call: Call, at: At) -> Outcome:
        definition, rows = self._definition, draft.state.rows_for(at.index, draft.rows)
        outcome: Outcome | None = None
        with suppress(RowsMissing):
            outcome = definition.call(draft.target, call, at, BATCHES_SINCE, rows, is_command=True)
        if rows.obstacle is not None:
            self._take_back(draft)
            if draft.state.is_outdated or not isinstance(rows.obstacle, ClassMismatch):
                raise rows.obstacle
            return with_message(rows.obstacle, at.index)  # No other leader would do better.
        assert outcome is not None, "only an obstacle interrupts the leader's commands"
        if isinstance(outcome, Failed):
            return self._failed(draft, outcome.error, outcome.message, at)
        if definition.tables and not isinstance(outcome, Returned):
            self._take_back(draft)
            return outcome
        size = sum(len(key) + len(row.value if row else b"") for key, row in rows.changed.items())
        size += len(outcome.value) if isinstance(outcome, Returned) else 0
        if (draft.saves_each or size > CHANGE_BYTES_MAX) and (failure := self._save(draft, size)):
            return self._failed(draft, *failure, at)
        draft.rows |= rows.changed
        draft.size += size
        return outcome

    def _failed(self, draft: _Draft, error: str, why: str, at: At) -> Outcome:
        self._take_back(draft)
        return RaisedWithMessage(error, at.index, message=f"the call changed nothing: {why}")

    def _take_back(self, draft: _Draft) -> None:
        """Forget what the last call has done to the attributes."""
        if self._definition.has_attributes:
            if not draft.saves_each:
                raise _EntangledError
            draft.target = None

    def _save(self, draft: _Draft, size: int) -> tuple[str, str] | None:
        """Save the attributes, beside other changes of this *size*. Return any error and why."""
        try:
            saved = self._costs.timed_save(draft.target)
            if self._definition.attributes is None and self._definition.has_attributes:
                self._reload(draft, saved)
        except StateNotSaved as error:
            return "StateNotSaved", f"its state cannot be saved: {error.why}"
        if size + len(saved) > CHANGE_BYTES_MAX:
            pieces = difference(draft.saved or b"", saved)
            size += sum(len(one) for one in pieces if isinstance(one, bytes))
        if size > CHANGE_BYTES_MAX:
            return "ChangeTooLarge", (
                f"its change and its result have {size:,} bytes, but only {CHANGE_BYTES_MAX:,} are "
                "allowed; spread the work over several calls"
            )
        draft.saved = saved
        return None

    def _reload(self, draft: _Draft, saved: bytes) -> None:
        """Load the object again, because the class's own `save` may have left out a cache."""
        try:
            loaded = self._definition.load(saved)
        except ClassMismatch as error:
            why = f"its load method raises {error.__cause__!r} for what its save method returns"
            raise StateNotSaved(self._definition.name, why) from error
        if not draft.saves_each and not are_alike(draft.target, loaded):
            raise _EntangledError
        draft.target = loaded
