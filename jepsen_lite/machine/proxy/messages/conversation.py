"""Turns the reads of one connection into messages, and names each response after its request.

It only observes. If a message arrives in several reads, the first ones are forwarded at once, and a
trap stops the read that identifies the message. Its receiver cannot act on it until then.
"""

from __future__ import annotations

import math
import re
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.machine.proxy.messages.keys import Message
from jepsen_lite.machine.proxy.messages.protocols.binary import Binary
from jepsen_lite.machine.proxy.messages.protocols.http import PREFACE, Http, Http2
from jepsen_lite.machine.proxy.messages.protocols.pieces import ENDLESS, Origin, Piece, Reader, Turn
from jepsen_lite.machine.proxy.messages.protocols.postgres import STARTUP, Postgres
from jepsen_lite.machine.proxy.messages.protocols.resp import Resp
from jepsen_lite.machine.proxy.messages.protocols.text import CONTROL, Text
from jepsen_lite.machine.proxy.messages.protocols.tls import Tls

KEPT_BYTES: Final = 1024
"""How much is kept of a connection's first bytes, and of a request that precedes the trace."""

MESSAGE_BYTES_MAX: Final = 1 << 20
"""A message that is still not identified after this many bytes lasts until a pause."""

REQUESTS_MAX: Final = 10_000


@dataclass(slots=True)
class _Direction:
    """The start of an unidentified message, or how many bytes an identified one still lacks."""

    unread: bytes = b""
    missing: int = 0
    ends_after: float = math.inf


class Conversation:
    """Both directions of a connection that was opened over *link*. *numbers* numbers messages."""

    def __init__(self, link: Link, numbers: Iterator[int]) -> None:
        self._link = link
        self._numbers = numbers
        self._opening = self._unanswered = b""
        self._postgres: Postgres | None = None
        self._parser: _Parser | None = None

    def skim(self, data: bytes, is_caller: bool) -> None:
        """Keep what a later trace needs to know of *data*, without parsing it.

        That is the protocol, a request that blocks, and the verb of a prepared statement.
        """
        self._parser = None
        if not is_caller:
            self._unanswered = b""
            return
        if not self._opening:
            self._open(data)
        if len(self._unanswered) < KEPT_BYTES:
            self._unanswered += data[:KEPT_BYTES]
        if self._postgres is not None:
            self._postgres.skim(data)

    def read(self, data: bytes, is_caller: bool, now: float) -> list[tuple[int, Message]]:
        """Return the messages that *data* identifies, each with the offset at which to stop it."""
        if not self._opening and is_caller:
            self._open(data)
            self._parser = None
        if self._parser is None:
            reader = self._postgres or _reader_for(self._opening or data[:KEPT_BYTES])
            self._parser = _Parser(self._link, self._numbers, reader)
            self._parser.catch_up(self._unanswered)
            self._unanswered = b""
        return self._parser.read(data, is_caller, now)

    def _open(self, data: bytes) -> None:
        self._opening = data[:KEPT_BYTES]
        if STARTUP.match(data):
            self._postgres = Postgres()


def _reader_for(opening: bytes) -> Reader | None:
    if opening.startswith(PREFACE[:9]):
        return Http2()
    if re.match(rb"\*\d+\r", opening):
        return Resp()
    if re.match(rb"[A-Z]+ (\S+ HTTP/1|/\S{1000})", opening):
        return Http()
    line = opening.lstrip().partition(b"\n")[0]
    return Text() if line[:1].isascii() and not CONTROL.search(line) else None


class _Parser:
    """The state of a conversation while it is traced."""

    def __init__(self, link: Link, numbers: Iterator[int], reader: Reader | None) -> None:
        self._links = {True: link, False: Link(link.target, link.source)}
        self._numbers = numbers
        self._readers: list[Reader] = [Tls()] if reader is None else [reader, Tls()]
        self._binary = Binary()
        self._directions = {True: _Direction(), False: _Direction()}
        self._requests: deque[Message | None] = deque(maxlen=REQUESTS_MAX)
        self._last: tuple[bool | None, float] = (None, 0)
        self._has_responded = False

    def catch_up(self, unanswered: bytes) -> None:
        """Read what the caller has sent since the last response, which may be cut short."""
        self.read(unanswered, True, -math.inf)
        if len(unanswered) >= KEPT_BYTES:
            self._directions[True] = _Direction()
            self._requests.clear()

    def read(self, data: bytes, is_caller: bool, now: float) -> list[tuple[int, Message]]:
        origin = Origin(is_caller, now - self._last[1] if self._last[0] is is_caller else math.inf)
        self._last = (is_caller, now)
        direction = self._directions[is_caller]
        at = start = 0 if origin.pause > direction.ends_after else direction.missing
        earlier, data, found = len(direction.unread), direction.unread + data, []
        while at < len(data) and (piece := self._piece(data[at:], origin)):
            if message := self._message(piece, origin, now):
                found.append((max(0, start - earlier), message))
            at += piece.length
            if piece.turn is not Turn.PART:
                start = at
            direction.ends_after, origin = piece.ends_after, Origin(is_caller, 0)
        direction.unread, direction.missing = data[at:], max(0, at - len(data))
        return found

    def _piece(self, data: bytes, origin: Origin) -> Piece | None:
        for reader in self._readers:
            with suppress(ValueError):
                piece = reader.read(data, origin)
                if piece is not None or len(data) <= MESSAGE_BYTES_MAX:
                    return piece
                turn = Turn.CALL if origin.is_caller else Turn.RESPONSE
                return Piece(ENDLESS, "large message", turn, ends_after=1.0)
        return self._binary.read(data, origin)

    def _message(self, piece: Piece, origin: Origin, now: float) -> Message | None:
        label, request = piece.label, None
        if piece.turn is Turn.RESPONSE:
            if self._requests:
                request, self._has_responded = self._requests.popleft(), True
                label = None if request is None else f"response to {request.label}"
            elif origin.is_burst and self._has_responded:
                return None  # a further line of the same response
            else:
                self._has_responded = False
        message = None
        if label is not None:
            link, cause = self._links[origin.is_caller], None if request is None else request.number
            number = next(self._numbers)
            message = Message(number, now, link, label, piece.size, piece.is_opaque, cause)
        if piece.turn is Turn.CALL and not origin.is_burst:
            self._requests.clear()
        if piece.turn in {Turn.REQUEST, Turn.CALL}:
            self._requests.append(message)
        return message
