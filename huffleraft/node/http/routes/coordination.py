"""The routes for sessions, transactions, leases, locks, watches and method calls.

There is no route to grant or revoke a lease, because those are steps of a transaction.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Final

import anyio
import msgspec

from huffleraft.core.types import LogIndex
from huffleraft.errors import BadRequest, HuffleraftError
from huffleraft.node import wire
from huffleraft.node.http.access_file import Role
from huffleraft.node.http.access_leases import require_leases_within
from huffleraft.node.http.change_streams import require_within
from huffleraft.node.http.limits import CAS_BODY_BYTES_MAX
from huffleraft.node.http.messages import REPLAYED, Response, problem_response
from huffleraft.node.http.openapi.components import (
    CONDITIONS,
    LEADER,
    OUTCOME_UNKNOWN,
    POSITIVE,
    SESSION,
    SESSION_CONFLICT,
    TEXT,
    TIMEOUT,
    in_path,
)
from huffleraft.node.http.options import (
    Option,
    number_option,
    parse_positive,
    parse_session,
    text_option,
)
from huffleraft.node.http.problems import lease_over, to_problem
from huffleraft.node.http.route import Body, Call, Keys, Reply, Route
from huffleraft.node.kv.changes import Change
from huffleraft.node.kv.limits import check_key, check_watched
from huffleraft.node.kv.transactions import Transaction, named_keys
from huffleraft.node.machine.ranges import Range
from huffleraft.node.service.results import ApiOutcome

_LEASE: Final = in_path("lease", POSITIVE, "The lease's id.")
_TIME_LEFT: Final = Reply("The seconds until the lease expires.", wire.TimeLeft)
_LEASE_ERRORS: Final = {
    404: "`lease-over`: the lease has expired, was revoked or was never granted.",
}
_ARGUMENTS: Final = {
    "type": ["array", "object"],
    "description": "The method's arguments, by position or by name.",
    "examples": [[5]],
}

_PACKED: Final = (b"Content-Type", wire.PACKED.encode())
_NDJSON: Final = (b"Content-Type", b"application/x-ndjson")

_LOCK_WAIT_SECONDS_MIN: Final = 0.001
"""The shortest wait for a lock, which is enough to see whether it is free now."""


@Route(
    "POST",
    wire.SESSIONS,
    Role.WRITE,
    Keys.NONE,
    summary="Register a session, in which a write takes effect only once even if it is retried",
    parameters=(LEADER, TIMEOUT),
    responses={201: Reply("The new session.", wire.Session), 504: OUTCOME_UNKNOWN},
)
async def register(call: Call) -> Response:
    outcome = await call.store.register_session(
        timeout=call.options.timeout, owner=call.request.caller
    )
    return call.respond(wire.Session(outcome.result.session), outcome, 201)


@Route(
    "POST",
    wire.TRANSACTIONS,
    Role.WRITE,
    Keys.BOUNDED,
    metric="set",
    body_bytes_max=CAS_BODY_BYTES_MAX,
    summary="Atomically run one list of steps if all conditions hold, and another list otherwise",
    parameters=(LEADER, TIMEOUT, *SESSION),
    body=Body(Transaction),
    responses={
        200: Reply("The transaction's result.", wire.Transacted),
        409: f"`transaction-refused`: a step cannot run, and `fault` says why. {SESSION_CONFLICT}",
        504: OUTCOME_UNKNOWN,
    },
)
async def transact(call: Call) -> Response:
    session, prefix = parse_session(call.request.headers), call.request.prefix
    transaction = call.decode(Transaction, "a transaction")
    for keys in named_keys(transaction) if prefix else ():
        require_within(keys, prefix)
    await require_leases_within(call.api, transaction, prefix, call.time_left)
    outcome = await call.store.transact(
        transaction,
        timeout=await call.admit(transaction),
        session=session,
        owner=call.request.caller,
        prefix=prefix,
    )
    result = outcome.result
    document = wire.Transacted(result.succeeded, result.steps, result.index)
    return call.respond(document, outcome, headers=REPLAYED if result.replayed else ())


@Route(
    "GET",
    wire.LEASE + "{lease}",
    Role.READ,
    Keys.BOUNDED,
    metric="get",
    operation_id="leaseTimeLeft",
    summary="Get a lower bound on the time until a lease expires",
    parameters=(_LEASE, LEADER, TIMEOUT, *CONDITIONS),
    responses={200: _TIME_LEFT, **_LEASE_ERRORS},
)
async def lease_time_left(call: Call) -> Response:
    return await _use_lease(call, call.store.lease_time_left)


@Route(
    "POST",
    wire.LEASE + "{lease}",
    Role.WRITE,
    Keys.BOUNDED,
    metric="get",  # a renewal is served like a read, without a log entry
    allows_conditions=True,
    operation_id="renewLease",
    summary="Renew a lease for its full TTL. Safe to retry",
    parameters=(_LEASE, LEADER, TIMEOUT),
    responses={200: _TIME_LEFT, **_LEASE_ERRORS},
)
async def renew_lease(call: Call) -> Response:
    return await _use_lease(call, call.store.renew_lease)


async def _use_lease(
    call: Call, operation: Callable[..., Awaitable[ApiOutcome[float | None]]]
) -> Response:
    """Run *operation* on the lease in the path, and respond with the lease's remaining time."""
    lease, timeout = parse_positive(call.argument, "the lease"), call.options.timeout
    await require_leases_within(call.store, lease, call.request.prefix, timeout)
    outcome = await operation(lease, timeout=timeout)
    if outcome.result is None:
        return problem_response(lease_over(lease), call.context.position.for_outcome(outcome))
    return call.respond(wire.TimeLeft(round(float(outcome.result), 3)), outcome)


_LOCK_KEY: Final = replace(text_option("key", "The lock's key.", minLength=1), required=True)
_LOCK_LEASE: Final = Option(
    "lease",
    lambda text, name: parse_positive(text.encode(), name),
    0,
    POSITIVE,
    "The lease that an `acquire` step queued.",
    required=True,
)


@Route(
    "POST",
    wire.LOCK_WAIT,
    Role.WRITE,
    Keys.BOUNDED,
    waits=True,
    allows_conditions=True,
    operation_id="waitForLock",
    summary="Renew a waiter's lease, and wait at most `timeout` seconds for the lock to be free",
    parameters=(_LOCK_KEY, _LOCK_LEASE, LEADER, TIMEOUT),
    responses={
        200: Reply("If `ready`, repeat the `acquire` step. Otherwise wait again.", wire.LockWait),
        **_LEASE_ERRORS,
    },
)
async def wait_for_lock(call: Call) -> Response:
    """Renew a waiter's lease, then wait for the lock to be free.

    Doing both in one long poll means that a waiter needs only one request at a time, and that
    waiting writes nothing to the log.
    """
    key, lease, prefix = call.option(_LOCK_KEY), call.option(_LOCK_LEASE), call.request.prefix
    if not (key and lease):
        raise BadRequest("the options key and lease are required")
    check_key(key)
    require_within(key, prefix)
    seconds = call.options.timeout or _LOCK_WAIT_SECONDS_MIN
    deadline = anyio.current_time() + seconds
    with call.context.streams.counted(seconds):
        await require_leases_within(call.api, lease, prefix, None)
        renewed = await call.store.renew_lease(lease)
        if renewed.result is None:
            return problem_response(lease_over(lease))
        left = max(deadline - anyio.current_time(), _LOCK_WAIT_SECONDS_MIN)
        ready = await call.api.wait_for_lock(key, lease, renewed.index, left)
    return call.respond(wire.LockWait(ready), renewed)


_WATCHED_KEY: Final = text_option("key", "Watch this key.")
_AFTER_INDEX: Final = number_option(
    "after_index", "Report changes after this index. By default, from now on.", None
)


@Route(
    "GET",
    wire.WATCH,
    Role.READ,
    Keys.BOUNDED,
    waits=True,
    summary="Watch one key, the keys with a prefix, or all keys for changes",
    parameters=(
        _WATCHED_KEY,
        text_option("prefix", "Watch the keys with this prefix."),
        _AFTER_INDEX,
        TIMEOUT,
        *CONDITIONS,
    ),
    responses={
        200: Reply(
            "With `timeout`, one document with the next changes, or with none if the time runs "
            "out. Without it, an endless stream with a line of JSON for each log entry that "
            "changes a watched key. After 10 seconds without a change, a line reports the `index` "
            "reached. If the node cannot continue, the last line has an `error`.",
            {"application/json": wire.Changes, "application/x-ndjson": Change},
        ),
        410: "`history-gone`: the node no longer has the changes after this index.",
    },
)
async def watch(call: Call) -> Response:
    options, streams = call.options, call.context.streams
    key, given_index = call.option(_WATCHED_KEY), call.option(_AFTER_INDEX)
    check_watched(key or None, options.prefix)
    keys = Range.of_key(key) if key else Range.of_prefix(options.prefix)
    require_within(keys, call.request.prefix)
    streams.require_capacity(options.timeout)
    after = await call.api.watch_from(given_index, timeout=options.timeout)
    # If the stream breaks before its first line, the client resumes from this index.
    start = call.context.position.at(after, call.api.term) if given_index is None else ()
    if call.request.method == "HEAD":
        return Response(200, (_NDJSON, *start))
    if options.timeout is None:
        pieces = streams.pieces(keys, after, _change_lines, _error_line)
        return Response(200, (_NDJSON, *start), pieces=pieces, prefix=keys.prefix)
    changes, reached = await streams.next(keys, after, options.timeout)
    return call.respond(wire.Changes(reached, changes))


def _change_lines(changes: tuple[Change, ...], reached: LogIndex) -> bytes:
    """Return a line for each change or, if there are none, one line with the index reached."""
    if not changes:
        return b'{"index":%d}\n' % reached
    return b"".join(msgspec.json.encode(change) + b"\n" for change in changes)


def _error_line(error: HuffleraftError) -> bytes:
    return b'{"error":%s}\n' % to_problem(error).document().strip()


@Route(
    "POST",
    wire.CALL + "{method}",
    Role.WRITE,
    metric="set",
    operation_id="call",
    summary="Call a method of the class that the cluster replicates",
    parameters=(in_path("method", TEXT, "The method's name."), LEADER, TIMEOUT, *SESSION),
    body=Body({"application/json": _ARGUMENTS}, required=False),
    responses={
        200: Reply(
            "The method's return value. It is JSON, unless `Accept` is exactly the other type.",
            {"application/json": {}, wire.PACKED: {}},
        ),
        409: SESSION_CONFLICT,
        422: "`method-raised`: the method raised, or was refused; see `error` and `message`.",
        504: OUTCOME_UNKNOWN,
    },
)
async def call_method(call: Call) -> Response:
    """Call a method of the replicated class, passing on the request's body without decoding it.

    The usual limit on the number of JSON values in a body does not apply, because a method may take
    a long list.
    """
    methods = call.api.calling(forward=call.options.forward)
    name = call.argument.decode(errors="replace")
    is_packed = (b"accept", _PACKED[1]) in call.request.headers
    outcome = await methods.call_json(
        name,
        call.body,
        timeout=call.options.timeout,
        session=parse_session(call.request.headers),
        owner=call.request.caller,
        is_packed=is_packed,
    )
    if is_packed:
        position = call.context.position.for_outcome(outcome)
        response = Response(200, (_PACKED, *position), outcome.result)
    else:
        response = call.respond(msgspec.Raw(outcome.result), outcome)
    return msgspec.structs.replace(response, only_read=not methods.method(name).is_command)
