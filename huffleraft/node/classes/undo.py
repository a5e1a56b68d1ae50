"""Take back the commonest changes of a query, in a class that runs on every node.

Such a query runs on the replicated object itself, and copying that would be far too slow. So this
covers only assignments to its attributes, and the keys that lookups add to their defaultdicts.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import Any


class Undo:
    """Notes the attributes of *target* before a query."""

    def __init__(self, target: object) -> None:
        self._attributes: dict[str, Any] = getattr(target, "__dict__", {})
        self._before = self._attributes.copy()
        self._sizes: list[tuple[dict[Any, Any], int]] = []
        self._note_sizes(self._before.values())

    def _note_sizes(self, values: Iterable[Any]) -> None:
        for one in values:
            if isinstance(one, defaultdict):
                self._sizes.append((one, len(one)))
                if isinstance(next(iter(one.values()), None), defaultdict):
                    self._note_sizes(one.values())

    def take_back(self) -> None:
        """Put the attributes back, and drop the keys that were added."""
        self._attributes.clear()
        self._attributes.update(self._before)
        for one, size in self._sizes:
            while len(one) > size:
                one.popitem()
