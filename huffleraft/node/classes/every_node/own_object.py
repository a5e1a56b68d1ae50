"""Run the calls in the log on a node's own object. They must be deterministic."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from typing import Final

from huffleraft.errors import BadRequest, StateNotSaved
from huffleraft.machine.methods import At
from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.leader.machine import Unlogged
from huffleraft.node.classes.messages import Call, Outcome
from huffleraft.node.classes.table_rows import TableRows
from huffleraft.node.classes.values.encoding import CHECKED_SINCE

_WHOLE: Final = ""
"""The name by which `initial` knows the state of a class that has its own `save` method."""


class OwnObject:
    """One node's object of the class *definition*. Implements `initial.State`."""

    def __init__(self, definition: Definition, own: Unlogged) -> None:
        self._definition, self._own = definition, own
        self.level = CHECKED_SINCE
        """The cluster version in whose format initial values are saved."""

    def run(self, call: Call, at: At, level: int, rows: TableRows | None) -> Outcome:
        """Run the command *call*, and return its result or its exception.

        Raises ClassMismatch if this version of the class cannot run it. That stops the node, which
        would otherwise silently diverge from the others.
        """
        definition = self._definition
        try:
            if definition.tables and definition.has_attributes:
                raise BadRequest("a class with tables and attributes cannot run on every node")  # noqa: TRY301
            return definition.call(
                self._own.target, call, at, level, rows, is_command=True, is_replayed=True
            )
        except BadRequest as error:
            raise definition.changes.mismatch(
                f"the cluster replicates {definition.name} with {call.method!a}, and this node's "
                f"version cannot run entry {at.index} ({error}); start it with one that can"
            ) from error

    def initial_names(self) -> Collection[str]:
        """Return the stored names of the attributes that the class declares as state."""
        if (attributes := self._definition.attributes) is not None:
            return attributes.initial_names
        return (_WHOLE,) if self._definition.has_attributes else ()

    def save_part(self, names: Collection[str]) -> bytes:
        """Encode the attributes *names*. Raises StateNotSaved."""
        if (attributes := self._definition.attributes) is None:
            return self._definition.save(self._own.target, self.level)
        return attributes.save_part(self._own.target, names, self.level)

    def load_part(self, saved: bytes, names: Collection[str]) -> bool:
        """Take the declared attributes among *names* from *saved*. Return whether they change."""
        definition = self._definition
        if not definition.has_attributes:
            return False
        if definition.attributes is not None and _WHOLE not in names:
            return definition.attributes.load_part(self._own.target, saved, names)
        with suppress(StateNotSaved):
            if saved == definition.save(self._own.target, self.level):
                return False
        self._own.target = definition.load(saved)
        return True

    def comparable_parts(self) -> dict[str, bytes]:
        """Return the parts of the state that any version of the class would encode alike."""
        attributes = self._definition.attributes
        return {} if attributes is None else attributes.parts(self._own.target, self.level)
