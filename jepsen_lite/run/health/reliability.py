"""Decide whether each node serves about as reliably as it did before the first fault.

One success is not enough, because the connections of a pool break one at a time. So a node must
serve a series of requests, which grows with each failure that follows a success.

A node is never accused of what happens in the first wait. Only the requests of the second wait are
evidence, and they must rule out chance, slowness and the stale connections of a pool.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from math import inf
from typing import Final

from jepsen_lite.machine.cluster import BaseCluster
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.machine.proxy.network import BypassableNetwork
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.run.health.baseline import Baseline, since_first_success
from jepsen_lite.run.health.samples import Result, Sample, Share, shape_of, without_rare_refusals
from jepsen_lite.target import Target
from jepsen_lite.workload.clients import Outcome, Request
from jepsen_lite.workload.clients.target_client import Extension

BASELINE_REQUESTS: Final = 100
"""After this many successes, a share of 10% of failures can be told from chance."""

SAMPLE_SECONDS_MAX: Final = 5.0
"""The longest wait for the baseline, or for a `CLOSE_SERIES` in which nothing fails."""

BRIEF_SERIES: Final = 5
BRIEF_SECONDS: Final = 0.5
"""The series that follows most faults, and the longest wait for it if nothing fails."""

CLOSE_SERIES: Final = 30
"""The series that follows the fault of a dependency, and ends a run."""

SERIES_PER_FAILURE: Final = 10
SERIES_MAX: Final = 150
SLOW_SERIES: Final = 15
"""At a low rate, this many requests are enough once they span a third of a wait."""

DOUBTFUL: Final = 0.02
CERTAIN: Final = 1e-4
"""How likely a node that is as reliable as before is to look worse, and to be accused."""

FAILURES_MIN: Final = 5
POOL_SIZES: Final = (10, 100)
"""The least number of stale connections that is assumed, and the most if it must be guessed."""

KEYS_MAX: Final = 3
"""If only so many keys fail, the damage is in the data, and not in the node."""

_KEPT: Final = 5000


@dataclass(frozen=True, slots=True)
class Shortfall:
    """After the first wait, *nodes* failed more requests than before, mostly with *error*."""

    nodes: tuple[str, ...]
    error: str
    keys: tuple[object, ...]
    """The keys that failed, if all others worked."""
    is_certain: bool
    """Whether the evidence rules out every harmless explanation."""
    is_lasting: bool
    """Whether the failures continued until the waiting ended, and not due to an expected crash."""


class Reliability:
    """Watches the requests to the *cluster* of *target*."""

    def __init__(self, cluster: BaseCluster, extension: Extension, target: Target) -> None:
        self._cluster, self._extension, self._within = cluster, extension, target.recovery_seconds
        self._timeout = target.operation_seconds or inf
        self._samples: defaultdict[str, deque[Sample]] = defaultdict(lambda: deque(maxlen=_KEPT))
        self._written_ns: Counter[str] = Counter()
        self._baselines: dict[str, Baseline] = {}
        self._healed_ns = 0
        self._stale: Counter[str] = Counter()
        """The most connections that the requests to each node may have used."""
        self._sample_seconds = min(SAMPLE_SECONDS_MAX, self._within / 6)

    def note(
        self,
        journal: Journal,
        node: str,
        sent_ns: int,
        request: Request,
        outcome: Outcome,
        is_write: bool,
    ) -> None:
        """Note a request that has just ended. Keep only those since the latest fault."""
        if (journal.active or journal.closed) and not self._baselines:
            self._baselines = dict(self._measure())
        healed_ns = journal.closed[-1].end_ns or 0 if journal.closed else 0
        if journal.active or healed_ns != self._healed_ns:
            self._healed_ns = healed_ns
            self._samples.clear()
        if is_write:
            self._written_ns[node] = sent_ns
        if sent_ns >= healed_ns and not journal.active:
            result = Result.of(outcome, self._seconds_since(sent_ns) / self._timeout)
            sample = Sample(sent_ns, request, result, str(outcome.error), is_write)
            self._samples[node].append(sample)

    async def await_baseline(self) -> None:
        """Before the first fault, wait a while for enough requests to compare with."""
        await self._cluster.until(
            lambda: sum(map(len, self._samples.values())) >= BASELINE_REQUESTS, self._sample_seconds
        )

    async def count_connections(self) -> None:
        """Note how many connections between nodes the next fault can leave stale."""
        network, ends = self._cluster.proxy, {CLIENTS, *self._cluster.with_clients()}
        report = await network.report()
        for node in self._cluster.with_clients():
            links = [
                one
                for one in report.links
                if CLIENTS not in (pair := {one.link.source, one.link.target})
                if node in pair or ends.isdisjoint(pair)
            ]
            if isinstance(network, BypassableNetwork):  # Only the proxy sees connections close.
                count = sum(one.open_streams for one in links) // 2
            else:
                count = min(sum(one.connections for one in links), POOL_SIZES[1])
            self._stale[node] = max(self._stale[node], count)

    def suspects(self, *, closely: bool = False) -> list[str]:
        """Return the nodes with recent failures, unless a series of successes has followed."""
        least = CLOSE_SERIES if closely else BRIEF_SERIES
        return [node for node in self._judged() if not self._has_recovered(node, least)]

    async def settle(self, within: float, unless: Callable[[], bool], *, closely: bool) -> None:
        """Wait for up to *within* seconds until there are no `suspects`, or *unless* is true."""
        least, seconds = BRIEF_SERIES, min(BRIEF_SECONDS, self._sample_seconds)
        if closely:
            least, seconds = CLOSE_SERIES, self._sample_seconds
        cluster, begin_ns = self._cluster, self._cluster.now()

        def has_settled() -> bool:
            counts = (len(since_first_success(self._samples[node])) for node in self._judged())
            has_enough = (
                min(counts, default=inf) >= least or self._seconds_since(begin_ns) >= seconds
            )
            return unless() or (has_enough and not self.suspects(closely=closely))

        if not await cluster.until(has_settled, min(within, self._sample_seconds)):
            with self._extension.granted():  # A node that is only slow then responds.
                await cluster.until(has_settled, within - self._seconds_since(begin_ns))

    def is_failing(self) -> bool:
        """Return whether one of the `suspects` has failed one of its very latest requests."""
        return any(Share.of(self._since(node)[-SLOW_SERIES:]).failed for node in self.suspects())

    async def second_wait(self, *, to_the_end: bool) -> Shortfall | None:
        """Judge the requests from now on. Unless it waits *to_the_end*, stop once it is certain."""
        since_ns, proven = self._cluster.now(), set[str]()

        def is_decided() -> bool:
            suspects = self.suspects(closely=True)
            proven.update([one for one in {*suspects} - proven if self._is_proven(one, since_ns)])
            return not suspects or (bool(proven) and not to_the_end)

        with self._extension.granted():
            await self._cluster.until(is_decided, self._within)
        suspects = self.suspects(closely=True)
        lasting = [node for node in suspects if self._still_fails(node, since_ns)]
        certain = [node for node in lasting if self._is_proven(node, since_ns)]
        if not (nodes := certain or sorted(proven.difference(lasting)) or lasting):
            return None
        samples = [one for node in nodes for one in self._since(node, since_ns)]
        [(error, _)] = Counter(one.error for one in samples if one.failed).most_common(1) or [
            ("", 0)
        ]
        is_lasting = nodes[0] in lasting
        is_certain = bool(certain) or not is_lasting
        is_lasting &= not self._cluster.supervisor.unstable()
        return Shortfall(tuple(nodes), error, _failing_keys(samples), is_certain, is_lasting)

    def may_be_stale_connections(self) -> bool:
        """Return whether requests have failed since the fault, but at most once per connection."""
        failed = {node: Share.of(own).failed for node, own in self._samples.items()}
        return any(failed.values()) and all(failed[node] <= self._stale[node] for node in failed)

    def tolerate(self, nodes: Sequence[str]) -> None:
        """Expect no more of *nodes* than they do now, so that later gates do not wait again."""
        for node in nodes:
            self._baselines[node].shares[node] = Share.of(self._since(node)[-SERIES_MAX:])

    def failing(self) -> dict[str, tuple[Share, list[Sample]]]:
        """Return the baseline of each suspect, and its requests in the latest wait."""
        since_ns = self._cluster.now() - self._within * 1e9
        return {
            node: (self._baselines[node].shares[node], self._since(node, since_ns))
            for node in self.suspects()
        }

    def worked_before(self, node: str, request: Request, error: str) -> bool:
        """Return whether the baseline has successes like *request*, and no *error* like this."""
        before = self._baselines.get(node)
        return bool(
            before and request.f in before.operations and shape_of(error) not in before.errors
        )

    def _measure(self) -> Iterator[tuple[str, Baseline]]:
        roles: defaultdict[object, dict[str, Sequence[Sample]]] = defaultdict(dict)
        for node in self._cluster.with_clients():
            roles[self._cluster.roles.get(node)][node] = self._samples[node]
        for samples in roles.values():
            yield from dict.fromkeys(samples, Baseline(samples)).items()

    def _judged(self) -> Iterator[str]:
        """Yield the nodes that are not standbys now, unless a damaged disk excuses them."""
        for role in dict.fromkeys(self._baselines.values()):
            writers = sorted(role.nodes, key=self._written_ns.__getitem__, reverse=True)
            yield from sorted(set(writers[: role.active]) - self._cluster.damaged)

    def _has_recovered(self, node: str, least: int) -> bool:
        before, samples = self._baselines[node].shares[node], self._since(node)
        if not (samples := since_first_success(samples)):
            return not self._samples[node]
        seen = Share.of(without_rare_refusals(samples[-2 * SERIES_MAX :]))
        if (excess := seen.failed - seen.total * before.tolerance) <= 0:
            return True
        length = min(least + int(SERIES_PER_FAILURE * excess), SERIES_MAX)
        if samples[0].sent_ns < (recent_ns := self._cluster.now() - self._within / 3 * 1e9):
            length = min(length, max(SLOW_SERIES, len(self._since(node, recent_ns))))
        if len(samples) >= length and Share.of(samples[-length:]).rate <= before.rate:
            return True
        # The baseline may have missed an error that was always there.
        return seen.total >= SERIES_MAX and not seen.exceeds(before, DOUBTFUL)

    def _is_proven(self, node: str, since_ns: int) -> bool:
        baseline, samples = (
            self._baselines[node],
            without_rare_refusals(self._since(node, since_ns)),
        )
        stale = max(self._stale[node], POOL_SIZES[0])
        damage = Share(sum(map(baseline.shows_damage, samples)), len(samples))
        if _failing_keys(samples):  # A slow node would not single them out.
            damage = Share.of(one for one in samples if one.result is not Result.REFUSED)
        return (
            damage.failed >= FAILURES_MIN
            and Share.of(self._samples[node]).failed >= stale + FAILURES_MIN
            and damage.exceeds(baseline.shares[node], CERTAIN)
        )

    def _still_fails(self, node: str, since_ns: int) -> bool:
        """Return whether *node* has been worse than before, without having stopped failing."""
        samples = self._since(node, since_ns)
        seen = Share.of(samples)
        if seen.failed < 2 or not seen.exceeds(self._baselines[node].shares[node], DOUBTFUL):
            return False
        clean = next(count for count, one in enumerate(reversed(samples)) if one.failed)
        return (1 - seen.rate) ** clean > CERTAIN

    def _since(self, node: str, time_ns: float = 0) -> list[Sample]:
        return [one for one in self._samples[node] if one.sent_ns >= time_ns]

    def _seconds_since(self, time_ns: int) -> float:
        return (self._cluster.now() - time_ns) / 1e9


def _failing_keys(samples: Sequence[Sample]) -> tuple[object, ...]:
    """Return the keys of the failures, if there are few, and the same requests never succeeded."""
    failed = {(one.request.f, one.request.key) for one in samples if one.failed}
    served = {(one.request.f, one.request.key) for one in samples if not one.failed}
    keys = sorted({key for _, key in failed}, key=str)
    are_few = len(keys) <= KEYS_MAX and None not in keys
    return tuple(keys) if are_few and served and failed.isdisjoint(served) else ()
