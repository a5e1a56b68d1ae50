"""The OpenAPI parameters, headers and error descriptions that several routes share."""

from __future__ import annotations

from functools import partial
from typing import Final

from huffleraft.node import wire
from huffleraft.node.http.options import TIMEOUT_MAX, Option, parse_flag, parse_timeout
from huffleraft.node.http.other_cluster import IDENTITY_PATTERN
from huffleraft.node.http.route import Json
from huffleraft.node.machine.limits import INTEGER_MAX

TEXT: Final[Json] = {"type": "string"}
WHOLE: Final[Json] = {"type": "integer", "minimum": 0}
POSITIVE: Final[Json] = {"type": "integer", "minimum": 1, "maximum": INTEGER_MAX}
SECONDS: Final[Json] = {"type": "number", "exclusiveMinimum": 0}
BYTES: Final[dict[str, Json]] = {"application/octet-stream": {}}


def parameter(location: str, name: str, schema: Json, description: str) -> Json:
    """Return an OpenAPI parameter object. *location* is `query`, `header` or `path`."""
    return {"name": name, "in": location, "schema": schema, "description": description}


def header(name: str, schema: Json, description: str) -> Json:
    """Describe a request header."""
    return parameter("header", name, schema, description)


def in_path(name: str, schema: Json, description: str) -> Json:
    """Describe the parameter at the end of a path."""
    return parameter("path", name, schema, description) | {"required": True}


TIMEOUT: Final = Option(
    "timeout",
    parse_timeout,
    None,
    SECONDS | {"maximum": TIMEOUT_MAX},
    "How many seconds the node may take. Defaults to the node's own setting.",
)

LEADER: Final = Option(
    "leader",
    partial(parse_flag, no="redirect", yes="forward"),
    None,
    {"type": "string", "enum": ["redirect", "forward"], "default": "redirect"},
    "Whether a node that is not the leader redirects the client, or forwards the request and "
    "relays the response. The default is `forward` on a node that was started with `--forward`.",
)

SESSION: Final = (
    header("Huffleraft-Session", POSITIVE, "The session's id. Requires `Huffleraft-Sequence`."),
    header("Huffleraft-Sequence", POSITIVE, "The write's number in its session, counting from 1."),
)

_IDENTITY: Final = TEXT | {"pattern": IDENTITY_PATTERN}

CLUSTER: Final = header(
    wire.CLUSTER_HEADER,
    _IDENTITY,
    "The cluster that the request is for, from this header of an earlier response.",
)
SEEN: Final = header(
    wire.POSITION_HEADER,
    TEXT | {"pattern": f"^{wire.POSITION_PATTERN}(,{wire.POSITION_PATTERN})*$"},
    "Entries that the cluster must still have, from this header of earlier responses.",
)
"""Every route accepts `CLUSTER` and `SEEN`."""

CONDITIONS: Final = (
    header("If-None-Match", TEXT, "Respond with 304 if the value still has this `ETag`."),
    header("If-Match", TEXT, "Respond with 412 unless the value has this `ETag`."),
)

OUTCOME_UNKNOWN: Final = (
    "The outcome is unknown. The write may have taken effect, or may do so later."
)
SESSION_CONFLICT: Final = (
    "The session has expired, has moved on to a higher sequence number, or belongs to another "
    "caller."
)


def required_header(schema: Json, description: str) -> Json:
    """Describe a response header that is always present."""
    return {"schema": schema, "required": True, "description": description}


POSITION: Final = (
    "Huffleraft-Node",
    wire.CLUSTER_HEADER,
    "Huffleraft-Term",
    "Huffleraft-Index",
    wire.POSITION_HEADER,
)
"""The headers that all responses share."""

_COUNT: Final = WHOLE | {"maximum": INTEGER_MAX}

HEADERS: Final[Json] = {
    "Huffleraft-Node": required_header(TEXT, "The id of the node that responded."),
    wire.CLUSTER_HEADER: {
        "schema": _IDENTITY,
        "description": "The random identity of the node's cluster. Absent until the node has "
        "learned it, and below cluster version 7.",
    },
    "Huffleraft-Term": required_header(
        _COUNT, "For a write, the term of its log entry. Otherwise the node's current term."
    ),
    "Huffleraft-Index": required_header(
        _COUNT,
        "For a write, the index of its log entry. For a read, the index of the state that was "
        "read. Otherwise the node's applied index.",
    ),
    wire.POSITION_HEADER: {
        "schema": TEXT | {"pattern": f"^{wire.POSITION_PATTERN}$"},
        "description": "A committed entry, as its term, the token of its leader and its index. "
        "Absent if the node cannot name one.",
    },
    "ETag": required_header(
        TEXT | {"pattern": '^"[0-9]+"$'}, "The log index of the key's last change."
    ),
    "Huffleraft-Version": required_header(
        POSITIVE, "The number of changes since the key was created."
    ),
    "Huffleraft-Last-Contact": {
        "schema": {"type": "number", "minimum": 0},
        "description": "For a stale read: the seconds since the node last heard from its leader "
        "or, if it is the leader, from a quorum. Absent if it has not heard since it started.",
    },
    "Huffleraft-Lag": {
        "schema": _COUNT,
        "description": "For a stale read: how many entries the node knows to be committed but has "
        "not applied.",
    },
    "Location": required_header(TEXT, "The URL of the same request at the leader."),
    "WWW-Authenticate": required_header(TEXT | {"pattern": "^Bearer "}, "The Bearer challenge."),
    "Retry-After": required_header(
        _COUNT, "Seconds to wait before retrying. `retry_after_ms` in the body is more precise."
    ),
}

SECURITY: Final[Json] = {
    "token": {
        "type": "http",
        "scheme": "bearer",
        "description": "A token from `huffleraft token create`, for nodes run with `--access`.",
    },
    "certificate": {"type": "mutualTLS", "description": "A client certificate for this cluster."},
}
