"""Small histories of shared keys, written by hand: what was asked, and what was told."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from huffleraft.kv.changes import KeyValue
from huffleraft.kv.transactions import Done, Transaction
from jepsen_lite.history import Event, EventType, History, Operation
from jepsen_lite.history.models import SHARED_KEYS

Log = Mapping[int, tuple[KeyValue, ...]]
"""What the entries of the log changed, by their index."""


class Asked(msgspec.Struct, frozen=True, kw_only=True):
    """An operation that began and ended at these seconds."""

    begin: float
    end: float
    f: str
    key: str = "shared/"
    value: Any = None
    type: EventType = EventType.OK
    told: Any = None
    index: int | None = None
    error: str | None = None
    saw: str | None = None
    """What a read saw."""
    final: bool = False


def ran(
    begin: float, asked: Transaction, index: int, *steps: Done, succeeded: bool = True
) -> Asked:
    """A transaction that took a tenth of a second, and its answer."""
    told = {"succeeded": succeeded, "steps": steps, "index": index}
    return Asked(begin=begin, end=begin + 0.1, f="transaction", value=asked, told=told, index=index)


def watched(begin: float, after: int, until: int, log: Log, **more: Any) -> Asked:
    """A watch that was told what *log* has behind *after*, up to *until*."""
    changes = [
        {"index": index, "keys": keys} for index, keys in log.items() if after < index <= until
    ]
    told = {"index": until, "changes": changes}
    end = begin + 0.1
    return Asked(begin=begin, end=end, f="watch", value=after, told=told, index=until, **more)


def operations_of(story: Iterable[Asked]) -> tuple[Operation, ...]:
    """The history of *story*."""
    return History.of(events_of(story), SHARED_KEYS).operations


def events_of(story: Iterable[Asked]) -> list[Event]:
    """The lines of *story*, where each operation has a process of its own."""
    events = []
    for process, one in enumerate(story):
        extra = {"final": True} if one.final else {}
        known = {"told": one.told, "index": one.index}
        told = {name: msgspec.to_builtins(it) for name, it in known.items() if it is not None}
        for kind, at, more in ((EventType.INVOKE, one.begin, {}), (one.type, one.end, told)):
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
