"""Identify the writes that are gone, for the models whose reads show that."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from jepsen_lite.checkers.registry import resolve_model
from jepsen_lite.history import Operation
from jepsen_lite.model_table import Losses
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.report.data import ReportData, is_final, outcome
from jepsen_lite.report.wording import steps_of


def losses_of(data: ReportData) -> Losses:
    """Return where the model of the run shows which writes were lost."""
    settings: Mapping[str, Any] = data.settings
    return resolve_model(settings["model"], settings.get("model_options", {})).losses


def missing_writes(data: ReportData, finding: Finding) -> Sequence[Operation]:
    """Return the writes that *finding* is about and that a final read lacks, if they are known."""
    if losses_of(data) is Losses.IN_LISTS:
        # A lost append shows up as a cycle or as a fork, which names only a few transactions.
        keys = {str(key) for one in data.proof(finding) for _, key, _ in steps_of(one.invoke.value)}
        lost = _lost_appends(data.history)
        return [one for one, _ in lost] if any(keys & theirs for _, theirs in lost) else ()
    if finding.kind not in {"lost", "stale"}:
        return ()
    counted = data.instances(finding)
    if finding.kind == "stale" and not all(map(is_final, data.proof(finding)[-1:])):
        return ()
    return [one for one in counted if one.f != "read"]


def _lost_appends(history: Sequence[Operation]) -> list[tuple[Operation, set[str]]]:
    """Return each committed transaction with the keys whose final reads all lack its append."""
    committed = [one for one in history if one.completion and outcome(one) == "ok"]
    final: dict[str, set[str]] = {}
    for read in filter(is_final, committed):
        for f, key, elements in steps_of((read.completion or read.invoke).value):
            if f == "r" and isinstance(elements, list | tuple | None):
                final.setdefault(str(key), set()).update(map(str, elements or ()))
    lost = []
    for one in committed:
        appends = [(str(key), str(new)) for f, key, new in steps_of(one.invoke.value) if f != "r"]
        if keys := {key for key, new in appends if key in final and new not in final[key]}:
            lost.append((one, keys))
    return lost
