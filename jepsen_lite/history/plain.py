"""Check the field types of many records in one step, which msgspec does much faster than Python."""

from typing import Any

import msgspec

from jepsen_lite.history.event import EventType, Process
from jepsen_lite.support.values import Key


class PlainLine(msgspec.Struct, gc=False):
    """A record whose fields have their usual types."""

    process: Process
    type: EventType
    f: str
    key: Key = None
    value: Any = None
    time: int = 0
    error: Any = None


def plain_lines(records: list[Any]) -> list[PlainLine]:
    """Convert *records*. Return [] if one of them lacks a field or has one of an unusual type."""
    try:
        return msgspec.convert(records, list[PlainLine])
    except ValueError:
        return []
