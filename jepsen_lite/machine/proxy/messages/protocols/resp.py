"""RESP, the protocol of Redis, in versions 2 and 3."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from jepsen_lite.machine.proxy.messages.protocols.pieces import Origin, Piece, Turn, value_class
from jepsen_lite.machine.proxy.messages.protocols.words import known

_SETUP: Final = frozenset({b"auth", b"hello", b"client", b"select", b"ping", b"readonly", b"quit"})
_PUSHES: Final = frozenset({(b"message", 3), (b"pmessage", 4), (b"smessage", 3)})


class Resp:
    """A message is a command, a response or a push. A whole transaction is one command."""

    def __init__(self) -> None:
        self._transactions: dict[bool, list[str]] = {}
        self._is_replication = False

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*."""
        if data.startswith(b"\n"):
            return Piece(1)
        if (parsed := _parse(data)) is None:
            return None
        length, values = parsed
        word = values[0].lower() if values and data[0] in b"*>" else b""
        if word.endswith(b"subscribe") and (origin.is_caller or values[-1].isdigit()):
            return Piece(length)
        if word == b"replconf":
            self._is_replication = True
        if origin.is_caller or (self._is_replication and word):
            return replace(self._command(length, word, origin), size=value_class(len(values)))
        if (word, len(values)) in _PUSHES or data.startswith(b">"):
            return Piece(length, "published message")
        return Piece(length, "response", Turn.RESPONSE, value_class(len(values)))

    def _command(self, length: int, word: bytes, origin: Origin) -> Piece:
        turn = Turn.ALONE if self._is_replication else Turn.REQUEST
        label = known(word) or "command"
        if word == b"multi":
            self._transactions[origin.is_caller] = []
        if (queued := self._transactions.get(origin.is_caller)) is not None:
            if word not in {b"exec", b"discard"}:
                if len(queued) < 4 and word not in _SETUP:
                    queued.append(label)
                return Piece(length, None, turn)
            label = " ".join(self._transactions.pop(origin.is_caller))
        return Piece(length, None if word in _SETUP else label, turn)


def _parse(data: bytes) -> tuple[int, list[bytes]] | None:
    """Return the length of the first value, and the start of each non-null scalar in it."""
    at, missing, values = 0, 1, []
    while missing:
        kind = data[at : at + 1]
        if kind not in b"+-:,#(_$=!*~>%":
            raise ValueError("not RESP")
        if (end := data.find(b"\r\n", at)) < 0:
            return None
        text, at, missing = data[at + 1 : end], end + 2, missing - 1
        if kind in b"*~>%":
            missing += max(0, int(text)) * (2 if kind == b"%" else 1)
        elif kind in b"$=!":
            if (length := int(text)) >= 0:
                values.append(data[at : at + min(length, 64)])
                at += length + 2
        elif kind != b"_":
            values.append(text)
    return (at, values) if at <= len(data) else None
