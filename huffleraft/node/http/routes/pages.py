"""The routes that serve the dashboard, the OpenAPI document and its HTML rendering.

Each page is a single response that contains nothing about the node, so it needs no credentials.
The dashboard's script fetches `/v1/status` and `/metrics` like any other client. A content security
policy keeps the browser from running or loading anything else.
"""

from __future__ import annotations

import re
from base64 import b64encode
from functools import cache
from hashlib import sha256
from importlib.resources import files
from typing import Final

from huffleraft.node.http.access_file import Role
from huffleraft.node.http.messages import Response
from huffleraft.node.http.openapi.components import TEXT
from huffleraft.node.http.openapi.document import build_document
from huffleraft.node.http.openapi.page import render_page
from huffleraft.node.http.route import Call, Keys, Reply, Route

_FILES: Final = files("huffleraft.node.http.routes")
_HEAD: Final = _FILES.joinpath("page_head.html").read_bytes()
_PAGE: Final = {200: Reply("The page.", {"text/html": TEXT})}


@Route(
    "GET",
    "/",
    Role.READ,
    Keys.NONE,
    public=True,
    operation_id="webPage",
    summary="Show a live dashboard of the cluster",
    responses=_PAGE,
)
async def dashboard(_: Call) -> Response:
    return _DASHBOARD


@Route(
    "GET",
    "/v1/openapi.json",
    Role.READ,
    Keys.NONE,
    summary="Get the OpenAPI document",
    responses={200: Reply("The document.", {"application/json": {"type": "object"}})},
)
async def openapi(call: Call) -> Response:
    return call.respond(_build_document(call.context.routes, call.api.facts().version))


@Route(
    "GET",
    "/v1/openapi.html",
    Role.READ,
    Keys.NONE,
    public=True,
    operation_id="openapiPage",
    summary="Show the OpenAPI document as a web page",
    responses=_PAGE,
)
async def openapi_page(call: Call) -> Response:
    return _build_openapi_page(call.context.routes)


_build_document = cache(build_document)


@cache
def _build_openapi_page(routes: tuple[Route, ...]) -> Response:
    return _html_response(render_page(build_document(routes, "")).encode())


def _html_response(content: bytes) -> Response:
    """Return a page that consists of the shared HTML head followed by *content*."""
    page = _HEAD + content
    policy = (
        b"default-src 'none'; connect-src 'self'; img-src data:; script-src %b; style-src %b; "
        b"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    ) % (_hash_elements(page, b"script"), _hash_elements(page, b"style"))
    headers = (
        (b"Content-Type", b"text/html; charset=utf-8"),
        (b"Content-Security-Policy", policy),
        (b"Referrer-Policy", b"no-referrer"),
        (b"X-Content-Type-Options", b"nosniff"),
    )
    return Response(200, headers, page)


def _hash_elements(page: bytes, tag: bytes) -> bytes:
    """Hash each *tag* element of *page*, so that a content security policy can allow it."""
    texts = re.findall(b"<%b>(.*?)</%b>" % (tag, tag), page, re.DOTALL)
    return b" ".join(b"'sha256-%b'" % b64encode(sha256(text).digest()) for text in texts)


_DASHBOARD: Final = _html_response(_FILES.joinpath("web_page.html").read_bytes())
