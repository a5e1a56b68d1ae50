"""Helpers that build small histories of the shared keys."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.transactions import Done, Transaction
from jepsen_lite.history import Event, EventType, History, Operation
from jepsen_lite.history.models import SHARED_KEYS

Log = Mapping[int, tuple[KeyValue, ...]]
"""The keys that each log entry changed, by the entry's index."""


class Exchange(msgspec.Struct, frozen=True, kw_only=True):
    """A request and its response. *begin* and *end* are in seconds."""

    begin: float
    end: float
    f: str
    key: str = "shared/"
    value: Any = None
    type: EventType = EventType.OK
    response: Any = None
    index: int | None = None
    error: str | None = None
    saw: str | None = None
    """The value that a read returned."""
    final: bool = False


def transaction(
    begin: float, request: Transaction, index: int, *steps: Done, succeeded: bool = True
) -> Exchange:
    """Return a transaction that took a tenth of a second, with its response."""
    response = {"succeeded": succeeded, "steps": steps, "index": index}
    return Exchange(
        begin=begin, end=begin + 0.1, f="transaction", value=request, response=response, index=index
    )


def watched(begin: float, after: int, until: int, log: Log, **more: Any) -> Exchange:
    """Return a watch that received the changes in *log* after *after*, up to *until*."""
    changes = [
        {"index": index, "keys": keys} for index, keys in log.items() if after < index <= until
    ]
    response = {"index": until, "changes": changes}
    end = begin + 0.1
    return Exchange(
        begin=begin, end=end, f="watch", value=after, response=response, index=until, **more
    )


def operations_of(scenario: Iterable[Exchange]) -> tuple[Operation, ...]:
    """Return the operations of *scenario* as a history has them."""
    return History.of(events_of(scenario), SHARED_KEYS).operations


def events_of(scenario: Iterable[Exchange]) -> list[Event]:
    """Return the events of *scenario*. Each operation gets a separate process."""
    events = []
    for process, one in enumerate(scenario):
        extra = {"final": True} if one.final else {}
        known = {"told": one.response, "index": one.index}
        response = {
            name: msgspec.to_builtins(field) for name, field in known.items() if field is not None
        }
        for kind, at, more in ((EventType.INVOKE, one.begin, {}), (one.type, one.end, response)):
            value = one.saw if one.f == "read" and more else msgspec.to_builtins(one.value)
            events.append(
                Event(
                    process=process,
                    type=kind,
                    f=one.f,
                    key=one.key,
                    value=value,
                    time=round(at * 1e9),
                    error=one.error if kind is not EventType.INVOKE else None,
                    extra=extra | more,
                )
            )
    return sorted(events, key=lambda event: event.time)
