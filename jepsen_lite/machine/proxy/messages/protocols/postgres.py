"""The protocol of PostgreSQL, version 3.

A message has a letter for its type, a length of four bytes that counts itself but not the letter,
and a body. Only the startup messages have no letter. The names here are those in the section
"Message Formats" of PostgreSQL's manual.
"""

from __future__ import annotations

import re
from typing import Final

from jepsen_lite.machine.proxy.messages.protocols.pieces import (
    LABEL_WORDS_MAX,
    Origin,
    Piece,
    Turn,
    opaque,
    value_class,
)
from jepsen_lite.machine.proxy.messages.protocols.words import known

STARTUP: Final = re.compile(
    rb"\x00\x00..(?:\x00\x03\x00.|(?P<special_request>\x04\xd2\x16.))", re.DOTALL
)
"""Matches a StartupMessage, or else a special request for encryption or cancellation."""

# The types of the client's messages.
_PARSE: Final = b"P"
_BIND: Final = b"B"
_QUERY: Final = b"Q"
_SYNC: Final = b"S"
# The types of the server's messages.
_NOTIFICATION_RESPONSE: Final = b"A"
_COMMAND_COMPLETE: Final = b"C"
_READY_FOR_QUERY: Final = b"Z"
# Both sides send this one.
_COPY_DATA: Final = b"d"

_NUL: Final = b"\0"
"""The end of a string, and the first byte of a startup message."""

_INT16_BYTES: Final = 2
_INT32_BYTES: Final = 4
_HEADER_BYTES: Final = 1 + _INT32_BYTES
_STARTUP_HEADER_BYTES: Final = 2 * _INT32_BYTES

_LENGTH_LIMIT: Final = 1 << 28
"""A length from here on is taken as a sign of another protocol."""

_EXAMINED_BYTES: Final = 1000
"""A message is identified once this much of it has arrived."""

_STATEMENTS_MAX: Final = 1000
"""How many prepared statements are remembered for one connection. The oldest is forgotten first."""

_FIRST_WORD: Final = re.compile(rb"(?:[\s(]|--[^\n]*|/\*.*?\*/)*+(\w*)", re.DOTALL)
"""Matches the first word of some SQL, after any spaces, parentheses and comments."""

_SOME_ROWS: Final = re.compile(rb" [1-9]\d*\0")
"""Matches the end of a command tag, such as `UPDATE 1`, whose number of rows is not zero."""

_SETUP: Final = frozenset({"SET", "SHOW", "DEALLOCATE", "DISCARD"})
"""The verbs that only concern the session. A request that has no others is not traced."""

_UNKNOWN_VERB: Final = "statement"


class Postgres:
    """A request runs up to a Sync or a Query, and its response up to ReadyForQuery.

    A statement has the same label whether or not it is prepared. Its size counts its parameters.
    The size of a response is 1 if it returned or changed a row, unlike that to an empty poll.
    """

    def __init__(self) -> None:
        self._statements: dict[bytes, str] = {}
        """The verb of each prepared statement, by its name."""
        self._verbs: list[str] = []
        """The verbs of the current request so far."""
        self._parameters = 0
        """How many parameters the current request has bound so far."""
        self._has_rows = False
        """Whether a command of the current response has returned or changed a row."""
        self._awaits_letter = False
        """Whether the server's next message is the single letter that answers a special request."""

    def skim(self, data: bytes) -> None:
        """Note a named statement that the caller's *data* prepares. A later trace may bind it."""
        is_unnamed = data.startswith(_NUL, _HEADER_BYTES)
        if data.startswith(_PARSE) and not is_unnamed:
            self._note_parse(data)

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*."""
        if origin.is_caller and (startup := STARTUP.match(data)):
            self._awaits_letter = startup["special_request"] is not None
            length = max(_STARTUP_HEADER_BYTES, int.from_bytes(data[:_INT32_BYTES]))
            return Piece(length, None, Turn.ALONE if self._awaits_letter else Turn.REQUEST)
        if self._awaits_letter and not origin.is_caller:
            self._awaits_letter = False
            return Piece(1)
        kind = data[:1]
        if len(data) < (_STARTUP_HEADER_BYTES if kind == _NUL else _HEADER_BYTES):
            return None
        length = 1 + int.from_bytes(data[1:_HEADER_BYTES])
        if not kind.isalnum() or not _HEADER_BYTES <= length < _LENGTH_LIMIT:
            raise ValueError("not PostgreSQL")
        if len(data) < min(length, _EXAMINED_BYTES):
            return None
        if kind == _COPY_DATA:
            return opaque(length, "copy data")
        read = self._request if origin.is_caller else self._response
        return read(kind, length, data[:length])

    def _request(self, kind: bytes, length: int, message: bytes) -> Piece:
        if kind == _PARSE:
            self._note_parse(message)
        elif kind == _BIND:
            self._note_bind(message)
        elif kind == _QUERY:
            self._verbs.append(_verb_of_query(message[_HEADER_BYTES:]))
        if kind not in {_QUERY, _SYNC}:
            return Piece(length, None, Turn.PART)
        verbs = [verb for verb in self._verbs if verb not in _SETUP]
        size = value_class(self._parameters)
        self._verbs, self._parameters = [], 0
        return Piece(length, " ".join(verbs[:LABEL_WORDS_MAX]) or None, Turn.REQUEST, size)

    def _note_parse(self, message: bytes) -> None:
        name, _, sql = message[_HEADER_BYTES:_EXAMINED_BYTES].partition(_NUL)
        if len(self._statements) >= _STATEMENTS_MAX:
            oldest = next(iter(self._statements))
            del self._statements[oldest]
        self._statements[name] = _verb(sql)

    def _note_bind(self, message: bytes) -> None:
        """Read two names, a counted list of format codes, and then the number of parameters."""
        _portal, statement, rest = message[_HEADER_BYTES:].split(_NUL, 2)
        formats = _int16(rest, 0)
        self._parameters += _int16(rest, (1 + formats) * _INT16_BYTES)
        self._verbs.append(self._statements.get(statement, _UNKNOWN_VERB))

    def _response(self, kind: bytes, length: int, message: bytes) -> Piece:
        if kind == _NOTIFICATION_RESPONSE:
            return Piece(length, "notification")
        if kind == _COMMAND_COMPLETE and _SOME_ROWS.search(message, _HEADER_BYTES):
            self._has_rows = True
        if kind != _READY_FOR_QUERY:
            return Piece(length, None, Turn.PART)
        size, self._has_rows = int(self._has_rows), False
        return Piece(length, "response", Turn.RESPONSE, size)


def _int16(data: bytes, at: int) -> int:
    return int.from_bytes(data[at : at + _INT16_BYTES])


def _verb(sql: bytes) -> str:
    found = _FIRST_WORD.match(sql)
    return (known(found[1]) if found else None) or _UNKNOWN_VERB


def _verb_of_query(sql: bytes) -> str:
    """Return the verb of a Query. One that starts with a setup may have further statements."""
    verb = _verb(sql)
    has_more = b";" in sql.rstrip(b"\0; \n")
    return _UNKNOWN_VERB if verb in _SETUP and has_more else verb
