"""Which commands and queries are refused whatever the state is, and the level that each needs."""


def is_valid(request, limits):
    """Whether a command or a query is within all limits."""
    if request["do"] == "damaged":
        return False
    parts = [(request, 0)]
    if request["do"] == "transact":
        parts += _parts_of(request["transaction"], 0)
    return len(parts) - 1 <= limits["STEPS_MAX"] and all(
        depth <= limits["NESTED_MAX"] and _fits(part, limits) and _makes_sense(part, limits)
        for part, depth in parts
    )


def level_needed(command):
    """Return the lowest cluster level that has *command*."""
    if command["do"] == "transact":
        parts = _parts_of(command["transaction"], 0)
        return 5 if any(_is_new_at_level_5(part) for part, _ in parts) else 4
    return 2 if command.get("conditional") or command["owner"] is not None else 1


def _parts_of(transaction, depth):
    """Return all conditions and steps. An inner transaction has the depth of what is in it."""
    parts = [(condition | {"do": "compare"}, depth) for condition in transaction.get("when", ())]
    for step in (*transaction.get("then", ()), *transaction.get("otherwise", ())):
        if step["do"] == "transaction":
            parts += [(step, depth + 1), *_parts_of(step, depth + 1)]
        else:
            parts.append((step, depth))
    return parts


def _fits(part, limits):
    texts = [part.get("key"), part.get("after")]
    if part["do"] != "transact":  # there the prefix is the caller's, and not a key
        texts.append(part.get("prefix"))
    values = [part.get(name) for name in ("value", "old", "to")]
    return (
        part.get("key") != ""
        and all(len(text.encode()) <= limits["KEY_BYTES_MAX"] for text in texts if text)
        and all(len(one) <= limits["VALUE_BYTES_MAX"] for one in values if isinstance(one, bytes))
        and all(len(bound) <= limits["BOUND_BYTES_MAX"] for bound in part.get("range", ()))
        and len(part.get("changed") or ()) <= limits["CONDITIONS_MAX"]
        and len(part.get("owner") or "") <= limits["OWNER_LENGTH_MAX"]
        and 1 <= part.get("ttl", 1) <= limits["LEASE_SECONDS_MAX"]
    )


def _makes_sense(part, limits):
    kind = part["do"]
    if kind == "page":
        return 1 <= part["limit"] <= limits["PAGE_KEYS_MAX"]
    if kind in ("end", "acquire"):
        return part["lease"] != 0
    if kind == "put":
        return "ttl" not in part or part.get("lease", 0) == 0
    if kind == "compare":
        field, to = part.get("of", "value"), part.get("to", 0)
        if (field == "value") != isinstance(to, bytes):
            return False
        if field not in ("value", "number", "lease") and to < 0:
            return False
    if part.get("order") == "value" and not part.get("values", True):
        return False
    if kind in ("compare", "get", "delete"):
        return sum(name in part for name in ("key", "prefix", "range")) == 1
    return True


def _is_new_at_level_5(part):
    return (
        part["do"] == "acquire"
        or part.get("of") == "number"
        or any(isinstance(part.get(name), int) and part[name] < 0 for name in ("lease", "to"))
        or part.get("is") in ("<=", ">=")
        or any(name in part for name in ("limit", "order", "descending", "granted"))
    )
