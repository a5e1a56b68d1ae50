"""Mark the methods of a class as replicated, run them, and encode their results.

    class Counter:
        total = 0

        @command
        def add(self, amount: int) -> int:
            self.total += amount
            return self.total

        @query
        def read(self) -> int:
            return self.total

A command may change the object, and a query only reads it. To get its log index and the time, a
method can declare a parameter `at: At = At.FILLED_IN`.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any, Final, TypeVar, get_type_hints

from huffleraft.errors import BadRequest, ConfigurationInvalid, MethodRaised
from huffleraft.machine.methods import At
from huffleraft.node.classes.parameters import Parameters
from huffleraft.node.classes.placement import EVERY_NODE
from huffleraft.node.classes.problems import Problems
from huffleraft.node.classes.values.arrival import require_equal
from huffleraft.node.classes.values.columns import SCALARS
from huffleraft.node.classes.values.encoding import (
    BATCHES_SINCE,
    STRICT_SINCE,
    encode_as_before_9,
    encode_at_level_4,
    encode_canonical,
)
from huffleraft.node.classes.values.json import encode_json
from huffleraft.node.classes.values.schema import Schema
from huffleraft.node.codec.fields import MACHINE_LENGTH_MAX

F = TypeVar("F", bound=Callable[..., Any])

MISFIT: Final = "the result does not fit the method's return annotation"

_MARK: Final = "__huffleraft__"
_COMMAND: Final = "command"
_QUERY: Final = "query"

_DEFERRED: Final = (
    inspect.iscoroutinefunction,
    inspect.isgeneratorfunction,
    inspect.isasyncgenfunction,
)
"""Predicates that detect async functions and generators.

Calling such a function does not run its body, so it cannot be a replicated method.
"""


def command(method: F) -> F:
    """Mark *method* as a command, which can change the state."""
    setattr(method, _MARK, _COMMAND)
    return method


def query(method: F) -> F:
    """Mark *method* as a read-only query.

    A query runs on a single node. That node's state must be recent enough for the consistency level
    that the caller requested.
    """
    setattr(method, _MARK, _QUERY)
    return method


class Method(Parameters):
    """A command or query, whose annotations define how its arguments and result are encoded.

    A missing annotation is treated as `Any`.
    """

    def __init__(self, function: Callable[..., Any], kind: type = object) -> None:
        """Inspect *function*, which is a method of *kind*. A client does not know that class.

        Raises BadRequest if *function* is neither a command nor a query. Raises
        ConfigurationInvalid if it cannot be called remotely, for example because it is async.
        """
        if not hasattr(function, _MARK):
            raise BadRequest(f"{function.__qualname__} is not decorated with @command or @query")
        self.is_command = getattr(function, _MARK) == _COMMAND
        self._function = function
        if any(is_deferred(function) for is_deferred in _DEFERRED):
            raise ConfigurationInvalid(
                f"{function.__qualname__} is async or a generator; a replicated method must be a "
                "plain function"
            )
        hints = get_type_hints(function)
        is_replayed = self.is_command and getattr(kind, "__runs_on__", None) == EVERY_NODE
        removed = getattr(kind, "__removed__", ())
        super().__init__(function, hints, removed, is_replayed=is_replayed)
        self._returns = hints.get("return", Any)
        self._result = Schema(self._returns)

    def run(self, target: object, arguments: dict[str, Any], at: At) -> Any:
        """Call the method on *target*, and return its result."""
        if self._at is not None:
            arguments[self._at] = at
        return self._function(target, **arguments)

    def pack_result(self, result: Any, level: int, *, is_replayed: bool) -> bytes:
        """Encode the method's *result* for cluster version *level*.

        Raises TypeError if the caller would not get that result, unless the call *is_replayed*.
        """
        try:
            if level < BATCHES_SINCE:
                encode_as_before_9(result)
            if level >= STRICT_SINCE:
                packed = encode_canonical(result)
            else:
                packed = encode_at_level_4(result, self._returns)
        # Do not let a RecursionError escape. It would stop every node, and would do so again
        # whenever a node restarted and replayed this command.
        except RecursionError:
            raise ValueError("the result contains itself, or is nested too deeply") from None
        is_plain = result is None or (type(result) is self._returns and self._returns in SCALARS)
        if not (is_replayed or is_plain or self._result.fits_exactly(result)):
            try:
                arrived = self.result(packed)
            except MethodRaised as error:
                raise TypeError(error.message) from None
            require_equal(result, arrived, self._returns, "result", ignores=lambda _: False)
        return packed

    def result(self, packed: bytes) -> Any:
        """Decode the result in *packed*. Raises MethodRaised if it does not fit its annotation."""
        try:
            return self._result.read(packed)
        except Exception as error:  # noqa: BLE001  # a user's validator may raise anything
            raise MethodRaised(self.name, "TypeError", f"{MISFIT}: {error}") from None

    def result_as_json(self, packed: bytes) -> bytes:
        """Convert the result in *packed* to JSON. Raises MethodRaised if that is impossible."""
        try:
            return encode_json(self.result(packed))
        except (TypeError, ValueError) as error:
            why = f"the result has no JSON form: {error}"
            raise MethodRaised(self.name, type(error).__name__, why) from None


def name_of(kind: type | None) -> str:
    """Return the name under which a cluster's configuration records the class *kind*.

    For None, which stands for the key-value store, the name is empty. Raises ConfigurationInvalid
    if the name is too long.
    """
    if kind is None:
        return ""
    if len(kind.__name__) > MACHINE_LENGTH_MAX:
        raise ConfigurationInvalid(
            f"the name of the class {kind.__name__[:40]}... has more than {MACHINE_LENGTH_MAX} "
            "characters; give it a shorter one"
        )
    return kind.__name__


def methods_of(kind: type) -> dict[str, Method]:
    """Return the commands and queries of the class *kind*, by name. Raises ConfigurationInvalid."""
    found, problems = {}, Problems()
    marked = [it for it in inspect.getmembers(kind, inspect.isfunction) if hasattr(it[1], _MARK)]
    for name, function in marked:
        with problems.noting(f"an annotation of {kind.__name__}.{name} cannot be used: {{}}"):
            found[name] = Method(function, kind)
    if not any(getattr(function, _MARK) == _COMMAND for _, function in marked):
        problems.append(
            f"{kind.__name__} has no method marked as a command, so nothing could be replicated"
        )
    problems.require_none()
    return found
