"""The state machine of a class whose commands run on the leader.

The log holds batches of changes, and the attributes are only bytes. A flush splits them into rows,
and writes the rows that have changed. Snapshots, restarts and state hashes therefore work as they
do for any other rows.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, TypeAlias

from msgspec import UNSET

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.core.types import LogIndex, Term
from huffleraft.errors import BadRequest, FrameInvalid, HuffleraftError, StateNotSaved
from huffleraft.machine.methods import At
from huffleraft.node.classes.changes import ClassMismatch
from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.failures import RowsMissing
from huffleraft.node.classes.leader import batches, stored
from huffleraft.node.classes.leader.batches import Batches, Change, Part
from huffleraft.node.classes.leader.clock import LeaderClock
from huffleraft.node.classes.leader.costs import Costs
from huffleraft.node.classes.leader.runner import BatchRunner, NotAdoptedError, State
from huffleraft.node.classes.leader.views import Views
from huffleraft.node.classes.listings import Heads
from huffleraft.node.classes.messages import COMMANDS, TIME, Call, Outcome, Timed, with_message
from huffleraft.node.classes.table_rows import Fetched, TableRows
from huffleraft.node.classes.values.encoding import BATCHES_SINCE, STRICT_SINCE, encode
from huffleraft.node.classes.values.losses import Purpose
from huffleraft.node.classes.values.row_format import without_order
from huffleraft.node.machine.engine import Engine
from huffleraft.node.machine.format import encode as framed
from huffleraft.node.machine.memtable import Bounds
from huffleraft.node.machine.removed_members import MEMBERS_KEY, level_in
from huffleraft.node.machine.results import Refused
from huffleraft.node.machine.transitions import NOTHING, Applied, configure
from huffleraft.node.ports import Batch, Row, SessionRow
from huffleraft.node.settings import NodeSettings

_log = logging.getLogger("huffleraft.node")

Operation: TypeAlias = Part | Configuration | Timed | Refused
"""A decoded entry. The last two are calls for every node, which only a subclass applies."""

_INTERRUPTIONS_MAX: Final = 20
_PATIENCE: Final = 0.025
"""After so many fetches, a query may be reading by chance. Each read then blocks this long."""


@dataclass
class Unlogged:
    """The node's own object. It holds the state until a batch has put that into the log."""

    target: Any


class LeaderMachine(Engine[Operation]):
    """One node's state of the class *kind*. Raises ConfigurationInvalid if it cannot have one."""

    # Do not compare the results saved in sessions between nodes. Two versions of a class may encode
    # the same result differently.
    _compares_answers = False

    def __init__(
        self, *arguments: Any, kind: type, settings: NodeSettings | None = None, **options: Any
    ) -> None:
        self.definition = definition = Definition(kind)
        # Each flush handles all the attributes, so flushes should be rare.
        self._default_bounds = Bounds() if definition.tables else Bounds(dirty_rows=8192)
        super().__init__(*arguments, **options)
        self.name, self.methods = definition.name, definition.methods
        self.mismatch: HuffleraftError | None = None
        self._time = self._timestamp = 0.0
        self._clock = LeaderClock()
        self._logged = Batches({})
        self._own = Unlogged(definition.new())
        self._own_saved: tuple[LogIndex, bytes] | None = None
        """The attributes of the own object at an index, for queries before the first batch."""
        self._costs = Costs(definition, (settings or NodeSettings()).election_min)
        self._runner = BatchRunner(definition, self._costs)
        self._views = Views(definition)
        self._heads = Heads()
        self._pieces: dict[str, bytes] = {}

    # On the leader.

    def run_batch(
        self, commands: Sequence[bytes], term: Term, now: float, entry_bytes: int, patience: float
    ) -> Batch:
        """See `ports.BatchingStateMachine`."""
        elapsed = max(self._time, self._clock.at(self._time, term, now))
        first = At(self._last_applied + 1, elapsed, max(self._timestamp, time.time()))
        logged, version, fetched = self._logged, self.definition.version, Fetched(self._heads)
        fetched.patience = self._reader, patience
        purpose = logged.purpose_for(version)

        def rows_for(index: LogIndex, earlier: dict[str, Row | None]) -> TableRows:
            return TableRows(self._memtable, fetched, index, self._level, purpose, earlier)

        saved = logged.saved if logged.is_saved_by(version) else None
        try:
            try:
                state = State(saved, self._sessions, rows_for, logged.is_outdated(version))
                change, results = self._runner.run(commands, first, state)
            except NotAdoptedError:
                stored.require_declared_tables(self._reader, self.definition, patience)
                change = self._runner.adoption(logged.saved, self._own.target, self._at(0), purpose)
                results = []
        except ClassMismatch as mismatch:
            if self.mismatch is None:
                _log.error("this node leaves the lead to another, because %s", mismatch)
            self.mismatch = mismatch
            return Batch([], [framed(Refused(str(mismatch)))])
        fetched.remember_heads()
        return Batch(batches.entries_of(encode(change), len(results), entry_bytes), results)

    # Applying entries.

    def _decode(self, entry: Entry) -> Operation | None:
        payload = entry.payload
        return batches.decode_part(payload) if isinstance(payload, bytes) else payload

    def _keys_of(self, operation: Operation | None) -> tuple[str, ...]:
        return (MEMBERS_KEY,) if isinstance(operation, Configuration) else ()

    def _execute(
        self, rows: Mapping[str, Row | None], index: LogIndex, operation: Operation
    ) -> Applied:
        if isinstance(operation, Configuration):
            return configure(rows, index, operation)
        assert isinstance(operation, Part), "a subclass applies the calls in the log"
        change = self._logged.take(operation, index)
        return NOTHING if change is None else self._apply_change(change)

    def _apply_change(self, change: Change) -> Applied:
        self._time, self._timestamp = change.time, change.timestamp
        self._runner.note_applied(change)
        self._heads.note_applied(change.rows)
        if change.state is not None:
            self._own.target = self._own_saved = None
        if change.version == self.definition.version:
            self.mismatch = None
        sessions: list[tuple[LogIndex, SessionRow | None]] = []
        for session, *fields in change.sessions:
            row = SessionRow(*fields)  # type: ignore[arg-type]
            # Write at once, because the next session's evictions depend on this one's.
            evicted = ((one, None) for one in self._sessions.evicted_by(session, row))
            for write in ((session, row), *evicted):
                self._sessions.write(*write)
                sessions.append(write)
        return Applied(b"", tuple(change.rows.items()), tuple(sessions))

    def _at(self, index: LogIndex) -> At:
        is_strict = self._level >= STRICT_SINCE
        return At(index, self._time, self._timestamp if is_strict else UNSET)

    # Reading.

    def recall(self, query: bytes) -> bytes | None:
        """Answer a query if all the rows that it needs are in memory, and otherwise return None."""
        if not self.definition.tables:
            return self._run_query(query, None)
        return self._read(query, Fetched(self._heads))

    async def query(self, query: bytes) -> bytes:
        """Run a query, fetching rows from disk as needed, and return its result.

        Commands may be applied during a fetch. The query is run again after each fetch, so its
        result reflects those commands.

        Fetched rows are reused for as long as the memtable remembers all flushes since the first
        fetch. They cannot cause a stale read: if a command changes a row, the query reads the new
        version from memory instead.
        """
        if not self.definition.tables:
            return self._run_query(query, None)
        changes, fetched, attempts = -1, Fetched(self._heads), 0
        while True:
            flushed = self._memtable.flushed_since(changes)
            if flushed is None or self._restoring:
                async with self._flushing:
                    changes = self._memtable.changes
                fetched = Fetched(self._heads)
            else:
                fetched.flushed = flushed
            if (attempts := attempts + 1) > _INTERRUPTIONS_MAX:
                fetched.patience = self._reader, _PATIENCE
            answer = self._read(query, fetched)
            if answer is not None:
                return answer
            await fetched.read_missing(self._reader, self._rows.fetch)

    def _read(self, query: bytes, fetched: Fetched) -> bytes | None:
        """Answer *query* from memory and the *fetched* rows, or return None if it needs more."""
        purpose = Purpose.QUERY if self._level >= BATCHES_SINCE else Purpose.REPLAY
        rows = TableRows(self._memtable, fetched, None, self._level, purpose)
        try:
            answer = self._run_query(query, rows)
        except RowsMissing:
            return None
        return answer if fetched.missing is None else None

    def _run_query(self, query: bytes, rows: TableRows | None) -> bytes:
        began = time.perf_counter()
        try:
            call = COMMANDS.decode(query)
            if not isinstance(call, Call):
                return framed(Refused("registering a session is a command, not a query"))
            outcome = self._ask(call, rows)
        except (BadRequest, FrameInvalid) as error:
            return framed(Refused(error.why))
        self._costs.note_call(call.method, began)
        return framed(outcome)

    def _ask(self, call: Call, rows: TableRows | None) -> Outcome:
        definition, is_logged = self.definition, self._logged.saved is not None
        # The entries after the last batch may be those of a batch that has no effect yet.
        at = self._at(self._logged.progress.index if is_logged else self._last_applied)
        is_own = not is_logged or self._logged.is_saved_by(definition.version)
        try:
            view = self._views.new(self._saved_for_queries(), is_own=is_own)
        except (ClassMismatch, StateNotSaved) as error:
            return with_message(error, at.index)
        try:
            return definition.call(view, call, at, self._level, rows, is_command=False)
        finally:
            self._views.release(view)

    def _saved_for_queries(self) -> bytes:
        """Return the saved attributes. Before the first batch, this can raise StateNotSaved."""
        if self._logged.saved is not None:
            return self._logged.saved
        if self._own_saved is None or self._own_saved[0] != self._last_applied:
            self._own_saved = self._last_applied, self._encode_state()
        return self._own_saved[1]

    # Comparing the state with that of other nodes.

    def state_parts(self) -> dict[str, bytes]:
        """Return the state outside the tables as named parts, which nodes compare."""
        parts = {"time": TIME.pack(self._time) + TIME.pack(self._timestamp)}
        parts["batches"] = encode(self._logged.rows())
        return parts if self._logged.saved is None else parts | {"saved state": self._logged.saved}

    def row_parts(self) -> dict[str, str]:
        """Map each table's key prefix to a label. Nodes compare hashes of tables by that label."""
        return {
            one.prefix: f"table {attribute}#{one.schema.fingerprint}"
            for attribute, one in self.definition.tables.items()
        }

    def _comparable_row(self, key: str, row: Row, /) -> Row:
        for one in self.definition.tables.values():
            if one.schema.may_hide_sets and key.startswith(one.prefix):
                return without_order(row)
        return row

    # Saving and loading.

    def _encode_state(self) -> bytes:
        saved = self._logged.saved
        return self.definition.save(self._own.target, self._level) if saved is None else saved

    def _pieces_to_save(self) -> dict[str, bytes]:
        pieces = stored.pieces_of(self._time, self._timestamp, self._encode_state())
        return pieces | self._logged.rows()

    def _save(self) -> None:
        pieces = self._pieces_to_save()
        changed: dict[str, Row | None] = {
            key: Row(piece, 1, 1) for key, piece in pieces.items() if self._pieces.get(key) != piece
        }
        changed |= dict.fromkeys(sorted(self._pieces.keys() - pieces.keys()))
        self._pieces = pieces
        self._memtable.save(changed)

    async def _load(self, index: LogIndex, members: Row | None) -> None:
        del index
        definition, pieces = self.definition, await stored.read_pieces(self._rows)
        elapsed, timestamp, saved = stored.state_in(pieces)
        logged, mismatch, target = Batches(pieces, saved or b""), None, None
        purpose = Purpose.REPLAY if logged.saved is None else logged.purpose_for(definition.version)
        # A row that the latest version cannot read fails only its call, wherever it is.
        is_latest = logged.progress.versions[-1:] == [definition.version]
        sample = None if is_latest and logged.saved is not None else purpose
        try:
            await stored.check_tables(self._rows, definition, level_in(members), sample)
            target = definition.new() if saved is None else definition.load(saved, purpose)
        except ClassMismatch as error:
            if logged.saved is None:
                raise
            mismatch = error
        self._own.target = target if logged.saved is None else None
        self._logged, self._own_saved, self.mismatch = logged, None, mismatch
        self._pieces, self._heads = pieces, Heads()
        self._time, self._timestamp = elapsed, timestamp
        self._runner.note_applied(None)
