"""Take back the commonest changes of a query, in a class that runs on every node.

Such a query runs on the replicated object itself, and copying that would be far too slow. So this
covers only assignments to its attributes, and the keys that lookups add to their defaultdicts.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from types import MemberDescriptorType
from typing import Any, Final

_EMPTY: Final = object()


class Undo:
    """Notes the attributes of *target* before a query."""

    def __init__(self, target: object) -> None:
        self._target = target
        kind: type = type(target)
        self._slots = {it: getattr(target, it.__name__, _EMPTY) for it in _slots_of(kind)}
        self._attributes: dict[str, Any] = getattr(target, "__dict__", {})
        self._before = self._attributes.copy()
        self._sizes: list[tuple[dict[Any, Any], int]] = []
        self._note_sizes([*self._before.values(), *self._slots.values()])

    def _note_sizes(self, values: Iterable[Any]) -> None:
        for one in values:
            if isinstance(one, defaultdict):
                self._sizes.append((one, len(one)))
            if isinstance(one, dict) and isinstance(next(iter(one.values()), None), defaultdict):
                self._note_sizes(one.values())

    def take_back(self) -> None:
        """Put the attributes back, and drop the keys that were added."""
        self._attributes.clear()
        self._attributes.update(self._before)
        for slot, value in self._slots.items():
            with suppress(AttributeError):  # The slot is read-only, or it is still empty.
                if value is _EMPTY:
                    slot.__delete__(self._target)
                else:
                    slot.__set__(self._target, value)
        for one, size in self._sizes:
            while len(one) > size:
                one.popitem()


@cache
def _slots_of(kind: type) -> list[MemberDescriptorType]:
    members = (one for base in kind.__mro__ for one in vars(base).values())
    return [one for one in members if type(one) is MemberDescriptorType]
