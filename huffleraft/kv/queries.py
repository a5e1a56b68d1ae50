"""What may be asked without a log entry, and the answers.

A query is served by one node from its state as it stands; that this state is recent enough is
the protocol's business (reads), and has been settled before a query comes here.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, ClassVar, Final, Literal, TypeAlias

import msgspec

from huffleraft.codec.keys import CLIENTS_END, key_text
from huffleraft.consistency import Staleness
from huffleraft.errors import FrameInvalid, InvalidKey
from huffleraft.kv.changes import KeyValue
from huffleraft.kv.limits import BOUND_BYTES_MAX, Key, Value, check_key, key_fault
from huffleraft.kv.transactions import Lease
from huffleraft.machine.format import Format, Index, Positive, Record, encode
from huffleraft.machine.ranges import Range
from huffleraft.machine.results import Refused

PAGE_KEYS: Final = 100
"""Keys of one page where nobody says how many."""

PAGE_KEYS_MAX: Final = 1_000
"""The most keys of one page."""

PAGE_BYTES_MAX: Final = 1 << 20
"""Bytes of one page's keys and values; a page of one key may have more."""

PAGE_READ_BYTES_MAX: Final = 8 << 20
"""Bytes of the rows read for a page: those whose values nobody asked for count too, since
verifying a row means to read it whole."""

SELECTED_BYTES_MAX: Final = 16 << 20
"""Bytes of the keys and values of a range that is read whole."""


Bound: TypeAlias = Annotated[bytes, msgspec.Meta(max_length=BOUND_BYTES_MAX)]
"""Where a range begins or ends."""


class Get(Record, frozen=True, tag=0):
    """The value of *key*."""

    key: Key


class StateHash(Record, frozen=True, tag=1):
    """A hash over the whole state and the index it stands for: equal on all nodes."""


class Scan(Record, frozen=True, tag=2):
    """A page of the keys that begin with *prefix*, in order, from behind *after* on.

    Either may be empty, and *after* need not be a key.
    """

    prefix: str
    after: str
    limit: Annotated[int, msgspec.Meta(ge=1, le=PAGE_KEYS_MAX)]
    values: bool
    """Whether the values are wanted too."""


class Renew(Record, frozen=True, tag=3):
    """Give *lease* its full term again.  Only the leader is asked, once a quorum confirms it."""

    lease: Lease


class TimeLeft(Record, frozen=True, tag=4):
    """How long *lease* still runs.  Likewise."""

    lease: Lease


class Select(Record, frozen=True, tag=5):
    """A range of keys as a whole: all from *first* on and below *end*; without one, to the last."""

    first: Bound
    end: Bound
    limit: Annotated[int, msgspec.Meta(ge=0)]
    """How many of them to tell; 0 is all."""
    values: bool
    """Whether the values are wanted too."""

    @property
    def keys(self) -> Range:
        """The range."""
        return Range.between(self.first, self.end)

    @property
    def only(self) -> str | None:
        """The one key that it may hold; None if it may hold several."""
        is_one = self.end == self.first + b"\0" and self.first < CLIENTS_END
        return key_text(self.first) if is_one else None


class LeaseKeys(Record, frozen=True, tag=6):
    """The term and the keys of *lease*."""

    lease: Lease


class LeaseOutside(Record, frozen=True, tag=7):
    """Which of *leases* has a key or a lock that does not start with *prefix*."""

    leases: tuple[int, ...]
    prefix: str


Query: TypeAlias = Get | StateHash | Scan | Renew | TimeLeft | Select | LeaseKeys | LeaseOutside


class Found(Record, frozen=True, tag=0):
    """The key is there."""

    value: Value
    version: Positive
    """Changes since the key was made."""
    index: Positive
    """The log index of its last change; never used twice."""
    applied_index: Positive
    """The log index of the state that was read."""
    staleness: Staleness | None = None
    """Of a stale read alone; the node says it, and the state machine does not know it."""


class Missing(Record, frozen=True, tag=1):
    """The key is not there, so this is false; of what `Found` tells it has None."""

    applied_index: Index
    """The log index of the state that was read."""
    staleness: Staleness | None = None
    """Of a stale read alone; the node says it, and the state machine does not know it."""

    value: ClassVar[None] = None
    version: ClassVar[None] = None
    index: ClassVar[None] = None

    def __bool__(self) -> Literal[False]:
        return False


class Hashed(Record, frozen=True, tag=2):
    """The state's hash."""

    hash: Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]
    """SHA-256, as `codec.digest` defines it."""
    hash_index: Index
    """The log index of the state that was hashed."""


class Listed(Record, frozen=True):
    """One key of a page."""

    key: Key
    version: Positive
    index: Positive
    """The log index of its last change."""
    value: Value | None
    """None where values were not asked for."""


class Page(Record, frozen=True, tag=3):
    """Keys in the order of their UTF-8, all from the state at one index.

    It may hold fewer than were asked for although *next* is set: a page ends where its bytes, or
    those of the rows read for it, reach their limit.  It is empty only if no key remains.
    """

    keys: tuple[Listed, ...]
    next: Key | None
    """What to give as `after` for the next page; None where no key follows."""
    applied_index: Index
    """The log index of the state that was read."""
    staleness: Staleness | None = None
    """Of a stale read alone; the node says it, and the state machine does not know it."""


class Renewed(Record, frozen=True, tag=4):
    """So many seconds the lease still has; None where it is over."""

    seconds: float | None


class Selected(Record, frozen=True, tag=7):
    """The keys of a range in the order of their UTF-8, all from the state at one index."""

    keys: tuple[KeyValue, ...]
    count: int
    """How many there are, those beyond the limit included."""
    applied_index: Index
    """The log index of the state that was read."""


class LeaseHeld(Record, frozen=True, tag=8):
    """What there is of a lease."""

    seconds: int
    """Its term; 0 where it is over."""
    keys: tuple[Key, ...]


class LeaseFound(Record, frozen=True, tag=9):
    """The first lease that matches, or 0."""

    lease: int


Answer: TypeAlias = (
    Found | Missing | Hashed | Page | Renewed | Selected | LeaseHeld | LeaseFound | Refused
)

_QUERIES: Format[Query] = Format("query", Query)
_ANSWERS: Format[Answer] = Format("answer", Answer)


def encode_query(query: Query) -> bytes:
    """*query* as bytes.

    Raises InvalidKey for a key that can never be one, and ValueError for a limit out of bounds.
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
                raise InvalidKey(f"a range ends with more than {BOUND_BYTES_MAX} bytes")
        case StateHash() | Renew() | TimeLeft() | LeaseKeys() | LeaseOutside():
            pass
    return encode(query)


def decode_query(data: bytes) -> Query:
    """The query in *data*; raises FrameInvalid with one sentence if there is none."""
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
"""Raises FrameInvalid with one sentence where the bytes are no answer."""
