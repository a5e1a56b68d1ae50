"""Describe new bytes by their difference from old ones, in time linear in their size."""

from __future__ import annotations

from typing import Final, TypeAlias

Pieces: TypeAlias = list[bytes | tuple[int, int]]
"""New bytes, and the start and end of each range that is copied from the old ones, in order."""

_PROBE: Final = 128
"""After a change, this many equal bytes show where the old bytes continue.

A shorter probe would often match the names of the fields in a neighboring record.
"""

_REACH: Final = 64
"""The search looks this many times as far as it has already skipped, to get past a deletion."""


def difference(old: bytes, new: bytes) -> Pieces:
    """Return the pieces from which `patched` makes *new* out of *old*."""
    pieces: Pieces = []
    view, done, source = memoryview(new), 0, 0
    skipped = 0
    while (at := done + skipped) + _PROBE <= len(new):
        found = _find(old, new[at : at + _PROBE], source, skipped)
        if found < 0:
            skipped = 2 * skipped + _PROBE // 2
            continue
        source = found + _common_size(old, found, view[at:])
        if skipped:
            pieces.append(new[done:at])
        pieces.append((found, source))
        done, skipped = at + source - found, 0
    return [*pieces, new[done:]] if done < len(new) else pieces


def patched(old: bytes, pieces: Pieces) -> bytes:
    """Return the bytes that *pieces* describe."""
    view = memoryview(old)
    return b"".join([one if isinstance(one, bytes) else view[one[0] : one[1]] for one in pieces])


def _find(old: bytes, probe: bytes, source: int, skipped: int) -> int:
    """Return where *old* has *probe*, near the position *source*, or -1."""
    if old.startswith(probe, source + skipped):  # The change has kept the size.
        return source + skipped
    reach = _REACH * skipped + 2 * _PROBE
    found = old.find(probe, source, source + reach)
    return found if found >= 0 else old.rfind(probe, max(0, source - reach), source + _PROBE)


def _common_size(old: bytes, start: int, new: memoryview) -> int:
    """Return how much of *new* equals *old* from *start* on, give or take a few bytes."""
    size, step = 0, _PROBE
    while size + step <= len(new) and old.startswith(new[size : size + step], start + size):
        size, step = size + step, 4 * step
    while (step := step // 2) >= _PROBE // 8:
        if size + step <= len(new) and old.startswith(new[size : size + step], start + size):
            size += step
    return size
