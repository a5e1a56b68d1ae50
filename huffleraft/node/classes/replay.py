"""Run the calls in the log on a node's own object.

That is how all commands ran below cluster version 9, and how they still run in a class that chooses
to run on every node. Each node must get the same result, so the commands must be deterministic.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from typing import Any, Final

from huffleraft.errors import BadRequest, StateNotSaved
from huffleraft.machine.methods import At
from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.encoding import CHECKED_SINCE
from huffleraft.node.classes.messages import Call, Outcome

_WHOLE: Final = ""
"""The name by which `initial` knows the state of a class that has its own `save` method."""


class OwnObject:
    """One node's object of the class *definition*. Implements `initial.State`."""

    def __init__(self, definition: Definition) -> None:
        self._definition = definition
        self.target: Any = definition.new()
        self.level = CHECKED_SINCE
        """The cluster version in whose format initial values are saved."""

    def run(self, call: Call, at: At, level: int) -> Outcome:
        """Run the command *call*, and return its result or its exception.

        Raises ClassMismatch if this version of the class cannot run it. That stops the node, which
        would otherwise silently diverge from the others.
        """
        definition = self._definition
        try:
            if definition.tables and definition.has_attributes:
                raise BadRequest("a class with tables and attributes cannot run on every node")  # noqa: TRY301
            return definition.call(self.target, call, at, level, is_command=True, is_replayed=True)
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
            return self._definition.save(self.target, self.level)
        return attributes.save_part(self.target, names, self.level)

    def load_part(self, saved: bytes, names: Collection[str]) -> bool:
        """Take the declared attributes among *names* from *saved*. Return whether they change."""
        definition = self._definition
        if not definition.has_attributes:
            return False
        if definition.attributes is not None and _WHOLE not in names:
            return definition.attributes.load_part(self.target, saved, names)
        with suppress(StateNotSaved):
            if saved == definition.save(self.target, self.level):
                return False
        self.target = definition.load(saved)
        return True

    def comparable_parts(self) -> dict[str, bytes]:
        """Return the parts of the state that any version of the class would encode alike."""
        attributes = self._definition.attributes
        return {} if attributes is None else attributes.parts(self.target, self.level)
