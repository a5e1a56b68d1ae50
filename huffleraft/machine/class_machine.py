"""A class of a user's as a state machine: `methods` says which of its methods are replicated.

Its object lives in memory.  With each flush all of its state is saved and cut into rows, of which
those that have changed are written: so copies, restarts, hashes and streams to other nodes are the
same as for rows, and a state may have some mebibytes.  What a command raises is its result. Only
the name of the exception is replicated, since its message may differ between nodes.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Mapping
from typing import Any, Final, TypeAlias

from msgspec import UNSET
from msgspec.structs import replace

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.core.types import LogIndex, Term
from huffleraft.errors import BadRequest, ConfigurationInvalid, FrameInvalid, StateNotSaved
from huffleraft.machine.attributes import Attributes
from huffleraft.machine.class_changes import Changes
from huffleraft.machine.class_encoding import STRICT_SINCE
from huffleraft.machine.class_messages import (
    COMMANDS,
    TIME,
    Call,
    Outcome,
    Raised,
    RaisedWithMessage,
    Returned,
    StrictCall,
    Timed,
    as_replayed,
    decode_entry,
    encode_entry,
    is_strict_call,
    with_message,
    without_message,
)
from huffleraft.machine.class_schema import fingerprint
from huffleraft.machine.commands import Register, RegisterOwned
from huffleraft.machine.engine import Engine
from huffleraft.machine.format import encode as framed
from huffleraft.machine.former_members import MEMBERS_KEY, level_in
from huffleraft.machine.methods import At, methods_of, name_of
from huffleraft.machine.results import Refused
from huffleraft.machine.transitions import Applied, configure, register, run_once
from huffleraft.ports import Row

PIECE_BYTES: Final = 64 << 10
"""Of the saved state, which one row holds."""

_log = logging.getLogger("huffleraft.node")

_PIECES: Final = "state/"
_TIMESTAMP: Final = "timestamp"
"""The key of the row that holds the Unix time of the last command, from level 5 on."""

_SCANNED_ROWS, _SCANNED_BYTES = 1_000, 8 << 20

Operation: TypeAlias = Timed | Refused | Configuration


class ClassMachine(Engine[Operation]):
    """One object of *kind* on one node; implements `ports.DurableStateMachine`."""

    _keeps_attributes = True
    _compares_answers = False  # two versions of a class may encode one result differently

    def __init__(self, *arguments: Any, kind: type, **named: Any) -> None:
        """Raises ConfigurationInvalid for a class that cannot be replicated."""
        super().__init__(*arguments, **named)
        self.name = name_of(kind)
        self.methods = methods_of(kind)
        self._kind = kind
        self._changes = Changes(kind)
        self._attributes: Attributes | None = None
        """How its state is kept; None where the class does that."""
        try:
            if self._keeps_attributes and not (hasattr(kind, "save") and hasattr(kind, "load")):
                self._attributes = Attributes(kind, self._changes)
            self._target = self._made()
        except ConfigurationInvalid:
            raise
        except Exception as error:
            raise ConfigurationInvalid(f"no {self.name} can be made: {error}") from error
        self._fingerprint = fingerprint(sorted(getattr(self._target, "__dict__", ())))
        self._time = self._timestamp = 0.0
        self._pieces: dict[str, bytes] = {}
        self._is_saved_by_this_class = True
        """False from a load to the next save: another version may have written the rows."""
        self._load_failed = False
        self._leader_time = _LeaderTime()

    # The rules.

    def _decode(self, entry: Entry) -> Operation | None:
        payload = entry.payload
        if not isinstance(payload, bytes):
            return payload
        try:
            return decode_entry(payload)
        except FrameInvalid as fault:
            return Refused(fault.why)

    def _keys_of(self, operation: Operation | None) -> tuple[str, ...]:
        return (MEMBERS_KEY,) if isinstance(operation, Configuration) else ()

    def _execute(
        self, rows: Mapping[str, Row | None], index: LogIndex, operation: Operation
    ) -> Applied:
        if isinstance(operation, Configuration):
            return configure(rows, index, operation)
        if isinstance(operation, Refused):
            is_strict = self._level >= STRICT_SINCE
            return Applied(framed(Refused(FrameInvalid.code) if is_strict else operation))
        self._time = max(self._time, operation.time)
        self._timestamp = max(self._timestamp, operation.timestamp)
        match operation.command:
            case Register():
                return register(self._sessions, index)
            case RegisterOwned(owner=owner):
                return register(self._sessions, index, owner)
            case Call() as call:
                return self._apply_call(call, index)

    def _apply_call(self, call: Call, index: LogIndex) -> Applied:
        """Run a command unless its session has already run it.

        Raises ClassMismatch if this version of the class cannot run it. A node that went on would
        silently differ from the others.
        """
        outcome: Outcome | None = None

        def run() -> Applied:
            nonlocal outcome
            try:
                outcome = self._outcome(call, index, is_command=True)
            except BadRequest as misfit:
                raise self._changes.mismatch(
                    f"the cluster replicates {self.name} with {call.method!a}, and this node's "
                    f"version cannot run entry {index} ({misfit}); start it with one that can"
                ) from misfit
            return Applied(framed(without_message(outcome)), self._rows_changed_by(outcome))

        if call.session is None:
            applied = run()
        else:
            applied = run_once(self._sessions, index, call.session, call.owner, run, as_replayed)
        if isinstance(outcome, RaisedWithMessage):
            return replace(applied, result=framed(outcome))
        return applied

    def _outcome(self, call: Call, index: LogIndex, *, is_command: bool) -> Outcome:
        """What *call* comes to.  Raises BadRequest for one that the class does not understand."""
        method = self.methods.get(call.method)
        if method is None or method.is_command is not is_command:
            kind = "command" if is_command else "query"
            raise BadRequest(f"{self.name} has no {kind} {call.method!a}")
        if isinstance(call, StrictCall):
            arguments = method.unpack_strictly(call.arguments, call.needed, self._changes.removed)
        else:
            arguments = method.unpack(call.arguments)
        is_strict = self._level >= STRICT_SINCE
        at = At(index, self._time, self._timestamp if is_strict else UNSET)
        try:
            return Returned(method.run(self._target, arguments, at, self._level), index)
        except Exception as error:
            if is_command and is_of_node(error):
                raise
            _log.debug("%s.%s raised", self.name, call.method, exc_info=error)
            return with_message(error, index) if is_strict else Raised(type(error).__name__, index)

    def _rows_changed_by(self, outcome: Outcome) -> tuple[tuple[str, Row | None], ...]:
        """Return the rows to write for the command that has just ended with *outcome*."""
        del outcome
        return ()

    def as_proposed(self, command: bytes, term: Term, now: float) -> bytes:
        """Add the cluster's time to *command*, and from level 5 on the Unix time."""
        # A new leader may not have applied the entry that raised the level yet.
        is_strict = self._level >= STRICT_SINCE or is_strict_call(command)
        timestamp = time.time() if is_strict else None
        return encode_entry(command, self._leader_time.at(self._time, term, now), timestamp)

    # Reading.

    def recall(self, query: bytes) -> bytes | None:
        """Answer a query from the object as it stands."""
        return self._answer(query)

    def _answer(self, query: bytes) -> bytes:
        try:
            asked = COMMANDS.decode(query)
        except FrameInvalid as fault:
            return framed(Refused(fault.why))
        if not isinstance(asked, Call):
            return framed(Refused("a session is begun by a command, and not by a query"))
        try:
            return framed(self._outcome(asked, self._last_applied, is_command=False))
        except BadRequest as misfit:
            return framed(Refused(misfit.why))

    async def query(self, query: bytes) -> bytes:
        """Likewise: nothing is ever on the disk alone."""
        return self._answer(query)

    # Comparing it with other nodes.

    def state_parts(self) -> dict[str, bytes]:
        """Return the state in memory, in parts that other nodes compare by name.

        A name changes with the structure of its part, so two versions of a class compare only what
        they have in common. Raises StateNotSaved.
        """
        parts = {"time": TIME.pack(self._time) + TIME.pack(self._timestamp)}
        if self._attributes is None:
            return parts | {f"saved state#{self._fingerprint}": self._saved()}
        return parts | self._attributes.parts(self._target, self._level)

    def row_parts(self) -> dict[str, str]:
        """Return the names under which stored rows are compared, by the prefix of their keys."""
        return {}

    async def digest(self, index: LogIndex | None = None) -> tuple[bytes, LogIndex]:
        """Hash the state as this version of the class saves it, whichever version saved it last."""
        if not (self._is_saved_by_this_class or self._restoring) and self._level >= STRICT_SINCE:
            self._save()
        return await super().digest(index)

    # Its state as rows.

    def _save(self) -> None:
        if self._load_failed:  # the rows hold a snapshot that is newer than the object
            raise StateNotSaved(self.name, "the snapshot that it was sent could not be loaded")
        state = TIME.pack(self._time) + self._saved()
        pieces = {
            f"{_PIECES}{begin:016x}": state[begin : begin + PIECE_BYTES]
            for begin in range(0, len(state), PIECE_BYTES)
        }
        if self._timestamp:
            pieces[_TIMESTAMP] = TIME.pack(self._timestamp)
        changed: dict[str, Row | None] = {
            key: Row(piece, 1, 1) for key, piece in pieces.items() if self._pieces.get(key) != piece
        }
        changed |= dict.fromkeys(self._pieces.keys() - pieces.keys())
        self._pieces, self._is_saved_by_this_class = pieces, True
        self._memtable.save(changed)

    async def _load(self, index: LogIndex, members: Row | None) -> None:
        del index
        self._load_failed = True
        await self._check_rows(level_in(members))
        pieces: dict[str, bytes] = {}
        first, ended = _PIECES, False
        while not ended:
            found = await self._rows.scan(
                _PIECES, first, rows_max=_SCANNED_ROWS, bytes_max=_SCANNED_BYTES
            )
            pieces |= {key: row.value for key, row in found.rows}
            ended = found.ended
            first = max(pieces, default="") + "\x00"
        state = b"".join(pieces.values())
        target = self._made()
        if state:
            self._restore(target, state[TIME.size :])
        pieces |= {key: row.value for key, row in (await self._rows.fetch((_TIMESTAMP,))).items()}
        self._target, self._pieces, self._is_saved_by_this_class = target, pieces, not state
        self._time = TIME.unpack_from(state)[0] if state else 0.0
        self._timestamp = TIME.unpack(pieces[_TIMESTAMP])[0] if _TIMESTAMP in pieces else 0.0
        self._load_failed = False

    async def _check_rows(self, level: int) -> None:
        """Raise ClassMismatch if other stored rows than those of the state do not fit the class."""

    def _made(self) -> Any:
        """A new object."""
        return self._kind() if self._attributes is None else self._attributes.new()

    def _saved(self) -> bytes:
        if self._attributes is not None:
            return self._attributes.save(self._target, self._level)
        try:
            return bytes(self._target.save())
        except Exception as error:
            raise StateNotSaved(self.name, f"{type(error).__name__}: {error}") from error

    def _restore(self, target: Any, saved: bytes) -> None:
        if self._attributes is not None:
            self._attributes.load(target, saved)
            return
        try:
            target.load(saved)
        except Exception as error:
            raise self._changes.unreadable("its saved state", error) from error


class _LeaderTime:
    """The cluster's time while this node leads: it goes on from what was applied before."""

    def __init__(self) -> None:
        self._term: Term = 0
        self._ahead = 0.0

    def at(self, applied: float, term: Term, now: float) -> float:
        """The time that it is *now* by this node's clock, where commands up to *applied* ran."""
        if term != self._term or now + self._ahead < applied:
            self._term, self._ahead = term, applied - now
        return now + self._ahead


def is_of_node(error: Exception) -> bool:
    """Whether a command raised *error* by the fault of this node: others may not have raised it.

    The system's errors have a number, and a `PermissionError` that a class raises itself has none.
    """
    is_of_system = isinstance(error, OSError) and error.errno is not None
    return is_of_system or isinstance(error, MemoryError | RecursionError)
