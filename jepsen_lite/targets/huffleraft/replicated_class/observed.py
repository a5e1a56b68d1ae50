"""Wrap a replicated class so that each method also returns the log index and time at which it ran.

For each replicated method, such as `add`, the wrapper class has a method `observed_add` that takes
the same arguments as one JSON string. Nodes load the wrapper as an attribute of this module, under
the name that `served_name` returns.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import msgspec

from huffleraft.machine.methods import At
from huffleraft.node.classes.definition import is_local_failure
from huffleraft.node.classes.loading import class_named
from huffleraft.node.classes.methods import Method, command, methods_of, query
from huffleraft.node.codec import levels

FILE: Final = "calls.jsonl"
"""The file in the run folder that records the method calls.

Its first line names the class as MODULE:CLASS, and every other line is a `CallRecord`.
"""

OBSERVED: Final = "observed_"
_CLASS: Final = "class_"


class Response(msgspec.Struct, frozen=True):
    """The response to a method call, with the log index and the time at which the call ran.

    It holds either the result as JSON or the name of the exception that the method raised.
    """

    index: int
    time: float
    result: str = ""
    raised: str = ""
    timestamp: float = 0.0

    def __str__(self) -> str:
        return f"{self.raised or self.result} at {self.time:.3f} s"

    @classmethod
    def from_error(cls, name: str) -> Response:
        """Build a response from the *name* of an exception that an `observed_` method raised.

        The name has the form "<exception> <index> <time> <timestamp>".
        """
        raised, index, time, timestamp = name.rsplit(" ", 3)
        return cls(int(index), float(time), raised=raised, timestamp=float(timestamp))

    @classmethod
    def from_result(cls, index: int, time: float, result: str, timestamp: float) -> Response:
        """Build a response from the values that an `observed_` method returned."""
        return cls(index, time, result, timestamp=timestamp)


class CallRecord(msgspec.Struct, frozen=True):
    """The record of one method call. `told` is its response, or None if the outcome is unknown.

    *arguments* is a JSON list. Times are in nanoseconds on the run's clock.
    """

    method: str
    arguments: str
    is_command: bool
    begin_ns: int
    end_ns: int
    told: Response | None

    def __str__(self) -> str:
        return f"{self.method}({self.arguments[1:-1]})"


def observed(kind: type) -> type:
    """Return a subclass of *kind* that has an `observed_` wrapper for each replicated method."""
    methods = {OBSERVED + name: _observed(method) for name, method in methods_of(kind).items()}
    return type(kind.__name__, (kind,), methods)


def _observed(method: Method) -> Callable[..., Any]:
    def call(self: object, arguments: str, at: At = At.FILLED_IN) -> tuple[int, float, str, float]:
        timestamp = getattr(at, "timestamp", 0.0)  # Cluster versions below 5 have no timestamp.
        taken = method.unpack(method.pack_json(arguments.encode()))
        try:
            result = _as_text(method.run(self, taken, at, levels.NEWEST))
        except Exception as error:
            if is_local_failure(error):
                raise
            # A client session stores only the name of an exception, so a retried call receives only
            # that name. The name must therefore carry the log index, the time and the timestamp.
            raise type(
                f"{type(error).__name__} {at.index} {at.time!r} {timestamp!r}", (Exception,), {}
            ) from error
        return at.index, at.time, result, timestamp

    call.__name__ = OBSERVED + method.name
    return command(call) if method.is_command else query(call)


def _as_text(packed: bytes) -> str:
    result = msgspec.msgpack.decode(packed)
    try:
        return msgspec.json.encode(result).decode()
    except TypeError:  # For example, JSON does not allow tuples as keys.
        return repr(result)


def served_name(name: str) -> str:
    """Return the `--machine` argument that makes a node load the wrapper for the class *name*.

    *name* has the form MODULE:CLASS.
    """
    return f"{__name__}:{_CLASS}{name.encode().hex()}"


def __getattr__(name: str) -> type:
    """Build the wrapper class when a node looks up a name that `served_name` returned."""
    if not name.startswith(_CLASS):
        raise AttributeError(name)
    return observed(class_named(bytes.fromhex(name.removeprefix(_CLASS)).decode()))
