"""What `run_target` returns."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from jepsen_lite.outcome.gaps import Gap
from jepsen_lite.outcome.summary import Summary
from jepsen_lite.outcome.verdict import Check, Finding, Verdict


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class RunResult:
    """The result of a run. `str(result)` is the text that `jepsen-lite run` ends with."""

    verdict: Verdict
    headline: str
    """One sentence: the worst finding, why the run is inconclusive, or what passed."""
    checks: tuple[Check, ...]
    findings: tuple[Finding, ...]
    seed: int
    folder: Path
    repeat: str
    """The command that makes the same random choices again."""
    search: str = ""
    """After a violation, the command that looks for the message at fault, if that can work."""
    summary: str
    untested: tuple[str, ...] = ()
    """Sentences that describe those of `gaps` that allow a pass."""
    gaps: tuple[Gap, ...] = ()
    """What the run did not reach or could not see, the most serious first."""
    warnings: tuple[str, ...] = ()
    """Sentences on probable mistakes in the target, such as a misspelled setting."""
    parts: tuple[RunResult, ...] = ()
    """The runs of a thorough test. Its `checks`, `folder` and `repeat` are those of the worst."""
    outline: Summary | None = None
    """The lines from which `summary` was chosen. Their structure is not a public interface."""

    @property
    def verbose_summary(self) -> str:
        """The text that `jepsen-lite run --verbose` ends with."""
        return self.outline.text(verbose=True) if self.outline else self.summary

    @property
    def passed(self) -> bool:
        """Whether the verdict is true, which includes a run that passed in part."""
        return self.verdict is Verdict.TRUE

    def check(self, name: str) -> Check:
        """Return the result of the check called *name*. Raise KeyError if there is none."""
        return {check.name: check for check in self.checks}[name]

    def __bool__(self) -> bool:
        return self.passed

    def __str__(self) -> str:
        return self.summary

    def __repr__(self) -> str:
        return f"<{self.verdict.value}: {self.headline} Seed {self.seed}, in {self.folder}>"
