"""The summary of a campaign of real processes: how often each kind of finding occurred."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from jepsen_lite.campaign.conclusion import Summary, conclude, share
from jepsen_lite.campaign.results import FinishedRun, Outcome, work_of
from jepsen_lite.support.values import counted

SEEDS_SHOWN_MAX: Final = 10
WARNINGS_SHOWN_MAX: Final = 20


def target_summary(
    runs: Sequence[FinishedRun],
    folder: Path,
    *,
    fail_on_gaps: bool = False,
    was_stopped: bool = False,
) -> Summary:
    """Summarize the *runs* of the campaign in *folder*, which are in the order of their results.

    The verdict is true only if there are runs and all of them passed.
    """
    lines = [target_totals(runs)]
    for outcome in Outcome:
        lines += _kinds([run for run in runs if run.outcome is outcome], len(runs), folder)
    reals = [run.real for run in runs if run.real is not None]
    versions = Counter(one.version for one in reals if one.version)
    lines += [f"version in {share(n, len(runs))}: {one}" for one, n in versions.most_common()]
    warnings = Counter(warning for real in reals for warning in real.warnings)
    for warning, number in warnings.most_common(WARNINGS_SHOWN_MAX):
        lines.append(f"warning in {share(number, len(runs))}: {warning}")
    if (more := len(warnings) - WARNINGS_SHOWN_MAX) > 0:
        lines.append(f"warning: {more} more, which are in campaign.jsonl")
    return conclude(runs, lines, fail_on_gaps=fail_on_gaps, was_stopped=was_stopped)


def target_totals(runs: Sequence[FinishedRun]) -> str:
    """Return one line that counts *runs* by their outcome."""
    counts = Counter(run.outcome for run in runs)
    return (
        f"{counted(len(runs), 'run')}: {counts[Outcome.PASSED]} passed, "
        f"{counts[Outcome.FAILED]} failed, {counts[Outcome.UNKNOWN]} unknown, "
        f"{counts[Outcome.NO_VERDICT]} without a verdict; {work_of(runs)}"
    )


def _kinds(runs: Sequence[FinishedRun], total: int, folder: Path) -> Iterator[str]:
    """Describe each kind in *runs*, the commonest first, by the run whose folder was kept."""
    groups: dict[str, list[FinishedRun]] = defaultdict(list)
    for run in runs:
        for kind in run.problems:
            groups[kind].append(run)
    for kind, group in sorted(groups.items(), key=lambda item: (-len(item[1]), item[0])):
        first, seeds = group[0], sorted(run.seed for run in group)
        message = first.problems[kind]
        if first.outcome is Outcome.NO_VERDICT:
            message = message.partition("\n")[0]  # The rest quotes logs, which the folder has.
        more = f", and {len(seeds) - SEEDS_SHOWN_MAX} more" if len(seeds) > SEEDS_SHOWN_MAX else ""
        yield f"{first.outcome.value} in {share(len(group), total)}: {kind}"
        yield f"    seed {first.seed}: {' '.join(message.split())}"
        yield f"    seeds: {', '.join(map(str, seeds[:SEEDS_SHOWN_MAX]))}{more}"
        if (kept := folder / str(first.seed)).is_dir():
            yield f"    folder: {kept}"
        yield f"    repeat: {first.command}"
