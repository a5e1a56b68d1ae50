"""The `progress` check: soon after the faults heal, every member is ready and has caught up."""

from __future__ import annotations

from typing import Final

from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Verdict, check_with_gaps
from jepsen_lite.run_checks.record import BROKEN_OFF
from jepsen_lite.support.clock import seconds
from jepsen_lite.targets.huffleraft.cluster.membership import snapshots_installed
from jepsen_lite.targets.huffleraft.run_checks.run_data import CaughtUp, RunData

NAME = "progress"

TIMEOUTS_MAX: Final = 10
"""The number of election timeouts within which the cluster must recover after the faults heal."""


def check_progress(run: RunData) -> Check:
    """Check that the cluster recovered within `TIMEOUTS_MAX` election timeouts."""
    counts = snapshots_installed(run.samples)
    details = {"installs": dict.fromkeys(run.ending.nodes, 0) | counts}
    if run.ending.healed_ns is None:
        return check_with_gaps(NAME, [BROKEN_OFF], details=details)
    if run.ending.unfinished and run.ending.no_recovery is None:
        message = f"a membership change failed even after healing: {run.ending.unfinished}"
        return Check(NAME, Verdict.FALSE, message, details)
    wait = run.ending.caught_up or CaughtUp(run.ending.healed_ns, run.ending.settled_ns)
    after = "after the final reads" if run.ending.caught_up else "after healing"
    settled, allowed = wait.after_ns, TIMEOUTS_MAX * run.ending.election_timeout
    if settled is None or seconds(settled) > allowed:
        watched = wait.since_ns + int(2e9 * allowed)
        slower = run.slowdown(wait.since_ns, watched)
        took = "never recovered" if settled is None else f"took {seconds(settled):.1f} s to recover"
        message = f"{after}, the cluster {took}; the limit is {allowed:g} s"
        lasted = 2 * allowed if settled is None else seconds(settled)
        if lasted > allowed * slower:  # The machine's slowdown cannot explain the delay.
            return Check(NAME, Verdict.FALSE, message, details)
        message += f", but the machine had become {slower:g} times slower"
        gap = Gap(GapCode.NO_RECOVERY, "recovery", message, "run again on an idle machine")
        return check_with_gaps(NAME, [gap], details=details)
    installs = ", ".join(f"{count} on {node}" for node, count in sorted(counts.items()) if count)
    message = f"every member was ready and up to date {seconds(settled):.1f} s {after}"
    message += f"; snapshots installed: {installs or 'none'}"
    return Check(NAME, Verdict.TRUE, message, details)
