"""Checks responses against the OpenAPI document."""

from typing import Any

from huffleraft.node.http.openapi.document import build_document
from huffleraft.node.http.table import ROUTES

DOCUMENT = build_document(ROUTES, "0")
PATHS: dict[str, dict[str, Any]] = DOCUMENT["paths"]
METHODS = ("get", "head", "put", "post", "delete", "patch", "options", "trace")


def operations() -> set[tuple[str, str]]:
    """Return every documented path and method."""
    return {
        (path, method.upper())
        for path, item in PATHS.items()
        for method in item
        if method in METHODS
    }


def statuses(path: str, method: str) -> set[int]:
    """Return the documented statuses for *method* on *path*."""
    return {int(status) for status in PATHS[path][method.lower()]["responses"]}


def require_documented(method: str, target: str, status: int) -> None:
    """Fail if this response is undocumented. A 500 is an internal error, and is not checked."""
    path = target.partition("?")[0]
    for known, item in PATHS.items():
        prefix, is_open, _ = known.partition("{")
        if not (path.startswith(prefix) if is_open else path == known) or status == 500:
            continue
        as_named = "GET" if method == "HEAD" and "head" not in item else method
        expected = statuses(known, as_named) if as_named.lower() in item else {400, 405}
        assert status in expected, f"{method} {known} answered {status}"
