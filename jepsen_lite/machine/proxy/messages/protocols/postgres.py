"""The protocol of PostgreSQL, version 3."""

from __future__ import annotations

import re
from typing import Final

from jepsen_lite.machine.proxy.messages.protocols.pieces import (
    Origin,
    Piece,
    Turn,
    opaque,
    value_class,
)
from jepsen_lite.machine.proxy.messages.protocols.words import known

STARTUP: Final = re.compile(rb"\x00\x00..(\x00\x03\x00.|\x04\xd2\x16.)", re.DOTALL)
"""Matches a startup message, or a request for encryption or cancellation."""

STATEMENTS_MAX: Final = 1000

_VERB: Final = re.compile(rb"(?:[\s(]|--[^\n]*|/\*.*?\*/)*+(\w*)", re.DOTALL)
_SETUP: Final = frozenset({"SET", "SHOW", "DEALLOCATE", "DISCARD"})


class Postgres:
    """A request runs up to a Sync or a Query, and its response up to ReadyForQuery.

    A statement has the same label whether or not it is prepared. Its size counts its parameters.
    The size of a response is 1 if it returned or changed a row, unlike that to an empty poll.
    """

    def __init__(self) -> None:
        self._statements: dict[bytes, str] = {}
        self._verbs: list[str] = []
        self._parameters = 0
        self._has_rows = False
        self._negotiates = False

    def prepare(self, data: bytes) -> None:
        """Remember the verb of the Parse message at the start of *data*."""
        name, _, sql = data[5:1000].partition(b"\0")
        if len(self._statements) >= STATEMENTS_MAX:
            del self._statements[next(iter(self._statements))]
        self._statements[name] = _verb(sql)

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*."""
        if origin.is_caller and (startup := STARTUP.match(data)):
            self._negotiates = startup[1][0] != 0
            turn = Turn.ALONE if self._negotiates else Turn.REQUEST
            return Piece(max(8, int.from_bytes(data[:4])), None, turn)
        if self._negotiates and not origin.is_caller:
            self._negotiates = False
            return Piece(1)
        kind, length = data[:1], 1 + int.from_bytes(data[1:5])
        if len(data) < 5 or (kind == b"\0" and len(data) < 8):
            return None
        if not kind.isalnum() or not 5 <= length < 1 << 28:
            raise ValueError("not PostgreSQL")
        if len(data) < min(length, 1000):
            return None
        if kind == b"d":
            return opaque(length, "copy data")
        read = self._request if origin.is_caller else self._response
        return read(kind, length, data[:length])

    def _request(self, kind: bytes, length: int, frame: bytes) -> Piece:
        if kind == b"P":
            self.prepare(frame)
        elif kind == b"B":
            _portal, name, rest = frame[5:].split(b"\0", 2)
            after_formats = 2 + 2 * int.from_bytes(rest[:2])
            self._parameters += int.from_bytes(rest[after_formats : after_formats + 2])
            self._verbs.append(self._statements.get(name, "statement"))
        elif kind == b"Q":
            verb = _verb(frame[5:])
            has_more = b";" in frame[5:].rstrip(b"\0; \n")
            self._verbs.append("statement" if verb in _SETUP and has_more else verb)
        if kind not in b"QS":
            return Piece(length, None, Turn.PART)
        verbs, self._verbs = [verb for verb in self._verbs if verb not in _SETUP], []
        size, self._parameters = value_class(self._parameters), 0
        return Piece(length, " ".join(verbs[:4]) or None, Turn.REQUEST, size)

    def _response(self, kind: bytes, length: int, frame: bytes) -> Piece:
        if kind == b"A":
            return Piece(length, "notification")
        if kind == b"C" and re.search(rb" [1-9]\d*\0", frame[5:]):
            self._has_rows = True
        if kind != b"Z":
            return Piece(length, None, Turn.PART)
        size, self._has_rows = int(self._has_rows), False
        return Piece(length, "response", Turn.RESPONSE, size)


def _verb(sql: bytes) -> str:
    found = _VERB.match(sql)
    return (known(found[1]) if found else None) or "statement"
