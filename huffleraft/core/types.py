"""The words that everything else is said in: ids, terms, indexes, entries, limits.

These are plain values without behaviour worth a name, and `replace`, which makes one value
from another.  They rest on nothing, and every other file of the core rests on them.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, fields
from enum import Enum
from functools import cache
from typing import TYPE_CHECKING, Any, TypeAlias

NodeId: TypeAlias = str
"""Names one node for as long as its disk lives; never given again (obligation O6)."""

Term: TypeAlias = int
"""Raft's logical clock: at most one leader in each.  Starts at 0; founders begin in 1.  §3.3"""

LogIndex: TypeAlias = int
"""A position in the log; the first entry is 1, and 0 stands before it.  §3.5"""

WriteNumber: TypeAlias = int
"""Counts this boot's writes from 1; write k durable implies every earlier one durable."""

Ref: TypeAlias = int
"""The embedder's name for one outstanding request; it never leaves the node (O6)."""


@dataclass(frozen=True, slots=True, order=True)
class EntryId:
    """Where an entry stands and which term made it; ordered as logs are compared.

    The field order *is* the rule of §3.6.1: the later term wins, and of equal terms the
    longer log.  Under Log Matching an id names one command and all that precedes it.
    """

    term: Term
    index: LogIndex


ORIGIN = EntryId(0, 0)
"""The id before the first entry, which all logs share."""


class Timer(Enum):
    """What may fall due.  Durations and dice belong to the embedder (obligations O4, O5)."""

    ELECTION = "election"
    """No leader was heard for a randomised while: campaign.  §3.4"""
    HEARTBEAT = "heartbeat"
    """The leader speaks, even with nothing to say.  §3.4"""
    CHECK_QUORUM = "check-quorum"
    """The leader asks itself whether a quorum, and its own disk, still answers.  §6.2"""
    STICKINESS = "stickiness"
    """For so long after hearing a leader a server helps nobody depose it.  §4.2.3"""
    TRANSFER = "transfer"
    """For so long a leader waits for the node it transfers leadership to.  §3.10"""
    LEASE = "lease"
    """For so long after it began a round a leader is sure that no other is elected.  §6.4.1"""


@dataclass(frozen=True, slots=True)
class Vote:
    """What must never be forgotten about elections.  Figure 3.1, persistent state; §3.8"""

    current_term: Term = 0
    voted_for: NodeId | None = None


_MAY_BE_NONE = ("trailing_entries", "trailing_bytes", "promotion_lag", "lease")
_AT_LEAST = (
    ("catch_up_entries", "entries_per_append"),
    ("catch_up_bytes", "bytes_per_append"),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """How much of anything may be under way.  Counts, and bytes of commands."""

    entries_per_append: int = 1024
    """Entries in one AppendEntries request, at most."""
    bytes_per_append: int = 1 << 20
    """Bytes of commands in one AppendEntries request; a single larger entry goes alone."""
    appends_in_flight: int = 8
    """Unanswered AppendEntries requests with entries, for each replicating peer."""
    bytes_in_flight: int = 16 << 20
    """Bytes of commands in them; as soon as there are as many, the next request waits."""
    catch_up_entries: int = 8192
    """Entries in one AppendEntries request to a peer that lacks what is committed, at most."""
    catch_up_bytes: int = 4 << 20
    """Bytes of commands in such a request; a single larger entry goes alone."""
    uncommitted_bytes: int = 16 << 20
    """Bytes of commands appended here and not yet committed; beyond it requests are refused."""
    command_bytes: int = (2 << 20) + (16 << 10)
    """Bytes of one command; a larger one is refused.  Two values of 1 MiB fit, with their key."""
    trailing_entries: int = 1000
    """Entries kept behind a snapshot, for peers that are a little late; may be 0."""
    trailing_bytes: int = 64 << 20
    """Bytes of commands in them; of larger ones fewer are kept.  May be 0."""
    promotion_lag: int = 1000
    """Entries that a learner may be behind the commit index and still become a voter; may be 0."""
    lease: bool = False
    """Whether leaders keep leases.  Only where clocks hold what O5 asks of them (W16)."""

    def __post_init__(self) -> None:
        for name in self.__slots__:
            value, least = getattr(self, name), 0 if name in _MAY_BE_NONE else 1
            if value < least:
                msg = f"limit {name} is {value}; it must be at least {least}"
                raise ValueError(msg)
        for most, least_name in _AT_LEAST:
            if getattr(self, most) < getattr(self, least_name):
                msg = (
                    f"limit {most} is {getattr(self, most)}; it must be at least {least_name} "
                    f"({getattr(self, least_name)}): who is behind is sent more, not less"
                )
                raise ValueError(msg)
        if self.uncommitted_bytes < self.command_bytes:
            msg = (
                f"limit uncommitted_bytes is {self.uncommitted_bytes}; it must be at least "
                f"command_bytes ({self.command_bytes}), or the largest command never fits"
            )
            raise ValueError(msg)


# Making one value from another.

if TYPE_CHECKING:
    from dataclasses import replace as replace  # noqa: PLC0414 - to be imported from here
else:

    def replace(value: object, /, **changes: object) -> object:
        """A value like *value*, of a frozen class with slots, but for *changes*, by field.

        `dataclasses.replace` asks at every call what the fields are and sets each by a call; it
        would be a third of a step.  Here the copy is frozen only once it is complete.
        """
        frozen = type(value)
        new = _thawing(frozen)(value)
        for name, changed in changes.items():
            setattr(new, name, changed)
        new.__class__ = frozen
        return new


@cache
def _thawing(frozen: Any) -> Callable[[object], Any]:
    """What copies a value of the class *frozen* into one whose fields can be set."""
    plain = {name: getattr(object, name) for name in ("__init__", "__setattr__", "__delattr__")}
    scope = {"Thawed": type(frozen.__name__, (frozen,), {"__slots__": (), **plain})}
    copied = "".join(f"new.{field.name} = old.{field.name}; " for field in fields(frozen))
    exec(f"def copy(old): new = Thawed(); {copied}return new", scope)  # noqa: S102 - as dataclasses do
    return scope["copy"]
