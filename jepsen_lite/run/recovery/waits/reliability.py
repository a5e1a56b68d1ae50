"""Record the requests to each node, to compare those after a fault with those before the first.

The rules of that comparison are in `recovery.statistics`. Failures and refusals are counted
separately.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterator, Sequence
from itertools import dropwhile, islice
from math import inf
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.run.recovery.problem import State
from jepsen_lite.run.recovery.statistics.samples import (
    FEW,
    MANY,
    Result,
    Sample,
    share_of,
    since_first_success,
)
from jepsen_lite.run.recovery.statistics.series import BRIEF_SERIES, RECENT_SHARE, has_recovered
from jepsen_lite.run.recovery.statistics.shortfall import NodeRequests, Shortfall, assess
from jepsen_lite.run.recovery.waits.baseline import Baseline
from jepsen_lite.target import Target
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.processes import RATE_MAX

LATEST_REQUESTS: Final = 3 * FEW
"""A node is failing right now if one of its last so many requests has failed."""

KEPT_SECONDS_MAX: Final = 3600
"""The longest wait whose requests are all kept."""


class Reliability:
    """Watches the requests to the *cluster* of *target*, whose faults are in *journal*."""

    def __init__(self, cluster: BaseCluster, target: Target, journal: Journal) -> None:
        self._cluster, self._journal, self._within = cluster, journal, target.recovery_seconds
        self._timeout = target.operation_seconds or inf
        kept = MANY + int(
            2 * min(self._within, KEPT_SECONDS_MAX) * RATE_MAX
        )  # enough for two waits
        self.samples: defaultdict[str, deque[Sample]] = defaultdict(lambda: deque(maxlen=kept))
        """The requests to each node since the latest fault."""
        self._healed_ns = 0
        """When that fault ended."""
        self.connections: Counter[str] = Counter()
        """The most connections that a fault can have left stale behind each node."""
        self._written_ns: Counter[str] = Counter()
        """When the latest successful write to each node was sent."""
        self.baseline = Baseline()
        """It is empty until the first fault begins."""
        self.has_relapsed = False
        """Whether a node without errors before the faults has had one after it had recovered."""

    def note(
        self, node: str, sent_ns: int, request: Request, outcome: Outcome, is_write: bool
    ) -> None:
        """Note a request that has just ended."""
        journal = self._journal
        if (journal.active or journal.closed) and not self.baseline.samples:
            self.baseline = Baseline.of(self._cluster, self.samples)
        healed_ns = (journal.closed[-1].end_ns or 0) if journal.closed else 0
        if journal.active or healed_ns != self._healed_ns:
            self._healed_ns = healed_ns
            self.samples.clear()
        if is_write:
            self._written_ns[node] = sent_ns
        if sent_ns >= healed_ns and not journal.active:
            now_ns = self._cluster.now()
            result = Result.of(outcome, (now_ns - sent_ns) / 1e9 / self._timeout)
            sample = Sample(
                sent_ns, now_ns, request, result, str(outcome.error), is_write, outcome.refusal
            )
            self.has_relapsed |= result is Result.ERROR and self._is_flawless(node)
            self.samples[node].append(self.baseline.classified(node, sample))

    def note_connections(self, connections: Counter[str]) -> None:
        """Note how many *connections* are open behind each node now."""
        self.connections |= connections

    def has_series(self, length: int) -> bool:
        """Return whether each node has had that many requests since its first success."""
        return all(len(since_first_success(self._serving(one))) >= length for one in self._judged())

    def unrecovered(self, series: int = BRIEF_SERIES) -> list[str]:
        """Return the nodes with recent failures, unless a *series* of successes has followed."""
        return sorted(node for node in self._judged() if not self._has_recovered(node, series))

    def is_failing(self) -> bool:
        """Return whether an `unrecovered` node has failed one of its very latest requests."""
        latest = (self._serving(node)[-LATEST_REQUESTS:] for node in self.unrecovered())
        return any(share_of(samples).failed for samples in latest)

    def shortfalls(self, due_ns: float) -> tuple[Shortfall, ...]:
        """Return each way in which some nodes have been worse than usual since *due_ns*."""
        return tuple(one for kind in Result.counted() for one in self._shortfalls(kind, due_ns))

    def tolerate(self, shortfall: Shortfall) -> None:
        """Expect no more of its nodes than they do now, so that later gates do not wait again."""
        for node in shortfall.evidence:
            self.samples[node].clear()
        if shortfall.is_lasting:
            self.baseline.tolerate(shortfall)

    def _is_flawless(self, node: str) -> bool:
        """Return whether *node* failed nothing before the faults, nor in its latest series."""
        latest = share_of(islice(reversed(self.samples[node]), BRIEF_SERIES))
        usual = self.baseline.usual.get((node, Result.FAILED))
        return usual is not None and not usual.failed and latest == (0, BRIEF_SERIES)

    def _has_recovered(self, node: str, series: int) -> bool:
        requests, recent_ns = self._serving(node), self._recent_ns()
        return all(
            has_recovered(requests, kind, self.baseline.usual[node, kind], series, recent_ns)
            for kind in Result.counted()
        )

    def _shortfalls(self, kind: Result, due_ns: float) -> Iterator[Shortfall]:
        """Yield one shortfall for each group of nodes that are in the same state."""
        groups: defaultdict[tuple[State, bool], dict[str, Sequence[Sample]]] = defaultdict(dict)
        for node in self._judged():
            requests = NodeRequests(
                kind,
                self.baseline.usual[node, kind],
                self.samples[node],
                self._serving(node),
                self.connections[node],
            )
            state, is_lasting, evidence = assess(requests, due_ns, self._recent_ns())
            if state is not State.WORKS:
                groups[state, is_lasting][node] = evidence
        for (state, is_lasting), by_node in groups.items():
            since_fault = {node: self._serving(node) for node in by_node}
            yield Shortfall(state, is_lasting, kind, by_node, since_fault)

    def _recent_ns(self) -> float:
        return self._cluster.now() - RECENT_SHARE * self._within * 1e9

    def _judged(self) -> Iterator[str]:
        """Yield the nodes that are not standbys now, unless a damaged disk excuses them."""
        for members, active in self.baseline.active.items():
            writers = sorted(members, key=self._written_ns.__getitem__, reverse=True)
            yield from sorted(set(writers[:active]) - self._cluster.damaged)

    def _serving(self, node: str) -> list[Sample]:
        """Return the requests to *node* since the fault, or since it stopped being a standby."""
        samples = list(self.samples[node])
        if self.baseline.has_standbys(node):
            return list(dropwhile(lambda one: not one.is_write, samples)) or samples
        return samples
