"""The contents of `results.json`, arranged for a reader: the worst finding comes first."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal

import msgspec

from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect, with_effect
from jepsen_lite.outcome.verdict import Finding, Verdict
from jepsen_lite.outcome.wording import is_said
from jepsen_lite.run_checks.old_endings import gap_of_sentence

_MISSING: Final = "The run has not been checked."
_PASSED: Final = "No violation was found."


class CheckResult(msgspec.Struct, frozen=True):
    """The parts of a stored check that the report shows."""

    valid: bool | Literal["unknown"] = "unknown"
    message: str = ""
    findings: tuple[Finding, ...] = ()
    figures: dict[str, Any] = {}
    """Measurements by name, which are shown as a table."""
    violation: dict[str, Any] | None = None
    """A linearizability violation. Older versions stored this instead of findings."""
    blamed: tuple[str, ...] = ()
    """The nodes that are to blame, if the check knows them."""
    fault: object = None
    """The ID of the fault from which the system did not recover, if the check failed for that."""
    gaps: tuple[Gap, ...] = ()

    @property
    def verdict(self) -> Verdict:
        """The verdict of the check."""
        return Verdict(str(self.valid).lower())

    @property
    def was_only_stopped(self) -> bool:
        """Whether the check is unknown for no other reason than that the run stopped early."""
        return self._is_unknown_only_for({GapCode.STOPPED})

    @property
    def had_too_little_to_check(self) -> bool:
        """Whether the check is unknown only because the run was too short or too quiet."""
        return self._is_unknown_only_for({GapCode.STOPPED, GapCode.LOW_LOAD, GapCode.NO_EFFECT})

    def _is_unknown_only_for(self, codes: set[GapCode]) -> bool:
        causes = {gap.code for gap in with_effect(self.gaps, GapEffect.VOIDS)}
        return self.verdict is Verdict.UNKNOWN and bool(causes) and causes <= codes


class _Stored(msgspec.Struct, frozen=True):
    headline: str = ""
    at_message: dict[str, Any] | None = None
    gaps: tuple[Gap, ...] | None = None
    untested: tuple[str, ...] = ()
    cause: tuple[str, ...] = ()
    search: str = ""
    checks: dict[str, CheckResult] = {}
    valid: bool | Literal["unknown"] = "unknown"


@dataclass(frozen=True, slots=True)
class RunResults:
    """A verdict, the sentence that sums it up, and the checks and findings that led to it."""

    verdict: Verdict
    headline: str
    checks: Mapping[str, CheckResult]
    findings: tuple[Finding, ...]
    """At least one finding for each check that failed, worst first."""
    gaps: tuple[Gap, ...]
    names_cause: bool = False
    """Whether the headline also names the fault at a message that the worst finding followed."""
    cause: tuple[str, ...] = ()
    """Sentences that explain a failure to recover. Logged text follows a line break."""
    search: str = ""
    """The command that looks for the message at fault, if that can work."""

    def is_in_headline(self, finding: Finding) -> bool:
        """Return whether the headline states *finding*."""
        return finding.message == (self.findings[0].message if self.names_cause else self.headline)

    def relevant_checks(self) -> dict[str, CheckResult]:
        """Return the checks, without those that a violation has only cut short."""
        return {
            name: check
            for name, check in self.checks.items()
            if not (self.verdict is Verdict.FALSE and check.was_only_stopped)
        }

    def notable_checks(self) -> dict[str, CheckResult]:
        """Return the checks that may be mentioned beside the headline.

        A run that found a violation has tested enough, so it does not matter that another check
        had too little to check. That is usual after shrinking.
        """
        return {
            name: check
            for name, check in self.checks.items()
            if not (self.verdict is Verdict.FALSE and check.had_too_little_to_check)
        }

    def doubts(self, reasons: Sequence[str] = ()) -> Iterator[tuple[str, str]]:
        """Yield the name of each unknown check, with what it adds to the findings and *reasons*."""
        said = " ".join((self.headline, *(one.message for one in self.findings), *reasons))
        for name, check in self.notable_checks().items():
            if check.verdict is Verdict.UNKNOWN and not check.was_only_stopped:
                message = check.message
                for reason in reasons:  # A message starts with the reasons of its gaps.
                    message = message.removeprefix(reason).removeprefix(", so").lstrip(",;. ")
                if not is_said(message, said):
                    said += f" {message}"
                    yield name, message

    @classmethod
    def from_json(cls, contents: object) -> RunResults:
        """Convert the parsed *contents* of `results.json`. Raise ValueError if they are invalid."""
        try:
            stored = msgspec.convert(contents, _Stored)
        except msgspec.ValidationError as error:
            raise ValueError(f"results.json: {error}") from None
        verdict = Verdict(str(stored.valid).lower())
        findings = [one for check in stored.checks.values() for one in check.findings]
        findings += (
            _as_finding(name, check)
            for name, check in stored.checks.items()
            if check.verdict is Verdict.FALSE and not check.findings
        )
        headline = stored.headline or _headline(verdict, stored.checks)
        names_cause = stored.at_message is not None
        if findings and not names_cause and all(one.message != headline for one in findings):
            headline = findings[0].message
        findings.sort(key=lambda one: one.message != headline)
        gaps = tuple(map(gap_of_sentence, stored.untested)) if stored.gaps is None else stored.gaps
        return cls(
            verdict,
            headline,
            stored.checks,
            tuple(findings),
            gaps,
            names_cause,
            stored.cause,
            stored.search,
        )


def _as_finding(name: str, check: CheckResult) -> Finding:
    """Build a finding for a *check* that failed without providing one."""
    if check.violation is None:
        return Finding(name, f'The check "{name}" failed: {_with_period(check.message)}', ())
    sentence = check.violation["sentence"]
    operations = list(check.violation["operations"])
    culprit = operations.pop(check.violation["culprit"])
    proof = (*operations, check.violation.get("refused"), culprit)
    return Finding(
        "not-linearizable",
        "The history is not linearizable.",
        tuple(one["invoke_line"] for one in proof if one is not None),
        (_with_period(sentence[:1].upper() + sentence[1:]),),
    )


def _headline(verdict: Verdict, checks: Mapping[str, CheckResult]) -> str:
    """Return a headline for results that were stored without one, and have no findings."""
    if verdict is Verdict.TRUE:
        return _PASSED
    reasons = (one.message for one in checks.values() if one.verdict is Verdict.UNKNOWN)
    return next((f"The run is inconclusive: {_with_period(one)}" for one in reasons), _MISSING)


def _with_period(text: str) -> str:
    return text if text.endswith(".") else f"{text}."
