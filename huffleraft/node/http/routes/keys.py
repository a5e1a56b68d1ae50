"""The routes that read and write keys.

Nearly all requests are a GET, PUT or DELETE of one key. Their handlers are not coroutines: each
submits its operation to the store at once and returns an awaitable of the response. Pipelined
requests therefore stay in order and can share a batch.

Any node serves linearizable and stale reads. Writes and lease reads (`consistency=lease`) need the
leader, so other nodes redirect them with 307. A node forwards such a request instead if the request
has `leader=forward`, or if the node is configured to forward.
"""

from __future__ import annotations

from collections.abc import Awaitable
from dataclasses import replace
from typing import Final

import msgspec

from huffleraft.errors import BadRequest
from huffleraft.node import wire
from huffleraft.node.consistency import CONSISTENCIES, consistency_of
from huffleraft.node.http.access_file import Role
from huffleraft.node.http.conditions import parse_if_match
from huffleraft.node.http.limits import CAS_BODY_BYTES_MAX
from huffleraft.node.http.messages import (
    JSON,
    OCTET_STREAM,
    REPLAYED,
    Headers,
    Response,
    problem_response,
)
from huffleraft.node.http.openapi.components import (
    BYTES,
    CONDITIONS,
    LEADER,
    OUTCOME_UNKNOWN,
    SECONDS,
    SESSION,
    SESSION_CONFLICT,
    TEXT,
    TIMEOUT,
    header,
    in_path,
)
from huffleraft.node.http.options import (
    Option,
    flag_option,
    number_option,
    parse_key,
    parse_session,
    text_option,
)
from huffleraft.node.http.problems import cas_mismatch, key_exists, key_not_found
from huffleraft.node.http.route import Body, Call, Keys, Reply, Route
from huffleraft.node.kv.limits import KEY_BYTES_MAX, VALUE_BYTES_MAX
from huffleraft.node.kv.queries import PAGE_KEYS, PAGE_KEYS_MAX, Found, Missing
from huffleraft.node.kv.results import CasMismatch, Changed, Removed
from huffleraft.node.kv.transactions import Get, Transaction
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.node.machine.ranges import Range
from huffleraft.node.service.results import ApiOutcome

_KEY: Final = in_path(
    "key",
    TEXT | {"minLength": 1, "maxLength": KEY_BYTES_MAX},
    f"The rest of the path, percent-decoded once: 1 to {KEY_BYTES_MAX} bytes of UTF-8. It may "
    "contain slashes.",
)
_CONSISTENCY: Final = Option(
    "consistency",
    lambda text, _: consistency_of(text),
    "linearizable",
    TEXT | {"enum": list(CONSISTENCIES), "default": "linearizable"},
    "With `lease`, the leader responds without contacting other nodes, if lease reads are enabled. "
    "With `stale`, this node responds at once from its own state, and reports its staleness.",
)
_MAX_STALENESS: Final = Option(
    "max_staleness",
    lambda text, _: float(text),
    None,
    SECONDS,
    "With `consistency=stale`: respond with 503 `too-stale` if the result could miss a write that "
    "was acknowledged more than this many seconds ago.",
)
_IF_MATCH: Final = header(
    "If-Match", TEXT, "Write only if the key has one of these `ETag`s or, with `*`, if it exists."
)
_IF_NONE_MATCH: Final = header("If-None-Match", {"const": "*"}, "Write only if the key is new.")

_LAST_CHANGE: Final = ("ETag", "Huffleraft-Version")
_STALENESS: Final = ("Huffleraft-Last-Contact", "Huffleraft-Lag")
_WRITTEN: Final = Reply("The key was written.", wire.LastChange, _LAST_CHANGE)
_WRITE_ERRORS: Final = {
    409: SESSION_CONFLICT,
    412: "The condition does not hold for the key. Nothing was changed.",
    504: OUTCOME_UNKNOWN,
}

_LOCKED: Final = "`transaction-refused`: the key is a held lock."

_ONLY_IF_MISSING: Final = (b"if-none-match", b"*")
_CONDITION_NAMES: Final = frozenset({b"if-match", b"if-none-match"})


@Route(
    "GET",
    wire.KEY + "{key}",
    Role.READ,
    Keys.ONE,
    metric="get",
    summary="Read a key",
    parameters=(_KEY, _CONSISTENCY, _MAX_STALENESS, LEADER, TIMEOUT, *CONDITIONS),
    responses={
        200: Reply("The value.", BYTES, (*_LAST_CHANGE, *_STALENESS)),
        404: "The key does not exist.",
    },
)
def get(call: Call) -> Awaitable[Response]:
    options = call.options
    pending = call.store.get(
        parse_key(call.argument),
        timeout=options.timeout,
        consistency=options.consistency,
        max_staleness=options.max_staleness,
    )
    return _finish_get(call, pending)


head = replace(get, method="HEAD", operation_id="head", summary="Read only the headers of a key")


async def _finish_get(call: Call, pending: Awaitable[ApiOutcome[Found | Missing]]) -> Response:
    outcome = await pending
    found, position = outcome.result, call.context.position.for_outcome(outcome)
    if isinstance(found, Missing):
        return problem_response(key_not_found(), position)
    headers = (OCTET_STREAM, *_change_headers(found.index, found.version), *position)
    return Response(200, headers, found.value)


@Route(
    "PUT",
    wire.KEY + "{key}",
    Role.WRITE,
    Keys.ONE,
    metric="set",
    allows_conditions=True,
    summary="Set a key",
    parameters=(_KEY, LEADER, TIMEOUT, _IF_MATCH, _IF_NONE_MATCH, *SESSION),
    body=Body(BYTES, False, f"The value: at most {VALUE_BYTES_MAX} arbitrary bytes."),
    responses={200: _WRITTEN, **_WRITE_ERRORS, 409: f"{_LOCKED} {SESSION_CONFLICT}"},
)
def put(call: Call) -> Awaitable[Response]:
    key, owner = parse_key(call.argument), call.request.caller
    session, match, only_if_missing = _parse_write_headers(call.request.headers)
    if only_if_missing and match is not None:
        raise BadRequest("If-Match and `If-None-Match: *` cannot both hold; send one of them")
    store, value, timeout = call.store, call.body, call.time_left
    return _finish_put(
        call,
        store.cas(key, None, value, timeout=timeout, session=session, owner=owner)
        if only_if_missing
        else store.set(key, value, timeout=timeout, session=session, owner=owner, changed=match),
    )


async def _finish_put(
    call: Call, pending: Awaitable[ApiOutcome[Changed | CasMismatch]]
) -> Response:
    outcome = await pending
    result, position = outcome.result, call.context.position.for_outcome(outcome)
    if isinstance(result, Changed):
        return _written(result, position)
    assert result.changed_index is not None, "this condition can fail only if the key exists"
    assert result.version is not None, "a key that exists has a version"
    headers = _change_headers(result.changed_index, result.version, replayed=result.replayed)
    return problem_response(key_exists(f'"{result.changed_index}"'), headers + position)


@Route(
    "DELETE",
    wire.KEY + "{key}",
    Role.WRITE,
    Keys.ONE,
    metric="delete",
    allows_conditions=True,
    summary="Delete a key, if it exists",
    parameters=(_KEY, LEADER, TIMEOUT, _IF_MATCH, *SESSION),
    responses={204: Reply("The key was deleted, or did not exist."), **_WRITE_ERRORS},
)
def delete(call: Call) -> Awaitable[Response]:
    key, owner = parse_key(call.argument), call.request.caller
    session, match, _ = _parse_write_headers(call.request.headers)
    pending = call.store.delete(
        key, timeout=call.options.timeout, session=session, owner=owner, changed=match
    )
    return _finish_delete(call, pending)


async def _finish_delete(call: Call, pending: Awaitable[ApiOutcome[Removed]]) -> Response:
    outcome = await pending
    headers = call.context.position.for_outcome(outcome)
    return Response(204, headers + REPLAYED if outcome.result.replayed else headers)


@Route(
    "POST",
    wire.CAS + "{key}",
    Role.WRITE,
    Keys.ONE,
    metric="set",
    body_bytes_max=CAS_BODY_BYTES_MAX,
    summary="Compare and set: set a key if it has the expected value",
    parameters=(_KEY, LEADER, TIMEOUT, *SESSION),
    body=Body(wire.Cas),
    responses={
        200: _WRITTEN,
        409: "`cas-mismatch`: the key has a different value, which is returned in `current`. The "
        "errors of PUT are also possible.",
        504: OUTCOME_UNKNOWN,
    },
)
async def cas(call: Call) -> Response:
    key, session = parse_key(call.argument), parse_session(call.request.headers)
    body = call.decode(wire.Cas, '{"old": base64 or null, "new": base64}')
    timeout = await call.admit(Transaction(then=(Get(key),)))  # a mismatch returns the value
    outcome = await call.store.cas(
        key, body.old, body.new, timeout=timeout, session=session, owner=call.request.caller
    )
    result, position = outcome.result, call.context.position.for_outcome(outcome)
    if isinstance(result, Changed):
        return _written(result, position)
    problem = cas_mismatch(wire.Mismatch(result.current, result.version, result.changed_index))
    return problem_response(problem, REPLAYED + position if result.replayed else position)


_PARTIAL_KEY: Final = {"maxLength": KEY_BYTES_MAX, "default": ""}
_AFTER: Final = text_option(
    "after", "List only keys after this one: the previous page's `next`.", **_PARTIAL_KEY
)
_LIMIT: Final = number_option(
    "limit", "The maximum number of keys in the page.", PAGE_KEYS, bounds=(1, PAGE_KEYS_MAX)
)
_VALUES: Final = flag_option("values", "Include the value of each key.")


@Route(
    "GET",
    wire.KEYS,
    Role.READ,
    Keys.PAGE,
    metric="get",
    summary="List a page of keys, ordered by their UTF-8 bytes",
    parameters=(
        text_option("prefix", "List only keys with this prefix.", **_PARTIAL_KEY),
        _AFTER,
        _LIMIT,
        _VALUES,
        _CONSISTENCY,
        LEADER,
        TIMEOUT,
    ),
    responses={200: Reply("The keys.", wire.Page, _STALENESS)},
)
async def page(call: Call) -> Response:
    options, after, limit = call.options, call.option(_AFTER), call.option(_LIMIT)
    every = Range.of_prefix(options.prefix)
    rest = every._replace(first=max(every.first, Range.of_key(after).end))
    outcome = await call.store.page(
        options.prefix,
        after,
        limit=limit,
        values=call.option(_VALUES),
        timeout=await call.admit(rest, limit),
        consistency=options.consistency,
    )
    found = outcome.result
    keys = tuple(wire.Listed(one.key, one.version, one.index, one.value) for one in found.keys)
    return call.respond(wire.Page(found.applied_index, found.next, keys), outcome)


def _parse_write_headers(
    headers: Headers,
) -> tuple[SessionStamp | None, tuple[int, ...] | None, bool]:
    """Return a write's session, its `If-Match` indexes, and whether it has `If-None-Match: *`."""
    for name, _ in headers:
        if name in _CONDITION_NAMES:
            break
    else:
        return parse_session(headers), None, False
    others = tuple(one for one in headers if one[0] != b"if-match" and one != _ONLY_IF_MISSING)
    return parse_session(others), parse_if_match(headers), _ONLY_IF_MISSING in headers


def _change_headers(index: int, version: int, *, replayed: bool = False) -> Headers:
    headers = ((b"ETag", b'"%d"' % index), (b"Huffleraft-Version", b"%d" % version))
    return headers + REPLAYED if replayed else headers


def _written(changed: Changed, position: Headers) -> Response:
    headers = _change_headers(changed.index, changed.version, replayed=changed.replayed)
    body = msgspec.json.encode(wire.LastChange(changed.index, changed.version)) + b"\n"
    return Response(200, (JSON, *headers, *position), body)
