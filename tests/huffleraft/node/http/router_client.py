"""Sends requests directly to a node's router, and parses the responses as a client would."""

import json
from base64 import b64encode
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from huffleraft.node.http.messages import Request
from huffleraft.node.http.router import Router
from tests.huffleraft.node.http.documented import require_documented
from tests.huffleraft.node.http.single_node import SingleNodeStore

NO_HEADERS: Mapping[str, str] = {}


@dataclass
class ParsedResponse:
    """A response, as a client reads it."""

    status: int
    headers: dict[str, str]
    body: bytes

    @property
    def json(self) -> dict[str, Any]:
        document: dict[str, Any] = json.loads(self.body)
        return document

    @property
    def code(self) -> str:
        """Check that the body is a complete problem document, and return its code."""
        assert self.headers["Content-Type"] == "application/problem+json"
        document = self.json
        assert document["status"] == self.status
        assert isinstance(document["definite"], bool)
        assert document["title"]
        assert document["detail"]
        code: str = document["code"]
        return code


@dataclass
class Node:
    """The router of a fake node, called without a connection."""

    store: SingleNodeStore = field(default_factory=SingleNodeStore)

    def __post_init__(self) -> None:
        self.router = Router(self.store)

    async def ask(
        self, method: str, target: str, body: bytes = b"", headers: Mapping[str, str] = NO_HEADERS
    ) -> ParsedResponse:
        path, _, query = target.encode().partition(b"?")
        named = [(b"host", b"n1")]
        named += [(k.lower().encode(), v.encode()) for k, v in headers.items()]
        response = await self.router.answer(Request(method, path, query, tuple(named), body, True))
        require_documented(method, target, response.status)
        found: dict[str, str] = {}
        for name, value in response.headers:
            key = name.decode().title().replace("Etag", "ETag")
            assert key not in found, f"{key} appears twice"
            found[key] = value.decode()
        assert {"Huffleraft-Node", "Huffleraft-Term", "Huffleraft-Index"} <= found.keys()
        return ParsedResponse(response.status, found, response.body)


def cas(old: bytes | None, new: bytes) -> bytes:
    old_text = None if old is None else b64encode(old).decode()
    return json.dumps({"old": old_text, "new": b64encode(new).decode()}).encode()
