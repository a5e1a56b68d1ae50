"""Model calls of library functions and of the methods of containers, by the tables in `library`."""

from __future__ import annotations

import ast
import sys
from abc import abstractmethod
from collections import defaultdict
from collections.abc import KeysView, Mapping
from dataclasses import dataclass, field, replace
from functools import partial, reduce
from random import Random
from typing import Any

from huffleraft.node.classes.flow import library
from huffleraft.node.classes.flow.expressions import Expressions
from huffleraft.node.classes.flow.loops import drained_by, is_same
from huffleraft.node.classes.flow.values import (
    ANY,
    UNKNOWN,
    Step,
    Value,
    container,
    describe,
    either,
    tuple_of,
)
from huffleraft.node.classes.flow.walker import SET_ORDER, Closure


@dataclass(frozen=True)
class Arguments:
    """The arguments of a call, and the call's *node* if it is in the source."""

    given: list[Value]
    named: dict[str, Value] = field(default_factory=dict)
    node: ast.Call | None = None

    @property
    def values(self) -> list[Value]:
        """All arguments, by position and by name."""
        return [*self.given, *self.named.values()]

    @property
    def is_spread(self) -> bool:
        """Whether the call has `*` or `**`."""
        return "" in self.named or bool(self.node and ast.Starred in map(type, self.node.args))

    @property
    def count(self) -> int:
        """The most arguments that the call may have."""
        return sys.maxsize if self.is_spread else len(self.values)

    def at(self, position: int) -> Value:
        """Return the argument at *position*, if there is one."""
        return self.given[position] if position < len(self.given) else UNKNOWN

    def node_at(self, position: int) -> ast.expr | None:
        """Return the expression for the argument at *position*, if there is one."""
        nodes = self.node.args if self.node else []
        return nodes[position] if -len(nodes) <= position < len(nodes) else None

    def key_has_ties(self, *, lookups: bool) -> bool:
        """Return whether `key=` is a length or, with *lookups*, a number from another container."""
        keys = [one.value for one in self.node.keywords if one.arg == "key"] if self.node else []
        match keys:
            case [ast.Name("len") | ast.Lambda(body=ast.Call(ast.Name("len")))]:
                return True
            case [
                ast.Attribute(attr="get" | "__getitem__")
                | ast.Lambda(body=ast.Subscript(slice=ast.Name()))
                | ast.Lambda(body=ast.Call(ast.Attribute(attr="get"), [ast.Name(), *_]))
            ]:
                return lookups
        return False


class BuiltIns(Expressions):
    """The part of the walk that knows what the library does with its arguments."""

    @abstractmethod
    def call(self, callee: Value, arguments: Arguments) -> Value:
        """Trace a call of *callee*, and return its result."""

    # Functions.

    def built_in_function(self, function: Any, arguments: Arguments) -> Value:
        """Return the result of a library's *function*, which is None if it is not known."""
        name, first = getattr(function, "__name__", ""), arguments.at(0)
        if function in (getattr, setattr, delattr, vars, type, hash, partial):
            return self._reflection(name, arguments)
        if name == "cast":
            return arguments.at(1)
        if () in first.places:
            self.trace.read.add(None)
        self.trace.makes_defaultdict |= function is defaultdict
        callbacks = [one for one in arguments.values if _is_function(one)]
        data = [one for one in arguments.given if not _is_function(one)]
        items = [one.iterated() for one in data]
        each = Arguments([] if function is defaultdict else items)
        # A class in an argument is called by `map` and `defaultdict`, but not by `isinstance`.
        called = [self.call(one, each) for one in callbacks if name != "isinstance"]
        order = next(filter(None, map(self.order_of, data)), "")
        if name in library.COPIERS and isinstance(function, type):
            result = self.built_in_round(self._copy(function, data, order))
            result = reduce(Value.holding, called if function is defaultdict else [], result)
            result = reduce(Value.holding, arguments.named.values(), result)
        else:
            result = self._computed(name, arguments, called if name == "map" else items, order)
        return result.influenced_by(*arguments.values, *called)

    def _copy(self, kind: type, data: list[Value], order: str) -> Value:
        items = [one.iterated() for one in data]
        if issubclass(kind, dict):
            items = [
                one.inner() if one.is_a(Mapping) else one.inner().inner(Step("key", 1))
                for one in data
            ]
        copied = container(kind, items)
        return copied if copied.is_set else replace(copied, order=order)

    def _computed(self, name: str, arguments: Arguments, items: list[Value], order: str) -> Value:
        first, result = arguments.at(0), container(None, items)
        if name in library.SORTERS:
            has_ties = arguments.key_has_ties(lookups=False)
            result = replace(result, hint=list, order=order if has_ties else "")
        elif name in ("min", "max"):
            chosen = first.iterated() if len(arguments.given) == 1 else UNKNOWN
            result = reduce(either, arguments.given[1:] and arguments.given, chosen)
            if arguments.key_has_ties(lookups=True):
                result = replace(result, cause=result.cause or order)
        elif name in ("next", "heappop", "choice"):
            result = first.iterated()
        elif name == "enumerate":
            result = container(list, [tuple_of(Value(int), first.iterated())])
        elif name == "zip":
            result = container(list, [tuple_of(*items)])
        elif name in ("copy", "replace"):
            copied = container(first.hint, [first.inner(), *arguments.named.values()])
            result = replace(copied, order=first.order)
        elif name in ("deepcopy", "asdict", "astuple"):
            result = Value(first.hint if name == "deepcopy" else None, order=first.order)
        elif name == "fromkeys":
            result = replace(container(dict, [arguments.at(1)]), order=self.order_of(first))
        elif name in ("map", "iter", "from_iterable"):
            result = replace(result, order=order)
        is_rounded = name == "sum" and first.iterated().is_a(float)
        if name in library.ORDER_USERS or is_rounded:
            result = replace(result, cause=result.cause or order)
        return result

    def _reflection(self, name: str, arguments: Arguments) -> Value:
        first, key, node = arguments.at(0), arguments.at(1).as_key, arguments.node_at(0)
        attribute = key.name if key.kind == "key" and isinstance(key.name, str) else None
        match name:
            case "getattr" if attribute is not None:
                return self.attribute(first, attribute)
            case "getattr":
                return self.dict_of(first).inner().influenced_by(*arguments.values)
            case "vars":
                return self.dict_of(first)
            case "type" if first.kind is not object:
                return describe(first.kind)
            case "hash" if any(one.is_a(str, bytes) for one in (first, *first.parts)):
                return Value(int, cause=self.here("hash() of a string"))
            case "partial" if len(arguments.given) == 1:
                return first.influenced_by(*arguments.values)
            case "setattr" | "delattr" if node is not None:
                self.change(node, first, arguments.at(2).influenced_by(*arguments.values))
        return UNKNOWN.influenced_by(*arguments.values)

    def change_argument(self, name: str, arguments: Arguments, result: Value) -> None:
        """Trace the change that the function *name* makes to its first argument, if any."""
        if name in library.ARGUMENT_MUTATORS and (node := arguments.node_at(0)) is not None:
            target, given = arguments.at(0), arguments.at(1).influenced_by(result)
            order = self.round_order(target, given) if name == "heappush" else ""
            self.change(node, target, given, order)

    # Methods.

    def built_in_method(
        self, node: ast.expr, owner: Value, name: str, arguments: Arguments
    ) -> Value:
        """Trace a call of the method *name* of *owner*, which is the value of *node*."""
        if name in library.MUTATORS:
            self._mutate(node, owner, name, arguments)
        elif owner.is_a(Random) and name != "getstate":
            self.trace.changed |= owner.places
        result = self._method_result(node, owner, name, arguments)
        result = result.influenced_by(owner, *arguments.values)
        self.change_argument(name, arguments, result)
        if name in ("seed", "setstate") and arguments.given and isinstance(node, ast.Name):
            self.assign(node, Value(owner.hint).influenced_by(*arguments.values))
        return result

    def _method_result(
        self, node: ast.expr, owner: Value, name: str, arguments: Arguments
    ) -> Value:
        first = arguments.at(0)
        is_keyed = not owner.is_set and (owner.is_a(Mapping) or owner.kind is object)
        if name in ("get", "pop", "setdefault", "__getitem__") and is_keyed and arguments.given:
            found = owner.inner(first.as_key)
            return replace(either(found, arguments.at(1)), hint=found.hint or arguments.at(1).hint)
        if name in ("pop", "popleft", "popitem"):
            return self._taken(node, owner)
        if name in library.SET_MAKERS:
            return container(set, [one.iterated() for one in (owner, *arguments.given)])
        if name in library.ORDER_USERS:
            order = next(filter(None, map(self.order_of, arguments.given)), "")
            return Value(str if name in ("join", "format") else None, cause=order)
        hint, item = {
            "copy": (owner.hint, owner.inner()),
            "keys": (KeysView, owner.iterated()),
            "values": (list, owner.inner()),
            "items": (list, tuple_of(owner.iterated(), owner.inner())),
            "most_common": (list, UNKNOWN),
        }.get(name, (None, None))
        return UNKNOWN if item is None else replace(container(hint, [item]), order=owner.order)

    def _taken(self, node: ast.expr, owner: Value) -> Value:
        """Return the item that `pop()` takes from *owner*."""
        item = owner.inner(ANY)
        if self.loop is not None and is_same(drained_by(self.loop.node), node):
            return replace(item, is_each=True)
        cause = self.order_of(owner) or self.round_order(owner, Value(is_each=True))
        if owner.is_set:
            self.differ(cause, owner.places)
        return replace(item, cause=item.cause or cause)

    def _mutate(self, node: ast.expr, owner: Value, name: str, arguments: Arguments) -> None:
        given, order = arguments.given[-1] if arguments.given else UNKNOWN, ""
        if name.startswith("extend") or name.endswith(("update", "subtract")):
            is_ordered = name.startswith("extend") or owner.is_a(dict)
            order = self.order_of(given) if is_ordered else ""
            given = given.inner()
        elif name not in (*library.APPENDERS, "add", "setdefault", "__setitem__"):
            given = UNKNOWN  # The argument only selects what is removed.
        elif owner.places:
            self.share(arguments.node_at(-1), owner.inner())
        keys = [self.call(one, Arguments([owner.inner()])) for one in arguments.named.values()]
        given = given.influenced_by(*arguments.values, *keys)
        if name in library.APPENDERS or (name in ("setdefault", "update") and owner.is_a(dict)):
            order = order or self.round_order(owner, given)
        self.change(node, owner, given, order)
        if name == "sort" and not arguments.key_has_ties(lookups=False):
            self._sorted(node, owner)

    def _sorted(self, node: ast.expr, owner: Value) -> None:
        """Forget that the order of the list *owner* has differed between nodes."""
        if isinstance(node, ast.Name) and (held := self.frame.variables.get(node.id)):
            self.frame.variables[node.id] = replace(held, order="")
        self.trace.differences[:] = [
            (cause, places)
            for cause, places in self.trace.differences
            if not (cause.startswith(SET_ORDER) and places == owner.places)
        ]


def _is_function(value: Value) -> bool:
    thing = None if value.known is None else value.known.thing
    return callable(thing) or isinstance(thing, Closure)
