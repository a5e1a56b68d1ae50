"""Random commands and queries that use every operation and option, for shrunken limits.

There are few keys and lease ids, so they are reused all the time. Arguments are often taken from
the model's state, so conditions hold about as often as they fail.
"""

from huffleraft.node.kv import queries
from huffleraft.node.kv import transactions as steps
from huffleraft.node.kv.commands import Cas, Conditional, Delete, Set, Transact
from huffleraft.node.machine.commands import Register, RegisterOwned, SessionStamp
from tests.huffleraft.node.kv.reference.reads import is_between

LOCKS = ("a/1", "b/lock")
KEYS = (
    *LOCKS,
    "a",
    "a\0",
    "a/2",
    "a/3",
    "a/4",
    "a/5",
    "a/" + "ä" * 6,
    "b/" + "ü" * 11,
    "n",
    "\U0001f511",
)
PREFIXES = ("", "a", "a/", "a/", "a/", "b", "b/", "x", "\U0001f511")
RANGES = (
    (b"", b""), (b"a/", b"a0"), (b"a/2", b"a/5"), (b"a", b"a\0"), (b"a/3", b"c"), (b"b", b""),
    (b"a/4", b"a/\xc3"), (b"a/\xc3", b"c"), (b"b", b"a"), (b"n", b"\xff\xff"), (b"\xff", b""),
)  # fmt: skip
LEASES = (1, 2, 3)
NEGATIVE_LEASE = -(2**63)
NUMBERS = (b"0", b"1", b"2", b"-2", b"10", b"007")
ODD_NUMBERS = (
    b"9223372036854775807", b"-9223372036854775807", b"9999999999999999999", b"0" * 20,
    b"+1", b" 1", b"1_0", b"-", b"--1", b"-0", b"1\n", "\u0661".encode(),
)  # fmt: skip


class Workload:
    """Draws requests that suit the state of *referee*. No request deletes the key *spared*."""

    def __init__(self, chance, referee, spared=None):
        self._chance, self._referee, self._spared = chance, referee, spared
        self._limits = {name: int(value) for name, value in referee.limits.items()}
        self._level = self._term = 0

    @property
    def _state(self):
        return self._referee.state

    def _sometimes(self, probability):
        return self._chance.random() < probability

    def _one_of(self, *options):
        return self._chance.choice(options)

    def _around(self, limit):
        """Return a limit's value, or one more."""
        return self._limits[limit] + self._chance.randint(0, 1)

    # Commands

    def command(self, term=1):
        """Return a command for an entry of about this *term*. A few are invalid."""
        self._term = term
        self._level = 5 if self._sometimes(0.03) else self._state["level"]
        if self._sometimes(0.07):
            owner = self._one_of(None, None, "ann", "bob", self._long_owner())
            return Register() if owner is None else RegisterOwned(owner)
        stamp, owner = self._session()
        if self._sometimes(0.75 if self._level >= 4 else 0.05):
            return Transact(self._any_transaction(), stamp, owner, self._caller_prefix())
        key = self.key()
        old = self._one_of(None, self._value(), self._field(key, "value", None))
        command = self._one_of(
            *[Set(key, self._value(), stamp)] * 3,
            Delete(key, stamp),
            Cas(key, old, self._value(), stamp),
        )
        if owner is None and self._sometimes(0.7):
            return command
        return Conditional(command, owner, self._indexes(key))

    def _long_owner(self):
        return "o" * self._around("OWNER_LENGTH_MAX")

    def _caller_prefix(self):
        return self._one_of("a", "a/", "b/") if self._sometimes(0.2) else ""

    def _session(self):
        """Return a stamp that is new, repeated, late or unknown, and mostly its owner."""
        sessions = {
            session_id: one
            for session_id, one in self._state["sessions"].items()
            if self._spared is None or one["owner"] is not None  # the others are another client's
        }
        if not sessions or self._sometimes(0.6):
            return None, None
        session_id = self._one_of(*sessions)
        sequence = sessions[session_id]["sequence"] + self._one_of(1, 1, 1, 1, 3, 0, 0, -1)
        owner = self._one_of(*[sessions[session_id]["owner"]] * 12, "ann", None)
        return SessionStamp(1 if self._sometimes(0.03) else session_id, max(sequence, 1)), owner

    def _indexes(self, key):
        index = self._field(key, "index", 1)
        many = tuple(range(1, self._around("CONDITIONS_MAX") + 1))
        return self._one_of(None, (), (index,), (index + 1,), (index + 1, index), many)

    def key(self):
        if self._sometimes(0.01):
            return "b" * self._around("KEY_BYTES_MAX")
        return self._one_of(*KEYS)

    def _value(self):
        if self._sometimes(0.02):
            return bytes(self._around("VALUE_BYTES_MAX"))
        if self._sometimes(0.4):
            return self._one_of(b"x", b"\xff") * self._one_of(0, 1, 30, 45, 90, 140)
        return self._one_of(*(ODD_NUMBERS if self._sometimes(0.2) else NUMBERS))

    def _field(self, key, name, default):
        return self._state["keys"].get(key, {}).get(name, default)

    # Transactions

    def _any_transaction(self):
        if self._sometimes(0.02):
            return steps.Transaction(then=(steps.Get("x"),) * self._around("STEPS_MAX"))
        if self._sometimes(0.02):
            inner = self._transaction(nesting=0)
            for _ in range(self._around("NESTED_MAX")):
                inner = steps.Transaction(then=(inner,))
            return inner
        if self._sometimes(0.4):
            rare = [self._lease_steps] * 3 + [self._full_answer, self._colliding_ids]
            rare += [self._lock_steps] * 4 + [self._sorted_range, self._end_of_ending]
            return steps.Transaction(then=self._one_of(*rare[: 5 if self._level < 5 else None])())
        return self._transaction(nesting=1)

    def _transaction(self, nesting):
        def some(make, *counts):
            return tuple(make() for _ in range(self._one_of(*counts)))

        when = some(self._condition, 0, 0, 1, 1, 1, 2)
        then = some(lambda: self._step(nesting), 1, 1, 2, 3)
        return steps.Transaction(when, then, some(lambda: self._step(nesting), 0, 1, len(when)))

    # Steps that reach states which independent choices seldom do

    def _lease_steps(self):
        """Return steps that give a lease many keys, or that end it and use its id again."""
        lease = self._one_of(*LEASES)
        puts = [steps.Put(key, self._value(), lease) for key in self._chance.sample(KEYS, 7)]
        puts = puts[: self._one_of(1, 1, 2, 3, 5, 7)]
        if lease not in self._state["leases"]:
            return steps.Grant(self._ttl(), lease), *puts
        if self._sometimes(0.5):
            return steps.End(lease), steps.Grant(self._ttl(), lease), puts[0]
        return self._one_of(tuple(puts), (steps.End(lease),) * 2)

    def _full_answer(self):
        key = self._one_of(*KEYS)
        return steps.Put(key, bytes(self._around("READ_BYTES_MAX") - len(key))), steps.Get(key)

    def _colliding_ids(self):
        """Return a grant of the id that would be drawn next, and one that draws an id."""
        drawn = (self._state["index"] + 1) * self._limits["STEPS_MAX"]
        drawn = (drawn + self._state["identity"]) % 2**53
        return steps.Grant(1, drawn), steps.Grant(1), steps.End(drawn or 1)

    def _lock_steps(self):
        """Return steps that take a lock or wait for it, or that tamper with it."""
        locks = {one: held["lock"] for one, held in self._state["leases"].items() if held["lock"]}
        if not locks or self._sometimes(0.3):
            lease = self._chance.randint(10, 19)
            return steps.Grant(1, lease), steps.Acquire(self._one_of(*LOCKS), b"1", lease)
        lease = self._one_of(*locks)
        key = locks[lease]["key"]
        tampering = self._one_of((), (steps.Put(key, b"2"),), (steps.Delete(key),))
        if self._sometimes(0.2):  # without naming the lease
            return (self._one_of(steps.Put(key, b"2", None), steps.Add(key)),)
        return *tampering, self._one_of(steps.Acquire(key, b"1", lease), steps.End(lease))

    def _sorted_range(self):
        """Return a get with an order, of a few keys of which some are equal in it."""
        puts = [steps.Put(key, self._one_of(b"1", b"2")) for key in ("a/2", "a/3", "a/4")]
        get = steps.Get(range=(b"a/2", b"a/6"), **self._get_options())
        return *self._chance.sample(puts, 2), get

    def _end_of_ending(self):
        leases = self._state["leases"]
        ends = [
            steps.End(one, granted=held["granted"])
            for one, held in leases.items()
            if held["ending"]
        ]
        return tuple(ends[:1]) or self._lease_steps()

    # Single steps

    def _keys(self):
        """Return the arguments that name a key, a prefix or a range."""
        if self._sometimes(0.01):
            return self._one_of({}, {"key": "a", "prefix": "a"}, {"key": ""})
        return self._one_of(
            *[{"key": self.key()}, {"prefix": self._one_of(*PREFIXES)}] * 2,
            {"range": self.bounds()},
        )

    def bounds(self):
        if self._sometimes(0.05):
            return b"a/3", b"b" * self._around("BOUND_BYTES_MAX")
        return self._one_of(*RANGES)

    def _condition(self):
        keys, is_new = self._keys(), self._level >= 5
        of = self._one_of(
            "value", "value", "version", "index", "created", "lease", *["number"] * is_new
        )
        is_ = self._one_of("=", "!=", "!=", "<", ">", *["<=", ">="] * is_new)
        sample = self._one_of(*[key for key in KEYS if _names(keys, key)] or KEYS)
        if of == "value":
            to = self._field(sample, of, b"") if self._sometimes(0.8) else self._value()
        elif of == "number":
            to = self._one_of(-2, 0, 1, 2, 7, 10)
        else:
            to = self._field(sample, of, 0) + self._one_of(0, 0, 1)
        return steps.Compare(**keys, of=of, is_=is_, to=to)

    def _step(self, nesting):
        kinds = [self._get] * 4 + [self._put] * 6 + [self._delete, self._end] * 2
        kinds += [self._add, self._grant] + [self._acquire] * 4 * (self._level >= 5)
        kinds += [lambda: self._transaction(nesting - 1)] * (nesting > 0)
        return self._one_of(*kinds)()

    def _get(self):
        is_sorted = self._level >= 5 and self._sometimes(0.5)
        options = self._get_options() if is_sorted else {}
        return steps.Get(**self._keys(), values=self._sometimes(0.6), **options)

    def _get_options(self):
        return {
            "limit": self._one_of(0, 1, 2, 3),
            "order": self._one_of("key", "version", "created", "index", "value"),
            "descending": self._sometimes(0.5),
        }

    def _delete(self):
        keys = self._keys()
        if self._spared is not None and _names(keys, self._spared):
            return self._delete()
        return steps.Delete(**keys, previous=self._sometimes(0.4))

    def _put(self):
        value = None if self._sometimes(0.1) else self._value()
        lease = self._one_of(
            *[{}] * 4, {"lease": None}, {"lease": self.lease()}, {"ttl": self._ttl()}
        )
        return steps.Put(self.key(), value, **lease, previous=self._sometimes(0.3))

    def _add(self):
        amount = self._one_of(
            1, -1, -3, 0, self._limits["INTEGER_MAX"], -self._limits["INTEGER_MAX"]
        )
        return steps.Add(self._one_of("n", self.key()), amount)

    def _ttl(self):
        return self._around("LEASE_SECONDS_MAX") if self._sometimes(0.06) else self._one_of(1, 1, 2)

    def lease(self):
        """Return the id of a lease that probably exists."""
        existing = self._state["leases"]
        return self._one_of(*(existing if existing and self._sometimes(0.9) else LEASES))

    def _grant(self):
        return steps.Grant(self._ttl(), self._one_of(0, 0, NEGATIVE_LEASE, -1, *LEASES))

    def _end(self):
        lease, options = self.lease(), {}
        if self._sometimes(0.2):
            options["term"] = self._term + self._one_of(0, 0, 1)
        if self._level >= 5 and self._sometimes(0.3):
            granted = self._state["leases"].get(lease, {}).get("granted", 1)
            options["granted"] = granted + self._one_of(0, 0, 1)
        return steps.End(lease, **options)

    def _acquire(self):
        lease = self.lease()
        lock = self._state["leases"].get(lease, {}).get("lock")
        key = lock["key"] if lock and self._sometimes(0.9) else self._one_of(*LOCKS)
        return steps.Acquire(key, self._value(), lease)

    # Queries

    def query(self):
        """Return a query that the model can answer. A few are invalid."""
        values = self._sometimes(0.5)
        after = self._one_of("", "", "", "a/", self.key())
        limit = self._one_of(1, 1, 2, 3, self._around("PAGE_KEYS_MAX"))
        page = queries.Scan(self._one_of(*PREFIXES), after, limit, values)
        select = queries.Select(*self.bounds(), self._one_of(0, 0, 1, 3), values)
        keys = [select, select, queries.LeaseKeys(self.lease())] * (self._state["level"] >= 4)
        return self._one_of(queries.Get(self.key()), page, page, *keys)


def _names(keys, key):
    if "range" in keys:
        return is_between(key, *keys["range"])
    return key.startswith(keys["prefix"]) if "prefix" in keys else key == keys.get("key")
