"""The part of the `engine` that lets nodes compare their states. See `frozen_state`."""

from __future__ import annotations

from huffleraft.core.types import LogIndex
from huffleraft.node.codec.keys import OWN
from huffleraft.node.machine.base import EngineBase
from huffleraft.node.machine.frozen_state import FrozenState, Slice, find_slice
from huffleraft.node.ports import Row


class Comparing(EngineBase):
    """Divides the state into parts that can be hashed. A subclass may define other parts."""

    __slots__ = ()

    _compares_answers = True
    """Whether the results saved in sessions are identical on all nodes, and can be compared."""

    def row_parts(self) -> dict[str, str]:
        """Return the groups of rows that nodes compare, as a map from key prefix to group name."""
        return {OWN: "leases, locks and history", "": "keys"}

    def state_parts(self) -> dict[str, bytes]:
        """Return any state that the machine keeps outside its key-value rows, for nodes to compare.

        The result maps the name of each part of that state to its serialized value. The base class
        has no such state. An override may raise StateNotSaved.
        """
        return {}

    async def find_slice(self, first: bytes, skip_after: LogIndex | None) -> Slice:
        """Return the slice (range of keys) that starts at *first*, for nodes to compare.

        The slice is skipped if it is full of rows that were created after the index *skip_after*.
        """

        def is_new(row: Row) -> bool:
            # Check the last change first. A damaged row may be undecodable, or have an index that
            # would make it look new in every comparison.
            return (
                skip_after is not None
                and skip_after < row.changed_index <= self._last_applied
                and self._get_creation_index(row) > skip_after
            )

        return await find_slice(self._rows, first, is_new)

    def _comparable_row(self, _key: str, row: Row, /) -> Row:
        """Return *row* without whatever may differ between nodes that have the same state."""
        return row

    def _get_creation_index(self, _row: Row, /) -> LogIndex:
        """Return the log index at which a row was created, or 0 if that is not recorded."""
        return 0

    def freeze(self, *, memory: bool) -> FrozenState:
        """Return a view of the rows as they are now, for hashing. Raises StateNotSaved.

        If *memory* is true, the view also has the sessions and the `state_parts`.
        """
        self._require_finished()
        row_parts = self.row_parts()
        if row_parts and self._last_applied != self._flushed_index:
            self._prepare_flush()
        generation = self._memtable.generation
        return FrozenState(
            stored=self._rows,
            unflushed=self._memtable.unflushed_and_saved(),
            is_valid=lambda: generation == self._memtable.generation and not self._restoring,
            row_parts=row_parts,
            comparable_row=self._comparable_row,
            sessions=self._sessions.items() if memory else (),
            compares_answers=self._compares_answers,
            memory_parts=self.state_parts() if memory else {},
        )
