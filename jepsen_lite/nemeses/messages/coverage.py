"""What it means for a pass if one or several sweeps have left out trials."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE, Coverage, read_sweep
from jepsen_lite.outcome.gaps import Gap, GapCode


def gaps_of_shares(folders: Iterable[Path], subject: str = EVERY_MESSAGE) -> Iterator[Gap]:
    """Yield the joint gaps of the runs in *folders*, which have divided one sweep."""
    return coverage_gaps([one.coverage for one in map(read_sweep, folders) if one], subject)


def coverage_gaps(shares: Sequence[Coverage], subject: str = EVERY_MESSAGE) -> Iterator[Gap]:
    """Yield the gaps for the trials that one of *shares* knew of, and that none has performed."""
    required = {name for one in shares for name in one.required}
    optional = {name for one in shares for name in one.optional} - required
    done = {name for one in shares for name in one.done}
    missed = {name for one in shares for name in one.missed} - done
    if missed:
        reason = (
            f"in {len(missed)} of {len(required)} required trials the message did not come again, "
            f"such as {min(missed)}"
        )
        remedy = "run it again, or add --faults all to hit such messages at random"
        yield Gap(GapCode.NOT_REACHED, subject, reason, remedy)
    if late := required - done - missed:
        reason = f"there was no time for {len(late)} of {len(required)} required trials"
        yield Gap(GapCode.OVER_BUDGET, subject, reason, "raise --time-limit")
    if left := optional - done:
        reason = f"{len(left)} of {len(optional)} optional trials were left out"
        yield Gap(GapCode.SAMPLED, subject, reason, "raise --time-limit, or try other seeds")
