"""Conditions, steps, leases and locks. A transaction has the form that it has in JSON."""

import operator
import re
from collections import Counter

from tests.huffleraft.node.kv.reference.reads import (
    key_value,
    keys_between,
    keys_of_lease,
    queue_of,
)

COMPARISONS = {
    "=": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    ">": operator.gt,
    "<=": operator.le,
    ">=": operator.ge,
}

LEVEL_4_SENTENCES = {
    "too-much": "a step concerns more than 10,000 keys, or would answer more than 1 MiB",
    "key-missing": "{key!r} is not there, so nothing of it can stay",
    "not-a-number": "{key!r} would hold no decimal number of 63 bits",
    "lease-unknown": "there is no lease {lease}, or it is over",
    "lease-taken": "there is a lease {lease} already; let its number be drawn",
    "forbidden": "lease {lease} has keys that do not begin with {key!r}",
}
"""Sessions keep these, so they count in the state hash and must never be reworded."""


class Refusal(Exception):  # noqa: N818  # our style omits the Error suffix
    """A step cannot be done, so the whole transaction has no effect."""

    def __init__(self, result):
        super().__init__(result)
        self.result = result


def write(state, key, value, lease):
    """Give *key* a value and a lease, and return its new record."""
    old, index = state["keys"].get(key), state["index"]
    record = {"value": value, "version": 1, "index": index, "created": index, "lease": lease}
    if old is not None:
        # Below level 4 the creation index is lost at the second write, and reads as 1.
        created = old["created"] if state["level"] >= 4 else 1
        record |= {"version": old["version"] + 1, "created": created}
    state["keys"][key] = record
    state["written"].add(key)
    return record


def remove(state, key):
    """Delete *key* if it exists."""
    if state["keys"].pop(key, None) is not None:
        state["written"].add(key)


def locking_lease(state, key):
    """Return the lease whose lock keeps others from writing *key*, or 0."""
    record = state["keys"].get(key)
    if state["level"] < 8 or record is None or record["lease"] not in state["leases"]:
        return 0
    lock = state["leases"][record["lease"]]["lock"]
    is_held = lock and (lock["key"], lock["created"]) == (key, record["created"])
    return record["lease"] if is_held else 0


def leases_in(part):
    """Return the leases that a condition or a step names, apart from those that it grants."""
    if part.get("of") == "lease":
        return {part.get("to", 0)}
    inner = [one for name in ("when", "then", "otherwise") for one in part.get(name, ())]
    return set().union(
        [] if part.get("do") == "grant" else [part.get("lease")], *map(leases_in, inner)
    )


def run_transaction(before, state, term, command, limits):
    """Change *state*, which starts as a copy of *before*. Raises Refusal."""
    return _Run(before, state, term, command, limits).transaction(command["transaction"])


class _Run:
    """One transaction. Each kind of step is the method of the same name."""

    def __init__(self, before, state, term, command, limits):
        self.before, self.state = before, state
        self.keys, self.leases = state["keys"], state["leases"]
        self.term, self.prefix, self.limits = term, command["prefix"], limits
        self.named_leases = leases_in(command["transaction"])
        self.answer_bytes = self.leases_drawn = 0
        self.covered = Counter()

    def transaction(self, step):
        succeeded = all(self.holds(condition) for condition in step.get("when", ()))
        branch = step.get("then" if succeeded else "otherwise", ())
        return {"succeeded": succeeded, "steps": [getattr(self, one["do"])(one) for one in branch]}

    def refuse(self, fault, key="", lease=0):
        detail = {"key": key, "lease": lease}
        if self.state["level"] < 5:
            detail = LEVEL_4_SENTENCES[fault].format(**detail)
        raise Refusal({"fault": fault, "detail": detail})

    def require_unlocked(self, key):
        if locking_lease(self.state, key) not in (0, *self.named_leases):
            self.refuse("key-locked", key)

    def named_keys(self, state, part):
        """Return the existing keys that a condition or a step names, in order."""
        if "key" in part:
            return [part["key"]] if part["key"] in state["keys"] else []
        if "prefix" in part:
            keys = [key for key in keys_between(state, b"", b"") if key.startswith(part["prefix"])]
        else:
            keys = keys_between(state, *part["range"])
        if (
            len(keys) > self.limits["RANGE_KEYS_MAX"]
            or sum(map(len, keys)) > self.limits["RANGE_KEY_BYTES_MAX"]
        ):
            self.refuse("too-much")
        self.cover("TRANSACTION_KEYS_MAX", len(keys))
        self.cover("TRANSACTION_KEPT_BYTES_MAX", sum(map(len, keys)))
        self.cover("TRANSACTION_VALUE_BYTES_MAX", sum(len(state["keys"][k]["value"]) for k in keys))
        return keys

    def cover(self, limit, amount):
        self.covered[limit] += amount
        if self.state["level"] >= 8 and self.covered[limit] > self.limits[limit]:
            self.refuse("too-much")

    def answer(self, key, record, *, value=True):
        self.answer_bytes += len(key) + (len(record["value"]) if value else 0)
        if self.answer_bytes > self.limits["READ_BYTES_MAX"]:
            self.refuse("too-much")
        return key_value(key, record, value=value)

    def number(self, key, value):
        if not re.fullmatch(rb"-?[0-9]{1,19}", value):
            self.refuse("not-a-number", key)
        return int(value)

    def holds(self, condition):
        records = {key: self.before["keys"][key] for key in self.named_keys(self.before, condition)}
        field, compare = condition.get("of", "value"), COMPARISONS[condition.get("is", "=")]
        if field == "number":
            found = [self.number(key, record["value"]) for key, record in records.items()]
        else:
            found = [record[field] for record in records.values()]
        if field == "value" and not found:
            return False
        return all(compare(one, condition.get("to", 0)) for one in found or [0])

    # Keys

    def get(self, step):
        keys, order = self.named_keys(self.state, step), step.get("order", "key")
        keys.sort(  # stable, also in reverse: ties stay in ascending order of keys
            key=lambda key: key.encode() if order == "key" else self.keys[key][order],
            reverse=step.get("descending", False),
        )
        wanted, values = keys[: step.get("limit") or None], step.get("values", True)
        found = [self.answer(key, self.keys[key], value=values) for key in wanted]
        return {"count": len(keys), "keys": found}

    def delete(self, step):
        keys = self.named_keys(self.state, step)
        found = [self.answer(key, self.keys[key]) for key in keys if step.get("previous")]
        for key in keys:
            remove(self.state, key)
        return {"count": len(keys), "keys": found}

    def put(self, step):
        key, value, lease = step["key"], step["value"], step.get("lease", 0)
        old = self.keys.get(key)
        if lease:
            self.live_lease(lease)
        if old is None and None in (value, lease):
            self.refuse("key-missing", key)
        self.require_unlocked(key)
        if value is None:
            value = old["value"]
            self.cover("TRANSACTION_KEPT_BYTES_MAX", len(value))
        if "ttl" in step:
            lease = self.grant({"ttl": step["ttl"]})["lease"]
            new = write(self.state, key, value, lease)
            return {"count": 1, "keys": [self.answer(key, new, value=False)], "lease": lease}
        write(self.state, key, value, old["lease"] if lease is None else lease)
        return {"count": 1, "keys": [self.answer(key, old)] if old and step.get("previous") else []}

    def add(self, step):
        key = step["key"]
        old = self.keys.get(key, {"value": b"0", "lease": 0})
        self.require_unlocked(key)
        total = self.number(key, old["value"]) + step.get("amount", 1)
        if abs(total) > self.limits["INTEGER_MAX"]:
            self.refuse("not-a-number", key)
        new = write(self.state, key, str(total).encode(), old["lease"])
        return {"count": 1, "keys": [self.answer(key, new)]}

    # Leases

    def live_lease(self, lease_id):
        if lease_id not in self.leases or self.leases[lease_id]["ending"]:
            self.refuse("lease-unknown", lease=lease_id)
        return self.leases[lease_id]

    def draw_lease_id(self):
        lease_id = self.state["index"] * self.limits["STEPS_MAX"] + self.leases_drawn
        lease_id += self.state["identity"] % 2**53
        self.leases_drawn += 1
        if self.state["level"] >= 5:
            while lease_id >= self.limits["LEASE_IDS"] or lease_id in (0, *self.leases):
                lease_id = lease_id - 2**53 if lease_id >= 2**53 else lease_id + 1
        return lease_id

    def grant(self, step):
        lease_id = step.get("lease") or self.draw_lease_id()
        if lease_id in self.leases:
            self.refuse("lease-taken", lease=lease_id)
        granted = self.state["index"]
        self.leases[lease_id] = {
            "ttl": step["ttl"],
            "granted": granted,
            "ending": False,
            "lock": None,
        }
        return {"lease": lease_id}

    def end(self, step):
        lease_id = step["lease"]
        lease = self.leases.get(lease_id)
        if step.get("term", self.term) != self.term:
            return {}
        if lease is None:
            return {"succeeded": False}
        granted = lease.get("granted_as", lease["granted"])
        if step.get("granted", granted) != granted:
            return {}
        keys, lock = keys_of_lease(self.state, lease_id), lease["lock"]
        if not all(key.startswith(self.prefix) for key in keys + ([lock["key"]] if lock else [])):
            self.refuse("forbidden", self.prefix, lease_id)
        removed = [lock["key"]] if lock and self.has_acquired_key(lock) else []
        if self.state["level"] >= 8:  # a key that has left the lease is somebody else's
            removed = [key for key in removed if key in keys]
        attached = [key for key in keys if key not in removed][: self.limits["LEASE_KEYS_AT_ONCE"]]
        self.cover("TRANSACTION_KEYS_MAX", len(attached))
        removed += attached
        for key in removed:
            remove(self.state, key)
        self.state["ended"].add((lease_id, lease["granted"]))
        if keys_of_lease(self.state, lease_id):
            if self.state["level"] < 5:  # there a lease that is ending forgets its grant
                lease = lease | {"granted_as": self.state["index"]}
            self.leases[lease_id] = lease | {"ending": True, "lock": None}
            return {"count": len(removed), "lease": lease_id}
        del self.leases[lease_id]
        return {"count": len(removed)}

    # Locks

    def has_acquired_key(self, lock):
        """Whether the lock's key is still the one that its lease created."""
        return lock["key"] in self.keys and self.keys[lock["key"]]["created"] == lock["created"]

    def acquire(self, step):
        key, lease_id, index = step["key"], step["lease"], self.state["index"]
        lease = self.live_lease(lease_id)
        lock = lease["lock"] or {"key": key, "joined": index, "created": None}
        if lock["key"] != key:
            self.refuse("lease-taken", key, lease_id)
        if lock["created"] is None:
            if key in self.keys or queue_of(self.state, key)[:1] not in ([], [lease_id]):
                self.leases[lease_id] = lease | {"lock": lock}
                return {"succeeded": False}
            write(self.state, key, step["value"], lease_id)
            self.leases[lease_id] = lease | {"lock": lock | {"created": index}}
        elif not self.has_acquired_key(lock) or self.keys[key]["lease"] != lease_id:
            self.refuse("lease-taken", key, lease_id)
        found = self.answer(key, self.keys[key], value=False)
        return {"succeeded": True, "count": int(lock["created"] is None), "keys": [found]}
