"""Builds the OpenAPI 3.1 document from the route table.

The tests check that each status they receive is documented, and Schemathesis uses the document to
fuzz a real node.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from huffleraft.node import wire
from huffleraft.node.http.openapi.components import (
    CLUSTER,
    HEADERS,
    POSITION,
    SECURITY,
    SEEN,
    parameter,
)
from huffleraft.node.http.openapi.schemas import REFERENCE, build_schemas
from huffleraft.node.http.options import Option
from huffleraft.node.http.route import Content, Json, Reply, Route

_DESCRIPTION: Final = (
    "A replicated key-value store. Send requests to any node: it serves reads itself, and "
    "redirects or forwards the requests that only the leader can handle. An error is a problem "
    "document with a stable `code`. If the field `definite` is true, the request had no effect "
    "and will have none. Every response has `Cache-Control: no-store`. A node refuses a request "
    "whose `Huffleraft-Cluster` names another cluster, or whose `Huffleraft-Position` the cluster "
    "has lost. The error has the `cause` `other-cluster`, and is `history-gone` for a watch, "
    "`lease-over` for a lease, `session-unknown` for a write in a session, and otherwise "
    "`precondition-failed`."
)

# 500 is not documented, because it always means a bug in huffleraft.
_COMMON_ERRORS: Final = {
    400: "The request is malformed, or uses a feature that this route does not support.",
    401: "The request has no credentials, or its token is unknown. The body is not read.",
    403: "`forbidden`: the caller may not use this route or this key. `other-origin`: a page of "
    "another site has made the request. `unknown-host`: `Host` is not a name of this node. The "
    "body is not read.",
    408: "The request did not arrive in time.",
    413: "The body is larger than this route accepts.",
    417: "`Expect` has a value other than `100-continue`.",
    431: "The request line and headers exceed 16 KiB, or there are more than 64 headers.",
    501: "The body has a transfer coding other than `chunked`.",
    503: "The node is temporarily unavailable, for example because it knows no leader, is "
    "overloaded, has a full disk, is stopping or waits to raise the cluster version. The request "
    "had no effect.",
    505: "The HTTP version is neither 1.0 nor 1.1.",
}

_OTHER_CLUSTER: Final = (
    "`Huffleraft-Cluster` names another cluster, or `Huffleraft-Position` is lost."
)

_ERROR_HEADERS: Final = {307: ("Location",), 401: ("WWW-Authenticate",), 503: ("Retry-After",)}


def build_document(routes: Iterable[Route], version: str) -> Json:
    """Return the document that describes *routes*. *version* is the release of huffleraft."""
    paths: Json = {}
    structs: dict[str, type] = {}
    for route in routes:
        item = paths.setdefault(route.path, {})
        if in_path := [one for one in _list_parameters(route) if one["in"] == "path"]:
            item["parameters"] = in_path
        item[route.method.lower()] = _operation(route, structs)
    return {
        "openapi": "3.1.0",
        "info": {
            "title": "huffleraft",
            "version": version,
            "description": _DESCRIPTION,
            "license": {"name": "MIT", "identifier": "MIT"},
        },
        "servers": [{"url": "/"}],
        "security": [{}, {"token": []}, {"certificate": []}],
        "paths": paths,
        "components": {
            "schemas": build_schemas(structs.values()),
            "headers": HEADERS,
            "securitySchemes": SECURITY,
        },
    }


def _operation(route: Route, structs: dict[str, type]) -> Json:
    """Describe *route*, and record the structs that it uses in *structs*."""
    responses: Json = {}
    for status, reply in _list_replies(route):
        response = {"description": reply.description, "headers": _headers(reply.headers)}
        if reply.content is not None and route.method != "HEAD":
            response["content"] = _content(reply.content, "anyOf", structs)
        responses[str(status)] = response
    operation: Json = {
        "operationId": route.operation_id,
        "summary": route.summary,
        "responses": responses,
    }
    parameters = [one for one in _list_parameters(route) if one["in"] != "path"]
    operation["parameters"] = [*parameters, CLUSTER, SEEN]
    if body := route.body:
        content = _content(body.content, "oneOf", structs)
        described = {"description": body.description} if body.description else {}
        operation["requestBody"] = {"required": body.required, **described, "content": content}
    return operation


def _list_parameters(route: Route) -> Iterable[Json]:
    """Yield an OpenAPI parameter object for each parameter of *route*."""
    for one in route.parameters:
        if isinstance(one, Option):
            described = parameter("query", one.name, one.schema, one.description)
            yield described | {"required": True} if one.required else described
        else:
            yield one


def _list_replies(route: Route) -> Iterable[tuple[int, Reply]]:
    """Yield every response that *route* can give, ordered by status.

    This includes responses that the route does not declare, such as the common errors.
    """
    replies: dict[int, Reply | str] = {**_COMMON_ERRORS, **route.responses}
    if "leader" in route.options:
        replies[307] = "This node is not the leader. Send the same request to `Location`."
    if route.method in ("GET", "HEAD") and isinstance(found := replies[200], Reply):
        replies[304] = Reply("`If-None-Match` matches the current `ETag`.", None, found.headers)
        replies[412] = "`If-Match` does not match the current `ETag`."
    replies[412] = f"{replies[412]} Or {_OTHER_CLUSTER}" if 412 in replies else _OTHER_CLUSTER
    problem = {"application/problem+json": wire.Problem}
    for status, reply in sorted(replies.items()):
        headers = _ERROR_HEADERS.get(status, ())
        yield status, Reply(reply, problem, headers) if isinstance(reply, str) else reply


def _headers(more: Sequence[str] | Json) -> Json:
    shared = {name: {"$ref": f"#/components/headers/{name}"} for name in (*POSITION, *more)}
    return shared | more if isinstance(more, dict) else shared


def _content(content: Content, choice: str, structs: dict[str, type]) -> Json:
    """Return the OpenAPI description of *content*, as a mapping from media type to schema.

    If *content* is a tuple of alternative structs, the schema combines them with the JSON Schema
    keyword *choice*, such as `oneOf`.
    """

    def schema(kind: type | tuple[type, ...] | Json) -> Json:
        if isinstance(kind, dict):
            return kind
        if isinstance(kind, tuple):
            return {choice: [schema(one) for one in kind]}
        structs[kind.__name__] = kind
        return {"$ref": REFERENCE.format(name=kind.__name__)}

    if not isinstance(content, Mapping):
        return {"application/json": {"schema": schema(content)}}
    return {media_type: {"schema": schema(kind)} for media_type, kind in content.items()}
