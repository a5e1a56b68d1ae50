"""`GET /v1/openapi.json`: every route, option and status, for programs (OpenAPI 3.1).

Written by hand, because it says what is meant and not what happens to be; tests compare it with
the routes both ways, hold every status that any test sees against it, and let Schemathesis
attack a real node with it.
"""

from __future__ import annotations

from typing import Final

import msgspec

from huffleraft.http import openapi_coordination
from huffleraft.http.openapi_operations import (
    CONDITION_FAILED,
    ELSEWHERE,
    IN_DOUBT,
    SESSIONS,
    answer,
    changed,
    operation,
    read,
    ref,
)
from huffleraft.http.openapi_parts import (
    CHANGE,
    CONDITIONS,
    CONSISTENCY,
    HEADERS,
    IF_UNCHANGED,
    KEY,
    LEADER,
    MAX_STALENESS,
    MEMBER,
    METHOD,
    ONLY_IF_MISSING,
    PAGE,
    PLACE,
    READINESS,
    SCHEMAS,
    SECURITY,
    STALENESS,
    STAMP,
    TIMEOUT,
    Json,
    query,
)
from huffleraft.kv.limits import VALUE_BYTES_MAX

ALL_SCHEMAS: Final[Json] = {**SCHEMAS, **openapi_coordination.SCHEMAS}


def document(version: str) -> Json:
    """The whole document, of huffleraft in *version*."""
    return {
        "openapi": "3.1.0",
        "info": {
            "title": "huffleraft",
            "version": version,
            "description": "A replicated key-value store. Ask any node: it answers reads, and "
            "redirects what only the leader can do, or forwards it. Errors are problem documents "
            "with a stable `code`, and with `definite`: true says that this request had and will "
            "have no effect. "
            "Nothing is for caches: every answer says `Cache-Control: no-store`.",
            "license": {"name": "MIT", "identifier": "MIT"},
        },
        "servers": [{"url": "/"}],
        "security": [{}, {"token": []}, {"certificate": []}],
        "paths": {
            "/": {"get": _web_page("webPage", "A page on which people see the cluster, live")},
            "/v1/kv": {"get": _page()},
            "/v1/kv/{key}": {
                "parameters": [KEY],
                "get": _get("get", "Read a key", body=True),
                "head": _get("head", "Read what GET says of a key, without its value", body=False),
                "put": _put(),
                "delete": _delete(),
            },
            "/v1/cas/{key}": {"parameters": [KEY], "post": _cas()},
            **openapi_coordination.PATHS,
            "/v1/sessions": {"post": _sessions()},
            "/v1/call/{method}": {"parameters": [METHOD], "post": _call()},
            "/v1/members": {"get": _members(), "post": _join()},
            "/v1/members/{id}": {"parameters": [MEMBER], "delete": _remove()},
            "/v1/leader/transfer": {"post": _transfer()},
            "/v1/backup": {"get": _read_backup(), "post": _make_backup(), "delete": _drop_backup()},
            "/v1/snapshot": {"post": _snapshot()},
            "/v1/log-level": {"put": _log_level()},
            "/v1/status": {"get": _status()},
            "/v1/openapi.json": {"get": _openapi()},
            "/v1/openapi.html": {"get": _web_page("openapiPage", "This document, for people")},
            "/metrics": {"get": _metrics()},
            "/livez": {"get": _health("livez", "Whether the process answers", "live")},
            "/readyz": {
                "get": _health("readyz", "Whether it may be sent work", "ready", *READINESS)
            },
        },
        "components": {
            "schemas": ALL_SCHEMAS,
            "headers": HEADERS,
            "securitySchemes": SECURITY,
        },
    }


def encoded(version: str) -> bytes:
    """The document as it is served."""
    return msgspec.json.encode(document(version)) + b"\n"


# The operations.


def _get(name: str, summary: str, *, body: bool) -> Json:
    found = answer("The value.", headers=(*PLACE, *CHANGE, *STALENESS))
    if body:
        found["content"] = {"application/octet-stream": {"schema": {}}}
    return read(
        name,
        summary,
        {200: found},
        {404: "There is no such key.", **ELSEWHERE},
        parameters=(CONSISTENCY, MAX_STALENESS, LEADER, TIMEOUT, *CONDITIONS),
        bodies=body,
    )


def _page() -> Json:
    shown = answer("The keys.", schema=ref("Page"), headers=(*PLACE, *STALENESS))
    return read(
        "page",
        "Read a page of keys, in the order of their UTF-8",
        {200: shown},
        ELSEWHERE,
        parameters=(*PAGE, CONSISTENCY, LEADER, TIMEOUT),
    )


def _put() -> Json:
    return operation(
        "put",
        "Give a key a value",
        {200: changed("The change.")},
        {
            **ELSEWHERE,
            **SESSIONS,
            **IN_DOUBT,
            412: CONDITION_FAILED,
        },
        parameters=(LEADER, TIMEOUT, IF_UNCHANGED, ONLY_IF_MISSING, *STAMP),
        body={
            "required": False,
            "description": f"The value: at most {VALUE_BYTES_MAX} bytes of any kind.",
            "content": {"application/octet-stream": {"schema": {}}},
        },
    )


def _delete() -> Json:
    return operation(
        "delete",
        "Remove a key, which may be missing",
        {204: answer("It is gone.", headers=PLACE)},
        {**ELSEWHERE, **SESSIONS, **IN_DOUBT, 412: CONDITION_FAILED},
        parameters=(LEADER, TIMEOUT, IF_UNCHANGED, *STAMP),
    )


def _cas() -> Json:
    return operation(
        "cas",
        "Give a key a value if it has the one expected",
        {200: changed("The change.")},
        {
            **ELSEWHERE,
            **IN_DOUBT,
            409: "`cas-mismatch`: the key has another value, `current`; or as for sessions.",
        },
        parameters=(LEADER, TIMEOUT, *STAMP),
        body={"required": True, "content": {"application/json": {"schema": ref("Cas")}}},
    )


def _sessions() -> Json:
    made = answer("The session.", schema=ref("Session"), headers=PLACE)
    return operation(
        "register",
        "Begin a session, under which a write runs once however often it is sent",
        {201: made},
        {**ELSEWHERE, **IN_DOUBT},
        parameters=(LEADER, TIMEOUT),
    )


def _call() -> Json:
    returned = answer("What it returned.", schema={}, headers=PLACE)
    return operation(
        "call",
        "Call a method of the class that the cluster replicates",
        {200: returned},
        {**ELSEWHERE, **IN_DOUBT, **SESSIONS, 422: "`method-raised`: `error` and `message`."},
        parameters=(LEADER, TIMEOUT, *STAMP),
        body={"content": {"application/json": {"schema": ref("Arguments")}}},
    )


def _members() -> Json:
    shown = answer("The members.", schema=ref("Members"), headers=PLACE)
    return read("members", "Who belongs to the cluster, as this node knows it", {200: shown})


def _join() -> Json:
    told = {"anyOf": [ref("Joined"), ref("MembersChanged")]}
    asked = {"oneOf": [ref("Join"), ref("MemberChange")]}
    return operation(
        "join",
        "Bring one node, or all at once, a step nearer to what they are to be; it may be sent "
        "again at any time",
        {
            200: answer("They are what they are to be.", schema=told, headers=PLACE),
            202: answer("There is more to do: ask again.", schema=told, headers=PLACE),
        },
        {
            **ELSEWHERE,
            **IN_DOUBT,
            404: "Nobody of an id named is, or ever was, a member.",
            409: "`member-refused`: one cannot be let in, or cannot go; or `quorum-at-risk`.",
        },
        parameters=(LEADER, TIMEOUT),
        body={"required": True, "content": {"application/json": {"schema": asked}}},
    )


def _remove() -> Json:
    force = query(
        "force",
        {"type": "boolean", "default": False},
        "Remove it even if those who answer would be no quorum afterwards.",
    )
    return operation(
        "remove",
        "Remove a member; one that was removed before is no failure",
        {200: answer("It is no member any more.", schema=ref("Left"), headers=PLACE)},
        {
            **ELSEWHERE,
            **IN_DOUBT,
            404: "Nobody of this id is, or ever was, a member.",
            409: "`quorum-at-risk`: the others would be no quorum; or `member-refused`.",
        },
        parameters=(force, LEADER, TIMEOUT),
    )


def _transfer() -> Json:
    return operation(
        "transfer",
        "Let another voter lead; with a name it may be sent again at any time",
        {200: answer("It leads.", schema=ref("Leads"), headers=PLACE)},
        {
            **ELSEWHERE,
            409: "`transfer-refused`: it is no voter, or could not take over in time.",
            504: "`transfer-undecided`: it was told to lead, and may do so yet.",
        },
        parameters=(LEADER, TIMEOUT),
        body={"content": {"application/json": {"schema": ref("Transfer")}}},
    )


def _make_backup() -> Json:
    return operation(
        "make_backup",
        "Copy the state at one index, with all that was acknowledged before; the copy stays until "
        "it is removed, or the next one is made",
        {200: answer("What there is to be read.", schema=ref("Backup"), headers=PLACE)},
        parameters=(TIMEOUT,),
    )


def _read_backup() -> Json:
    offset = query(
        "offset", {"type": "integer", "minimum": 0, "default": 0}, "Where the piece begins."
    )
    piece = answer("A piece of the copy; the last is empty.", headers=PLACE)
    piece["headers"]["ETag"] = {
        "schema": {"type": "string", "pattern": '^"[0-9a-f]{64}"$'},
        "required": True,
        "description": "The SHA-256 of the whole copy.",
    }
    piece["content"] = {"application/octet-stream": {"schema": {}}}
    return read(
        "read_backup",
        "Read a piece of the copy that was made last; `ETag` is its SHA-256",
        {200: piece},
        {404: "There is none."},
        parameters=(offset, *CONDITIONS),
    )


def _drop_backup() -> Json:
    digest = query("sha256", {"type": "string", "pattern": "^([0-9a-f]{64})?$"}, "Which one.")
    return operation(
        "drop_backup",
        "Remove the copy that was made last, if it is the one named",
        {204: answer("It is gone.", headers=PLACE)},
        parameters=(digest,),
    )


def _snapshot() -> Json:
    return operation(
        "snapshot",
        "Let this node take a snapshot now, so that its log becomes short, and give the room back; "
        "it may be sent again at any time",
        {200: answer("It is taken.", schema=ref("TakenSnapshot"), headers=PLACE)},
    )


def _status() -> Json:
    hash_ = query(
        "hash",
        {"type": "boolean", "default": False},
        "Also a hash over all rows and sessions, and the index at which they stand.",
    )
    hash_index = query(
        "hash_index",
        {"type": "integer", "minimum": 0},
        "With `hash=true`: the hash as of this index, at which the node stands or is about to.",
    )
    shown = answer("The state of this node.", schema=ref("Status"), headers=PLACE)
    return read(
        "status",
        "What this node says of itself",
        {200: shown},
        {409: "`index-missed`: the node has passed `hash_index`, or does not reach it soon."},
        parameters=(hash_, hash_index, TIMEOUT),
    )


def _log_level() -> Json:
    level = ref("LogLevel")
    return operation(
        "log_level",
        "Choose the least urgent line that this node logs, until it is stopped",
        {200: answer("It holds from now on.", schema=level, headers=PLACE)},
        body={"required": True, "content": {"application/json": {"schema": level}}},
    )


def _openapi() -> Json:
    shown = answer("This document.", schema={"type": "object"}, headers=PLACE)
    return read("openapi", "This document", {200: shown})


def _web_page(name: str, summary: str) -> Json:
    shown = answer("The page.", headers=PLACE)
    shown["content"] = {"text/html": {"schema": {"type": "string"}}}
    return read(name, summary, {200: shown})


def _metrics() -> Json:
    shown = answer("The numbers.", headers=PLACE)
    shown["content"] = {"text/plain": {"schema": {"type": "string"}}}
    return read("metrics", "What the node counts, for Prometheus", {200: shown})


def _health(name: str, summary: str, word: str, *parameters: Json) -> Json:
    schema = {"type": "object", "properties": {word: {"const": True}}, "required": [word]}
    yes = answer("Yes.", schema=schema, headers=PLACE)
    return read(name, summary, {200: yes}, parameters=parameters)
