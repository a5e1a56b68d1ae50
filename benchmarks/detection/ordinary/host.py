"""What a node gets from its machine."""

from asyncio import StreamReader, StreamWriter
from collections.abc import Awaitable, Callable, Mapping
from typing import Literal, NamedTuple

from benchmarks.detection.service.journal import Journal

Bug = Literal[
    "ack-on-delivery",
    "async-fallback",
    "clock-goes-back",
    "commit-error-as-abort",
    "deferred-fsync",
    "eof-stops-worker",
    "error-cached",
    "expired-waiter-served",
    "fails-over-once",
    "fill-race",
    "insert-keeps-miss",
    "insert-not-synced",
    "invalidation-missed",
    "lagging-backup-promoted",
    "last-time-not-stored",
    "lock-never-expires",
    "period-reopened",
    "poll-without-timeout",
    "pool-partly-reconnects",
    "pooled-after-timeout",
    "prefetched-jobs-dropped",
    "receipt-reused",
    "reclaim-needs-traffic",
    "reconnect-in-transaction",
    "reconnect-keeps-cache",
    "rejoin-by-offset",
    "restart-ignores-snapshot",
    "retries-exhausted",
    "retry-skips-step",
    "retry-without-key",
    "sequence-reset",
    "start-not-retried",
    "swap-assumed-won",
    "timeout-leaks-slot",
    "unlocked-balance",
    "write-after-lease",
]


class Host(NamedTuple):
    """The surroundings of one process. *peers* maps the other nodes' names to their roles.

    *incarnation* is different at every start of every node.
    """

    name: str
    peers: Mapping[str, str]
    bug: Bug | None
    incarnation: str
    journal: Journal
    connect: Callable[[str], Awaitable[tuple[StreamReader, StreamWriter]]]
    time_of_day: Callable[[], float]
    log: Callable[[str], None]
