"""The verdict and the gaps of a whole campaign, whether it is real or simulated."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Final

from jepsen_lite.campaign.results import FinishedRun, Outcome
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect, in_order, with_effect
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.outcome.wording import gap_rows, headline_of, verdict_line
from jepsen_lite.support.values import counted, printable
from jepsen_lite.targets.huffleraft.nemeses.table import MIXED

FILE: Final = "summary.json"

_ALWAYS_REPORTED: Final = frozenset(
    {GapCode.NOT_REACHED, GapCode.MACHINE_CANNOT, GapCode.NO_FAILOVER}
)
"""A run that passed without such a gap has covered its subject."""

_NO_RUNS: Final = Gap(GapCode.STOPPED, "runs", "no run has finished")
_STOPPED: Final = Gap(
    GapCode.STOPPED, "the remaining seeds", "it was stopped early", "resume it with --folder"
)
_NO_NEW_RUNS: Final = Gap(
    GapCode.STOPPED,
    "new runs",
    "it ran no seed, and all its results are from earlier commands",
    "choose another --folder, or allow more --seeds",
)
_ONLY_OLD_RUNS: Final = Gap(
    GapCode.PARTLY_CHECKED,
    "the gaps of its runs",
    "an earlier release did not record them",
    "run at least one more seed",
)


@dataclass(frozen=True, slots=True)
class Summary:
    """A campaign's verdict and gaps. Its *lines* start with a headline and end with the verdict."""

    valid: Verdict
    lines: tuple[str, ...]
    gaps: tuple[Gap, ...] = ()


def conclude(
    runs: Sequence[FinishedRun],
    details: Sequence[str],
    own: Sequence[Gap] = (),
    *,
    fail_on_gaps: bool,
    was_stopped: bool = False,
) -> Summary:
    """Return the summary of *runs* around the lines *details*. *own* gaps belong to no one run."""
    counts = _open_gaps(runs)
    if not runs:
        own = [_NO_RUNS]
    elif all(run.gaps is None and run.outcome is Outcome.PASSED for run in runs):
        own = [*own, _ONLY_OLD_RUNS]
    gaps = in_order([*counts, *own, *[_STOPPED] * was_stopped])
    if failed := sum(run.outcome is Outcome.FAILED for run in runs):
        valid, headline = Verdict.FALSE, f"The campaign failed in {share(failed, len(runs))}."
    else:
        valid = Verdict.TRUE.with_gaps(gaps, fail_on_gaps=fail_on_gaps)
        passed = f"The campaign passed: {counted(len(runs), 'run')} found no violation."
        headline = headline_of(valid, gaps, passed=passed, test="The campaign")
    groups: dict[tuple[GapEffect, int], list[Gap]] = {}
    for gap in gaps:
        groups.setdefault((gap.effect, counts[gap]), []).append(gap)
    lines = [headline, *details]
    for (_, number), group in groups.items():
        lines += gap_rows(group, f" in {share(number, len(runs))}" if number else "")
    return Summary(valid, (*map(printable, lines), verdict_line(valid, gaps)), gaps)


def without_new_runs(summary: Summary) -> Summary:
    """Return the *summary* of a resumed campaign that has tested nothing, and so cannot pass."""
    if summary.valid is not Verdict.TRUE:
        return summary
    valid, gaps = Verdict.UNKNOWN, in_order([_NO_NEW_RUNS, *summary.gaps])
    headline = headline_of(valid, gaps, passed="", test="The campaign")
    lines = headline, *summary.lines[1:-1], *gap_rows([_NO_NEW_RUNS]), verdict_line(valid, gaps)
    return Summary(valid, lines, gaps)


def write_summary(summary: Summary, folder: Path) -> None:
    """Store the verdict, the headline and the gaps in the campaign's *folder*."""
    stored = {
        "valid": summary.valid.to_json(),
        "headline": summary.lines[0],
        "gaps": [gap.to_json() for gap in summary.gaps],
    }
    (folder / FILE).write_text(json.dumps(stored, indent=2) + "\n", "utf-8")


def share(number: int, total: int) -> str:
    """Return a phrase such as "2 of 3 runs"."""
    return f"{number:,} of {counted(total, 'run')}"


def _open_gaps(runs: Sequence[FinishedRun]) -> Counter[Gap]:
    """Count the runs with each gap that no other run has closed. The first one's words are kept."""
    examples: dict[tuple[GapCode, str], Gap] = {}
    counts: Counter[Gap] = Counter()
    for run in runs:
        gaps = (examples.setdefault((gap.code, gap.subject), gap) for gap in _gaps_of(run))
        counts.update(in_order(gaps))
    return Counter(
        {gap: counts[gap] for gap in counts if not any(_closes(run, gap) for run in runs)}
    )


def _gaps_of(run: FinishedRun) -> Iterator[Gap]:
    """Yield the gaps of *run* that allow a pass, and the main reason if it was inconclusive."""
    gaps = run.gaps or ()
    yield from (gap for gap in gaps if gap.effect is not GapEffect.VOIDS)
    remedy = "repeat that run to see why"
    if run.outcome is Outcome.NO_VERDICT:
        yield Gap(GapCode.STOPPED, min(run.problems), "a run ended without a verdict", remedy)
    elif run.outcome is Outcome.UNKNOWN:
        check, message = next(iter(run.unknown.items()))
        yield (*with_effect(gaps, GapEffect.VOIDS), Gap(GapCode.UNDECIDED, check, message))[0]


def _closes(run: FinishedRun, gap: Gap) -> bool:
    """Return whether *run* has covered what another run, which has *gap*, did not.

    A run cannot make up for what another could not see or check, since a violation may be there.
    """
    if gap.code is GapCode.PLANT_MISSED:
        return run.outcome is Outcome.FAILED
    if run.outcome is not Outcome.PASSED or run.gaps is None:
        return False
    # All runs select the same faults, but a selected one can have the name of a larger group.
    others = (other for other in run.gaps if other.code is not GapCode.NOT_SELECTED)
    if any(_meanings(other.subject) & _meanings(gap.subject) for other in others):
        return False
    if gap.code in {GapCode.OUT_OF_REACH, GapCode.NOT_APPLICABLE}:
        return gap.subject in run.effective
    return gap.code in _ALWAYS_REPORTED


@cache
def _meanings(subject: str) -> frozenset[str]:
    """Return *subject* with the faults that it stands for, since a run may name a whole group."""
    return frozenset({subject, *(row.name for row in (*BUILT_IN, *MIXED) if subject in row.groups)})
