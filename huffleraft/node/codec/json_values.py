"""Count the values in a JSON request before it is decoded.

Decoding takes time and memory for each value, and a request of a few megabytes can hold a million
values. A node decodes requests on its event loop, so one such request could delay heartbeats until
the leader is deposed. Counting is much cheaper, because it uses only methods of `bytes` and creates
no object per value.
"""

from __future__ import annotations

from typing import Final

from huffleraft.errors import BadRequest

JSON_VALUES_MAX: Final = 8_192
"""The maximum number of JSON values in a request.

No valid transaction or membership change reaches this limit.
"""


def check_value_count(text: bytes) -> None:
    """Raise BadRequest if *text* has more than `JSON_VALUES_MAX` JSON values.

    Nested values are counted, and an empty array or object counts twice. Malformed JSON may pass
    this check. That is harmless, because the decoder finds the syntax error before it has built
    more than `JSON_VALUES_MAX` values.
    """
    if len(text) < JSON_VALUES_MAX or _most_values(text) <= JSON_VALUES_MAX:
        return
    # Remove escaped backslashes and quotes, so that every remaining quote starts or ends a string.
    unescaped = text.replace(b"\\\\", b"").replace(b'\\"', b"")
    # Each JSON value accounts for at most four quotation marks: two if it is a string, and two more
    # if it has a key in an object.
    quotes_max = 4 * JSON_VALUES_MAX
    parts = unescaped.split(b'"', quotes_max + 1)
    outside_strings = b"".join(parts[::2])
    if _most_values(outside_strings) > JSON_VALUES_MAX or len(parts) > quotes_max + 1:
        raise BadRequest(f"it has more than {JSON_VALUES_MAX:,} JSON values; send less at a time")


def _most_values(text: bytes) -> int:
    """Count the values in *text*. The count is too high if its strings contain punctuation."""
    return 1 + sum(text.count(mark) for mark in (b",", b"[", b"{"))
