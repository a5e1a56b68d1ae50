"""The summary of a campaign of simulated runs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from jepsen_lite.campaign.conclusion import Summary, conclude
from jepsen_lite.campaign.results import FinishedRun, hours_of, totals
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Verdict, listed
from jepsen_lite.targets.huffleraft.simulation.rare_events import EXPECTED_HOURS, FORMER_WORDING


def summary(
    runs: Sequence[FinishedRun], *, fail_on_gaps: bool = False, was_stopped: bool = False
) -> Summary:
    """Summarize simulated *runs*: the totals, the checks that did not pass, and the gaps.

    With *fail_on_gaps*, a campaign that has passed only in part is unknown.
    """
    lines = [totals(runs)]
    for verdict, field in ((Verdict.FALSE, "failed"), (Verdict.UNKNOWN, "unknown")):
        kinds = Counter(check for run in runs for check in getattr(run, field))
        for check, count in kinds.most_common():
            first = min((run for run in runs if check in getattr(run, field)), key=lambda r: r.seed)
            message = " ".join(getattr(first, field)[check].split())
            lines += [
                f"{check} {verdict.value} in {count} of {len(runs)} runs: {message}",
                f"    to reproduce: {first.command}",
            ]
    return conclude(
        runs, lines, list(_missing_events(runs)), fail_on_gaps=fail_on_gaps, was_stopped=was_stopped
    )


def _missing_events(runs: Sequence[FinishedRun]) -> Iterator[Gap]:
    happened = {
        FORMER_WORDING.get(event, event) for run in runs for event in run.figures.rare_events
    }
    never = [event for event in EXPECTED_HOURS if event not in happened]
    if late := [event for event in never if hours_of(runs) >= EXPECTED_HOURS[event]]:
        reason = f"some rare events should have occurred by now: {listed(late, len(late))}"
        remedy = "raise --time-limit, or find out why the faults no longer cause them"
        yield Gap(GapCode.NO_EFFECT, "faults", reason, remedy)
    if never:
        yield Gap(
            GapCode.SAMPLED,
            "rare events that never occurred",
            listed(never, len(never)),
            "run more seeds",
        )
