"""Send one HTTP request to the application. No redirect or proxy can take it anywhere else."""

from __future__ import annotations

import json
import re
from contextlib import closing
from dataclasses import dataclass, field
from email.message import Message
from functools import cached_property
from http.client import HTTPConnection
from typing import Any, Final, NamedTuple, Self
from urllib.parse import parse_qsl, quote, urlencode

from jepsen_lite import Node, Refused

JSON: Final = "application/json"
FORM: Final = "application/x-www-form-urlencoded"

_TIMEOUT: Final = 60.0
"""The run gives up on a request much sooner. This only frees its thread."""


class Call(NamedTuple):
    """A request. Its *body* has the type *media*."""

    method: str
    path: str
    body: str = ""
    media: str = JSON
    headers: tuple[tuple[str, str], ...] = ()

    @classmethod
    def parse(cls, text: str) -> Self | None:
        """Return the request that a user has written as a method, a path and perhaps a body."""
        if found := re.fullmatch(r"\s*([A-Z]+)\s+(/\S*)\s*(.*?)\s*", text, re.DOTALL):
            method, path, body = found.groups()
            return cls(method, path, body, JSON if body.startswith(("{", "[")) else FORM)
        return None

    @classmethod
    def encode(cls, method: str, path: str, media: str, data: Any) -> Self:
        """Return the request whose body holds *data*."""
        body = urlencode(data) if media == FORM else json.dumps(data, default=str)
        return cls(method, path, body, media)

    @property
    def data(self) -> Any:
        """What the body holds, or None if it is malformed."""
        return dict(parse_qsl(self.body)) if self.media == FORM else _decode(self.body)


@dataclass(frozen=True)
class Response:
    """A response. Unless it *has_length*, its body ends with its connection."""

    status: int
    text: str
    headers: Message = field(default_factory=Message)
    has_length: bool = True

    @cached_property
    def data(self) -> Any:
        """What a JSON body holds, or None."""
        return _decode(self.text)

    @property
    def is_ok(self) -> bool:
        """Whether the application has acknowledged the request."""
        return 200 <= self.status < 300

    @property
    def is_whole(self) -> bool:
        """Whether the body cannot have been cut off."""
        return self.has_length or isinstance(self.data, dict | list) or self.text.strip() == "null"

    @property
    def location(self) -> str:
        """The header `Location`, or ""."""
        return self.headers.get("Location", "")

    def __str__(self) -> str:
        rest = f"to {self.location}" if self.location else self.text
        return f"{self.status} {rest}".strip()


def _decode(text: str) -> Any:
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return None


def send(node: Node, call: Call, headers: dict[str, str]) -> Response:
    """Send *call* on a new connection. Raise `Refused` if there is none."""
    with closing(HTTPConnection(node.host, node.public["client"], timeout=_TIMEOUT)) as connection:
        try:
            connection.connect()
        except OSError as error:
            raise Refused(error) from error
        own = {"Accept": f"{JSON}, */*;q=0.1"} | ({"Content-Type": call.media} if call.body else {})
        path = quote(call.path, safe="/?&=%:;,@+")
        every = own | headers | dict(call.headers)
        connection.request(call.method, path, call.body.encode() or None, every)
        response = connection.getresponse()
        has_length = response.length is not None or response.chunked
        text = response.read().decode(errors="replace")
        return Response(response.status, text, response.headers, has_length)
