"""Reach a verdict from the analysis of a history of transactions, and put it into words."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from jepsen_lite.checkers.evidence import as_sentences, conclude
from jepsen_lite.checkers.transactions.analysis import Analysis
from jepsen_lite.checkers.transactions.levels import WELL_KNOWN, ruled_out_by, weakest
from jepsen_lite.checkers.transactions.limits import limits_of
from jepsen_lite.checkers.transactions.lists import Lists
from jepsen_lite.checkers.transactions.version_order import Outcome
from jepsen_lite.history import Operation
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding, Verdict
from jepsen_lite.support.values import join_names


def conclude_analysis(analysis: Analysis, operations: Sequence[Operation]) -> Check:
    """Return the check of the isolation levels and of lost writes."""
    findings = [one for kind, one in analysis.examples.items() if kind in analysis.forbidden]
    limits, doubt = _limits(analysis), _doubt(analysis)
    if not findings and not doubt:
        limits += analysis.durability.limits()
    isolation = conclude(
        "list-append" if isinstance(analysis.evidence, Lists) else "rw-register",
        operations,
        findings,
        failed=_explain_violation(analysis) if findings else None,
        unknown=doubt,
        passed=_explain_pass(analysis, limits),
        details=_details(analysis, limits),
        gaps=limits,
    )
    return replace(_with_loss(isolation, analysis.loss), missing=analysis.durability.missing)


def _limits(analysis: Analysis) -> list[Gap]:
    """Return what the searches for anomalies can have missed."""
    limits = list(limits_of(analysis.evidence, analysis.levels))
    if levels := analysis.searches.get(Outcome.PARTIAL):
        reason = (
            "not every order of the writes could be searched, so a violation of "
            f"{join_names(levels, 'and')} may remain"
        )
        remedy = "use list-append, which needs no such search"
        limits.append(Gap(GapCode.METHOD_LIMIT, "other orders of the writes", reason, remedy))
    return limits


def _doubt(analysis: Analysis) -> str | None:
    """Return why a history without a forbidden anomaly cannot pass, or None if it can."""
    if _g_single_is_open(analysis):
        wanted = join_names(analysis.levels, "and")
        return f"The search for G-single, which {wanted} forbids, ran out of its budget."
    if levels := analysis.searches.get(Outcome.EXHAUSTED):
        return (
            f"The search for an order of the writes that satisfies {join_names(levels, 'and')} "
            "ran out of its budget; raise --budget."
        )
    return analysis.durability.doubt()


def _g_single_is_open(analysis: Analysis) -> bool:
    """Return whether the verdict depends on a search that ran out of budget.

    G-single is the only kind of cycle that the budget can hide, and only behind G-nonadjacent.
    """
    return (
        "G-single" in analysis.forbidden
        and "G-single" in analysis.unfinished
        and "G-nonadjacent" in analysis.examples
    )


def _explain_violation(analysis: Analysis) -> str:
    kinds = list(analysis.examples)
    ruled_out = ruled_out_by(kinds)
    violated = join_names([level for level in analysis.levels if level in ruled_out], "and")
    return f"The history violates {violated}. {_explain_anomalies(kinds)}"


def _explain_pass(analysis: Analysis, limits: Sequence[Gap]) -> str:
    count, wanted = len(analysis.committed), join_names(analysis.levels, "and")
    reservation = ", as far as the checker can see" if limits else ""
    sentences = [
        f"This history of {count:,} committed transactions satisfies {wanted}{reservation}.",
        *as_sentences(limits),
    ]
    if analysis.examples:
        sentences.append(_explain_anomalies(list(analysis.examples)))
    return " ".join(sentences)


def _explain_anomalies(kinds: Sequence[str]) -> str:
    well_known = [level for level in ruled_out_by(kinds) if level in WELL_KNOWN]
    named = [*weakest(well_known), "every stronger level"]
    return f"It has {join_names(kinds, 'and')}, so it rules out {join_names(named, 'and')}."


def _details(analysis: Analysis, limits: Sequence[Gap]) -> dict[str, Any]:
    examples, committed = analysis.examples, analysis.committed
    ruled_out = ruled_out_by(list(examples))
    allowed = [one for kind, one in examples.items() if kind not in analysis.forbidden]
    return {
        "consistency": list(analysis.levels),
        "transactions": len(analysis.evidence.transactions),
        "committed": len(committed),
        "reads": sum(not step.writes for one in committed for step in one.steps),
        "writes": sum(step.writes for one in committed for step in one.steps),
        "dependencies": analysis.dependencies,
        "anomalies": list(examples),
        "not": weakest(ruled_out),
        "ruled_out": ruled_out,
        "allowed": [one.to_json() for one in allowed],
        "unfinished": list(analysis.unfinished),
        "incomplete": as_sentences(limits),
    }


def _with_loss(isolation: Check, loss: Finding | None) -> Check:
    """Add the finding *loss*, if there is one, to the check of *isolation*."""
    if loss is None:
        return isolation
    message = f"{loss.message} {isolation.message}" if isolation.findings else loss.message
    details = {**isolation.details, "incomplete": []}
    return Check(isolation.name, Verdict.FALSE, message, details, (loss, *isolation.findings))
