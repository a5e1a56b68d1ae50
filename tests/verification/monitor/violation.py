"""Helpers that perform actions of the abstract protocol, and report violations."""

from collections.abc import Callable

from huffleraft.core.invariants import InvariantViolation
from spec.proof.concrete import RefusedError
from spec.proof.state import State


class ProtocolViolation(InvariantViolation):
    """The core did something that the protocol does not allow.

    ``name`` is the action and the rule that it broke, or the comparison that failed. The monitor
    sets ``step`` to a description of what the server was doing.
    """

    def __init__(self, name: str, seen: str) -> None:
        super().__init__(name, seen)
        self.seen = seen
        self.step = ""

    def __str__(self) -> str:
        return f"{self.step}\n{self.seen}"


def perform(action: Callable[..., None], s: State, *arguments: object) -> None:
    """Take an *action* of the protocol, or raise `ProtocolViolation` if it is refused."""
    try:
        action(s, *arguments)
    except RefusedError as refused:
        shown = (sorted(one) if isinstance(one, frozenset) else one for one in arguments)
        call = f"{action.__name__}({', '.join(map(str, shown))})"
        seen = f"The action {call} breaks the rule '{refused.rule}'."
        raise ProtocolViolation(f"{action.__name__}: {refused.rule}", seen) from None


def compare_at_most(what: str, real: int, abstract: int) -> None:
    """Raise `ProtocolViolation` if a value of the core exceeds that of the protocol."""
    if real > abstract:
        seen = f"The {what} is {real} in the core, but at most {abstract} in the protocol."
        raise ProtocolViolation(f"compare: {what}", seen)


def compare(what: str, real: object, abstract: object) -> None:
    """Raise `ProtocolViolation` unless a value of the core equals that of the protocol."""
    if real != abstract:
        seen = f"The {what} is {real} in the core, but {abstract} in the protocol."
        raise ProtocolViolation(f"compare: {what}", seen)
