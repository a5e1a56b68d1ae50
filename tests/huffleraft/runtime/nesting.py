"""Frames that say more than this version knows, down to what no Python can follow."""

from __future__ import annotations

NESTED = b"\x91" * 1_000_000 + b"\x00"
"""An array in an array, and so on, deeper than any Python follows.

What ends it is the recursion limit of Python 3.11, a fixed 10,000 of 3.12 and 3.13, and the size
of the stack, commonly 8 MiB, in later ones.
"""


def with_another_field(body: bytes, field: bytes) -> bytes:
    """*body*, which is an array, with *field* behind its own: as a later version may send it."""
    return bytes([body[0] + 1]) + body[1:] + field
