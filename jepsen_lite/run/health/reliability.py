"""Decide whether each node serves about as reliably as it did before the first fault.

One success is not enough, because the connections of a pool break one at a time. So a node must
serve a series of requests, which grows with each failure that follows a success.

Only the requests after the deadline are evidence against a node, and they must rule out chance,
slowness and the stale connections of a pool. Failures and refusals are counted separately.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterator, Sequence
from itertools import dropwhile, product, takewhile
from math import inf
from typing import Final

from jepsen_lite.machine.cluster import BaseCluster
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.run.health.judgement import State
from jepsen_lite.run.health.samples import (
    CERTAIN,
    DOUBTFUL,
    FEW,
    MANY,
    Result,
    Sample,
    Share,
    are_few_refused,
    repeated_refusals,
    since_first_success,
)
from jepsen_lite.run.health.shortfall import Shortfall, failing_keys
from jepsen_lite.target import Target
from jepsen_lite.workload.clients import Outcome, Request
from jepsen_lite.workload.processes import RATE_MAX

CLOSE_SERIES: Final = 30
"""The series that follows the fault of a dependency, and ends a run. Others start at `FEW`."""

SERIES_PER_FAILURE: Final = 10


class Reliability:
    """Watches the requests to the *cluster* of *target*."""

    def __init__(self, cluster: BaseCluster, target: Target) -> None:
        self._cluster, self._within = cluster, target.recovery_seconds
        self._timeout = target.operation_seconds or inf
        kept = MANY + int(2 * min(self._within, 3600) * RATE_MAX)
        self.samples: defaultdict[str, deque[Sample]] = defaultdict(lambda: deque(maxlen=kept))
        """The requests to each node since the latest fault."""
        self._healed_ns = 0
        self.connections: Counter[str] = Counter()
        """The most connections that a fault can have left stale behind each node."""
        self._written_ns: Counter[str] = Counter()
        self.baseline: dict[str, list[Sample]] = {}
        """The requests before the first fault to each node's role, without its standbys."""
        self._usual: dict[tuple[str, Result], Share] = {}
        self._active: dict[tuple[str, ...], int] = {}
        """How many nodes of each role must serve. A failover changes which ones they are."""
        self._tolerated: defaultdict[str, set[str]] = defaultdict(set)

    def note(
        self,
        journal: Journal,
        node: str,
        sent_ns: int,
        request: Request,
        outcome: Outcome,
        is_write: bool,
    ) -> None:
        """Note a request that has just ended."""
        if (journal.active or journal.closed) and not self.baseline:
            self._measure_baseline()
        healed_ns = journal.closed[-1].end_ns or 0 if journal.closed else 0
        if journal.active or healed_ns != self._healed_ns:
            self._healed_ns = healed_ns
            self.samples.clear()
        if is_write:
            self._written_ns[node] = sent_ns
        if sent_ns >= healed_ns and not journal.active:
            now_ns = self._cluster.now()
            result = Result.of(outcome, (now_ns - sent_ns) / 1e9 / self._timeout)
            sample = Sample(sent_ns, now_ns, request, result, str(outcome.error), is_write)
            self.samples[node].append(self._classified(node, sample))

    def has_series(self, length: int) -> bool:
        """Return whether each node has had that many requests since its first success."""
        return all(len(since_first_success(self._serving(one))) >= length for one in self._judged())

    def suspects(self, series: int = FEW) -> list[str]:
        """Return the nodes with recent failures, unless a *series* of successes has followed."""
        pairs = product(self._judged(), Result.counted())
        return sorted({node for node, kind in pairs if not self._has_recovered(node, kind, series)})

    def is_failing(self) -> bool:
        """Return whether one of the `suspects` has failed one of its very latest requests."""
        return any(Share.of(self._serving(node)[-3 * FEW :]).failed for node in self.suspects())

    def shortfalls(self, due_ns: float) -> Iterator[Shortfall]:
        """Yield each way in which some nodes have been worse than usual since *due_ns*."""
        for kind in Result.counted():
            alike: defaultdict[tuple[State, bool], dict[str, list[Sample]]] = defaultdict(dict)
            for node in self._judged():
                state, is_lasting, samples = self._judge(node, kind, due_ns)
                if state is not State.WORKS:
                    alike[state, is_lasting][node] = samples
            for (state, is_lasting), evidence in alike.items():
                since_fault = {node: self._serving(node) for node in evidence}
                yield Shortfall(state, is_lasting, kind, evidence, since_fault)

    def tolerate(self, found: Shortfall) -> None:
        """Expect no more of its nodes than they do now, so that later gates do not wait again."""
        for node, samples in found.evidence.items():
            self.samples[node].clear()
            if found.is_lasting and found.kind is Result.FAILED:
                self._usual[node, found.kind] = Share.of(samples[-MANY:], found.kind)
            elif found.is_lasting:
                self._tolerated[node] |= repeated_refusals(samples)
                latest = [self._classified(node, one) for one in samples[-MANY:]]
                self._usual |= {(node, kind): Share.of(latest, kind) for kind in Result.REFUSED}

    def _classified(self, node: str, sample: Sample) -> Sample:
        is_known = sample.result in Result.REFUSED and sample.message in self._tolerated[node]
        return sample._replace(result=Result.KNOWN_REFUSAL) if is_known else sample

    def _measure_baseline(self) -> None:
        roles, nodes = self._cluster.roles, self._cluster.with_clients()
        for role in dict.fromkeys(map(roles.get, nodes)):
            members = tuple(node for node in nodes if roles.get(node) == role)
            own = {node: since_first_success(self.samples[node])[-MANY:] for node in members}
            active = {node: own[node] for node in own if not _is_standby(self.samples[node])}
            self._active[members] = len(active)
            # The requests of a single node would often be too few to compare with.
            joint = [one for samples in active.values() for one in samples]
            self.baseline |= dict.fromkeys(members, joint)
            for node, kind in product(members, Result.counted()):
                shares = Share.of(joint, kind), Share.of(active.get(node, ()), kind)
                self._usual[node, kind] = max(shares, key=lambda share: share.rate)

    def _judged(self) -> Iterator[str]:
        """Yield the nodes that are not standbys now, unless a damaged disk excuses them."""
        for members, active in self._active.items():
            writers = sorted(members, key=self._written_ns.__getitem__, reverse=True)
            yield from sorted(set(writers[:active]) - self._cluster.damaged)

    def _has_recovered(self, node: str, kind: Result, series: int) -> bool:
        usual, every = self._usual[node, kind], self._serving(node)
        if not (samples := since_first_success(every)[-MANY:]):
            return not every
        seen = Share.of(samples, kind)
        excess = seen.failed - seen.total * usual.tolerance
        if excess <= 0 or are_few_refused(samples, kind):
            return True
        length = min(series + int(SERIES_PER_FAILURE * excess), MANY // 2)
        # At a low rate, a shorter series is enough once it spans a third of a wait.
        if samples[0].sent_ns < (recent_ns := self._cluster.now() - self._within / 3 * 1e9):
            length = min(length, max(3 * FEW, sum(one.sent_ns >= recent_ns for one in samples)))
        if len(samples) >= length and Share.of(samples[-length:], kind).rate <= usual.rate:
            return True
        # The baseline may have missed an error that was always there.
        return seen.total >= MANY // 2 and not seen.exceeds(usual, DOUBTFUL)

    def _judge(self, node: str, kind: Result, due_ns: float) -> tuple[State, bool, list[Sample]]:
        """Return what results of *kind* say about *node*, whether they last, and the evidence."""
        samples = [one for one in self._serving(node) if one.sent_ns >= due_ns and one.is_evidence]
        if not (seen := Share.of(samples, kind)).failed:
            return State.WORKS, False, []

        def is_worse(some: list[Sample], results: Result, chance: float = CERTAIN) -> bool:
            least, margin = (FEW, 2) if chance == CERTAIN else (2, 1)
            share = Share.of(some, results)
            is_notable = share.failed >= least and not are_few_refused(some, kind, margin)
            return is_notable and share.exceeds(self._usual[node, kind], chance)

        clean = len([*takewhile(lambda one: one.result not in kind, reversed(samples))])
        is_lasting = (1 - seen.rate) ** clean > CERTAIN and is_worse(samples, kind, DOUBTFUL)
        is_lasting &= not self._has_recovered(node, kind, CLOSE_SERIES)
        # A timeout may be due to slowness, unless it singles out a few keys.
        proof = kind if failing_keys(samples, kind) else kind & ~Result.LATE
        stale = max(self.connections[node], 2 * FEW)
        can_prove = Share.of(self.samples[node], kind).failed >= stale + FEW
        if can_prove and is_lasting and is_worse(samples, proof):
            return State.BROKEN, True, samples
        # Later successes must not hide the failures that came right after the deadline.
        starts = [samples[: seen.total >> halvings] for halvings in range(seen.total.bit_length())]
        is_late = can_prove and any(is_worse(one, proof) for one in starts)
        shown = samples if is_lasting else next((one for one in starts if is_worse(one, kind)), [])
        state = State.LATE if is_late else State.CANNOT_TELL if shown else State.WORKS
        return state, is_lasting, shown

    def _serving(self, node: str) -> list[Sample]:
        """Return the requests to *node* since the fault, or since it stopped being a standby."""
        samples = list(self.samples[node])
        if any(node in role and active < len(role) for role, active in self._active.items()):
            return list(dropwhile(lambda one: not one.is_write, samples)) or samples
        return samples


def _is_standby(samples: Sequence[Sample]) -> bool:
    latest = Share.of(takewhile(lambda one: not one.is_write, reversed(samples)))
    return latest.failed >= (1 if latest.total == len(samples) else FEW)
