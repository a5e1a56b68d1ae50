"""The state of a walk through one method and its helpers, and the rules for changes."""

from __future__ import annotations

import ast
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import PurePath
from types import FunctionType
from typing import Any, Final

from huffleraft.node.classes.flow.loops import running_totals
from huffleraft.node.classes.flow.source import Definition
from huffleraft.node.classes.flow.values import UNKNOWN, Place, Value, container, either, hints_of

SET_ORDER: Final = "the order of a set"

STEPS_MAX: Final = 20_000
"""A walk gives up after so many expressions. Nested loops and recursion multiply their number."""


class TooLongError(Exception):
    """Ends a walk that has reached `STEPS_MAX`."""


@dataclass(frozen=True)
class Subject:
    """The replicated class *kind*, and the *attributes* of a new object."""

    kind: type
    attributes: Mapping[str, Any]
    saved: frozenset[str] | None = None
    """The attributes that the class's own `save` reads, or None if all are saved."""

    @property
    def home(self) -> str:
        """The name of the package that has the class."""
        return self.kind.__module__.partition(".")[0]

    def saves(self, place: Place) -> bool:
        """Return whether *place* may be part of the saved state."""
        is_named = bool(place) and place[0].kind == "attribute"
        return self.saved is None or not is_named or place[0].name in self.saved


@dataclass(eq=False)
class Frame:
    """One call of the *function*, or of a function that is nested in it."""

    function: FunctionType
    variables: dict[str, Value]
    result: Value | None = None
    skipped: str = ""
    """Why only some nodes reach the rest of the function."""
    line: int = 0


@dataclass(frozen=True, eq=False)
class Closure:
    """A lambda or a nested function, and the frame that defined it."""

    definition: Definition
    frame: Frame


@dataclass(eq=False)
class UnorderedLoop:
    """A loop whose rounds come in an *order* that differs between nodes."""

    node: ast.AST
    frame: Frame
    order: str
    totals: set[str]
    has_exit: bool = False
    changed: frozenset[Place] = frozenset()
    """The places whose change depends on the round."""


@dataclass
class Trace:
    """What a method may do with the state."""

    differences: list[tuple[str, frozenset[Place]]] = field(default_factory=list)
    """Each reason why nodes would differ, with the places in which they would."""
    changed: set[Place] = field(default_factory=set)
    """The objects that it changes in place, apart from the replicated object itself."""
    looked_up: set[Place] = field(default_factory=set)
    """The objects that it indexes, which adds a key to a `defaultdict`."""
    makes_defaultdict: bool = False
    names_without_source: set[str] = field(default_factory=set)
    assigned: set[str] = field(default_factory=set)
    read: set[str | None] = field(default_factory=set)
    """The attributes that it reads. None stands for all."""


class Walker(ABC):
    """The part of the walk that expressions, calls and statements share."""

    frame: Frame

    def __init__(self, subject: Subject) -> None:
        self.subject = subject
        self.trace = Trace()
        self.loop: UnorderedLoop | None = None
        self._catching: UnorderedLoop | None = None
        """The loop that directly contains the current `try` block."""
        self._control = ""
        self._steps = 0
        self.hints_of = cache(hints_of)

    @abstractmethod
    def evaluate(self, node: ast.expr) -> Value:
        """Return what is known about the expression *node*, and trace its effects."""

    @abstractmethod
    def assign(self, target: ast.expr, value: Value) -> None:
        """Trace the assignment of *value* to *target*."""

    @abstractmethod
    def execute(self, statements: Sequence[ast.stmt]) -> None:
        """Trace the effects of *statements*."""

    @abstractmethod
    def call_expression(self, node: ast.Call) -> Value:
        """Trace the call *node*, and return its result."""

    @abstractmethod
    def follow(self, function: FunctionType, given: Sequence[Value]) -> Value:
        """Trace a call of *function* with the arguments *given*, and return its result."""

    def visit(self, node: ast.expr | ast.stmt) -> None:
        """Make *node* the current position. Raises TooLongError."""
        self.frame.line = node.lineno
        self._steps += 1
        if self._steps > STEPS_MAX:
            raise TooLongError

    # Reasons for a difference.

    def here(self, what: str) -> str:
        """Return *what* with the current position in the source."""
        code = self.frame.function.__code__
        return f"{what} in {code.co_name} ({PurePath(code.co_filename).name}:{self.frame.line})"

    def order_of(self, value: Value) -> str:
        """Return why iterating over *value* would differ between nodes, if it would."""
        return self.here(SET_ORDER) if value.is_set else value.order

    @property
    def control(self) -> str:
        """Why only some nodes may reach the current statement."""
        return self._control or self.frame.skipped

    @contextmanager
    def deciding_by(self, cause: str) -> Iterator[None]:
        """Walk code that is reached depending on *cause*, if there is one."""
        outer = self._control
        self._control = self.control or cause
        yield
        self._control = outer

    @contextmanager
    def looping(self, node: ast.AST, source: Value) -> Iterator[Value]:
        """Walk one round of the loop *node* over *source*. Yields the round's item."""
        outer, order, item = self.loop, self.order_of(source), source.iterated()
        loop = UnorderedLoop(node, self.frame, order, running_totals(node) if order else set())
        if order:
            self.loop, item = loop, replace(item, is_each=True)
        with self.deciding_by(source.cause):
            yield item
        self.loop = outer
        if loop.has_exit:
            self.differ(order, loop.changed)
        elif outer is not None:
            outer.changed |= loop.changed

    def round_order(self, target: Value, given: Value) -> str:
        """Return the loop's order, if each of its rounds gives something else to one *target*."""
        return self.loop.order if self.loop and given.is_each and not target.is_each else ""

    # Changes.

    def differ(self, cause: str, places: frozenset[Place]) -> None:
        """Record that *places* differ between nodes, if there is a *cause* and they are saved."""
        if cause and any(map(self.subject.saves, places)):
            self.trace.differences.append((cause, places))

    def change(self, node: ast.expr, target: Value, given: Value, order: str = "") -> None:
        """Trace that *given* is put into *target*, which is the value of the expression *node*.

        *order* says why the order of the target's items differs between nodes afterwards.
        """
        given = replace(given, cause=given.cause or self.control)
        if not target.places:
            self._put_into_variable(node, given, order)
            return
        self.trace.changed |= (target.places | given.places) - {()}
        self.differ(target.cause or given.difference or order, target.places)
        if self.loop is not None and (given.is_each or target.is_each):
            self.loop.changed |= target.places

    def _put_into_variable(self, node: ast.expr, given: Value, order: str) -> None:
        match node:
            case ast.Name(name) if (held := self.frame.variables.get(name)) and not held.known:
                self.frame.variables[name] = replace(held.holding(given), order=held.order or order)
            case ast.Attribute(outer) | ast.Subscript(outer) | ast.Call(ast.Attribute(outer)):
                self._put_into_variable(outer, replace(container(None, [given]), order=order), "")

    def share(self, node: ast.expr | None, stored: Value) -> None:
        """Trace that the variable *node*, if it is one, now refers to the *stored* state."""
        if isinstance(node, ast.Name) and (held := self.frame.variables.get(node.id)):
            self.frame.variables[node.id] = replace(held, places=held.places | stored.places)

    def merge(self, other: Mapping[str, Value]) -> None:
        """Let each variable also have the value that it has in the *other* branch."""
        variables = self.frame.variables
        for name, value in other.items():
            variables[name] = either(variables.get(name, value), value)

    def evaluate_all(self, nodes: Sequence[ast.expr | None]) -> Value:
        """Evaluate *nodes*, and return a value of unknown type that is computed from them."""
        return UNKNOWN.influenced_by(*(self.evaluate(one) for one in nodes if one is not None))
