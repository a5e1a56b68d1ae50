"""What a client says on one connection, and what it hears: bytes alone, for threads and tasks."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

import httptools

from huffleraft.client import messages
from huffleraft.client.messages import ANSWER_BYTES_MAX, Request, Response

_HEAD_BYTES_MAX: Final = 128 << 10
"""Of an answer, in reads that bring nothing of its body."""

_LINE: Final = re.compile("[ -~]*")


class Exchange:
    """The requests and answers of one connection to *endpoint*, some at a time."""

    def __init__(self, endpoint: str) -> None:
        host, _, port = endpoint.rpartition(":")
        self._endpoint = endpoint
        self._host = f"Host: {host.encode('idna').decode()}:{port}"
        self._parser = httptools.HttpResponseParser(self)
        self._awaited = 0
        self._is_over = False
        self._responses: list[Response] = []
        # Of the answer that is coming in.
        self._head_bytes = 0
        self._headers: list[tuple[str, str]] = []
        self._body = bytearray()
        self._in_body = False

    @property
    def is_reusable(self) -> bool:
        """Whether all answers were whole, and leave the connection to further requests."""
        return not (self._awaited or self._is_over)

    def written(self, requests: Sequence[Request]) -> bytes:
        """*requests* as they go on the wire; a target as it is, also for a key like `..`."""
        self._awaited = len(requests)
        parts: list[bytes] = []
        for request in requests:
            lines = [f"{request.method} {request.target.decode()} HTTP/1.1", self._host]
            lines += map(": ".join, request.headers.items())
            if request.body or request.method in {"POST", "PUT"}:
                lines.append(f"Content-Length: {len(request.body)}")
            if not _LINE.fullmatch("".join(lines)):
                raise ValueError("the head of a request may hold printable ASCII alone")
            parts += ("\r\n".join(lines).encode(), b"\r\n\r\n", request.body)
        return b"".join(parts)

    def heard(self, received: bytes) -> list[Response]:
        """The answers that are whole with what was *received*; nothing is the end of all.

        Raises ConnectionError where there will be no more.
        """
        why = "the connection ended before the answer did"
        if not received:
            framing = {"content-length", "transfer-encoding"}
            if self._in_body and framing.isdisjoint(name.lower() for name, _ in self._headers):
                self.on_message_complete()  # it ends with its connection (RFC 9112, 6.3)
            self._is_over = True
        elif not self._is_over:
            self._head_bytes += len(received)
            try:
                self._parser.feed_data(received)
            except httptools.HttpParserCallbackError as error:
                # httptools wraps whatever is raised while it calls us, Ctrl-C included.
                self._is_over = True
                raise error.__context__ or error from None
            except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
                self._is_over, why = True, f"the answer is no HTTP/1.1: {error}"
            if self._head_bytes > _HEAD_BYTES_MAX:
                self._is_over, why = True, "the head of the answer has no end"
        responses, self._responses = self._responses, []
        if self._is_over and not responses:
            raise ConnectionError(why)
        return responses

    # What httptools calls.

    def on_message_begin(self) -> None:
        """An answer begins; one that nobody has asked for is the connection's end."""
        self._is_over = self._is_over or not self._awaited

    def on_header(self, name: bytes, value: bytes) -> None:
        """A header; behind the body it is a trailer, which means nothing here."""
        if not self._in_body:
            self._headers.append((name.decode("latin-1"), value.rstrip().decode("latin-1")))

    def on_headers_complete(self) -> None:
        """The head is whole."""
        self._in_body = True

    def on_body(self, body: bytes) -> None:
        """A piece of the body."""
        self._head_bytes = 0
        self._body += body
        if len(self._body) > ANSWER_BYTES_MAX and not self._is_over:
            self._is_over = True
            self._responses.append(messages.too_long(self._endpoint))

    def on_message_complete(self) -> None:
        """An answer is whole, if it is no interim one."""
        status, headers, body = self._parser.get_status_code(), self._headers, bytes(self._body)
        self._headers, self._body, self._in_body = [], bytearray(), False
        if status >= 200 and not self._is_over:
            self._responses.append(messages.parse_response(self._endpoint, status, headers, body))
            self._awaited -= 1
            self._head_bytes = 0
            self._is_over = not self._parser.should_keep_alive()
