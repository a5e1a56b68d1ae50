"""Walk statements: assignments, branches and loops."""

from __future__ import annotations

import ast
import sys
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from importlib import import_module
from importlib.util import resolve_name
from typing import Final

from huffleraft.node.classes.flow.calls import Calls
from huffleraft.node.classes.flow.expressions import names_in
from huffleraft.node.classes.flow.loops import accumulates, breaks_of, drained_by, has_key
from huffleraft.node.classes.flow.values import (
    CONTAINERS,
    DEPTH_MAX,
    UNKNOWN,
    Known,
    Step,
    Value,
    describe,
    either,
)
from huffleraft.node.classes.flow.walker import Closure
from huffleraft.node.classes.tables import find_tables

_WHOLE: Final = frozenset({()})
_SETS: Final = ("set[", "frozenset[")


class Statements(Calls):
    """The whole walk. It visits every branch, and repeats a loop until it learns nothing new."""

    def execute(self, statements: Sequence[ast.stmt]) -> None:
        """Trace the effects of *statements*."""
        for node in statements:
            self.visit(node)
            match node:
                case ast.Assign() | ast.AnnAssign() | ast.AugAssign() | ast.Delete():
                    self._assignment(node)
                case ast.If(test, body, otherwise):
                    bodies = {True: [body], False: [otherwise], None: [body, otherwise]}
                    self._branch(self.evaluate(test).cause, bodies[self.outcome_of(test)])
                case ast.For() | ast.While():
                    self._repeat(node)
                case ast.Return() | ast.Break() | ast.Continue():
                    self._leave(node)
                case ast.Raise():
                    self._raise(self.control)
                case ast.Assert(test):
                    self._raise(self.evaluate(test).cause)
                case ast.Expr(expression):
                    self.evaluate(expression)
                case _:
                    self._other(node)

    def _other(self, node: ast.stmt) -> None:
        match node:
            case ast.Try() | ast.TryStar():
                catching, self._catching = self._catching, self.loop
                self._branch("", [node.body, []])
                self._catching = catching
                self._branch("", [node.orelse, *(one.body for one in node.handlers)])
                self.execute(node.finalbody)
            case ast.With(items, body):
                for item in items:
                    manager = self.evaluate(item.context_expr)
                    if item.optional_vars is not None:
                        self.assign(item.optional_vars, manager.reached(Step("any")))
                self.execute(body)
            case ast.Match(subject, cases):
                matched = self.evaluate(subject)
                for case in cases:
                    self._capture(case.pattern, matched)
                guards = self.evaluate_all([case.guard for case in cases])
                self._branch(matched.cause or guards.cause, [[], *(one.body for one in cases)])
            case ast.FunctionDef(name):
                self.frame.variables[name] = Value(known=Known(Closure(node, self.frame)))
            case ast.Import() | ast.ImportFrom():
                self._import(node)

    def _capture(self, pattern: ast.AST, matched: Value) -> None:
        if isinstance(pattern, ast.MatchAs | ast.MatchStar) and pattern.name is not None:
            self.frame.variables[pattern.name] = matched
        is_whole = isinstance(pattern, ast.MatchAs | ast.MatchOr)
        for inner in ast.iter_child_nodes(pattern):
            self._capture(inner, matched if is_whole else matched.reached(Step("any")))

    def _import(self, node: ast.Import | ast.ImportFrom) -> None:
        for alias in node.names:
            if isinstance(node, ast.Import):
                name = alias.name if alias.asname else alias.name.partition(".")[0]
                value = self._module(name)
            else:
                name, module = alias.name, "." * node.level + (node.module or "")
                value = self.attribute(self._module(module), name)
            self.frame.variables[alias.asname or name] = value

    def _module(self, name: str) -> Value:
        """Import a module as the function would, so that all nodes read the same code."""
        with suppress(Exception):
            name = resolve_name(name, self.frame.function.__globals__.get("__package__"))
            return describe(sys.modules.get(name) or import_module(name))
        return UNKNOWN

    # Control flow.

    def _branch(self, cause: str, bodies: Sequence[Sequence[ast.stmt]]) -> None:
        """Walk *bodies*, of which one runs. *cause* says why nodes may choose different ones."""
        before, endings = self.frame.variables, []
        with self.deciding_by(cause):
            for body in bodies:
                self.frame.variables = dict(before)
                self.execute(body)
                if not (body and isinstance(body[-1], ast.Return | ast.Raise)):
                    endings.append(self.frame.variables)
        self.frame.variables = endings[0] if endings else self.frame.variables
        for ending in endings[1:]:
            self.merge(ending)

    def _repeat(self, node: ast.For | ast.While) -> None:
        order = ""
        source = self.evaluate(node.iter) if isinstance(node, ast.For) else UNKNOWN
        for _ in range(DEPTH_MAX + 1):
            before = dict(self.frame.variables)
            if isinstance(node, ast.While):
                todo = drained_by(node)
                source = self.evaluate_all([node.test]) if todo is None else self.evaluate(todo)
            order = order or self.order_of(source)
            with self.looping(node, source) as item:
                if isinstance(node, ast.For):
                    self.assign(node.target, item)
                self.execute(node.body)
            self.merge(before)
            if self.frame.variables == before:
                break
        if order:
            self._keep_last_round(node, order)
        self.execute(node.orelse)

    def _keep_last_round(self, node: ast.For | ast.While, order: str) -> None:
        """Let the variables that an unordered loop has left behind differ between nodes."""
        variables = self.frame.variables
        for name in names_in(node, ast.Store) & variables.keys():
            value = variables[name]
            if value.is_each and not accumulates(
                node, ast.Name(name), is_sequence=value.is_a(Sequence)
            ):
                value = replace(value, cause=value.cause or order)
            variables[name] = replace(value, is_each=value.is_each and self.loop is not None)

    def _raise(self, cause: str) -> None:
        """Trace an exception, which *cause* may raise on only some nodes.

        It ends a loop in any round, and only a class with tables takes back the earlier rounds.
        """
        self.differ(cause, _WHOLE)
        loop = self.loop
        if loop is not None and loop is not self._catching and not find_tables(self.subject.kind):
            loop.has_exit = True

    def _leave(self, node: ast.Return | ast.Break | ast.Continue) -> None:
        loop = self.loop if self.loop and self.loop.frame is self.frame else None
        if isinstance(node, ast.Return) and node.value is not None:
            value = self.evaluate(node.value)
            cause = value.cause or self.control or (loop.order if loop and value.is_each else "")
            value = replace(value, cause=cause)
            self.frame.result = either(self.frame.result or value, value)
        if loop is not None and (isinstance(node, ast.Return) or node in breaks_of(loop.node)):
            loop.has_exit = True
        self.frame.skipped = self.control

    # Assignments.

    def _assignment(self, node: ast.Assign | ast.AnnAssign | ast.AugAssign | ast.Delete) -> None:
        match node:
            case ast.AugAssign():
                self._augment(node.target, node.op, self.evaluate(node.value))
            case ast.Delete(targets):
                for target in targets:
                    self.assign(target, UNKNOWN, is_overwritten=False)
            case ast.Assign() | ast.AnnAssign() if node.value is not None:
                value = self.evaluate(node.value)
                if isinstance(node, ast.AnnAssign) and ast.unparse(node.annotation).startswith(
                    _SETS
                ):
                    value = value.annotated(set)
                for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                    self.assign(target, value, source=node.value)

    def _augment(self, target: ast.expr, operator: ast.operator, given: Value) -> None:
        old = self.evaluate(target)
        new = self.combine(old, operator, given)
        in_rounds = self.loop.order if self.loop and given.is_each and not old.is_each else ""
        if old.is_a(str, bytes, tuple) or new.is_a(float) or given.is_a(float):
            new = replace(new, cause=new.cause or in_rounds)
        elif old.is_a(*CONTAINERS):
            order = "" if old.is_set else self.order_of(given) or in_rounds
            self.change(target, old, given.inner(), order)
            return
        elif old.kind is object:
            self.trace.changed |= old.places
        if isinstance(target, ast.Subscript):
            owner, key = self.evaluate(target.value), self.evaluate(target.slice)
            if owner.is_a(Counter):
                self.change(target.value, owner, UNKNOWN, self.round_order(owner, key))
        self.assign(target, replace(new, is_each=old.is_each), is_overwritten=False)

    def assign(
        self,
        target: ast.expr,
        value: Value,
        *,
        source: ast.expr | None = None,
        is_overwritten: bool = True,
    ) -> None:
        """Trace the assignment of *value*, which the expression *source* gave, to *target*.

        *is_overwritten* is false for `del` and for operators such as `+=`, which add no key.
        """
        match target:
            case ast.Name(name):
                self.frame.variables[name] = replace(value, cause=value.cause or self.control)
            case ast.Starred(inner):
                self.assign(inner, Value(list).holding(value))
            case ast.Tuple(targets) | ast.List(targets):
                cause = value.cause or (self.order_of(value) if len(targets) > 1 else "")
                whole = replace(value, cause=cause)
                for position, inner in enumerate(targets):
                    self.assign(inner, whole.inner(Step("key", position)))
            case ast.Attribute() | ast.Subscript():
                self._store(target, value, source, is_overwritten=is_overwritten)

    def _store(
        self,
        target: ast.Attribute | ast.Subscript,
        value: Value,
        source: ast.expr | None,
        *,
        is_overwritten: bool,
    ) -> None:
        owner, order = self.evaluate(target.value), ""
        if isinstance(target, ast.Attribute):
            key = Value(as_key=Step("attribute", self.mangled(target.attr)))
            member = getattr(owner.kind, key.as_key.name, None)
            if isinstance(member, property) and (setter := self.readable(member.fset)):
                self.follow(setter, [owner, value])
                return
        else:
            key = self.evaluate(target.slice)
            order = self.order_of(value) if isinstance(target.slice, ast.Slice) else ""
        if self.loop is not None and is_overwritten and not owner.is_each:
            if key.is_each:
                is_sorted = owner.is_a(Sequence, Mapping) and not owner.is_a(dict)
                is_present = has_key(self.loop.node, target) and not owner.is_a(Counter)
                order = "" if is_sorted or is_present else self.loop.order
            elif value.is_each and not accumulates(
                self.loop.node, target, is_sequence=value.is_a(Sequence)
            ):
                value = replace(value, cause=value.cause or self.loop.order)
        stored = owner.reached(key.as_key)
        if () in owner.places and isinstance(target, ast.Attribute):
            self.trace.assigned.add(key.as_key.name)
            self.trace.changed |= value.places
            self.differ(value.difference or self.control, stored.places)
            if self.loop is not None and value.is_each:
                self.loop.changed |= stored.places
        else:
            self.change(target.value, owner, value.influenced_by(key), order)
        if owner.places:
            self.share(source, stored)
