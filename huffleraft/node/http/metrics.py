"""A node's metrics, in the Prometheus text format.

The node keeps plain numbers rather than the Prometheus library's counters, and a collector reads
them only when the metrics are scraped. Each scrape uses its own registry, because one process may
run several nodes. Labels have low cardinality: they never contain a key, a client or an address.
`docs/operate/monitoring.md` lists every metric with the same help text.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator
from itertools import accumulate
from typing import Final

from prometheus_client import CollectorRegistry, Metric, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily
from prometheus_client.registry import Collector

from huffleraft.node.service.results import Facts

CONTENT_TYPE: Final = (b"Content-Type", b"text/plain; version=0.0.4; charset=utf-8")

TIMED: Final = ("get", "set")
"""The operations whose latency is recorded."""

BOUNDS: Final = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0)
"""The upper bounds of the latency buckets, in seconds. The `+Inf` bucket is not listed."""

ROLES: Final = ("follower", "pre-candidate", "candidate", "leader")


class LatencyHistogram:
    """A histogram of latencies. Unlike in Prometheus, its buckets are not cumulative."""

    __slots__ = ("counts", "total")

    def __init__(self) -> None:
        self.counts = [0] * (len(BOUNDS) + 1)
        self.total = 0.0

    def add(self, seconds: float) -> None:
        """Record a request that took *seconds*."""
        self.counts[bisect_left(BOUNDS, seconds)] += 1
        self.total += seconds


class RequestCounts:
    """Counts the HTTP requests that a node has handled.

    This runs for every request, so it is kept cheap: a few additions and a short binary search.
    """

    __slots__ = ("latencies", "requests")

    def __init__(self) -> None:
        self.requests: dict[tuple[str, int], int] = {}
        """The number of requests, by operation and status."""
        self.latencies = {operation: LatencyHistogram() for operation in TIMED}
        """For each operation, the latencies of the requests that ended in 200, 304 or 404."""

    def count(self, operation: str, status: int, seconds: float) -> None:
        """Record a request that got *status* after *seconds*."""
        which = (operation, status)
        self.requests[which] = self.requests.get(which, 0) + 1
        if status in (200, 304, 404) and (latencies := self.latencies.get(operation)) is not None:
            latencies.add(seconds)


def render_metrics(facts: Facts, counts: RequestCounts) -> bytes:
    """Return the metrics page for a node's *facts* and request *counts*."""
    registry = CollectorRegistry(auto_describe=False)
    registry.register(_NodeCollector(facts, counts))
    return generate_latest(registry)


class _NodeCollector(Collector):
    """Presents one node's numbers to the Prometheus library."""

    def __init__(self, facts: Facts, counts: RequestCounts) -> None:
        self._facts = facts
        self._counts = counts

    def collect(self) -> Iterator[Metric]:
        """Yield each metric family once."""
        yield from self._protocol()
        yield from self._state_check()
        yield from self._storage()
        yield from self._requests()

    def _protocol(self) -> Iterator[Metric]:
        facts = self._facts
        info = GaugeMetricFamily(
            "huffleraft_info",
            "Always 1. The labels identify the node.",
            labels=("node", "cluster_id", "version"),
        )
        info.add_metric((facts.node_id, facts.cluster_id, facts.version), 1)
        yield info
        role = GaugeMetricFamily(
            "huffleraft_role",
            "1 for the node's current role, 0 for the other roles.",
            labels=("role",),
        )
        for name in ROLES:
            role.add_metric((name,), name == facts.role)
        yield role
        yield GaugeMetricFamily(
            "huffleraft_boot", "How many times the node has started.", facts.boot
        )
        yield GaugeMetricFamily(
            "huffleraft_certificate_expires_seconds",
            "Unix time when the node's certificate or one of its CAs expires. Absent without TLS.",
            facts.certificate_expires,
        )
        yield CounterMetricFamily(
            "huffleraft_tls_handshakes_failed",
            "Incoming TLS handshakes, from clients or peers, that failed.",
            facts.failed_handshakes,
        )
        yield GaugeMetricFamily("huffleraft_term", "The node's current term.", facts.term)
        yield GaugeMetricFamily(
            "huffleraft_leader_known",
            "1 if the node knows the current leader, otherwise 0.",
            facts.leader_known,
        )
        yield GaugeMetricFamily(
            "huffleraft_commit_index",
            "The highest log index that the node knows to be committed.",
            facts.commit_index,
        )
        yield GaugeMetricFamily(
            "huffleraft_applied_index",
            "The highest log index that the node has applied.",
            facts.applied,
        )
        yield GaugeMetricFamily(
            "huffleraft_apply_lag_entries",
            "Entries that are committed but not yet applied.",
            max(0, facts.commit_index - facts.applied),
        )
        yield GaugeMetricFamily(
            "huffleraft_log_entries", "Entries in the node's log.", facts.log_entries
        )
        yield GaugeMetricFamily(
            "huffleraft_members_unable_to_catch_up",
            "Members that this leader cannot bring up to date. Its status gives the reason.",
            len(facts.cannot_catch_up),
        )
        yield GaugeMetricFamily(
            "huffleraft_refused_peers",
            "Peers that this node refuses for their identity, or that refuse it.",
            len(facts.refused_peers),
        )
        yield CounterMetricFamily(
            "huffleraft_campaigns",
            "Elections in which the node has been a candidate since it started.",
            facts.campaigns,
        )
        yield CounterMetricFamily(
            "huffleraft_leader_changes",
            "New leaders that the node has seen since it started, including itself.",
            facts.leader_changes,
        )
        reads = CounterMetricFamily(
            "huffleraft_reads",
            "Reads served from the node's own state, by requested consistency.",
            labels=("consistency",),
        )
        for consistency, count in facts.reads.items():
            reads.add_metric((consistency,), count)
        yield reads
        messages = CounterMetricFamily(
            "huffleraft_peer_messages",
            "Peer messages: sent, received, or dropped for lack of a connection or buffer space.",
            labels=("fate",),
        )
        for fate, count in facts.messages.items():
            messages.add_metric((fate,), count)
        yield messages

    def _state_check(self) -> Iterator[Metric]:
        facts = self._facts
        yield GaugeMetricFamily(
            "huffleraft_diverged_members",
            "Members whose state was found to differ from that of the others.",
            len(facts.diverged),
        )
        yield CounterMetricFamily(
            "huffleraft_state_checks",
            "Complete comparisons of this node's state with that of other members.",
            facts.state_checks,
        )

    def _storage(self) -> Iterator[Metric]:
        disk = GaugeMetricFamily(
            "huffleraft_disk_bytes",
            "The size of the database, its write-ahead log, and the rest of the data directory.",
            labels=("file",),
        )
        for file, size in self._facts.disk_bytes.items():
            disk.add_metric((file,), size)
        yield disk
        yield GaugeMetricFamily(
            "huffleraft_disk_full",
            "1 while the node is waiting for disk space, otherwise 0.",
            int(self._facts.disk_full),
        )
        yield GaugeMetricFamily(
            "huffleraft_disk_stalled",
            "1 while the disk hangs or the path of the data directory fails, otherwise 0.",
            int(self._facts.disk_stalled),
        )
        yield GaugeMetricFamily(
            "huffleraft_disk_slow",
            "1 while most writes to the Raft log are slow, otherwise 0.",
            int(self._facts.disk_slow),
        )
        yield CounterMetricFamily(
            "huffleraft_disk_writes", "Synced writes to the Raft log.", self._facts.disk_writes
        )
        yield CounterMetricFamily(
            "huffleraft_disk_write_seconds",
            "Time spent writing and syncing the Raft log.",
            self._facts.disk_write_seconds,
        )
        yield CounterMetricFamily(
            "huffleraft_log_lines_dropped",
            "Log lines that were lost because standard error was blocked or failed.",
            self._facts.dropped_log_lines,
        )

    def _requests(self) -> Iterator[Metric]:
        requests = CounterMetricFamily(
            "huffleraft_http_requests",
            "HTTP requests handled, by operation and response status.",
            labels=("operation", "status"),
        )
        for (operation, status), count in sorted(self._counts.requests.items()):
            requests.add_metric((operation, str(status)), count)
        yield requests
        latency = HistogramMetricFamily(
            "huffleraft_http_request_seconds",
            "Latency of completed gets and sets, from the request's last byte to the response.",
            labels=("operation",),
        )
        for operation in TIMED:
            one = self._counts.latencies[operation]
            latency.add_metric((operation,), _buckets(one), one.total)
        yield latency


def _buckets(latencies: LatencyHistogram) -> list[tuple[str, float]]:
    """Return the histogram's buckets in the cumulative form that Prometheus uses."""
    names = [*map(str, BOUNDS), "+Inf"]
    return list(zip(names, map(float, accumulate(latencies.counts)), strict=True))
