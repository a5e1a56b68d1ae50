"""What `huffleraft.http.openapi` says of transactions, leases and watches."""

from __future__ import annotations

from typing import Final

import msgspec

from huffleraft.http.openapi_operations import (
    ELSEWHERE,
    IN_DOUBT,
    SESSIONS,
    answer,
    operation,
    read,
    ref,
)
from huffleraft.http.openapi_parts import CONDITIONS, LEADER, PLACE, STAMP, TIMEOUT, Json, query
from huffleraft.kv.changes import Change
from huffleraft.kv.transactions import Done, Transaction
from huffleraft.machine.limits import INTEGER_MAX

_, _COMPONENTS = msgspec.json.schema_components(
    (Transaction, Done, Change), ref_template="#/components/schemas/{name}"
)
_SCHEMAS: Final[Json] = msgspec.json.decode(msgspec.json.encode(_COMPONENTS))
_SCHEMAS["Transaction"] |= {
    "required": [],  # a whole request need not say what it is
    "examples": [{"then": [{"do": "add", "key": "visits"}]}],
}

_WHOLE: Final[Json] = {"type": "integer", "minimum": 0}

SCHEMAS: Final[Json] = {
    **_SCHEMAS,
    "Transacted": {
        "type": "object",
        "properties": {
            "succeeded": {"type": "boolean"},
            "steps": {"type": "array", "items": ref("Done")},
            "index": _WHOLE,
        },
        "required": ["succeeded", "steps", "index"],
        "description": "Whether the conditions held, and what each step came to that was done.",
    },
    "TimeLeft": {
        "type": "object",
        "properties": {"seconds": {"type": "number", "minimum": 0}},
        "required": ["seconds"],
    },
    "Changes": {
        "type": "object",
        "properties": {"index": _WHOLE, "changes": {"type": "array", "items": ref("Change")}},
        "required": ["index", "changes"],
        "description": "There are no others up to `index`, behind which the next request goes on.",
    },
}

_LEASE: Final[Json] = {
    "name": "lease",
    "in": "path",
    "required": True,
    "description": "Its number.",
    "schema": {"type": "integer", "minimum": 1, "maximum": INTEGER_MAX},
}
_OVER: Final = {404: "`lease-over`: it is over, or never began."}
_TOO_EARLY: Final = {409: "`level-too-low`: the cluster has to be upgraded first."}


def _transactions() -> Json:
    return operation(
        "transact",
        "Do several things at once if conditions hold, and others if not: all of it, or nothing",
        {200: answer("What came of it.", schema=ref("Transacted"), headers=PLACE)},
        {
            **ELSEWHERE,
            **IN_DOUBT,
            409: "`transaction-refused`: a step cannot be done, and `fault` names why. "
            f"{SESSIONS[409]}",
        },
        parameters=(LEADER, TIMEOUT, *STAMP),
        body={"required": True, "content": {"application/json": {"schema": ref("Transaction")}}},
    )


def _time_left() -> Json:
    return read(
        "leaseTimeLeft",
        "How long a lease still runs, at least",
        {200: answer("The seconds.", schema=ref("TimeLeft"), headers=PLACE)},
        {**ELSEWHERE, **_OVER, **_TOO_EARLY},
        parameters=(LEADER, TIMEOUT, *CONDITIONS),
    )


def _renew() -> Json:
    return operation(
        "renewLease",
        "Give a lease its full term again; it may be sent again at any time",
        {200: answer("The seconds.", schema=ref("TimeLeft"), headers=PLACE)},
        {**ELSEWHERE, **_OVER, **_TOO_EARLY},
        parameters=(LEADER, TIMEOUT),
    )


def _watch() -> Json:
    changes = answer(
        "With `timeout` the next changes, or none by then. Else a line of JSON for each entry of "
        "the log that makes some, without end; every 10 seconds without any, a line that says up "
        "to which `index` there were none; and a last one with an `error` where the node cannot go "
        "on.",
        schema=ref("Changes"),
        headers=PLACE,
    )
    changes["content"]["application/x-ndjson"] = {"schema": ref("Change")}
    return read(
        "watch",
        "Be told the changes of a key, of those with a prefix, or of all",
        {200: changes},
        {**_TOO_EARLY, 410: "`history-gone`: changes from there on are no longer known."},
        parameters=(
            query("key", {"type": "string"}, "One key."),
            query("prefix", {"type": "string"}, "How the keys begin."),
            query("after_index", _WHOLE, "Changes behind this index; those to come, if absent."),
            TIMEOUT,
            *CONDITIONS,
        ),
    )


def _wait_for_lock() -> Json:
    ready: Json = {
        "type": "object",
        "properties": {"ready": {"type": "boolean"}},
        "required": ["ready"],
    }
    key = query("key", {"type": "string", "minLength": 1}, "The lock's key.")
    lease = query("lease", _LEASE["schema"], "The lease that an `acquire` step has queued.")
    return operation(
        "waitForLock",
        "Renew a waiter's lease, and wait at most `timeout` seconds for its turn",
        {
            200: answer(
                "If `ready`, repeat `acquire`; if not, wait again.", schema=ready, headers=PLACE
            )
        },
        {**ELSEWHERE, **_OVER, **_TOO_EARLY},
        parameters=(key | {"required": True}, lease | {"required": True}, LEADER, TIMEOUT),
    )


PATHS: Final[Json] = {
    "/v1/transactions": {"post": _transactions()},
    "/v1/leases/{lease}": {"parameters": [_LEASE], "get": _time_left(), "post": _renew()},
    "/v1/locks/wait": {"post": _wait_for_lock()},
    "/v1/watch": {"get": _watch()},
}
