"""Transactions: conditions, what is done where all hold, and what is done otherwise.

All of one is a single entry of the log, so it takes effect whole or not at all.  All conditions,
those of transactions inside too, look at the state before it; each step sees what the steps before
it have done.

These types are the same in Python, in JSON over HTTP, and in the log: `{"do": "put", "key": ..}`.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Final, Literal, TypeAlias

import msgspec

from huffleraft.errors import BadRequest, InvalidKey
from huffleraft.kv.changes import KeyValue
from huffleraft.kv.limits import (
    BOUND_BYTES_MAX,
    LEASE_SECONDS_MAX,
    NESTED_MAX,
    STEPS_MAX,
    Value,
    check_key,
    check_value,
)
from huffleraft.machine.limits import INTEGER_MAX
from huffleraft.machine.ranges import Range

Lease: TypeAlias = Annotated[int, msgspec.Meta(ge=-INTEGER_MAX - 1, le=INTEGER_MAX)]
"""A lease id; 0 is none.  Clients of etcd may choose negative ones."""

Seconds: TypeAlias = Annotated[int, msgspec.Meta(ge=1, le=LEASE_SECONDS_MAX)]


class _Asked(
    msgspec.Struct, frozen=True, tag_field="do", forbid_unknown_fields=True, omit_defaults=True
):
    """A part of a transaction."""


class _OfKeys(_Asked, frozen=True):
    """What concerns one *key*, all that begin with *prefix*, or those from one text to another."""

    key: str | None = None
    prefix: str | None = None
    range: tuple[bytes, bytes] | None = None
    """From the first on, and below the second; an empty one is the end of all keys."""

    @property
    def keys(self) -> Range | None:
        """The keys; None for one alone."""
        if self.range is not None:
            return Range.between(*self.range)
        return Range.of_prefix(self.prefix) if self.prefix is not None else None


class Compare(_OfKeys, frozen=True, tag=False):
    """A condition: what is asked of the key, or of each in a range, compares like this.

    Of a missing key all numbers are 0, and every condition on its value is false.
    """

    of: Literal["value", "number", "version", "index", "created", "lease"] = "value"
    """`value` compares bytes, and `number` the decimal number that `Add` keeps in the value.
    `index` is the log index of the key's last change, and `created` that of its creation."""
    is_: Literal["=", "!=", "<", ">", "<=", ">="] = msgspec.field(default="=", name="is")
    to: Value | Annotated[int, msgspec.Meta(ge=-INTEGER_MAX - 1, le=INTEGER_MAX)] = 0


class Get(_OfKeys, frozen=True, tag="get"):
    """Read keys, with their values unless *values* is false.

    The keys are sorted by *order*, and by key where that is equal.  With a *limit*, only that many
    are returned, but all are counted.
    """

    values: bool = True
    limit: Annotated[int, msgspec.Meta(ge=0, le=INTEGER_MAX)] = 0
    order: Literal["key", "version", "created", "index", "value"] = "key"
    descending: bool = False


class Delete(_OfKeys, frozen=True, tag="delete"):
    """Remove keys; it also succeeds where there are none.  With *previous*, tell what they were."""

    previous: bool = False


class Put(_Asked, frozen=True, tag="put"):
    """Give *key* the value *value*.

    With *lease* it ends when that does, with *ttl*, in seconds, when a lease does that begins now;
    otherwise it has none from now on.  A value or lease of None stays as it is; then the key has to
    be there.
    """

    key: str
    value: Value | None
    lease: Lease | None = 0
    ttl: Seconds | None = None
    previous: bool = False
    """Whether to tell what the key was."""


class Add(_Asked, frozen=True, tag="add"):
    """Add *amount* to the decimal number that *key* holds; a missing one holds 0."""

    key: str
    amount: Annotated[int, msgspec.Meta(ge=-INTEGER_MAX, le=INTEGER_MAX)] = 1


class Grant(_Asked, frozen=True, tag="grant"):
    """Begin a lease of *ttl* seconds, with a number that nobody else has, or with *lease*."""

    ttl: Seconds
    lease: Lease = 0


class End(_Asked, frozen=True, tag="end"):
    """End a lease and the keys that have it.

    With *term*, only if the entry is of that term: a leader ends what it has not heard of, and once
    it is deposed it may have missed something.  With *granted*, only if the lease was granted at
    that log index, since its id may have been granted again.
    """

    lease: Lease
    term: int | None = None
    granted: Annotated[int, msgspec.Meta(ge=0, le=INTEGER_MAX)] | None = None


class Acquire(_Asked, frozen=True, tag="acquire"):
    """Take the lock *key* for *lease*, or join the lock's queue.

    It succeeds, and creates the key with *value*, if the key is missing and no other lease is ahead
    in the queue.  Repeating it keeps the lease's place.  A lease serves one lock, once.
    """

    key: str
    value: Value
    lease: Lease


class Transaction(_Asked, frozen=True, tag="transaction"):
    """If all of *when* hold, do *then*, else do *otherwise*."""

    when: tuple[Compare, ...] = ()
    then: tuple[Step, ...] = ()
    otherwise: tuple[Step, ...] = ()


Step: TypeAlias = Get | Put | Delete | Add | Grant | End | Acquire | Transaction


class Done(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a step came to."""

    count: int = 0
    """How many keys it found, changed or removed."""
    keys: tuple[KeyValue, ...] = ()
    """Those that it was asked to tell; of an `Add` and a `Put` with *ttl* the key as it is now."""
    lease: int = 0
    """The lease that it began; of an `End`, the lease if later entries remove more of its keys."""
    succeeded: bool | None = None
    """Of a nested transaction, whether its conditions held; of an `Acquire`, whether the lease
    holds the lock; of an `End`, False if there was no such lease."""
    steps: tuple[Done, ...] = ()
    """Of a transaction inside."""


Fault: TypeAlias = Literal[
    "too-much", "not-a-number", "key-missing", "lease-unknown", "lease-taken", "forbidden"
]


def check_transaction(asked: Transaction) -> None:
    """Raise BadRequest, InvalidKey or ValueTooLarge for what no node would run."""
    if sum(1 for _ in parts_of(asked)) > STEPS_MAX:
        raise BadRequest(
            f"a transaction has at most {STEPS_MAX} conditions and steps; make it several"
        )
    for one in parts_of(asked):
        match one:
            case Put(key=key, value=value, lease=lease, ttl=ttl):
                check_key(key)
                if value is not None:
                    check_value(value)
                if ttl is not None and lease != 0:
                    raise BadRequest("a put has a lease or a ttl, and not both")
            case Add(key=key):
                check_key(key)
            case End(lease=0) | Acquire(lease=0):
                raise BadRequest("0 is not a lease id")
            case Acquire(key=key, value=value):
                check_key(key)
                check_value(value)
            case Compare():
                _check_keys(one)
                _check_operand(one)
            case Get(order="value", values=False):
                raise BadRequest("a get that sorts by value has to return the values")
            case Get() | Delete():
                _check_keys(one)
            case _:
                pass


def _check_operand(asked: Compare) -> None:
    if not isinstance(asked.to, int):
        if asked.of != "value":
            raise BadRequest(f"a condition on the {asked.of} compares to a number, not to bytes")
        check_value(asked.to)
    elif asked.of == "value":
        raise BadRequest('a condition on the value compares bytes; for a number, use of="number"')
    elif asked.to < 0 and asked.of not in ("number", "lease"):
        raise BadRequest(f"a condition on the {asked.of} cannot compare to a negative number")


def _check_keys(asked: _OfKeys) -> None:
    named = [asked.key, asked.prefix, asked.range]
    if sum(one is not None for one in named) != 1:
        raise BadRequest("name one of key, prefix and range")
    if asked.key is not None:
        check_key(asked.key)
    elif asked.prefix:
        check_key(asked.prefix)
    elif asked.range is not None and any(isinstance(end, str) for end in asked.range):
        raise BadRequest("the ends of a range are bytes, not text; encode them first")
    elif asked.range is not None and max(map(len, asked.range)) > BOUND_BYTES_MAX:
        raise InvalidKey(f"a range ends with more than {BOUND_BYTES_MAX} bytes")


def parts_of(asked: Transaction, depth: int = 0) -> Iterator[Compare | Step]:
    """All conditions and steps, those of transactions inside too.  Raises BadRequest."""
    if depth > NESTED_MAX:
        raise BadRequest(f"transactions stand inside each other more than {NESTED_MAX} deep")
    yield from asked.when
    for step in (*asked.then, *asked.otherwise):
        yield step
        if isinstance(step, Transaction):
            yield from parts_of(step, depth + 1)


def keys_asked(asked: Transaction) -> Iterator[str | Range]:
    """Every key and range of keys that *asked* names."""
    for one in parts_of(asked):
        match one:
            case Put(key=key) | Add(key=key) | Acquire(key=key):
                yield key
            case Compare() | Get() | Delete():
                keys = one.keys
                if keys is not None:
                    yield keys
                elif one.key is not None:
                    yield one.key
            case _:
                pass


TRANSACTIONS_SINCE: Final = 4
"""The cluster level that introduced transactions, leases and the history of changes."""

LOCK_QUEUES_SINCE: Final = 5
"""The cluster level that introduced lock queues, and the rest of what `level_needed` looks for."""


def level_needed(asked: Transaction) -> int:
    """The lowest cluster level at which every member can read *asked*."""
    for one in parts_of(asked):
        match one:
            case Acquire() | End(granted=int()) | Compare(of="number") | Compare(is_="<=" | ">="):
                return LOCK_QUEUES_SINCE
            case Put(lease=int(lease)) | Grant(lease=lease) | End(lease=lease) if lease < 0:
                return LOCK_QUEUES_SINCE
            case Compare(to=int(number)) if number < 0:
                return LOCK_QUEUES_SINCE
            case Get() if one.limit or one.descending or one.order != "key":
                return LOCK_QUEUES_SINCE
            case _:
                pass
    return TRANSACTIONS_SINCE
