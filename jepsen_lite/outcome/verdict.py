"""The result of a check: a verdict of true, false or unknown, and a message that explains it.

A checker that runs out of time must not report true, so there is a third verdict, unknown. Verdicts
are combined as in Jepsen's `merge-valid`: false overrides unknown, and unknown overrides true.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum

from jepsen_lite.outcome.gaps import Gap, GapEffect, with_effect


class Verdict(Enum):
    """Whether a check passed. Do not use a verdict as a bool; compare it explicitly."""

    TRUE = "true"
    UNKNOWN = "unknown"
    FALSE = "false"

    @property
    def gravity(self) -> int:
        """The severity of the verdict: 0 for true, 1 for unknown and 2 for false."""
        return _GRAVITY.index(self)

    @property
    def exit_code(self) -> int:
        """The exit code for this verdict: 0 for true, 1 for false and 2 for unknown."""
        return (0, 2, 1)[self.gravity]

    def __bool__(self) -> bool:
        """Raise TypeError, because `if verdict:` would treat unknown as true."""
        raise TypeError("a verdict has three values: compare it with Verdict.TRUE")

    def to_json(self) -> bool | str:
        """Return True, False or the string "unknown", like Jepsen's `:valid?`."""
        return self.value if self is Verdict.UNKNOWN else self is Verdict.TRUE

    def with_gaps(self, gaps: Iterable[Gap], *, fail_on_gaps: bool = False) -> "Verdict":
        """Return the verdict of a test that has *gaps*. They can only turn true into unknown."""
        effects = {gap.effect for gap in gaps}
        is_void = GapEffect.VOIDS in effects or (fail_on_gaps and GapEffect.NARROWS in effects)
        return Verdict.UNKNOWN if is_void and self is Verdict.TRUE else self

    @classmethod
    def worst(cls, verdicts: Iterable["Verdict"]) -> "Verdict":
        """Return the most severe of *verdicts*, or true if there are none."""
        return max(verdicts, key=lambda verdict: verdict.gravity, default=cls.TRUE)


_GRAVITY = (Verdict.TRUE, Verdict.UNKNOWN, Verdict.FALSE)


class CannotCheck(ValueError):  # noqa: N818  # our style omits the Error suffix
    """There is no verdict, because the model or an option is wrong. The message says why."""


@dataclass(frozen=True, slots=True)
class Finding:
    """One thing that is wrong with a history, and the operations that prove it.

    - *kind* is a short name, such as "lost", "stale" or "G-single".
    - *message* is one sentence, such as "69 acknowledged writes were lost."
    - *operations* are the few operations that prove one instance of it. Each is given as the line
      of its invocation. The last one is the operation whose result is wrong.
    - *explanation* holds sentences that go through the proof.
    - *cycle* holds the edges of a dependency cycle, each as (from line, to line, label).
    - *instances* may list every operation that the message counts, such as each lost write.
    - *rules_out_lag* marks a finding that no late replica explains, although its kind suggests so.
    """

    kind: str
    message: str
    operations: tuple[int, ...]
    explanation: tuple[str, ...] = ()
    cycle: tuple[tuple[int, int, str], ...] = ()
    instances: tuple[int, ...] = ()
    rules_out_lag: bool = False

    def to_json(self) -> dict[str, object]:
        """Return the finding in the form that is stored in `results.json`."""
        return {
            "kind": self.kind,
            "message": self.message,
            "operations": list(self.operations),
            "explanation": list(self.explanation),
            "cycle": [list(edge) for edge in self.cycle],
            "instances": list(self.instances),
        }


@dataclass(frozen=True, slots=True)
class Check:
    """The result of one named check: its verdict, a human-readable message and supporting data.

    *findings* say what is wrong if the verdict is false. The worst one comes first. *gaps* say what
    the check did not reach or could not see. *missing* measures how much the final reads lack, if
    the model can count that. It falls while the replicas catch up.
    """

    name: str
    valid: Verdict
    message: str
    details: Mapping[str, object] = field(default_factory=dict)
    findings: tuple[Finding, ...] = ()
    gaps: tuple[Gap, ...] = ()
    missing: int = 0

    def __str__(self) -> str:
        return f"{self.name:13} {self.valid.value:8} {self.message}"

    def to_json(self) -> dict[str, object]:
        """Return the result in the form that is stored in `results.json`."""
        stored = {"valid": self.valid.to_json(), "message": self.message, **self.details}
        if self.findings:
            stored["findings"] = [finding.to_json() for finding in self.findings]
        if self.gaps:
            stored["gaps"] = [gap.to_json() for gap in self.gaps]
        return stored


def check_with_gaps(
    name: str, gaps: Iterable[Gap], passed: str = "", details: Mapping[str, object] | None = None
) -> Check:
    """Return a check that found no violation, so that its verdict follows from its *gaps*.

    Its message gives the reasons why it is unknown, or else is *passed*.
    """
    gaps = tuple(gaps)
    reasons = list(dict.fromkeys(gap.reason for gap in with_effect(gaps, GapEffect.VOIDS)))
    verdict = Verdict.TRUE.with_gaps(gaps)
    return Check(name, verdict, listed(reasons, 4) or passed, details or {}, gaps=gaps)


def doubted(check: Check, gap: Gap) -> Check:
    """Return the failed *check* as an unknown one without findings, since *gap* may explain it."""
    message = f"{gap.reason}, so this finding is not certain: {check.message}"
    return Check(check.name, Verdict.UNKNOWN, message, gaps=(*check.gaps, gap))


def listed(things: Sequence[str], limit: int = 3) -> str:
    """Join the first *limit* items of *things* with semicolons, and say how many are left out."""
    more = f", and {len(things) - limit} more" if len(things) > limit else ""
    return "; ".join(things[:limit]) + more
