"""The basic types: ids, terms, indexes, timers and limits.

These are plain values with almost no behaviour. The module also defines `replace`, which copies a
value with some fields changed. The rest of the core builds on this module, which imports no other
core module.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, fields
from enum import Enum
from functools import cache
from typing import TYPE_CHECKING, Any, TypeAlias

NodeId: TypeAlias = str
"""Identifies one node for the lifetime of its disk, and is never reused (obligation O6).

Ids are sorted as strings, by code point, so "n10" comes before "n2".
"""

Term: TypeAlias = int
"""Raft's logical clock, with at most one leader per term.  §3.3

It starts at 0.  The initial members of a cluster start in term 1.
"""

LogIndex: TypeAlias = int
"""A position in the log.  The first entry has index 1, and 0 means "before the first".  §3.5"""

WriteNumber: TypeAlias = int
"""The number of a disk write, counted from 1 each time the server starts.

If a write is durable, so are all earlier ones.
"""

Ref: TypeAlias = int
"""The embedder's id for one outstanding request (O6). It is never sent to other nodes."""


@dataclass(frozen=True, slots=True, order=True)
class EntryId:
    """The term and index of an entry, ordered the way Raft compares logs.

    The order of the fields implements the rule of §3.6.1: the later term wins, and if the terms are
    equal, the longer log wins.  By Log Matching, an id identifies one entry and all entries before
    it.
    """

    term: Term
    index: LogIndex


ORIGIN = EntryId(0, 0)
"""The id that precedes the first entry in every log."""


class Timer(Enum):
    """A server's timers.  The embedder chooses and randomises their durations (O4, O5)."""

    ELECTION = "election"
    """Starts a campaign after a randomised time without contact from a leader.  §3.4"""
    HEARTBEAT = "heartbeat"
    """Makes the leader contact its peers, even if it has no entries to send.  §3.4"""
    CHECK_QUORUM = "check-quorum"
    """Makes the leader check that a quorum, and its own disk, are still responding.  §6.2"""
    STICKINESS = "stickiness"
    """Leader stickiness: while this timer runs, the server ignores vote requests. §4.2.3

    The timer restarts whenever the server hears from a leader.
    """
    TRANSFER = "transfer"
    """Limits how long a leader waits for the target of a leadership transfer.  §3.10"""
    LEASE = "lease"
    """Measures the leader's lease, during which no other leader can be elected. §6.4.1"""


@dataclass(frozen=True, slots=True)
class Vote:
    """The election state that must survive a crash.  Figure 3.1, persistent state; §3.8"""

    current_term: Term = 0
    voted_for: NodeId | None = None


_MAY_BE_ZERO = ("trailing_entries", "trailing_bytes", "promotion_lag", "lease", "retained_bytes")
_AT_LEAST = (
    ("catch_up_entries", "entries_per_append"),
    ("catch_up_bytes", "bytes_per_append"),
)
_UNLIMITED = (1 << 63) - 1


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """Limits on batching, buffering and lag.

    Byte limits count the bytes of commands, and those for one request also count configurations
    that have identities. A leader sends less than these limits allow if a peer's link is slow.

    Any number may be given, such as ``1e6``. It is rounded down to an `int`. Infinity, and anything
    else above ``2**63 - 1``, becomes that value.
    """

    entries_per_append: int = 1024
    """Maximum number of entries in one AppendEntries request."""
    bytes_per_append: int = 1 << 20
    """Maximum bytes in one AppendEntries request.  An entry larger than this is sent alone."""
    appends_in_flight: int = 8
    """Maximum unacknowledged AppendEntries requests per peer, not counting heartbeats."""
    bytes_in_flight: int = 16 << 20
    """Once the requests in flight to a peer hold this many bytes, the next request waits."""
    catch_up_entries: int = 8192
    """Maximum entries in one AppendEntries request to a peer that lacks committed entries."""
    catch_up_bytes: int = 4 << 20
    """Maximum bytes in one AppendEntries request to a peer that lacks committed entries.

    An entry larger than this is sent alone.
    """
    uncommitted_bytes: int = 16 << 20
    """Maximum bytes appended but not yet committed.  Requests beyond this are rejected."""
    command_bytes: int = (2 << 20) + (16 << 10)
    """Maximum size of one command. The default has room for a key and two values of 1 MiB."""
    trailing_entries: int = 1000
    """How many entries to keep in the log even though a snapshot covers them. May be 0.

    With these entries, a peer that lags slightly can catch up without a snapshot.
    """
    trailing_bytes: int = 64 << 20
    """Maximum total size of the `trailing_entries`. Fewer are kept if they are large. May be 0."""
    promotion_lag: int = 1000
    """A learner can be promoted only if it lacks at most this many committed entries. May be 0."""
    lease: bool = False
    """Whether leaders use leases.  This is safe only if the clocks satisfy O5 (W16)."""
    retained_bytes: int = 256 << 20
    """Maximum size of the entries that a leader keeps for a peer that was sent a snapshot.

    The peer needs the entries that are appended while it catches up. They are kept in addition to
    the `trailing_entries`, and each counts as 128 bytes more than its command. May be 0.
    """

    def __post_init__(self) -> None:
        if self.command_bytes is True:
            msg = "limit command_bytes is True; it must be a number of bytes"
            raise ValueError(msg)
        for name in self.__slots__:
            value, minimum = getattr(self, name), 0 if name in _MAY_BE_ZERO else 1
            if not value >= minimum:  # unlike `<`, this also refuses NaN
                msg = f"limit {name} is {value}; it must be at least {minimum}"
                raise ValueError(msg)
            if name != "lease":
                object.__setattr__(self, name, int(min(value, _UNLIMITED)))
        for larger, smaller in _AT_LEAST:
            if getattr(self, larger) < getattr(self, smaller):
                msg = (
                    f"limit {larger} is {getattr(self, larger)}; it must be at least {smaller} "
                    f"({getattr(self, smaller)}), since catching up uses larger batches"
                )
                raise ValueError(msg)
        if self.uncommitted_bytes < self.command_bytes:
            msg = (
                f"limit uncommitted_bytes is {self.uncommitted_bytes}; it must be at least "
                f"command_bytes ({self.command_bytes}), or the largest command never fits"
            )
            raise ValueError(msg)


# Copying a value with changes.

if TYPE_CHECKING:
    from dataclasses import replace as replace  # noqa: PLC0414 - to be imported from here
else:

    def replace(value: object, /, **changes: object) -> object:
        """Copy *value*, a frozen dataclass with slots, with the fields in *changes* replaced.

        `dataclasses.replace` looks up the fields on every call and sets each one through a function
        call, which would take a third of the time of a step.  This version fills in a mutable copy
        and freezes it afterwards.
        """
        frozen = type(value)
        new = _make_mutable_copier(frozen)(value)
        for name, changed in changes.items():
            setattr(new, name, changed)
        new.__class__ = frozen
        return new


@cache
def _make_mutable_copier(frozen: Any) -> Callable[[object], Any]:
    """Return a function that makes a mutable copy of an instance of the given frozen class."""
    plain = {name: getattr(object, name) for name in ("__init__", "__setattr__", "__delattr__")}
    scope = {"Thawed": type(frozen.__name__, (frozen,), {"__slots__": (), **plain})}
    copied = "".join(f"new.{field.name} = old.{field.name}; " for field in fields(frozen))
    exec(f"def copy(old): new = Thawed(); {copied}return new", scope)  # noqa: S102 - as dataclasses do
    return scope["copy"]
