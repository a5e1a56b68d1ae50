"""Narrow the pass of a history that has nothing to check, whatever its model."""

from dataclasses import replace

from jepsen_lite.checkers.evidence import is_ok, observed_a_value
from jepsen_lite.history import History
from jepsen_lite.history.models import MODELS
from jepsen_lite.outcome.gaps import Gap, GapCode, in_order
from jepsen_lite.outcome.verdict import Check, Verdict


def require_evidence(check: Check, history: History) -> Check:
    """Return *check*, with a gap if it passed although nothing in *history* succeeded.

    Writes to a register are not evidence either, because they are legal in every state.
    """
    if check.valid is not Verdict.TRUE:
        return check
    if not any(map(is_ok, history.operations)):
        gap = Gap(GapCode.NO_EVIDENCE, "requests", "none succeeded")
    elif history.model in MODELS.values() and not any(map(observed_a_value, history.operations)):
        gap = Gap(GapCode.NO_EVIDENCE, "reads", "none succeeded")
    else:
        return check
    return replace(check, gaps=in_order((gap, *check.gaps)))
