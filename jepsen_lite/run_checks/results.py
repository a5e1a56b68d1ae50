"""The results of all checks on a run, which are stored in `results.json`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from jepsen_lite.nemeses.messages.record import SweepRecord, Trial
from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect, in_order, with_effect
from jepsen_lite.outcome.verdict import Check, Finding, Verdict
from jepsen_lite.outcome.wording import (
    headline_of,
    sentence,
    untested_sentences,
)
from jepsen_lite.run_checks.at_message import trial_json, with_cause

FILE: Final = "results.json"


@dataclass(frozen=True, slots=True)
class Results:
    """The results of all checks on a run.

    If the history is linearizable, they include its mutation score (see `mutation_score`).
    """

    checks: tuple[Check, ...]
    mutation: Mapping[str, object] | None
    untested: tuple[str, ...] = ()
    """Sentences that describe those of `gaps` that allow a pass."""
    gaps: tuple[Gap, ...] = ()
    """What the run did not reach or could not see. The gaps of `checks` are always included."""
    fail_on_gaps: bool = False
    """Whether a run that passed only in part is unknown."""
    sweep: SweepRecord | None = None
    """The trials of the fault `every-message`, if the run had it."""
    cause: tuple[str, ...] = ()
    """See `RunEnd.cause`."""
    search: str = ""
    """See `RunResult.search`."""

    def __post_init__(self) -> None:
        gaps = in_order((*self.gaps, *(gap for check in self.checks for gap in _gaps_of(check))))
        object.__setattr__(self, "gaps", gaps)
        object.__setattr__(self, "untested", self.untested or untested_sentences(gaps))

    @property
    def valid(self) -> Verdict:
        """The run's overall verdict: the worst verdict of any check, unless a gap lowers it."""
        worst = Verdict.worst(check.valid for check in self.checks)
        return worst.with_gaps(self.gaps, fail_on_gaps=self.fail_on_gaps)

    @property
    def findings(self) -> tuple[Finding, ...]:
        """The findings of all checks. The worst one comes first."""
        return tuple(finding for check in self.checks for finding in check.findings)

    @property
    def headline(self) -> str:
        """One sentence: the worst finding, why the run is inconclusive, or what passed."""
        cause = self._cause()
        return self._outcome() if cause is None else with_cause(self._outcome(), cause)

    def _cause(self) -> Trial | None:
        """Return the trial that the violation followed, unless its repetition did no harm."""
        if self.sweep is None or self.sweep.confirmed is False or self.valid is not Verdict.FALSE:
            return None
        return self.sweep.culprit

    def _outcome(self) -> str:
        if self.findings:
            return self.findings[0].message
        for check in self.checks:
            if check.valid is Verdict.FALSE:
                return sentence(f'The check "{check.name}" failed: {check.message}')
        return headline_of(self.valid, self.gaps, passed=f"All {len(self.checks)} checks passed.")

    def check(self, name: str) -> Check:
        """Return the result of the check called *name*. Raise KeyError if there is none."""
        return {check.name: check for check in self.checks}[name]

    def to_json(self) -> dict[str, object]:
        """Return the contents of `results.json`."""
        at_message = {}
        if self.sweep is not None and (cause := self._cause()):
            at_message["at_message"] = trial_json(cause, self.sweep.confirmed)
        return {
            "valid": self.valid.to_json(),
            "headline": self.headline,
            **at_message,
            **({"cause": list(self.cause)} if self.cause else {}),
            **({"search": self.search} if self.search else {}),
            "untested": list(self.untested),
            "gaps": [gap.to_json() for gap in self.gaps],
            "checks": {check.name: check.to_json() for check in self.checks},
            "mutation": self.mutation,
        }


def _gaps_of(check: Check) -> Iterator[Gap]:
    """Yield the gaps of *check*. If it is unknown, at least one of them voids the result."""
    yield from check.gaps
    if check.valid is Verdict.UNKNOWN and not with_effect(check.gaps, GapEffect.VOIDS):
        yield Gap(GapCode.UNDECIDED, check.name, check.message)
