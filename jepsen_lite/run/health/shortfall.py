"""`Shortfall`: the requests that show that some nodes have become less reliable."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import chain
from math import sqrt
from statistics import NormalDist, linear_regression, mode, pstdev

from jepsen_lite.run.health.judgement import Judgement, State
from jepsen_lite.run.health.samples import DOUBTFUL, FEW, Result, Sample, since_first_success
from jepsen_lite.run_checks.record import Symptom
from jepsen_lite.support.values import join_names, show


@dataclass(frozen=True, slots=True)
class Shortfall:
    """Results of *kind* were more frequent than usual. As failures, they would mean *state*."""

    state: State
    is_lasting: bool
    kind: Result
    evidence: Mapping[str, Sequence[Sample]]
    """The requests to each node that show it. All were sent after the deadline."""
    since_fault: Mapping[str, Sequence[Sample]]

    @property
    def until_ns(self) -> int:
        """When the last of these requests ended."""
        return max(samples[-1].ended_ns for samples in self.since_fault.values())

    def judgement(self, seconds: float) -> Judgement:
        """Return what it means, if the deadline was *seconds* after the fault."""
        samples = list(chain(*self.evidence.values()))
        error = mode(one.error for one in samples if one.result in self.kind)
        keys = join_names([*map(show, failing_keys(samples, self.kind))], "and")
        requests = f"the requests for {keys}" if keys else "more requests than before"
        where = f"at {join_names([*self.evidence], 'and')} for over {seconds:g} s"
        return Judgement(
            min(self.state, State.LATE) if self.is_improving(seconds) else self.state,
            f'{requests} failed {where}, mostly with "{error}"',
            nodes=tuple(self.evidence) if self.is_lasting else (),
            symptom=Symptom.DATA if keys else None,
            is_over=not self.is_lasting,
        )

    def is_improving(self, seconds: float) -> bool:
        """Return whether the failures have clearly fallen, and have not clearly levelled off.

        At a low rate, the last wait of *seconds* has too few requests to show a fall by itself.
        """
        fall, error = self._fall(seconds)
        longer_fall, longer_error = self._fall(1.5 * seconds)
        return fall > error or (
            longer_fall > longer_error and fall > max(longer_fall / 4, longer_fall - error)
        )

    def _fall(self, seconds: float) -> tuple[float, float]:
        """Return how fast the failures fell in the last *seconds*, and what chance can explain."""
        served = chain(*map(since_first_success, self.since_fault.values()))
        until_ns = self.until_ns
        samples = [one for one in served if one.ended_ns >= until_ns - seconds * 1e9]
        ages = [until_ns - one.ended_ns for one in samples]
        failed = [int(one.result in self.kind) for one in samples]
        if len({*ages}) < FEW:
            return 0, 0
        error = pstdev(failed) / pstdev(ages) / sqrt(len(ages))
        return linear_regression(ages, failed).slope, error * NormalDist().inv_cdf(1 - DOUBTFUL / 2)


def failing_keys(samples: Sequence[Sample], kind: Result) -> list[object]:
    """Return the keys whose requests keep ending as *kind*, if there are at most three.

    The damage is then in the data, and not in the node.
    """
    failed = Counter((one.request.f, one.request.key) for one in samples if one.result in kind)
    served = {(one.request.f, one.request.key) for one in samples if not one.failed}
    keys: list[object] = sorted({key for _, key in failed}, key=str)
    are_few = len(keys) <= min(3, failed.total() // 3) and None not in keys
    return keys if are_few and served and served.isdisjoint(failed) else []
