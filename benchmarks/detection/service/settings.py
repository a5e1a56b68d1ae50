"""The settings of a node, and the types that the modules of the service share."""

from typing import Any, Literal, NamedTuple

Bug = Literal[
    "ack-before-replication",
    "buffered-log",
    "cas-outside-log",
    "commit-old-term",
    "commit-past-verified",
    "deposed-leader-reads",
    "follower-acks-early",
    "follower-reads",
    "forward-retried",
    "leaderless-reads",
    "lease-ignores-pause",
    "lease-on-wall-clock",
    "minority-commit",
    "minority-election",
    "new-leader-reads",
    "no-fsync",
    "no-truncation",
    "read-only-leader",
    "rename-without-sync",
    "reply-by-index",
    "restart-drops-entry",
    "restart-fails",
    "snapshot-ahead",
    "snapshot-not-loaded",
    "stale-term-accepted",
    "term-not-stored",
    "torn-record",
    "unknown-as-refused",
    "vote-without-log-check",
]

Command = list[str]
"""`["read", key]`, `["write" or "append", key, value]` or `["cas", key, old, new]`.

An empty command is a no-op.
"""

Entry = tuple[int, Command]
"""A term and a command."""

Record = list[Any]
"""`["vote", term, vote]`, `["entry", index, term, command]` or `["snapshot", index, term, data]`.

An entry replaces all entries from its index on. A snapshot replaces all earlier records.
"""

Message = dict[str, Any]
"""A message between nodes. Its `type` determines the other fields."""

Response = tuple[Literal["ok", "refused", "unknown"], object]
"""An outcome, and the result or the reason. A refused request never takes effect."""

TICK = 0.05
"""The seconds between two checks of a node's timers."""


class Timers(NamedTuple):
    """The heartbeat interval and the range of the election timeout, in seconds."""

    heartbeat: float
    election: float
    election_max: float


QUICK = Timers(0.1, 0.5, 1.0)
SLOW = Timers(0.5, 10.0, 11.5)


class Settings(NamedTuple):
    """What a node is started with. Without *forward*, a follower refuses requests."""

    name: str
    peers: tuple[str, ...]
    bug: Bug | None = None
    timers: Timers = QUICK
    forward: bool = True
    snapshot_entries: int = 500

    @property
    def quorum(self) -> int:
        """The size of a majority."""
        return (len(self.peers) + 1) // 2 + 1
