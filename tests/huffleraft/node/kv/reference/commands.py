"""The state of the store, and what one log entry does to it."""

from tests.huffleraft.node.kv.reference.transactions import (
    Refusal,
    locking_lease,
    remove,
    run_transaction,
    write,
)
from tests.huffleraft.node.kv.reference.validity import is_valid, level_needed


def empty_state(index=0):
    """Return the state of a store that has applied nothing but no-ops up to *index*."""
    return {
        "index": index,
        "level": 1,
        "identity": 0,  # the cluster's, from level 8 on
        "keys": {},  # key: value, version, index, created, lease
        "leases": {},  # id: ttl, granted, ending, lock (None, or key, joined, created)
        "sessions": {},  # id: owner, sequence, used, answer, size
        "members": None,  # members, former, version, index
        "written": set(),  # the keys that the last entry wrote or deleted
        "ended": set(),  # the leases that it ended, as (id, granted)
    }


def apply(before, term, command, limits, size_of):
    """Return the state after the next entry, and its result. *before* is not changed.

    `size_of(answer, owner)` is the number of bytes that a session needs to keep an answer.
    """
    state = _next_state(before)
    kind, index = command["do"], state["index"]
    if kind == "nothing":
        return state, None
    if kind == "configure":
        _configure(state, command)
        return state, None
    if not is_valid(command, limits) or state["level"] < level_needed(command):
        return state, {"is": "Refused"}
    if kind == "register":
        _keep_answer(state, index, command["owner"], 0, None, limits, size_of)
        return state, {"is": "Registered", "session": index}
    if command["session"] is None:
        return _run(before, term, command, limits)

    session_id, sequence = command["session"]
    session = state["sessions"].get(session_id)
    if session is None or session["owner"] != command["owner"]:
        return state, {"is": "SessionUnknown"}
    if sequence <= session["sequence"]:
        state["sessions"][session_id] = session | {"used": index}
        if sequence < session["sequence"]:
            return state, {"is": "SequencePassed"}
        return state, session["answer"] | {"replayed": True}
    state, result = _run(before, term, command, limits)
    _keep_answer(state, session_id, command["owner"], sequence, result, limits, size_of)
    return state, result


def _next_state(before):
    """Copy the tables. Their records are replaced and never changed, so they can be shared."""
    tables = {name: dict(before[name]) for name in ("keys", "leases", "sessions")}
    return before | tables | {"index": before["index"] + 1, "written": set(), "ended": set()}


def _configure(state, command):
    old = state["members"] or {"members": (), "former": (), "version": 0}
    state["level"] = command["level"]
    if command["level"] >= 8 and command["identity"] is not None:
        state["identity"] = command["identity"]
    state["members"] = {
        "members": command["members"],
        "former": tuple(sorted({*old["members"], *old["former"]} - set(command["members"]))),
        "version": old["version"] + 1,
        "index": state["index"],
    }


def _keep_answer(state, session_id, owner, sequence, answer, limits, size_of):
    """Store a session's last answer, and evict the least recently used others to make space."""
    sessions = state["sessions"]
    sessions[session_id] = {
        "owner": owner,
        "sequence": sequence,
        "used": state["index"],
        "answer": answer,
        "size": size_of(answer, owner),
    }
    while len(sessions) > 1 and (
        len(sessions) > limits["SESSIONS_MAX"]
        or sum(one["size"] for one in sessions.values()) > limits["ANSWER_BYTES_MAX"]
    ):
        del sessions[min(sessions, key=lambda one: sessions[one]["used"])]


def _run(before, term, command, limits):
    state = _next_state(before)
    if command["do"] != "transact":
        return state, _change_key(state, command) | {"index": state["index"]}
    try:
        result = {"is": "Transacted"} | run_transaction(before, state, term, command, limits)
    except Refusal as refusal:
        state, result = _next_state(before), {"is": "TransactionRefused"} | refusal.result
    return state, result | {"index": state["index"]}


def _change_key(state, command):
    key, indexes = command["key"], command["changed"]
    old = state["keys"].get(key)
    seen = {"version": old and old["version"], "changed_index": old and old["index"]}
    if indexes is not None and (old is None or (indexes and old["index"] not in indexes)):
        return {"is": "ConditionFailed"} | seen
    if command["do"] == "delete":
        remove(state, key)
        return {"is": "Removed", "existed": old is not None}
    current = old and old["value"]
    if command["do"] == "cas" and command["old"] != current:
        return {"is": "CasMismatch", "current": current} | seen
    if locking_lease(state, key):
        return {"is": "TransactionRefused", "fault": "key-locked", "detail": {"key": key}}
    return {"is": "Changed", "version": write(state, key, command["value"], 0)["version"]}
