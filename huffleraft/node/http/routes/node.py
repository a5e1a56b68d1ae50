"""The routes that concern one node: backups, snapshots, logging, status, metrics and health."""

from __future__ import annotations

import logging
import re
from typing import Final

from huffleraft.errors import BadRequest
from huffleraft.node import wire
from huffleraft.node.http.access_file import Role
from huffleraft.node.http.limits import BACKUP_PIECE_BYTES
from huffleraft.node.http.messages import OCTET_STREAM, Response, problem_response
from huffleraft.node.http.metrics import CONTENT_TYPE, render_metrics
from huffleraft.node.http.openapi.components import (
    BYTES,
    CONDITIONS,
    SECONDS,
    TEXT,
    TIMEOUT,
    required_header,
)
from huffleraft.node.http.options import Option, flag_option, number_option
from huffleraft.node.http.problems import no_backup, not_ready
from huffleraft.node.http.route import Body, Call, Keys, Reply, Route

_log = logging.getLogger("huffleraft.http")

_DIVERGED: Final = "The node's state differs from that of other members."


@Route(
    "POST",
    wire.BACKUP,
    summary="Make a backup of the state at one index, including every acknowledged write. The node "
    "keeps it until it is deleted or the next backup is made",
    parameters=(TIMEOUT,),
    responses={200: Reply("The backup is ready to be read.", wire.Backup), 409: _DIVERGED},
)
async def make_backup(call: Call) -> Response:
    outcome = await call.api.make_backup(timeout=call.options.timeout)
    made, cluster_id = outcome.result, call.api.members().cluster_id
    document = wire.Backup(cluster_id, outcome.term, made.index, made.size, made.digest.hex())
    return call.respond(document, outcome)


_OFFSET: Final = number_option("offset", "The byte offset at which the chunk starts.", 0)


@Route(
    "GET",
    wire.BACKUP,
    summary="Read a chunk of the latest backup",
    parameters=(_OFFSET, *CONDITIONS),
    responses={
        200: Reply(
            "A chunk of the backup. An empty chunk marks the end.",
            BYTES,
            {
                "ETag": required_header(
                    TEXT | {"pattern": '^"[0-9a-f]{64}"$'}, "The SHA-256 of the whole backup."
                )
            },
        ),
        404: "The node has no backup.",
        409: _DIVERGED,
    },
)
async def read_backup(call: Call) -> Response:
    found = await call.api.read_backup(call.option(_OFFSET), BACKUP_PIECE_BYTES)
    if found is None:
        return problem_response(no_backup())
    backup, data = found
    return Response(200, (OCTET_STREAM, (b"ETag", b'"%s"' % backup.digest.hex().encode())), data)


def _parse_digest(text: str, name: str) -> bytes:
    if not re.fullmatch(_DIGEST, text):
        raise BadRequest(f"{name} is {text[:80]!r}; expected 64 lowercase hexadecimal digits")
    return bytes.fromhex(text)


_DIGEST: Final = "^([0-9a-f]{64})?$"
_SHA256: Final = Option(
    "sha256", _parse_digest, b"", TEXT | {"pattern": _DIGEST}, "The backup's SHA-256."
)


@Route(
    "DELETE",
    wire.BACKUP,
    summary="Delete the latest backup, if it has the given SHA-256",
    parameters=(_SHA256,),
    responses={204: Reply("The node no longer has this backup.")},
)
async def drop_backup(call: Call) -> Response:
    await call.api.drop_backup(call.option(_SHA256))
    return Response(204, ())


@Route(
    "POST",
    wire.SNAPSHOT,
    Role.ADMIN,
    Keys.NONE,
    summary="Take a snapshot on this node now, compact its log and free the disk space. Safe to "
    "retry",
    responses={200: Reply("The snapshot was taken.", wire.TakenSnapshot)},
)
async def snapshot(call: Call) -> Response:
    return call.respond(await call.api.take_snapshot())


@Route(
    "PUT",
    wire.LOG_LEVEL,
    Role.ADMIN,
    Keys.NONE,
    summary="Set this node's log level until it stops",
    body=Body(wire.LogLevel),
    responses={200: Reply("The new log level.", wire.LogLevel)},
)
async def log_level(call: Call) -> Response:
    body = call.decode(wire.LogLevel, 'of the form {"level": "debug"}')
    _log.info("the log level is %s from now on", body.level)
    logging.getLogger("huffleraft").setLevel(body.level.upper())
    return call.respond(body)


_HASH: Final = flag_option(
    "hash", "Include a hash of all rows and sessions, and the log index at which it was taken."
)
_HASH_INDEX: Final = number_option(
    "hash_index",
    "With `hash=true`: hash the state at this index. The node must be at this index or "
    "about to reach it.",
    None,
)


@Route(
    "GET",
    wire.STATUS,
    Role.READ,  # `access` requires an admin for `hash=true`
    Keys.NONE,
    summary="Get this node's status",
    parameters=(_HASH, _HASH_INDEX, TIMEOUT),
    responses={
        200: Reply("The status.", wire.Status),
        409: "`index-missed`: the node has passed `hash_index`, or did not reach it in time.",
    },
)
async def status(call: Call) -> Response:
    hashed, index = call.option(_HASH), call.option(_HASH_INDEX)
    if index is not None and not hashed:
        raise BadRequest("the option hash_index requires hash=true")
    document = await call.api.status(hash=hashed, hash_index=index, timeout=call.options.timeout)
    return call.respond(document)


@Route(
    "GET",
    "/metrics",
    Role.READ,
    Keys.NONE,
    summary="Get this node's metrics in the Prometheus text format",
    responses={200: Reply("The metrics.", {"text/plain": TEXT})},
)
async def metrics(call: Call) -> Response:
    facts = await call.api.measured_facts()
    return Response(200, (CONTENT_TYPE,), render_metrics(facts, call.context.counts))


@Route(
    "GET",
    wire.LIVEZ,
    Role.READ,
    Keys.NONE,
    public=True,
    summary="Liveness check: whether the process responds",
    responses={200: Reply("The process is alive.", wire.Live)},
)
async def livez(call: Call) -> Response:
    return call.respond(wire.Live(True))


_NOLEADER: Final = flag_option("noleader", "Report ready even while no leader is known.")


@Route(
    "GET",
    wire.READYZ,
    Role.READ,
    Keys.NONE,
    summary="Readiness check: whether the node should be sent requests",
    parameters=(
        _NOLEADER,
        Option(
            "max_staleness",
            lambda text, _: float(text),
            None,
            SECONDS,
            "Report ready only if the node's state includes every write that was acknowledged "
            "more than this many seconds ago.",
        ),
    ),
    responses={200: Reply("The node is ready.", wire.Ready)},
)
async def readyz(call: Call) -> Response:
    readiness = await call.api.ready(
        noleader=call.option(_NOLEADER), max_staleness=call.options.max_staleness
    )
    if not readiness.ready:
        return problem_response(not_ready(readiness.reason, readiness.lag))
    return call.respond(wire.Ready(True))
