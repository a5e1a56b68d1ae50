"""The parts that the pages of `huffleraft.http.openapi` share: parameters, headers, schemas."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, TypeAlias

from huffleraft.consistency import CONSISTENCIES
from huffleraft.http.options import TIMEOUT_MAX
from huffleraft.kv.limits import KEY_BYTES_MAX
from huffleraft.kv.queries import PAGE_KEYS, PAGE_KEYS_MAX
from huffleraft.machine.limits import INTEGER_MAX
from huffleraft.naming import ADDRESS_BYTES_MAX, NODE_ID

Json: TypeAlias = dict[str, Any]


def query(name: str, schema: Json, description: str) -> Json:
    """An option of the query string."""
    return {"name": name, "in": "query", "schema": schema, "description": description}


KEY: Final[Json] = {
    "name": "key",
    "in": "path",
    "required": True,
    "description": f"All that follows, percent-decoded once: 1 to {KEY_BYTES_MAX} bytes of UTF-8, "
    "slashes among them.",
    "schema": {"type": "string", "minLength": 1, "maxLength": KEY_BYTES_MAX},
}

_NODE_ID: Final[Json] = {"type": "string", "pattern": f"^{NODE_ID}$"}

MEMBER: Final[Json] = {
    "name": "id",
    "in": "path",
    "required": True,
    "description": "The member's name.",
    "schema": _NODE_ID,
}

METHOD: Final[Json] = {
    "name": "method",
    "in": "path",
    "required": True,
    "description": "The method's name.",
    "schema": {"type": "string"},
}

TIMEOUT: Final[Json] = query(
    "timeout",
    {"type": "number", "exclusiveMinimum": 0, "maximum": TIMEOUT_MAX},
    "Seconds that the node may take; its own setting if there is none.",
)

CONSISTENCY: Final[Json] = query(
    "consistency",
    {"type": "string", "enum": list(CONSISTENCIES), "default": "linearizable"},
    "`lease` lets the leader answer without asking anybody, where the nodes keep leases; `stale` "
    "lets this node answer at once with what it has applied, and say how stale that may be.",
)

MAX_STALENESS: Final[Json] = query(
    "max_staleness",
    {"type": "number", "exclusiveMinimum": 0},
    "With `consistency=stale`: refuse an answer that could lack a write acknowledged more than so "
    "many seconds ago (503 `too-stale`).",
)

READINESS: Final = (
    query(
        "noleader",
        {"type": "boolean", "default": False},
        "Be ready also while no leader is known.",
    ),
    query(
        "max_staleness",
        {"type": "number", "exclusiveMinimum": 0},
        "Be ready only while the node's state shows every write acknowledged more than so many "
        "seconds ago.",
    ),
)

LEADER: Final[Json] = query(
    "leader",
    {"type": "string", "enum": ["redirect", "forward"], "default": "redirect"},
    "Whether a node that does not lead says who does, or hands the request to it and answers. "
    "A node that was started with `--forward` does that unless it is told otherwise.",
)

_PART_OF_KEY: Final[Json] = {"type": "string", "maxLength": KEY_BYTES_MAX, "default": ""}

PAGE: Final = (
    query("prefix", _PART_OF_KEY, "Only keys that begin so."),
    query("after", _PART_OF_KEY, "Only keys above this one; the `next` of the page before."),
    query(
        "limit",
        {"type": "integer", "minimum": 1, "maximum": PAGE_KEYS_MAX, "default": PAGE_KEYS},
        "Keys in a page at most.",
    ),
    query("values", {"type": "boolean", "default": False}, "With the value of each key."),
)

_WHOLE: Final[Json] = {"type": "integer", "minimum": 0, "maximum": INTEGER_MAX}
_POSITIVE: Final[Json] = {"type": "integer", "minimum": 1, "maximum": INTEGER_MAX}

STAMP: Final[tuple[Json, ...]] = tuple(
    {"name": name, "in": "header", "schema": _POSITIVE, "description": description}
    for name, description in (
        ("Huffleraft-Session", "The session that asks; only together with its sequence."),
        ("Huffleraft-Sequence", "The number of the write in its session: 1, 2, 3, and so on."),
    )
)

CONDITIONS: Final[tuple[Json, ...]] = tuple(
    {"name": name, "in": "header", "schema": {"type": "string"}, "description": description}
    for name, description in (
        ("If-None-Match", "The `ETag` of a value that is known: 304 while it is the last one."),
        ("If-Match", "The `ETag` of the only value that is wanted: 412 once there is another."),
    )
)

IF_UNCHANGED: Final[Json] = {
    "name": "If-Match",
    "in": "header",
    "schema": {"type": "string"},
    "description": "The `ETag` that the key must have, or several, or `*` for any.",
}

ONLY_IF_MISSING: Final[Json] = {
    "name": "If-None-Match",
    "in": "header",
    "schema": {"const": "*"},
    "description": "Make the key, and change nothing where it is there.",
}

PLACE: Final = ("Huffleraft-Node", "Huffleraft-Term", "Huffleraft-Index")
CHANGE: Final = ("ETag", "Huffleraft-Version")
STALENESS: Final = ("Huffleraft-Last-Contact", "Huffleraft-Lag")

HEADERS: Final[Json] = {
    "Huffleraft-Node": {"schema": {"type": "string"}, "required": True, "description": "Who says."},
    "Huffleraft-Term": {"schema": _WHOLE, "required": True, "description": "In which term."},
    "Huffleraft-Index": {
        "schema": _WHOLE,
        "required": True,
        "description": "A write's own entry, the state that a read saw, or how far it has applied.",
    },
    "ETag": {
        "schema": {"type": "string", "pattern": '^"[0-9]+"$'},
        "required": True,
        "description": "The index of the key's last change.",
    },
    "Huffleraft-Version": {
        "schema": _POSITIVE,
        "required": True,
        "description": "The number of changes since the key was made.",
    },
    "Huffleraft-Last-Contact": {
        "schema": {"type": "number", "minimum": 0},
        "description": "Of a stale answer: seconds since the node last heard from its leader, or "
        "a leader from a quorum; missing where it never has since it started.",
    },
    "Huffleraft-Lag": {
        "schema": _WHOLE,
        "description": "Of a stale answer: entries known to be committed that it does not show.",
    },
    "Location": {
        "schema": {"type": "string"},
        "required": True,
        "description": "The same request's address at the leader.",
    },
    "WWW-Authenticate": {"schema": {"type": "string", "pattern": "^Bearer "}, "required": True},
    "Retry-After": {
        "schema": _WHOLE,
        "required": True,
        "description": "Seconds; `retry_after_ms` in the body is finer.",
    },
}

SECURITY: Final[Json] = {
    "token": {
        "type": "http",
        "scheme": "bearer",
        "description": "Made by `huffleraft token create`; where nodes run with `--access`.",
    },
    "certificate": {"type": "mutualTLS", "description": "One that names a client of the cluster."},
}


def _object(required: Mapping[str, Json], **more: Any) -> Json:
    return {"type": "object", "properties": dict(required), "required": list(required), **more}


_BASE64: Final[Json] = {"type": "string", "contentEncoding": "base64"}
_TEXT: Final[Json] = {"type": "string"}
_FLAG: Final[Json] = {"type": "boolean"}

_NAMES: Final[Json] = {"type": "array", "items": _TEXT}

_STANDING: Final[Json] = {
    "enum": ["voter", "learner", "leaving"],
    "description": "Who is `leaving` votes until the joint configuration is left.",
}
_MEMBER: Final[Json] = _object({"id": _TEXT, "address": _TEXT, "standing": _STANDING})

_LISTED: Final[Json] = _object({"key": _TEXT, "version": _POSITIVE, "index": _POSITIVE})
_LISTED["properties"]["value"] = _BASE64  # with `values=true`

SCHEMAS: Final[Json] = {
    "LastChange": _object({"index": _POSITIVE, "version": _POSITIVE}),
    "Session": _object({"session": _POSITIVE}),
    "Arguments": {
        "type": ["array", "object"],
        "description": "What the method takes, in its order or by its names.",
        "examples": [[5]],
    },
    "Page": _object(
        {
            "index": _WHOLE,
            "next": {"type": ["string", "null"]},
            "keys": {"type": "array", "items": _LISTED},
        },
        description="All of the state at `index`. `next` is null after the last key.",
    ),
    "Cas": _object(
        {"old": {**_BASE64, "type": ["string", "null"]}, "new": _BASE64},
        additionalProperties=False,
    ),
    "Members": _object(
        {
            "cluster_id": _TEXT,
            "leader": {"type": ["string", "null"]},
            "index": _WHOLE,
            "joint": _FLAG,
            "level": {**_POSITIVE, "description": "Which formats the members use."},
            "members": {"type": "array", "items": _MEMBER},
        },
        description="The configuration in force, whose entry is at `index`; `joint` while the "
        "voters change.",
    ),
    "Join": {
        "type": "object",
        "properties": {
            "address": {**_TEXT, "maxLength": ADDRESS_BYTES_MAX, "description": "HOST:PORT"},
            "id": {**_NODE_ID, "type": ["string", "null"]},
            "learner": {"type": "boolean", "default": False},
        },
        "required": ["address"],
        "additionalProperties": False,
    },
    "Joined": {
        **_object({**_MEMBER["properties"], "index": _WHOLE}),
        "description": "`retry_after_ms` stands there while there is more to do.",
    },
    "MemberChange": {
        "type": "object",
        "properties": {
            "add": {"type": "array", "items": {"$ref": "#/components/schemas/Join"}},
            "promote": {"type": "array", "items": _NODE_ID},
            "remove": {"type": "array", "items": _NODE_ID},
            "force": {
                "type": "boolean",
                "default": False,
                "description": "Even if those who answer would be no quorum afterwards.",
            },
            "upgrade": {
                "type": "boolean",
                "default": False,
                "description": "Use all that this node's version brought. Every member has to run "
                "it, and from then on none can run an older one.",
            },
        },
        "anyOf": [
            *(
                {"required": [name], "properties": {name: {"minItems": 1}}}
                for name in ("add", "promote", "remove")
            ),
            {"required": ["upgrade"], "properties": {"upgrade": {"const": True}}},
        ],
        "additionalProperties": False,
    },
    "MembersChanged": {
        **_object(
            {"members": {"type": "array", "items": _MEMBER}, "removed": _NAMES, "index": _WHOLE}
        ),
        "description": "Those added and promoted, and those removed once all is done; "
        "`retry_after_ms` stands there while there is more to do, and after an upgrade `level`.",
    },
    "Left": _object({"id": _TEXT, "index": _WHOLE}),
    "Transfer": {
        "type": "object",
        "properties": {
            "to": {
                **_NODE_ID,
                "type": ["string", "null"],
                "description": "Whichever voter is best able to, if none is named.",
            }
        },
        "additionalProperties": False,
    },
    "Backup": _object(
        {
            "cluster_id": _TEXT,
            "term": _WHOLE,
            "index": _WHOLE,
            "size": _WHOLE,
            "sha256": {"type": "string", "pattern": "^[0-9a-f]{64}$"},
        }
    ),
    "TakenSnapshot": _object(
        {
            "index": _WHOLE,
            "first_index": _WHOLE,
            "bytes_before": {"type": ["integer", "null"]},
            "bytes_after": {"type": ["integer", "null"]},
        },
        description="The last entry that it includes, the first that the log still has, and what "
        "the data directory took before and takes now.",
    ),
    "LogLevel": _object(
        {"level": {"enum": ["debug", "info", "warning", "error"]}}, additionalProperties=False
    ),
    "Leads": _object({"leader": _TEXT, "term": _WHOLE}),
    "Problem": _object(
        {
            "type": _TEXT,
            "title": _TEXT,
            "status": {"type": "integer", "minimum": 300, "maximum": 599},
            "code": {"type": "string", "pattern": "^[a-z-]+$"},
            "definite": _FLAG,
            "detail": _TEXT,
        },
        description="RFC 9457. `code` names the fact for ever; `definite` true says that this "
        "request had, and will have, no effect.",
    ),
    "Status": _object(
        {
            "id": _TEXT,
            "cluster_id": _TEXT,
            "boot": _POSITIVE,
            "address": {"type": ["string", "null"]},
            "version": _TEXT,
            "role": {"enum": ["follower", "pre-candidate", "candidate", "leader"]},
            "term": _WHOLE,
            "leader": {"type": ["string", "null"]},
            "lease_held": {
                **_FLAG,
                "description": "Whether it leads and, now, needs nobody to answer a lease read.",
            },
            "progress": {
                "type": "object",
                "additionalProperties": _object(
                    {"match_index": _WHOLE, "answers": _FLAG, "installing": _FLAG}
                ),
                "description": "Of a leader: by member, up to which index its log is known to "
                "agree, whether it answers, and whether it is being sent a snapshot.",
            },
            "commit_index": _WHOLE,
            "last_applied": _WHOLE,
            "first_index": _WHOLE,
            "last_index": _WHOLE,
            "configuration": _object(
                {
                    "voters": _NAMES,
                    "old_voters": {
                        **_NAMES,
                        "description": "None but in a joint configuration, where a majority of "
                        "them is needed too.",
                    },
                    "learners": _NAMES,
                    "addresses": {"type": "object", "additionalProperties": _TEXT},
                }
            ),
            "level": {**_POSITIVE, "description": "Which formats the cluster's members use."},
            "newest_level": {**_POSITIVE, "description": "The newest that this node understands."},
            "snapshot": {"type": ["object", "null"]},
            "state_check": {
                **_object(
                    {"diverged": _NAMES, "compared": _NAMES, "index": {"type": ["integer", "null"]}}
                ),
                "description": "The members whose state differs from that of the others; and the "
                "members and the log index of the last complete comparison.",
            },
            "ready": _FLAG,
        }
    ),
}
