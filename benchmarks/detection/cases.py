"""The rows of the benchmark: each bug, with its service and the options that it runs under."""

from typing import Literal, NamedTuple

from benchmarks.detection.ordinary import host
from benchmarks.detection.service.settings import Bug


class Case(NamedTuple):
    """One configuration of a service. It gets the default faults, unless it *needs* another."""

    bug: Bug | host.Bug | None
    summary: str
    slow_failover: bool = False
    availability_only: bool = False
    needs: Literal["power-loss", "clock-jump"] | None = None
    strict: bool = False
    service: str = "raft"
    thorough: bool = False

    def thoroughly(self) -> "Case":
        """Return this case for `--thorough`, which is told nothing about the bug."""
        return self._replace(thorough=True, needs=None, availability_only=False)

    @property
    def target(self) -> str:
        """The value of `--target`."""
        if self.service == "raft":
            return "benchmarks.detection.target:Service"
        return f"benchmarks.detection.ordinary_targets:{self.service.title()}"

    @property
    def name(self) -> str:
        """The name in the table and in `--only`."""
        variant = self.needs if self.service == "raft" else self.service
        name = self.bug or "correct" + (f"-{variant}" if variant else "")
        return name + "-strict" * self.strict + "-slow" * self.slow_failover

    @property
    def arguments(self) -> list[str]:
        """The arguments of `jepsen-lite run`, other than the target and the seed."""
        return [
            *(("--option", f"bug={self.bug}") if self.bug else ()),
            *(("--option", "slow_failover=true") if self.slow_failover else ()),
            *(("--faults", self.needs) if self.needs else ()),
            *(("--crash-model", "strict") if self.strict else ()),
            *(("--thorough",) if self.thorough else ()),
        ]


CORRECT = Case(None, "The service has no bug.")
CORRECT_SLOW = CORRECT._replace(slow_failover=True)
CONTROLS = (
    CORRECT._replace(needs="power-loss"),
    CORRECT._replace(needs="power-loss", strict=True),
    CORRECT._replace(needs="clock-jump"),
)
"""The correct service under the faults that some bugs need."""

_EARLY_ACK = Case("ack-before-replication", "The leader acknowledges a write that only it has.")
_DEPOSED = Case("deposed-leader-reads", "The leader reads without confirming that it still leads.")

_ORDINARY: dict[str, dict[host.Bug, str]] = {
    "ledger": {
        "unlocked-balance": "A transfer reads the balances without locking them.",
        "reconnect-in-transaction": "After an error, a transaction continues on a new connection.",
        "commit-error-as-abort": "A commit without a response is reported as rolled back.",
        "retry-without-key": "An increment is retried without an idempotency key.",
        "restart-ignores-snapshot": "A restart loads the journal, but not the snapshot.",
    },
    "cache": {
        "invalidation-missed": "A server that missed an invalidation keeps its cache.",
        "fill-race": "A read that an invalidation overtook is cached.",
        "insert-keeps-miss": "An insert does not invalidate a cached miss.",
        "error-cached": "A failed read is cached as a miss.",
        "pooled-after-timeout": "A connection returns to the pool after a timeout.",
    },
    "jobs": {
        "deferred-fsync": "The broker syncs its journal every two minutes.",
        "ack-on-delivery": "A gateway acknowledges a job before the worker has it.",
        "sequence-reset": "A restarted gateway's jobs are dropped as duplicates.",
        "receipt-reused": "A restarted broker issues the same receipts again.",
    },
    "pair": {
        "async-fallback": "An isolated primary continues without its backup.",
        "lagging-backup-promoted": "The monitor promotes a backup that is out of sync.",
        "rejoin-by-offset": "A former primary keeps entries that were never replicated.",
        "fails-over-once": "The record of one failover blocks all later ones.",
    },
    "ids": {
        "clock-goes-back": "The timestamp in an ID follows the clock backwards.",
        "last-time-not-stored": "A restart forgets the latest timestamp.",
    },
    "shop": {
        "write-after-lease": "The store accepts a write from a former holder of the lock.",
        "retry-skips-step": "A retry finds the order's row, and skips its index entry.",
        "insert-not-synced": "The store syncs updates, but not inserts.",
        "swap-assumed-won": "After an error, a server takes another's equal update for its own.",
        "period-reopened": "The numbering starts over whenever the second differs.",
    },
    "feed": {
        "reconnect-keeps-cache": "A listener that reconnects keeps its cache.",
    },
    "workers": {
        "poll-without-timeout": "A worker waits for the broker without a timeout.",
        "retries-exhausted": "A worker stops reconnecting after 20 s, but does not exit.",
        "start-not-retried": "A worker whose first request fails never tries again.",
        "reclaim-needs-traffic": "An overdue job is queued again only when another is taken.",
        "eof-stops-worker": "An idle worker takes a closed connection for a shutdown.",
        "prefetched-jobs-dropped": "Only the first job of a dead worker is delivered again.",
    },
    "profiles": {
        "pool-partly-reconnects": "Two of a pool's eight connections never reconnect.",
        "expired-waiter-served": "A pool hands a connection to a waiter that has timed out.",
        "timeout-leaks-slot": "A query that times out never returns its slot to the pool.",
        "lock-never-expires": "A row stays locked if its commit never arrives.",
    },
}

RAFT_CASES = (
    _EARLY_ACK,
    Case("buffered-log", "Entries wait up to 100 ms in a buffer, but count as written."),
    Case("follower-acks-early", "Followers acknowledge entries up to 100 ms before writing them."),
    Case("follower-reads", "Followers read from their own state."),
    Case("leaderless-reads", "A node that knows no leader reads from its own state."),
    _DEPOSED,
    Case("lease-ignores-pause", "The leader's lease counts timer ticks, which stop in a pause."),
    Case("new-leader-reads", "A new leader reads before it has committed an entry."),
    Case("vote-without-log-check", "A node votes for a candidate whose log is out of date."),
    Case("term-not-stored", "A restart resets the term and the vote."),
    Case("minority-election", "A candidate counts its own vote twice."),
    Case("stale-term-accepted", "A follower accepts entries from the leader of an earlier term."),
    Case("no-truncation", "A follower keeps entries that conflict with the leader's."),
    Case("commit-past-verified", "A follower commits entries that it has not compared."),
    Case("commit-old-term", "The leader commits entries of earlier terms by counting replicas."),
    Case("forward-retried", "A follower sends unanswered requests again to the next leader."),
    Case("unknown-as-refused", "A leader that steps down reports its pending writes as failed."),
    Case("reply-by-index", "A former leader responds with the result of another entry."),
    Case("cas-outside-log", "The leader compares first, and then logs a plain write."),
    Case("snapshot-ahead", "A snapshot claims to include entries that were not yet applied."),
    Case("snapshot-not-loaded", "A follower stores the leader's snapshot, but keeps its old keys."),
    Case("restart-drops-entry", "A restart loses the last entry of the log."),
    Case("restart-fails", "A node cannot restart from a truncated log.", availability_only=True),
    Case(
        "read-only-leader",
        "A node that once lost its quorum refuses writes whenever it leads.",
        availability_only=True,
    ),
    _EARLY_ACK._replace(slow_failover=True),
    _DEPOSED._replace(slow_failover=True),
    Case("minority-commit", "The quorum for a commit is rounded down.", slow_failover=True),
    Case("no-fsync", "The log is written without fsync.", needs="power-loss"),
    Case(
        "rename-without-sync", "A snapshot is renamed into place without fsync.", needs="power-loss"
    ),
    Case(
        "torn-record", "A restart assumes that the log's last record is whole.", needs="power-loss"
    ),
    Case("lease-on-wall-clock", "The leader's lease uses the time of day.", needs="clock-jump"),
)

_STUCK_JOBS = ("reclaim-needs-traffic", "prefetched-jobs-dropped")
"""The queue still lists their jobs, so only a thorough run can call them a finding."""

CASES = (
    *(
        Case(bug, summary, service=service, availability_only=bug in _STUCK_JOBS)
        for service, bugs in _ORDINARY.items()
        for bug, summary in bugs.items()
    ),
    *RAFT_CASES,
)
