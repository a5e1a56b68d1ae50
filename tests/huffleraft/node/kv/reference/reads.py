"""What queries and watches return."""

SELECTED_KEY_OVERHEAD = 100
"""Bytes that each key of a selected range counts for, besides its name and value."""

LEASE_KEY_OVERHEAD = 118
"""The same for each key of a lease."""

CHANGE_OVERHEAD = 200
"""Bytes that each change counts for in the history, besides its key and value."""


def key_value(key, record, *, value=True):
    """Return a key as answers and watches report it."""
    return {"key": key} | record | ({} if value else {"value": None})


def keys_between(state, first, end):
    """Return the keys from *first* on and below *end*, in order. An empty *end* is no bound."""
    keys = sorted(state["keys"], key=str.encode)
    return [key for key in keys if is_between(key, first, end)]


def is_between(key, first, end):
    return first <= key.encode() and (not end or key.encode() < end)


def keys_of_lease(state, lease_id):
    return [key for key in keys_between(state, b"", b"") if state["keys"][key]["lease"] == lease_id]


def queue_of(state, key):
    """Return the leases that wait for the lock *key*, in the order in which they get it."""
    waiting = [
        (lock["joined"], lease_id)
        for lease_id, lease in state["leases"].items()
        if (lock := lease["lock"]) and lock["key"] == key and lock["created"] is None
    ]
    return [lease_id for _, lease_id in sorted(waiting)]


def should_stop_waiting(state, key, lease_id):
    """Whether a waiter should try to acquire the lock again."""
    queue = queue_of(state, key)
    return lease_id not in queue or (queue[0] == lease_id and key not in state["keys"])


def ttl_of(state, lease_id):
    """Return the TTL of a lease; 0 if it does not exist or is ending."""
    lease = state["leases"].get(lease_id)
    return 0 if lease is None or lease["ending"] else lease["ttl"]


def answer(state, query, limits):
    """Return the answer to a `get`, `page`, `select` or `lease_keys` query."""
    records, at = state["keys"], {"applied_index": state["index"]}
    if query["do"] == "get":
        if (record := records.get(query["key"])) is None:
            return {"is": "Missing"} | at
        return {"is": "Found"} | {name: record[name] for name in ("value", "version", "index")} | at
    if query["do"] == "page":
        return {"is": "Page"} | _page(state, query, limits) | at
    if query["do"] == "lease_keys":
        lease_id = query["lease"]
        keys = keys_of_lease(state, lease_id)
        if sum(LEASE_KEY_OVERHEAD + len(key) for key in keys) > limits["SELECTED_BYTES_MAX"]:
            return {"is": "Refused"}
        return {"is": "LeaseHeld", "seconds": ttl_of(state, lease_id), "keys": keys}
    keys = keys_between(state, *query["range"])
    wanted = keys[: query["limit"] or None]
    found = [key_value(key, records[key], value=query["values"]) for key in wanted]
    size = sum(SELECTED_KEY_OVERHEAD + len(key) for key in keys)
    if size + sum(len(one["value"] or b"") for one in found) > limits["SELECTED_BYTES_MAX"]:
        return {"is": "Refused"}
    return {"is": "Selected", "keys": found, "count": len(keys)} | at


def _page(state, query, limits):
    """Return the longest page that the query allows. It has a key whenever one remains."""
    listed, size = [], 0
    for key in keys_between(state, query["after"].encode() + b"\0", b""):
        if key.startswith(query["prefix"]):
            record = state["keys"][key]
            value = record["value"] if query["values"] else None
            size += len(key.encode()) + len(value or b"")
            if len(listed) == query["limit"] or (listed and size > limits["PAGE_BYTES_MAX"]):
                return {"keys": listed, "next": listed[-1]["key"]}
            listed.append(
                {"key": key, "version": record["version"], "index": record["index"], "value": value}
            )
    return {"keys": listed, "next": None}


def changes(state, first=b"", end=b""):
    """Return what the last entry did to the keys of a range, as a watch reports it."""
    return [
        key_value(key, state["keys"].get(key, {"value": None}))
        for key in sorted(state["written"], key=str.encode)
        if is_between(key, first, end)
    ]


def history_bytes(state):
    """Return what the last entry's changes count for in the history."""
    sizes = (len(one["key"]) + len(one["value"] or b"") for one in changes(state))
    return sum(CHANGE_OVERHEAD + size for size in sizes)
