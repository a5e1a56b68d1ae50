"""Whether the requests after the deadline show that a node has become less reliable.

They must rule out chance, slowness, and the stale connections of a pool.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, takewhile
from statistics import mode
from typing import Final, NamedTuple

from jepsen_lite.run.recovery.problem import Problem, State
from jepsen_lite.run.recovery.statistics.samples import (
    FEW,
    Result,
    Sample,
    are_few_refused,
    share_of,
)
from jepsen_lite.run.recovery.statistics.series import CLOSE_SERIES, has_recovered
from jepsen_lite.run.recovery.statistics.trend import is_improving
from jepsen_lite.run_checks.record import Symptom
from jepsen_lite.support.shares import CERTAIN, DOUBTFUL, Share
from jepsen_lite.support.values import join_names, show

STALE_CONNECTIONS_MIN: Final = 2 * FEW
"""A node is assumed to have this many, because the network may not see all of its connections."""

FAILING_KEYS_MAX: Final = 3
FAILURES_PER_KEY: Final = 3


class Standard(NamedTuple):
    """How strong the evidence for a rise in failures must be."""

    chance: float
    """How likely a node that is as reliable as before may be to meet the standard."""
    failures_min: int
    deviations: int
    """By how many standard deviations refusals must exceed `RARE_REFUSALS`."""


PROOF: Final = Standard(CERTAIN, failures_min=FEW, deviations=2)
HINT: Final = Standard(DOUBTFUL, failures_min=2, deviations=1)


@dataclass(frozen=True, slots=True)
class NodeRequests:
    """The requests to one node since the latest fault, to be examined for results of *kind*."""

    kind: Result
    usual: Share
    """The share of such results before the first fault."""
    since_fault: Sequence[Sample]
    serving: Sequence[Sample]
    """The same, without those from the time when the node was a standby."""
    connections: int
    """The most connections that the fault can have left stale behind the node."""


class Assessment(NamedTuple):
    """The *state* that one node's requests imply, whether that lasts, and those that show it."""

    state: State
    is_lasting: bool = False
    evidence: Sequence[Sample] = ()


def assess(node: NodeRequests, due_ns: float, recent_ns: float) -> Assessment:
    """Judge the requests that were sent from *due_ns*. See `has_recovered` for *recent_ns*."""
    samples = [one for one in node.serving if one.sent_ns >= due_ns and one.is_evidence]
    if not share_of(samples, node.kind).failed:
        return Assessment(State.WORKS)
    is_lasting = _is_lasting(node, samples, recent_ns)
    if is_lasting and _is_proven(node, samples, samples):
        return Assessment(State.BROKEN, is_lasting, samples)
    evidence = samples if is_lasting else _worse_beginning(node, samples)
    if any(_is_proven(node, beginning, samples) for beginning in _beginnings(samples)):
        return Assessment(State.LATE, is_lasting, evidence)
    return Assessment(State.UNCLEAR if evidence else State.WORKS, is_lasting, evidence)


def _is_lasting(node: NodeRequests, samples: Sequence[Sample], recent_ns: float) -> bool:
    """Return whether the node seems worse than usual, and nothing shows that this has ended."""
    return (
        not _has_clearly_ended(samples, node.kind)
        and (_is_worse(node, samples, node.kind, HINT) or _has_new_errors(node, samples))
        and not has_recovered(node.serving, node.kind, node.usual, CLOSE_SERIES, recent_ns)
    )


def _has_new_errors(node: NodeRequests, samples: Sequence[Sample]) -> bool:
    """Return whether errors recur at a node that had none, however short its baseline was."""
    return not node.usual.failed and share_of(samples, node.kind & Result.ERROR).failed >= FEW


def _has_clearly_ended(samples: Sequence[Sample], kind: Result) -> bool:
    """Return whether the successes at the end are too many for a node that fails as it did."""
    successes = list(takewhile(lambda one: one.result not in kind, reversed(samples)))
    return (1 - share_of(samples, kind).rate) ** len(successes) <= CERTAIN


def _is_proven(node: NodeRequests, part: Sequence[Sample], samples: Sequence[Sample]) -> bool:
    """Return whether that *part* of *samples* rules out stale connections, slowness and chance."""
    results = _results_besides_slowness(samples, node.kind)
    return _outnumbers_stale_connections(node) and _is_worse(node, part, results, PROOF)


def _outnumbers_stale_connections(node: NodeRequests) -> bool:
    """Return whether more requests failed than if each connection of a pool had failed once."""
    stale = max(node.connections, STALE_CONNECTIONS_MIN)
    return share_of(node.since_fault, node.kind).failed >= stale + FEW


def _results_besides_slowness(samples: Sequence[Sample], kind: Result) -> Result:
    """Return *kind* without timeouts, which slowness explains unless they single out a few keys."""
    return kind if failing_keys(samples, kind) else kind & ~Result.TIMED_OUT


def _is_worse(
    node: NodeRequests, samples: Sequence[Sample], results: Result, standard: Standard
) -> bool:
    """Return whether *results* are more frequent among *samples* than usual, by *standard*."""
    share = share_of(samples, results)
    return (
        share.failed >= standard.failures_min
        and not are_few_refused(samples, node.kind, standard.deviations)
        and share.exceeds(node.usual, standard.chance)
    )


def _beginnings(samples: Sequence[Sample]) -> list[Sequence[Sample]]:
    """Return *samples*, their first half, their first quarter, and so on.

    Later successes must not hide the failures that came right after the deadline.
    """
    beginnings = []
    while samples:
        beginnings.append(samples)
        samples = samples[: len(samples) // 2]
    return beginnings


def _worse_beginning(node: NodeRequests, samples: Sequence[Sample]) -> Sequence[Sample]:
    """Return the longest beginning that is certainly worse, if only by its timeouts, or nothing."""
    worse = (one for one in _beginnings(samples) if _is_worse(node, one, node.kind, PROOF))
    return next(worse, ())


def failing_keys(samples: Sequence[Sample], kind: Result) -> list[object]:
    """Return the keys whose requests keep ending as *kind*, if they are few and the others work.

    The damage is then in the data, and not in the node.
    """
    failed = Counter((one.request.f, one.request.key) for one in samples if one.result in kind)
    served = {(one.request.f, one.request.key) for one in samples if not one.failed}
    keys: list[object] = sorted({key for _, key in failed}, key=str)
    most = min(FAILING_KEYS_MAX, failed.total() // FAILURES_PER_KEY)
    are_few = len(keys) <= most and None not in keys
    only_others_work = bool(served) and served.isdisjoint(failed)
    return keys if are_few and only_others_work else []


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

    @property
    def error(self) -> str:
        """The commonest error."""
        return mode(one.error for one in chain(*self.evidence.values()) if one.result in self.kind)

    @property
    def is_declared(self) -> bool:
        """Whether the client raised `Refused`, which says that the system may do so by design."""
        error = self.error
        return any(one.refusal for one in chain(*self.evidence.values()) if one.error == error)

    def problem(self, seconds: float) -> Problem:
        """Describe it, given a wait of *seconds*. Nodes that are still improving are only late."""
        samples = list(chain(*self.evidence.values()))
        keys = join_names([*map(show, failing_keys(samples, self.kind))], "and")
        requests = f"the requests for {keys}" if keys else "more requests than before"
        where = f"at {join_names([*self.evidence], 'and')} for over {seconds:g} s"
        improves = is_improving(self.since_fault.values(), self.kind, self.until_ns, seconds)
        return Problem(
            min(self.state, State.LATE) if improves else self.state,
            f'{requests} failed {where}, mostly with "{self.error}"',
            nodes=tuple(self.evidence) if self.is_lasting else (),
            symptom=Symptom.DATA if keys else None,
            has_ended=not self.is_lasting,
        )
