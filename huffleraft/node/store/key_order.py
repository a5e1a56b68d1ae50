"""The sorted keys of a store in memory, so that a scan costs only as much as it returns."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping


class KeyOrder:
    """A sorted list that begins with *keys*."""

    def __init__(self, keys: Iterable[bytes]) -> None:
        self._keys = sorted(keys)

    def between(self, first: bytes, end: bytes) -> Iterator[bytes]:
        """Iterate over the keys from *first* up to *end*."""
        keys = self._keys
        return map(keys.__getitem__, range(bisect_left(keys, first), bisect_left(keys, end)))

    def update(self, exists: Mapping[bytes, bool]) -> None:
        """Add and remove keys. Each change moves all later keys, so neighbors change together."""
        keys = self._keys
        positions = {key: bisect_left(keys, key) for key in sorted(exists, reverse=True)}
        changes = [
            (at, key)
            for key, at in positions.items()
            if exists[key] != (keys[at : at + 1] == [key])
        ]
        run: list[bytes] = []
        begin = end = len(keys)
        for at, key in changes:
            if at + (not exists[key]) < begin:  # Keys that stay lie between this one and the run.
                keys[begin:end] = reversed(run)
                run, end = [], at + (not exists[key])
            begin = at
            run += [key] if exists[key] else []
        keys[begin:end] = reversed(run)
