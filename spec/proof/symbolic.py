"""Evaluates the protocol on terms of the Z3 solver.

A variable is an uninterpreted function, so a new `State` represents any state at all. An action
checks nothing here. It collects its conditions and its assignments as formulas.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NoReturn

import z3

from spec.proof.formulas import And, ForAll, Formula, If, Implies, Int, Not, Or, lift, refuse
from spec.proof.logic import Bool, Entry, Server, Servers, Write, parameters

_SORTS = {
    Bool: z3.BoolSort(),
    Entry: z3.DeclareSort("Entry"),
    Server: z3.DeclareSort("Server"),
    Servers: z3.DeclareSort("Servers"),
}


def _sort(sort: Any) -> Any:
    return _SORTS.get(sort) if sort in _SORTS else z3.IntSort()


def function(name: str, *sorts: Any) -> Callable[..., Any]:
    """Declare a function. The last of the *sorts* is that of its result."""
    declared = lift(z3.Function(name, *map(_sort, sorts)))
    if sorts[-1] is Entry:
        return lambda *arguments: SymbolicEntry(declared(*arguments).ast)
    return declared


class SymbolicEntry(Formula):
    """A term of the sort `logic.Entry`. The module `axioms` defines what its attributes mean."""

    __slots__ = ()

    term = property(function("term", Entry, int))
    index = property(function("index", Entry, int))
    parent = property(function("parent", Entry, Entry))
    configuration = property(function("configuration", Entry, Entry))
    voters = property(function("voters", Entry, Servers))
    old_voters = property(function("old_voters", Entry, Servers))

    def contains(self, entry: Entry) -> Bool:
        return _contains(self, entry)


_contains = function("contains", Entry, Entry, Bool)
_is_majority = function("is_majority", Servers, Servers, Bool)
is_member = function("is_member", Server, Servers, Bool)


def constant(name: str, sort: Any) -> Any:
    """Return a term that represents any value of the *sort*."""
    return function(name, sort)()


def constants(statement: Callable[..., Any], prefix: str) -> list[Any]:
    """Return a constant for each parameter of an action or a statement."""
    return [constant(f"{prefix} {name}", sort) for name, sort in parameters(statement).items()]


def _formula(value: Any) -> Any:
    """Return a value that is assigned to a variable, with True and False as formulas."""
    return Formula(z3.BoolVal(value)) if isinstance(value, bool) else value


class Table:
    """A variable. Each assignment declares a new function, which differs at one key."""

    def __init__(self, logic: Symbolic, name: str, keys: tuple[Any, ...], sort: Any) -> None:
        self._logic, self._name, self._sorts = logic, name, (*keys, sort)
        self._function = function(name, *self._sorts)
        self.any_key = tuple(constant(f"key {at}", key) for at, key in enumerate(keys))

    def __getitem__(self, key: Any) -> Any:
        return self._function(*key) if isinstance(key, tuple) else self._function(key)

    def __setitem__(self, key: Any, value: Any) -> None:
        before = self[self.any_key]
        self._name += "'"
        self._function = function(self._name, *self._sorts)
        after = self[self.any_key]
        parts = zip(self.any_key, key if isinstance(key, tuple) else (key,), strict=True)
        is_assigned = And(*(variable == part for variable, part in parts))
        unchanged = Or(is_assigned, after == before)
        self._logic.effects += [
            self[key] == _formula(value),
            ForAll(self.any_key, unchanged, triggers=[[before], [after]]),
        ]

    def _decide(self, *_: object) -> NoReturn:
        refuse("Python needs the contents of a variable here, which only the solver knows")

    __bool__ = __hash__ = __eq__ = __iter__ = __len__ = __contains__ = __repr__ = _decide


class Symbolic:
    """The operations of `logic.Logic` on terms of the solver. The rule *without* is left out."""

    root = constant("root", Entry)
    nobody = constant("nobody", Server)
    no_servers = constant("no servers", Servers)

    def __init__(self, without: str | None = None) -> None:
        self.without = without
        self.initially: list[Bool] = []
        self.conditions: list[Bool] = []
        self.effects: list[Bool] = []
        self.givens: list[str] = []
        self.rules: list[str] = []

    def table(self, name: str, keys: tuple[Any, ...], sort: Any, initially: Any) -> Table:
        table = Table(self, name, keys, sort)
        self.initially.append(ForAll(table.any_key, table[table.any_key] == _formula(initially)))
        return table

    def counter(self, name: str) -> Any:
        self.initially.append(Int(name) == 0)
        return Int(name)

    def given(self, meaning: str, condition: Bool) -> None:
        self.givens.append(meaning)
        self.conditions.append(And(condition))

    def rule(self, name: str, condition: Bool) -> None:
        self.rules.append(name)
        if name != self.without:
            self.conditions.append(And(condition))

    def negate(self, condition: Bool) -> Bool:
        return Not(condition)

    def implies(self, premise: Bool, conclusion: Bool) -> Bool:
        return Implies(premise, conclusion)

    def choose(self, condition: Bool, then: Any, otherwise: Any) -> Any:
        return If(condition, then, otherwise)

    def is_majority(self, servers: Servers, voters: Servers) -> Bool:
        return _is_majority(servers, voters)

    def every_server(self, servers: Servers, holds: Callable[[Server], Bool]) -> Bool:
        server = Formula(z3.FreshConst(_sort(Server)))
        return ForAll([server], Implies(is_member(server, servers), holds(server)))

    def every_write(self, first: Write, last: Write, holds: Callable[[Write], Bool]) -> Bool:
        write = Formula(z3.FreshInt())
        return ForAll([write], Implies((first <= write) & (write <= last), holds(write)))

    every_term = every_write
