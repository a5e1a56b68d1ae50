"""Lines of text, and JSON documents."""

from __future__ import annotations

import json
import re
from contextlib import suppress
from typing import Final

from jepsen_lite.machine.proxy.messages.protocols.pieces import (
    BURST_SECONDS,
    ENDLESS,
    Origin,
    Piece,
    Turn,
    value_class,
)
from jepsen_lite.machine.proxy.messages.protocols.words import known

CONTROL: Final = re.compile(rb"[\x00-\x08\x0e-\x1f\xf8-\xff]")
"""Matches a byte that text does not contain."""

_VALUE: Final = re.compile(rb'"(?:[^"\\]++|\\.)*+"?|[^\s,:{}\[\]()"]+')
_EMPTY: Final = frozenset({b"null", b"none", b"nil", b"empty", b'""', b"-", b"$-1", b"*-1", b"*0"})
_COMMAND: Final = re.compile(
    rb'(?:^\[|"(?:type|op|operation|cmd|command|method|action|kind|rpc|f|t|m)"\s*:)\s*"([^"]*)"'
)
_STRUCTURE: Final = re.compile(rb'"(?:[^"\\]++|\\.)*+"?|[{}\[\]]')
_GREETINGS: Final = frozenset({b"auth", b"hello", b"login", b"user", b"pass"})


def size_of(text: bytes) -> int:
    """Return the size class of *text*. It counts values, and ignores how long they are."""
    return value_class(sum(value.lower() not in _EMPTY for value in _VALUE.findall(text)))


def json_command(text: bytes) -> str | None:
    """Return the first known command in a field such as "type", or at the start of an array."""
    return next(filter(None, map(known, _COMMAND.findall(text))), None)


def is_json(text: bytes) -> bool:
    """Return whether *text* is one JSON object or array."""
    with suppress(ValueError, RecursionError):
        return text.startswith((b"{", b"[")) and json.loads(text) is not None
    return False


def json_piece(length: int, text: bytes, origin: Origin) -> Piece:
    """Return the message of *length* bytes that holds the document *text*."""
    command = json_command(text)
    turn = Turn.CALL
    if not origin.is_caller:
        turn = Turn.ALONE if command else Turn.RESPONSE
    return Piece(length, command or "JSON message", turn, size_of(text))


class Text:
    """A message is a JSON document or a line. If a sender never ends a line, it is a burst."""

    def __init__(self) -> None:
        self._ends_lines: set[bool] = set()
        """The value of `Origin.is_caller` for each side that has been seen to end a line."""

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*."""
        if data[:1].isspace():
            return Piece(len(data) - len(data.lstrip()))
        line, newline, _ = data.partition(b"\n")
        if CONTROL.search(line):
            raise ValueError("not text")
        if line.startswith((b"{", b"[")):
            if end := _document_end(data):
                return json_piece(end, data[:end], origin)
            if not newline or len(line.strip()) == 1:
                return None
        if newline:
            self._ends_lines.add(origin.is_caller)
        elif origin.is_caller in self._ends_lines:
            return None
        word = line.split(maxsplit=1)[0]
        label = None if word.lower() in _GREETINGS else known(word) or "text message"
        turn = Turn.CALL if origin.is_caller else Turn.RESPONSE
        if newline:
            return Piece(len(line) + 1, label, turn, size_of(line))
        return Piece(ENDLESS, label, turn, size_of(line), ends_after=BURST_SECONDS)


def _document_end(data: bytes) -> int | None:
    depth = 0
    for token in _STRUCTURE.finditer(data):
        depth += (token[0] in b"{[") - (token[0] in b"}]")
        if depth == 0:
            return token.end()
    return None
