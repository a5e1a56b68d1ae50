"""The verdict on nodes that crashed by themselves.

The cause may be a bug in the system or a mistake in the target, so a crash is a finding only in a
thorough run.
"""

from __future__ import annotations

from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding, Verdict, check_with_gaps, listed
from jepsen_lite.run_checks.record import RunEnd


def check_crashes(ending: RunEnd) -> Check:
    """Return the check `alive` of a run in which a node exited unexpectedly."""
    exits = listed(ending.unexpected_ends, 2)
    if "crash" in ending.expected_failures:
        return Check("alive", Verdict.TRUE, f"the target expects crashes: {exits}")
    if ending.thorough and ending.crash:
        summary, *log = ending.crash.splitlines()
        message = f"A node crashed: {summary}."
        finding = Finding("crash", message, (), (*log, design_advice("crash")))
        return Check("alive", Verdict.FALSE, message, {}, (finding,))
    remedy = (
        "read the logs in the run's folder, in nodes; if a node started before one that it needs, "
        'give its role an after and define ready(); if it exits by design, add "crash" to '
        "expected_failures"
    )
    return check_with_gaps("alive", [Gap(GapCode.NODE_EXITED, "nodes", exits, remedy)])


def design_advice(kind: str) -> str:
    """Return the sentence on how a target can declare a finding of *kind* to be harmless."""
    return f'If the system does this by design, add "{kind}" to the target\'s expected_failures.'
