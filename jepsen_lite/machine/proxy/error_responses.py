"""Recognize the error responses of some common protocols by their first bytes."""

from __future__ import annotations

import re
from typing import Final

_HTTP_STATUS: Final = re.compile(rb"HTTP/1\.\d (\d)\d\d\b")

_ERROR: Final = re.compile(
    rb"-[A-Z]{3,} "  # Redis
    rb"|E\0\0..S(?:ERROR|FATAL)"  # PostgreSQL
    rb"|(?:SERVER_)?ERR(?:OR)?\b"  # memcached, and other lines of text
    rb'|[\[{] ?"error" ?(?:,|: ?(?:"[^"]|\{|true))',  # JSON
    re.DOTALL,
)


class ErrorResponses:
    """Classifies the data that flows in one direction of a connection."""

    def __init__(self) -> None:
        self._is_http = False

    def count(self, data: bytes, in_a_row: int) -> int:
        """Return how many errors have been sent *in_a_row*, once *data* has followed them."""
        if status := _HTTP_STATUS.match(data):
            self._is_http = True
            if status[1] == b"1":  # The real status follows.
                return in_a_row
            return in_a_row + 1 if status[1] >= b"4" else 0
        if self._is_http or not data:
            return in_a_row
        return in_a_row + 1 if _ERROR.match(data) else 0
