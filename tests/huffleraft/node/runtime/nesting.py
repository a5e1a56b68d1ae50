"""Frames with unknown extra fields, including ones nested too deeply for Python."""

from __future__ import annotations

NESTED = b"\x91" * 1_000_000 + b"\x00"
"""Arrays that are nested more deeply than any version of Python can decode.

The limit is the recursion limit in Python 3.11, a fixed 10,000 in 3.12 and 3.13, and the stack
size, commonly 8 MiB, in later versions.
"""


def with_another_field(body: bytes, field: bytes) -> bytes:
    """Append *field* to the array *body*, as a later version might."""
    return bytes([body[0] + 1]) + body[1:] + field
