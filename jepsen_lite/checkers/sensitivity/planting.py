"""The interface between the sensitivity test and the damage that each model forbids."""

from abc import ABC, abstractmethod
from bisect import bisect_left
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar, Final, NamedTuple, TypeAlias

from jepsen_lite.checkers.evidence import is_ok
from jepsen_lite.history import EventType, Operation
from jepsen_lite.outcome.verdict import Verdict

BATCH: Final = 20

LOST: Final = "lost writes"
REPEATED: Final = "repeated writes"
LOST_BATCH: Final = f"losses of {BATCH} writes in a row"

Damage: TypeAlias = Callable[[Operation], Operation]
"""Return a successful operation as a broken server would have completed it."""


class Site(NamedTuple):
    """The kinds of damage to one write, by their plural names, and the operations that show them.

    Checking a whole copy of the history for each damage would take too long, so only the *excerpt*
    is checked. It must be a weaker form of the history: if the damage makes the excerpt illegal, it
    also makes the whole history illegal. The score can then be too low, but not too high.
    """

    excerpt: Iterable[Operation]
    damage: Mapping[str, Damage]


class Planter(ABC):
    """Plants damage in the *operations* on one key, which are in order of invocation."""

    writes: ClassVar[tuple[str, ...]]
    """The names of the operations that can be damaged."""
    advice: ClassVar[str] = "read what was written, also at the end"
    """What to do if next to no damage is noticed."""
    options: ClassVar[Mapping[str, object]] = {}
    """Options that keep the checker from noticing a side effect of the planting."""
    alarm: ClassVar[Verdict] = Verdict.FALSE
    """The mildest verdict with which the checker has noticed the damage."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        self.operations = operations

    @classmethod
    def understands(cls, operation: Operation) -> bool:  # noqa: ARG003
        """Return whether *operation*, which the checker has accepted, has a known form."""
        return True

    @classmethod
    def is_write(cls, operation: Operation) -> bool:
        """Return whether the successful *operation* can be damaged."""
        return operation.invoke.f in cls.writes

    @abstractmethod
    def site(self, write: Operation) -> Site:
        """Return the damage to the acknowledged *write*."""

    def successful(self, *functions: str) -> list[Operation]:
        """Return the successful operations whose `f` is one of *functions*."""
        return [one for one in self.operations if one.invoke.f in functions and is_ok(one)]


def argument(operation: Operation) -> Any:
    """Return the value of the invocation, whose shape the checker has already accepted."""
    return operation.invoke.value


def result(operation: Operation) -> Any:
    """Return the value of the completion, whose shape the checker has already accepted."""
    return operation.completion and operation.completion.value


def returning(operation: Operation, value: object) -> Operation:
    """Return a copy of *operation* that has the result *value*."""
    completion = operation.completion and replace(operation.completion, value=value)
    return Operation(operation.invoke, operation.invoked_at, completion, operation.completed_at)


def requesting(operation: Operation, value: object) -> Operation:
    """Return a copy of *operation* that was invoked with *value*."""
    invoke = replace(operation.invoke, value=value)
    return Operation(invoke, operation.invoked_at, operation.completion, operation.completed_at)


def failing(operation: Operation, error: str) -> Operation:
    """Return a copy of the completed *operation* that failed with *error*."""
    completion = replace(operation.invoke, type=EventType.FAIL, error=error)
    return replace(operation, completion=completion)


def around(
    operations: Sequence[Operation], line: int, before: int, after: int
) -> Sequence[Operation]:
    """Return the last *before* of *operations* that began before *line*, and the next *after*."""
    at = bisect_left(operations, line, key=lambda one: one.invoked_at)
    return operations[max(at - before, 0) : at + after]
