"""Write a history as EDN, in the form that Jepsen, Knossos and Elle read.

These tools differ from our format in a few ways:

- A process is an integer, and it is never used again after `info`.
- A key is part of the value, which becomes `[key value]`.
- There is no delete, so a delete becomes a write of nil.
- Operations, the steps of a transaction and the names of fields are keywords.
"""

import json
import re
from collections.abc import Iterator
from functools import lru_cache
from itertools import count
from typing import Final

from jepsen_lite.history.event import Event, EventType, Process
from jepsen_lite.history.reader import History
from jepsen_lite.support.values import Key

_KEYWORD: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_?!*+.-]*")
_INTEGER: Final = re.compile(r"0|-?[1-9][0-9]*")


def edn_lines(history: History, only_key: Key = None) -> Iterator[str]:
    """Yield one EDN map for each event of *history*.

    If *only_key* is given, yield only the events on that key, with values that do not include it.
    """
    numbers = _process_numbers(history)
    index = count()
    for event, number in zip(history.events, numbers, strict=True):
        if only_key is not None and str(event.key) != str(only_key):
            continue
        value = _value(event.f, event.value)
        if event.key is not None and only_key is None:
            value = f"[{_edn(event.key)} {value}]"
        f = _keyword("write" if event.f == "delete" else event.f)
        yield (
            f"{{:index {next(index)}, :time {event.time}, :type :{event.type}, "
            f":process {number}, :f {f}, :value {value}{_other_fields(event)}}}"
        )


def _other_fields(event: Event) -> str:
    """Return the fields that only some events have, each after a comma."""
    text = ""
    if event.error is not None:
        text += f", :error {_keyword(event.error)}"
    if event.observed is not None:
        text += f", :observed {_edn(event.observed.value)}"
    for name, extra in event.extra.items():
        if name != "index":  # Jepsen uses this name for the event's position.
            text += f", {_keyword(name)} {_edn(extra)}"
    return text


def _process_numbers(history: History) -> Iterator[int]:
    """Yield the process of each event as an integer. A process keeps its own number if it can."""
    integers = (event.process for event in history.events if isinstance(event.process, int))
    unused = count(max(integers, default=-1) + 1)
    numbers: dict[Process, int | None] = {}
    for event in history.events:
        process = event.process
        number = numbers.get(process, process if isinstance(process, int) else None)
        if number is None:
            number = next(unused)
        numbers[process] = None if event.type is EventType.INFO else number
        yield number


def _value(f: str, value: object) -> str:
    if f != "txn" or not isinstance(value, list | tuple):
        return _edn(value)
    return f"[{' '.join(map(_step, value))}]"


def _step(step: object) -> str:
    match step:
        case [str(f), *arguments]:
            return f"[{' '.join([_keyword(f), *map(_edn, arguments)])}]"
        case _:
            return _edn(step)


def _edn(thing: object) -> str:
    if thing is None:
        return "nil"
    if type(thing) is int:  # `json.dumps` is slow for anything but a string.
        return str(thing)
    if isinstance(thing, list | tuple):
        return f"[{' '.join(map(_edn, thing))}]"
    if isinstance(thing, dict):
        pairs = (f"{_map_key(str(name))} {_edn(value)}" for name, value in thing.items())
        return "{" + ", ".join(pairs) + "}"
    return json.dumps(thing)


def _map_key(name: str) -> str:
    """Convert a key of a JSON object. JSON writes a number, such as an account, as a string."""
    return name if _INTEGER.fullmatch(name) else _keyword(name)


@lru_cache(maxsize=1024)
def _keyword(name: str) -> str:
    return f":{name}" if _KEYWORD.fullmatch(name) else json.dumps(name)
