"""RESP, the protocol of Redis, in versions 2 and 3."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from jepsen_lite.machine.proxy.messages.protocols.pieces import (
    LABEL_WORDS_MAX,
    Origin,
    Piece,
    Turn,
    value_class,
)
from jepsen_lite.machine.proxy.messages.protocols.words import known

# The first byte of a value gives its type.
_ARRAY: Final = b"*"
_PUSH: Final = b">"
_MAP: Final = b"%"
_NULL: Final = b"_"
_AGGREGATES: Final = _ARRAY + _PUSH + _MAP + b"~"
"""The types whose first line counts the values that follow. The last one is a set."""
_BLOBS: Final = b"$=!"
"""The types whose first line counts the bytes that follow: two kinds of string, and an error."""
_ONE_LINERS: Final = b"+-:,#("
"""A simple string, an error, an integer, a double, a boolean and a big number."""
_TYPES: Final = _AGGREGATES + _BLOBS + _ONE_LINERS + _NULL

_CRLF: Final = b"\r\n"

_EXAMINED_BYTES: Final = 64
"""How much of a string is kept, which is enough for the name of any command."""

_SETUP: Final = frozenset({b"auth", b"hello", b"client", b"select", b"ping", b"readonly", b"quit"})
"""The commands that only concern the connection. They are not traced."""

_PUSHES: Final = frozenset({(b"message", 3), (b"pmessage", 4), (b"smessage", 3)})
"""The first word and the length of each array that stands for a push in version 2."""


class Resp:
    """A message is a command, a response or a push. A whole transaction is one command."""

    def __init__(self) -> None:
        self._transactions: dict[bool, list[str]] = {}
        """For each value of `Origin.is_caller`, the labels in that side's open transaction."""
        self._is_replication = False
        """Whether this connects a replica, so that both sides send commands, without responses."""

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*."""
        if data.startswith(b"\n"):
            return Piece(1)
        if (parsed := _parse(data)) is None:
            return None
        length, values = parsed
        word = values[0].lower() if values and data.startswith((_ARRAY, _PUSH)) else b""
        if word.endswith(b"subscribe") and (origin.is_caller or values[-1].isdigit()):
            return Piece(length)
        if word == b"replconf":
            self._is_replication = True
        if origin.is_caller or (self._is_replication and word):
            return replace(self._command(length, word, origin), size=value_class(len(values)))
        if (word, len(values)) in _PUSHES or data.startswith(_PUSH):
            return Piece(length, "published message")
        return Piece(length, "response", Turn.RESPONSE, value_class(len(values)))

    def _command(self, length: int, word: bytes, origin: Origin) -> Piece:
        turn = Turn.ALONE if self._is_replication else Turn.REQUEST
        label = known(word) or "command"
        if word == b"multi":
            self._transactions[origin.is_caller] = []
        if (queued := self._transactions.get(origin.is_caller)) is not None:
            if word not in {b"exec", b"discard"}:
                if len(queued) < LABEL_WORDS_MAX and word not in _SETUP:
                    queued.append(label)
                return Piece(length, None, turn)
            label = " ".join(self._transactions.pop(origin.is_caller))
        return Piece(length, None if word in _SETUP else label, turn)


def _parse(data: bytes) -> tuple[int, list[bytes]] | None:
    """Return the length of the first value, and the start of each non-null scalar in it."""
    at, missing, values = 0, 1, []
    while missing:
        kind = data[at : at + 1]
        if kind not in _TYPES:
            raise ValueError("not RESP")
        if (end := data.find(_CRLF, at)) < 0:
            return None
        text, at, missing = data[at + 1 : end], end + len(_CRLF), missing - 1
        if kind in _AGGREGATES:
            missing += max(0, int(text)) * (2 if kind == _MAP else 1)
        elif kind in _BLOBS:
            if (length := int(text)) >= 0:
                values.append(data[at : at + min(length, _EXAMINED_BYTES)])
                at += length + len(_CRLF)
        elif kind != _NULL:
            values.append(text)
    return (at, values) if at <= len(data) else None
