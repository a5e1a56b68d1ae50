"""What a client is told of its request."""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft.errors.base import Fact


@dataclass(eq=False)
class NotLeader(Fact):
    """This node does not lead; *leader_id* does, at *address*, as far as it knows."""

    code = "not-leader"
    leader_id: str | None = None
    address: str | None = None

    def __str__(self) -> str:
        if self.leader_id is None:
            return "this node does not lead and knows no leader; ask another node, or again later"
        where = f" at {self.address}" if self.address is not None else ""
        return f"this node does not lead; {self.leader_id}{where} does: send the request there"


@dataclass(eq=False)
class NoLeader(Fact):
    """The cluster has no leader that this node knows of: an election is due or under way."""

    code = "no-leader"
    retry_after_ms: int

    def __str__(self) -> str:
        return (
            "no leader is known, so nothing can be decided now; "
            f"try again in {self.retry_after_ms} ms"
        )


@dataclass(eq=False)
class Overloaded(Fact):
    """Too much waits to be committed; the request was not taken in."""

    code = "overloaded"
    retry_after_ms: int

    def __str__(self) -> str:
        return (
            "too many requests wait to be committed and this one was not taken in; "
            f"try again in {self.retry_after_ms} ms"
        )


@dataclass(eq=False)
class OutcomeUnknown(Fact):
    """The write may or may not take effect, now or later (the paper's Figure 8)."""

    code = "outcome-unknown"
    definite = False
    why: str

    def __str__(self) -> str:
        return (
            f"the write may or may not take effect: {self.why}; read before writing again, "
            "or write under a session"
        )


@dataclass(eq=False)
class MethodRaised(Fact):
    """A replicated method ran, and raised *error*, on every node alike."""

    code = "method-raised"
    definite = False
    method: str
    error: str
    message: str = ""
    """The exception's message. It is not replicated, so a repeated answer lacks it."""

    def __str__(self) -> str:
        raised = f"{self.method} ran and raised {self.error}"
        return f"{raised}: {self.message}" if self.message else raised


@dataclass(eq=False)
class LeaseDisabled(Fact):
    """A read under a lease, asked of a node that keeps none."""

    code = "lease-disabled"

    def __str__(self) -> str:
        return (
            "this node keeps no leases; set lease_reads on every node (`huffleraft serve "
            "--lease-reads`), or ask for linearizable"
        )


@dataclass(eq=False)
class ReadTimedOut(Fact):
    """The read found no leader confirmed in time.  It changed nothing."""

    code = "read-timed-out"
    seconds: float | None = None

    def __str__(self) -> str:
        limit = f" within {self.seconds:g} s" if self.seconds is not None else " in time"
        return f"no leader could be confirmed{limit}, so nothing was read; read again"


@dataclass(eq=False)
class TooStale(Fact):
    """A stale read whose answer could be older than it may be.  Seconds."""

    code = "too-stale"
    allowed: float
    staleness: float | None = None
    """None where nobody knows: the node has not caught up with a leader since it started."""

    def __str__(self) -> str:
        known = "of unknown age" if self.staleness is None else f"{self.staleness:.3f} s old"
        return (
            f"this node's answer may be {known}, and {self.allowed:g} s are allowed; ask another "
            "node, or for linearizable"
        )


@dataclass(eq=False)
class IndexMissed(Fact):
    """The state was to be hashed at one index, and has passed it or does not reach it soon."""

    code = "index-missed"
    index: int
    applied: int

    def __str__(self) -> str:
        return (
            f"the state stands at entry {self.applied}, and its hash at entry {self.index} was "
            "asked for; name the entry at which it stands, or one that it is about to reach"
        )


@dataclass(eq=False)
class InvalidKey(Fact):
    """A key that can never be one."""

    code = "invalid-key"
    why: str

    def __str__(self) -> str:
        return f"the key is not valid: {self.why}"


@dataclass(eq=False)
class ValueTooLarge(Fact):
    """A value above the limit.  Bytes."""

    code = "value-too-large"
    size: int
    limit: int

    def __str__(self) -> str:
        return (
            f"the value has {self.size} bytes and {self.limit} are allowed; "
            "store it in parts under several keys"
        )


@dataclass(eq=False)
class BadRequest(Fact):
    """A request that cannot be understood."""

    code = "bad-request"
    why: str

    def __str__(self) -> str:
        return f"the request cannot be understood: {self.why}"


@dataclass(eq=False)
class LevelTooLow(Fact):
    """The request needs what the cluster's members have not agreed to use yet."""

    code = "level-too-low"
    needed: int
    level: int

    def __str__(self) -> str:
        return (
            f"this needs a cluster of level {self.needed}, and this one is at level {self.level}; "
            "run this release on all members, then `huffleraft cluster upgrade`"
        )


@dataclass(eq=False)
class ConditionFailed(Fact):
    """The key's last change is another than the request named, or there is no such key."""

    code = "precondition-failed"
    index: int | None

    def __str__(self) -> str:
        last = f"was last changed at index {self.index}" if self.index is not None else "is missing"
        return f"the key {last}, which is not what the request names; nothing was changed"


@dataclass(eq=False)
class TransactionRefused(Fact):
    """A step of the transaction cannot be done, so nothing of it was; *fault* names why."""

    code = "transaction-refused"
    fault: str
    why: str

    def __str__(self) -> str:
        return f"nothing of the transaction was done: {self.why}"


@dataclass(eq=False)
class Forbidden(Fact):
    """Whoever asks may not do this."""

    code = "forbidden"
    why: str

    def __str__(self) -> str:
        return self.why


@dataclass(eq=False)
class LockLost(Fact):
    """Somebody else has had the lock since, or may have it by now."""

    code = "lock-lost"
    key: str
    number: int

    def __str__(self) -> str:
        return (
            f"the lock {self.key!r} with the number {self.number} is lost: its lease ended, or "
            "its key was deleted or overwritten; another client may hold it now"
        )


@dataclass(eq=False)
class TooManyWatches(Fact):
    """The node serves as many watches as it may."""

    code = "too-many-watches"
    limit: int

    def __str__(self) -> str:
        return f"this node serves {self.limit} watches and takes no more; ask another node"


@dataclass(eq=False)
class HistoryGone(Fact):
    """Changes from index *wanted* on were asked for, and are known from *first* on."""

    code = "history-gone"
    wanted: int
    first: int

    def __str__(self) -> str:
        return (
            f"changes from index {self.wanted} on are wanted, and only those from {self.first} on "
            "are still known; read the keys, and watch from there on"
        )


@dataclass(eq=False)
class SequencePassed(Fact):
    """The session has gone on to a higher number, so this one's answer is no longer kept."""

    code = "sequence-passed"
    definite = False
    session: int
    sequence: int

    def __str__(self) -> str:
        return (
            f"session {self.session} has passed sequence {self.sequence}: whether it took effect "
            "is no longer known; use one higher number for each new write"
        )


@dataclass(eq=False)
class SessionUnknown(Fact):
    """The session ended, as the longest unused one of too many, or never began."""

    code = "session-unknown"
    definite = False
    session: int

    def __str__(self) -> str:
        return (
            f"session {self.session} has ended or never began, and with it what it knew of "
            "earlier writes; register a new one"
        )


@dataclass(eq=False)
class Stopping(Fact):
    """The node is being stopped and takes in nothing new."""

    code = "stopping"

    def __str__(self) -> str:
        return "this node is stopping and takes in nothing new; send the request to another"


@dataclass(eq=False)
class Halted(Fact):
    """The node stopped for good, because it can no longer keep its promises."""

    code = "halted"
    exit_code = 20
    reason: str = "its disk failed"

    def __str__(self) -> str:
        return f"this node has halted: {self.reason}; send the request to another"
