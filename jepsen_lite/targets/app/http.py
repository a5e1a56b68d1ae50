"""Send one HTTP request to the application. No redirect or proxy can take it anywhere else."""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import Iterator, Mapping
from contextlib import closing
from http.client import HTTPConnection
from typing import Final, NamedTuple
from urllib.parse import quote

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


class Response(NamedTuple):
    """A response, with the header `Location` if it has one."""

    status: int
    text: str
    location: str = ""

    def fields(self) -> Iterator[tuple[str, object]]:
        """Yield each name and value of a JSON body, the outer ones first."""
        try:
            pending = [("", json.loads(self.text))]
        except (ValueError, RecursionError):
            return
        for name, value in pending:
            yield name, value
            if isinstance(value, dict):
                pending += value.items()
            elif isinstance(value, list):
                pending += ((name, item) for item in value)

    def field(self, *names: str) -> str | None:
        """Return the string or number that has the first of *names* to occur."""
        fields = [(name, value) for name, value in self.fields() if type(value) in {str, int}]
        return next((str(value) for one in names for name, value in fields if name == one), None)

    def __str__(self) -> str:
        rest = f"to {self.location}" if self.location else " ".join(self.text.split())
        return f"{self.status} {rest}".strip()


def basic_token(login: str) -> str:
    """Return what Basic authentication sends for *login*, which is USER:PASSWORD."""
    return b64encode(login.encode()).decode()


def send(node: Node, call: Call, headers: Mapping[str, str]) -> Response:
    """Send *call* on a new connection. Raise `Refused` if there is none."""
    with closing(HTTPConnection(node.host, node.public["client"], timeout=_TIMEOUT)) as connection:
        try:
            connection.connect()
        except OSError as error:
            raise Refused(error) from error
        own = {"Accept": f"{JSON}, */*;q=0.1"} | ({"Content-Type": call.media} if call.body else {})
        path = quote(call.path, safe="/?&=%:;,@+")
        connection.request(call.method, path, call.body.encode() or None, {**own, **headers})
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
        return Response(response.status, text, response.getheader("Location", ""))
