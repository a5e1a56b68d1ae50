"""Convert between the store's types and the plain dicts of `tests.huffleraft.node.kv.reference`.

Commands and queries are read as bare MessagePack, so the store's decoder is checked too.
"""

from functools import cache

import msgspec

from huffleraft.core import Configuration
from huffleraft.node.codec.digest import digest
from huffleraft.node.kv import queries, results
from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.refusals import Subject
from huffleraft.node.kv.transactions import Done
from huffleraft.node.machine.format import encode
from huffleraft.node.machine.removed_members import Members, MembersAtLevel
from huffleraft.node.machine.results import Refused
from huffleraft.node.machine.sessions import kept
from huffleraft.node.ports import Row, SessionRow
from tests.support.small_limits import SMALL, counted, value_of

FULL_SIZE = (
    "node.kv.limits.CONDITIONS_MAX",
    "node.kv.limits.LEASE_SECONDS_MAX",
    "node.kv.limits.LEASE_IDS",
    "node.machine.limits.OWNER_LENGTH_MAX",
    "node.machine.limits.INTEGER_MAX",
)
"""Limits that are cheap to reach without shrinking them. Most are compiled into the decoder."""

_COMMANDS = {
    0: ("set", "key", "value", "session"),
    1: ("delete", "key", "session"),
    2: ("cas", "key", "old", "value", "session"),
    3: ("register",),
    4: ("register", "owner"),
    5: ("conditional", "command", "owner", "changed"),
    6: ("transact", "transaction", "session", "owner", "prefix"),
}
_QUERIES = {
    0: ("get", "key"),
    1: ("hash",),
    2: ("page", "prefix", "after", "limit", "values"),
    3: ("renew", "lease"),
    4: ("time_left", "lease"),
    5: ("select", "first", "end", "limit", "values"),
    6: ("lease_keys", "lease"),
}


def current_limits():
    """Return the limits that the store has now. The model counts when it reaches the full ones."""
    limits = {name: value_of(name) for name in SMALL}
    limits |= {name: _counted(name, value_of(name)) for name in FULL_SIZE}
    return {name.rpartition(".")[2]: value for name, value in limits.items()}


_counted = cache(counted)


def plain_command(payload):
    """Convert the payload of a log entry."""
    if payload is None:
        return {"do": "nothing"}
    if isinstance(payload, Configuration):
        identity = payload.identities and payload.identities.cluster.number
        return {
            "do": "configure",
            "members": payload.members,
            "level": payload.level,
            "identity": identity,
        }
    try:
        tag, *fields = msgspec.msgpack.decode(payload[1:])
    except (msgspec.DecodeError, TypeError):
        return {"do": "damaged"}
    command = {"session": None, "owner": None, "changed": None} | _named(_COMMANDS[tag], fields)
    if command["do"] == "conditional":
        tag, *fields = command.pop("command")
        return command | _named(_COMMANDS[tag], fields) | {"conditional": True}
    return command


def plain_query(payload):
    tag, *fields = msgspec.msgpack.decode(payload[1:])
    query = _named(_QUERIES[tag], fields)
    if query["do"] == "select":
        query["range"] = query.pop("first"), query.pop("end")
    return query


def _named(layout, fields):
    kind, *names = layout
    return {"do": kind} | dict(zip(names, fields, strict=True))


def as_result(result):
    """Convert the model's result of a command to the store's type."""
    return result and _build(results, result)


def as_answer(answer):
    """Convert the model's answer to a query to the store's type."""
    return _build(queries, answer)


def _build(module, plain):
    fields = dict(plain)
    kind = fields.pop("is")
    if kind == "Refused":
        return Refused("")
    if isinstance(fields.get("detail"), dict):
        fields["detail"] = Subject(**fields["detail"])
    if "steps" in fields:
        fields["steps"] = msgspec.convert(fields["steps"], tuple[Done, ...])
    if "keys" in fields:
        item = {"Page": queries.Listed, "Selected": KeyValue}.get(kind)
        fields["keys"] = tuple(item(**one) if item else one for one in fields["keys"])
    return getattr(module, kind)(**fields)


def without_sentence(outcome):
    """Drop the explanation of a command or query that is invalid. No session keeps it."""
    return Refused("") if isinstance(outcome, Refused) else outcome


def kept_answer(answer, owner):
    """Return the bytes in which a session keeps the model's *answer*."""
    return kept(b"" if answer is None else encode(as_result(answer)), owner)


def session_rows(state):
    return {
        session_id: SessionRow(
            one["sequence"], one["used"], kept_answer(one["answer"], one["owner"])
        )
        for session_id, one in state["sessions"].items()
    }


def key_rows(state):
    """Return the rows of a state below level 4. From there on the store has rows of its own."""
    assert state["level"] < 4
    rows = {
        key: Row(one["value"], one["version"], one["index"]) for key, one in state["keys"].items()
    }
    if (known := state["members"]) is not None:
        ids, level = (known["members"], known["former"]), state["level"]
        record = Members(*ids) if level == 1 else MembersAtLevel(*ids, level)
        rows[""] = Row(encode(record), known["version"], known["index"])
    return rows


def state_hash(state):
    """Return the hash of a state below level 4."""
    return digest(
        sorted((key.encode(), *row) for key, row in key_rows(state).items()),
        (
            (session_id, row.sequence, row.used_index, row.result)
            for session_id, row in sorted(session_rows(state).items())
        ),
    )
