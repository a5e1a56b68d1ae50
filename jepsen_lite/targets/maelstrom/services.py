"""The services that a node can send requests to: three key-value stores and a timestamp oracle.

The weak stores really show the anomalies that their consistency models allow. A node that relies on
more than that therefore fails its test.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from itertools import count
from random import Random
from typing import Final, NamedTuple, TypeAlias

from jepsen_lite.checkers.evidence import identity
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.support.values import show
from jepsen_lite.targets.maelstrom.protocol import Body, Code, error_body

Service: TypeAlias = Callable[[str, Body], Body]
"""Takes the sender and the body of a request, and returns the body of the response."""

STATES_KEPT: Final = 32
"""How many past states of `seq-kv` a request can see."""
REPLICAS: Final = 2
"""The number of replicas of `lww-kv`."""

_ABSENT: Final = object()


class _Version(NamedTuple):
    time: int
    value: object


_NEVER_WRITTEN: Final = _Version(-1, _ABSENT)


def new_services(seed: int) -> dict[str, Service]:
    """Return empty services, by their names in the network."""
    return {
        "lin-kv": Linearizable(),
        "seq-kv": Sequential(derive_rng(seed, "seq-kv")),
        "lww-kv": LastWriteWins(derive_rng(seed, "lww-kv")),
        "lin-tso": Timestamps(),
    }


def _apply(request: Body, value: object) -> tuple[object, Body]:
    """Apply *request* to a key that holds *value*. Return the key's new value and the response."""
    match request.get("type"):
        case "write":
            return request.get("value"), {"type": "write_ok"}
        case "cas" if value is _ABSENT and request.get("create_if_not_exists"):
            return request.get("to"), {"type": "cas_ok"}
        case "read" | "cas" if value is _ABSENT:
            return value, error_body(Code.KEY_DOES_NOT_EXIST, "key does not exist")
        case "read":
            return value, {"type": "read_ok", "value": value}
        case "cas" if _is_same(value, request.get("from")):
            return request.get("to"), {"type": "cas_ok"}
        case "cas":
            text = f"current value {show(value)} is not {show(request.get('from'))}"
            return value, error_body(Code.PRECONDITION_FAILED, text)
        case other:
            return value, error_body(Code.NOT_SUPPORTED, f"unknown request type {show(other)}")


def _is_same(one: object, other: object) -> bool:
    """Compare two JSON values. Unlike in Python, 1, 1.0 and true all differ."""
    return one is other or (one == other and identity(one) == identity(other))


@dataclass
class Linearizable:
    """`lin-kv`: every request sees the latest state."""

    _values: dict[Hashable, object] = field(default_factory=dict)

    def __call__(self, _sender: str, request: Body) -> Body:
        """Handle a request."""
        key = identity(request.get("key"))
        self._values[key], response = _apply(request, self._values.get(key, _ABSENT))
        return response


@dataclass
class Sequential:
    """`seq-kv`: a request that changes nothing may see any state that its sender has not passed.

    That includes a failed cas, and a write of the value that the key held in that state. Any other
    request moves its sender to the latest state.
    """

    _rng: Random
    _latest: int = 0
    _versions: dict[Hashable, list[_Version]] = field(default_factory=dict)
    _seen: dict[str, int] = field(default_factory=dict)

    def __call__(self, sender: str, request: Body) -> Body:
        """Handle a request."""
        versions = self._versions.setdefault(identity(request.get("key")), [_NEVER_WRITTEN])
        oldest = max(self._seen.get(sender, 0), self._latest - STATES_KEPT)
        time = self._rng.randint(oldest, self._latest)
        old = versions[bisect_right(versions, time, key=lambda version: version.time) - 1].value
        new, response = _apply(request, old)
        if not _is_same(old, new):
            new, response = _apply(request, versions[-1].value)
            time = self._latest = self._latest + 1
            versions.append(_Version(time, new))
            del versions[: -STATES_KEPT - 1]
        self._seen[sender] = time
        return response


@dataclass
class LastWriteWins:
    """`lww-kv`: each request goes to a random replica, which may not have the latest write yet.

    Even a node's own writes may be missing, and two conflicting cas requests may both succeed.
    """

    _rng: Random
    _clock: int = 0
    _replicas: dict[Hashable, list[_Version]] = field(default_factory=dict)

    def __call__(self, _sender: str, request: Body) -> Body:
        """Let one replica learn the key from another. Then handle a request."""
        key = identity(request.get("key"))
        replicas = self._replicas.setdefault(key, [_NEVER_WRITTEN] * REPLICAS)
        source, target, chosen = (self._rng.randrange(REPLICAS) for _ in range(3))
        if replicas[source].time > replicas[target].time:
            replicas[target] = replicas[source]
        new, response = _apply(request, replicas[chosen].value)
        if response["type"] in {"write_ok", "cas_ok"}:
            self._clock += 1
            replicas[chosen] = _Version(self._clock, new)
        return response


class Timestamps:
    """`lin-tso`: each request gets a higher integer than all earlier ones."""

    def __init__(self) -> None:
        self._timestamps = count()

    def __call__(self, _sender: str, request: Body) -> Body:
        """Handle a request."""
        if request.get("type") != "ts":
            return error_body(Code.NOT_SUPPORTED, "the only request type is ts")
        return {"type": "ts_ok", "ts": next(self._timestamps)}
