"""The result of `crash_test`, and its text."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks.values import Call, Losses
from jepsen_lite.masking import mask_passwords
from jepsen_lite.outcome.gaps import Gap, GapEffect
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.outcome.wording import gap_rows, verdict_line
from jepsen_lite.plan import CrashModel
from jepsen_lite.report.calls import call_lines
from jepsen_lite.report.disk_wording import list_losses
from jepsen_lite.support.folders import remaining_runs
from jepsen_lite.support.values import counted, printable_lines

_OTHER_MESSAGES_MAX: Final = 5


@dataclass(slots=True)
class PointTally:
    """The numbers of states at one crash point."""

    kind: str
    """Where the point is: "sync", "acknowledgement", "call" or "end"."""
    after: Call | None
    """The last call before the point."""
    context: str
    """The error or the crash that came first, if any."""
    left_out: int
    passed: int = 0
    failed: int = 0
    duplicates: int = 0
    """The states that were already counted as passed or failed, here or at another point."""

    @property
    def tried(self) -> int:
        """How many states had their turn."""
        return self.passed + self.failed + self.duplicates


@dataclass(frozen=True, slots=True, kw_only=True)
class CrashFailure:
    """The failed states with one cause, described by the simplest of them."""

    message: str
    """The check's message."""
    other_messages: tuple[str, ...]
    states: int
    when: str
    """Sentences on when the power went off."""
    losses: Losses
    advice: str
    folder: Path
    """Holds the state's `files`, `acknowledged.txt` and `check.log`."""

    @property
    def calls(self) -> tuple[Call, ...]:
        """The last calls before the crash, and what became of each."""
        return self.losses.calls

    def lines(self) -> Iterator[str]:
        """Yield the explanation."""
        yield f"{self.when} The last calls:" if self.calls else self.when
        yield from (f"  {line}" for line in call_lines(self.calls))
        rows, rest = list_losses(self.losses, 8)
        if rows:
            yield "The damage:"
            yield from (f"  {name}: {text}" for name, text in rows)
            yield from [f"  {rest}"] * bool(rest)
        yield "The check said:"
        yield from (f"  {line}" for line in self.message.splitlines())
        if others := self.other_messages:
            yield "In other states, it said:"
            yield from (f"  {one}" for one in others[:_OTHER_MESSAGES_MAX])
            if len(others) > _OTHER_MESSAGES_MAX:
                yield f"  and {len(others) - _OTHER_MESSAGES_MAX:,} more"
        if self.advice:
            yield self.advice
        yield f"The state is saved in {self.folder}"


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class CrashResult:
    """The result of a crash test. `str(result)` is what `jepsen-lite crash-test` prints."""

    verdict: Verdict
    headline: str
    crash_model: CrashModel
    points: tuple[PointTally, ...]
    states: int
    """How many distinct states were checked."""
    failures: tuple[CrashFailure, ...]
    notes: tuple[str, ...]
    """The `statistics`, and sentences on the gaps of the recording and of the check."""
    untested: tuple[str, ...]
    folder: Path
    gaps: tuple[Gap, ...] = ()
    """The gaps in the test, the most serious first."""
    statistics: tuple[str, ...] = ()
    """Sentences that add to the `coverage`, such as how many errors were injected."""
    recorder: str = "fuse"
    """The recorder that was used: "fuse" or "ptrace"."""

    @property
    def passed(self) -> bool:
        """Whether the verdict is true. An inconclusive test has not passed."""
        return self.verdict is Verdict.TRUE

    @property
    def coverage(self) -> str:
        """Sentences on how many points and states were tried and left out."""
        tried = [point.tried for point in self.points]
        left_out = sum(one.left_out for one in self.points)
        at_least = "at least " if 0 in tried else ""
        return (
            f"Tried {counted(len(tried) - tried.count(0), 'crash point')} and "
            f"{counted(self.states, 'distinct state')} under the {self.crash_model} model, after "
            f"dropping {counted(sum(tried) - self.states, 'duplicate')}. "
            f"Left out {counted(tried.count(0), 'point')} "
            f"and {at_least}{counted(left_out, 'state')}"
            + ("; --states sets the budget." if left_out else ".")
            + f" The recorder was {self.recorder}."
        )

    def __bool__(self) -> bool:
        return self.passed

    def __str__(self) -> str:
        lines = [self.headline, ""]
        for number, failure in enumerate(self.failures, 1):
            lines.append(f"Failure {number}, in {counted(failure.states, 'state')}")
            lines += [*(f"  {line}" for line in failure.lines()), ""]
        shown = (gap for gap in self.gaps if self.passed or gap.effect is not GapEffect.INFORMS)
        lines += [self.coverage, *self.statistics, *gap_rows(shown)]
        lines += remaining_runs(self.folder.parent)
        lines.append(f"report: {(self.folder / 'report.html').as_uri()}")
        return printable_lines("\n".join([*lines, verdict_line(self.verdict, self.gaps)]))

    def __repr__(self) -> str:
        return f"<{self.verdict.value}: {self.headline} In {self.folder}>"


def write_results(result: CrashResult) -> None:
    """Write `results.json` in the test's folder. It is private, as a message may quote a file."""
    stored = {
        "valid": result.verdict.to_json(),
        "headline": result.headline,
        "states": result.states,
        "recorder": result.recorder,
        "failures": [
            {"message": failure.message, "advice": failure.advice, "folder": failure.folder.name}
            for failure in result.failures
        ],
        "gaps": [gap.to_json() for gap in result.gaps],
    }
    (result.folder / "results.json").touch(0o600)
    (result.folder / "results.json").write_text(
        mask_passwords(json.dumps(stored, indent=2)) + "\n", "utf-8"
    )
