"""Read-only queries, which need no log entry, and their answers.

A node answers a query from its current state. Making sure that this state is recent enough is the
job of Raft's read protocol, which runs before a query reaches the state machine.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, ClassVar, Final, Literal, TypeAlias

import msgspec

from huffleraft.errors import FrameInvalid, InvalidKey
from huffleraft.node.codec.keys import CLIENTS_END, key_text
from huffleraft.node.consistency import Staleness
from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.limits import BOUND_BYTES_MAX, Key, Value, check_key, key_fault
from huffleraft.node.kv.transactions import Lease
from huffleraft.node.machine.format import Format, Index, Positive, Record, encode
from huffleraft.node.machine.ranges import Range
from huffleraft.node.machine.results import Refused

PAGE_KEYS: Final = 100
"""The default number of keys in a page."""

PAGE_KEYS_MAX: Final = 1_000
"""The maximum number of keys in a page."""

PAGE_BYTES_MAX: Final = 1 << 20
"""The maximum total size of a page's keys and values. A page with a single key may be larger."""

PAGE_READ_BYTES_MAX: Final = 8 << 20
"""The maximum total size of the rows that are read to build a page.

Values count even if they were not requested, because a row must be read in full in order to check
it for corruption.
"""

SELECTED_BYTES_MAX: Final = 16 << 20
"""The maximum total size of the keys and values in a range that is read without paging."""


Bound: TypeAlias = Annotated[bytes, msgspec.Meta(max_length=BOUND_BYTES_MAX)]
"""The start or the end of a key range."""


class Get(Record, frozen=True, tag=0):
    """A query for the value of *key*."""

    key: Key


class StateHash(Record, frozen=True, tag=1):
    """A query for the hash of the whole state. The answer includes that state's log index.

    All nodes have the same hash at the same index.
    """


class Scan(Record, frozen=True, tag=2):
    """A query for a page of the keys that start with *prefix* and sort after *after*.

    Both strings may be empty, and *after* does not have to be an existing key.
    """

    prefix: str
    after: str
    limit: Annotated[int, msgspec.Meta(ge=1, le=PAGE_KEYS_MAX)]
    values: bool
    """Whether to return the values as well as the keys."""


class Renew(Record, frozen=True, tag=3):
    """A request to restart the TTL of *lease*.

    Only the leader serves it, after a quorum has confirmed that it is still the leader.
    """

    lease: Lease


class TimeLeft(Record, frozen=True, tag=4):
    """A query for the time until *lease* expires. As with `Renew`, only the leader serves it."""

    lease: Lease


class Select(Record, frozen=True, tag=5):
    """A query for all keys from *first* up to but excluding *end*, without paging.

    If *end* is empty, the range has no upper bound.
    """

    first: Bound
    end: Bound
    limit: Annotated[int, msgspec.Meta(ge=0)]
    """The maximum number of keys to return, or 0 for no limit."""
    values: bool
    """Whether to return the values as well as the keys."""

    @property
    def keys(self) -> Range:
        """The selected keys as a `Range`."""
        return Range.between(self.first, self.end)

    @property
    def only(self) -> str | None:
        """The only key that the range can contain, or None if it is not a single-key range."""
        is_one = self.end == self.first + b"\0" and self.first < CLIENTS_END
        return key_text(self.first) if is_one else None


class LeaseKeys(Record, frozen=True, tag=6):
    """A query for the TTL of *lease* and the keys attached to it."""

    lease: Lease


class LeaseOutside(Record, frozen=True, tag=7):
    """A query for the first lease in *leases* that has a key or lock outside *prefix*.

    A key or lock is outside *prefix* if its name does not start with *prefix*.
    """

    leases: tuple[int, ...]
    prefix: str


Query: TypeAlias = Get | StateHash | Scan | Renew | TimeLeft | Select | LeaseKeys | LeaseOutside


class Found(Record, frozen=True, tag=0):
    """The result of reading a key that exists."""

    value: Value
    version: Positive
    """The number of writes to the key, including the one that created it."""
    index: Positive
    """The log index of the key's last change.

    A key's version restarts if the key is deleted and created again, but its index never repeats.
    """
    applied_index: Positive
    """The log index of the last entry that had been applied when the key was read."""
    staleness: Staleness | None = None
    """Always None. The field is part of the answer that one node sends to another."""


class Missing(Record, frozen=True, tag=1):
    """The result of reading a key that does not exist.

    It is falsy, and its `value`, `version` and `index` are None.
    """

    applied_index: Index
    """The log index of the last entry that had been applied when the key was read."""
    staleness: Staleness | None = None
    """Always None. The field is part of the answer that one node sends to another."""

    value: ClassVar[None] = None
    version: ClassVar[None] = None
    index: ClassVar[None] = None

    def __bool__(self) -> Literal[False]:
        return False


class Hashed(Record, frozen=True, tag=2):
    """The answer to a `StateHash` query."""

    hash: Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]
    """The SHA-256 hash of the state, as defined in `codec.digest`."""
    hash_index: Index
    """The log index of the state that was hashed."""


class Listed(Record, frozen=True):
    """One key in a `Page`."""

    key: Key
    version: Positive
    index: Positive
    """The log index of the key's last change."""
    value: Value | None
    """The key's value, or None if values were not requested."""


class Page(Record, frozen=True, tag=3):
    """A page of keys, sorted by their UTF-8 bytes and all read at the same log index.

    A page with fewer keys than requested is not necessarily the last page. Two size limits can end
    a page early: one on the page itself, and one on the rows that are read to build it. A page is
    empty only if no keys remain.
    """

    keys: tuple[Listed, ...]
    next: Key | None
    """The value to pass as `after` to get the next page, or None if this is the last page."""
    applied_index: Index
    """The log index of the last entry that had been applied when the page was read."""
    staleness: Staleness | None = None
    """Always None. The field is part of the answer that one node sends to another."""


class Renewed(Record, frozen=True, tag=4):
    """The number of seconds until a lease expires, or None if it has expired or does not exist."""

    seconds: float | None


class Selected(Record, frozen=True, tag=7):
    """The keys in a range, sorted by their UTF-8 bytes and all read at the same log index."""

    keys: tuple[KeyValue, ...]
    count: int
    """The total number of keys in the range, including those left out because of the limit."""
    applied_index: Index
    """The log index of the last entry that had been applied when the range was read."""


class LeaseHeld(Record, frozen=True, tag=8):
    """The answer to a `LeaseKeys` query: a lease's TTL and the keys attached to it."""

    seconds: int
    """The lease's full TTL in seconds, or 0 if the lease has been revoked or does not exist."""
    keys: tuple[Key, ...]


class LeaseFound(Record, frozen=True, tag=9):
    """The answer to a `LeaseOutside` query: the first matching lease, or 0 if none matches."""

    lease: int


Answer: TypeAlias = (
    Found | Missing | Hashed | Page | Renewed | Selected | LeaseHeld | LeaseFound | Refused
)

_QUERIES: Format[Query] = Format("query", Query)
_ANSWERS: Format[Answer] = Format("answer", Answer)


def encode_query(query: Query) -> bytes:
    """Validate and encode *query*.

    Raise InvalidKey if a key, prefix or range bound is invalid, and ValueError if the page size is
    out of range.
    """
    match query:
        case Get():
            check_key(query.key)
        case Scan(prefix, after, limit):
            for part in filter(None, (prefix, after)):
                check_key(part)
            if not 1 <= limit <= PAGE_KEYS_MAX:
                raise ValueError(f"the limit is {limit}; 1 to {PAGE_KEYS_MAX} keys are expected")
        case Select(first, end):
            if max(len(first), len(end)) > BOUND_BYTES_MAX:
                raise InvalidKey(
                    f"the start or end of the range is longer than {BOUND_BYTES_MAX} bytes"
                )
        case StateHash() | Renew() | TimeLeft() | LeaseKeys() | LeaseOutside():
            pass
    return encode(query)


def decode_query(data: bytes) -> Query:
    """Decode and validate a query. Raise FrameInvalid if *data* is not a valid query."""
    query = _QUERIES.decode(data)
    match query:
        case Get():
            _require_key(query.key)
        case Scan(prefix, after):
            for part in filter(None, (prefix, after)):
                _require_key(part)
        case StateHash() | Renew() | TimeLeft() | Select() | LeaseKeys() | LeaseOutside():
            pass
    return query


def _require_key(key: str) -> None:
    fault = key_fault(key)
    if fault is not None:
        raise FrameInvalid(f"a query's key is not valid: {fault}")


encode_answer: Callable[[Answer], bytes] = encode


decode_answer = _ANSWERS.decode
"""Decode the answer to a query. Raise FrameInvalid if the bytes are not a valid answer."""
