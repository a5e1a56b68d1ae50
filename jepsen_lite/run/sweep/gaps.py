"""The gaps that say what a sweep has left out."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from jepsen_lite.machine.proxy.messages.tracer import MESSAGES_MAX
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE, Aim
from jepsen_lite.outcome.gaps import Gap, GapCode

NO_CLIENTS: Final = Gap(
    GapCode.OUT_OF_REACH,
    EVERY_MESSAGE,
    "no client used the public ports, so no client's message was hit",
    "connect the clients to node.public",
)
ONLY_OPERATIONS: Final = Gap(
    GapCode.METHOD_LIMIT,
    "a fault at each message of a handshake, an election or a recovery",
    "only operations are traced, without the messages that look like idle traffic",
)
ONLY_RESETS: Final = Gap(
    GapCode.NOT_SELECTED,
    "delays and kills at single messages",
    "the short sweep only resets the messages that a write sends to a service",
    f"use --faults {EVERY_MESSAGE}",
)
ONLY_A_SHARE: Final = Gap(
    GapCode.NOT_SELECTED,
    EVERY_MESSAGE,
    "this run had only a share of the trials",
    "read the summary of the whole test",
)
TRACE_CUT_OFF: Final = Gap(
    GapCode.OUT_OF_REACH,
    EVERY_MESSAGE,
    f"a trace was cut off after {MESSAGES_MAX:,} messages",
    "make the nodes poll less often",
)


def not_traced(kind: str) -> Gap:
    """Return the gap for a *kind* of operation that never got a response while it was traced."""
    reason = f"no {kind} got a response on the quiet cluster, so it was not traced"
    remedy = "make the workload send it more often, or look at its errors in the report"
    return Gap(GapCode.NOT_REACHED, EVERY_MESSAGE, reason, remedy)


def not_reached(aim: Aim) -> Gap:
    """Return the gap for a trial of a schedule whose message did not come."""
    reason = f"the message {aim.point.key} did not come during {aim.point.operation}"
    remedy = f"find the present messages with --faults {EVERY_MESSAGE}"
    return Gap(GapCode.NOT_REACHED, EVERY_MESSAGE, reason, remedy)


def not_checked(reasons: Sequence[str], trials: int) -> Gap:
    """Return the gap for those of the *trials* that had no verdict, each for one of *reasons*."""
    why = reasons[0].splitlines()[0].rstrip(".")
    count = f"{len(reasons)} of {trials} trials"
    reason = f"{count} could not be checked before the clients resumed ({why})"
    remedy = "make the system and the final requests work without other load"
    return Gap(GapCode.PARTLY_CHECKED, EVERY_MESSAGE, reason, remedy)


def kept_going(symptom: str) -> Gap:
    """Return the gap for the trials after *symptom*, any of which may have hidden some damage."""
    reason = f"the trials after {symptom} were not checked one by one"
    return Gap(GapCode.PARTLY_CHECKED, EVERY_MESSAGE, reason, "leave out --keep-going")
