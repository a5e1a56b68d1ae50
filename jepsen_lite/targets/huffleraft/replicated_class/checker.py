"""The `calls` check, which verifies the method calls on a replicated class."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Final

import anyio
import msgspec

from huffleraft.client import OperationFailed
from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.loading import class_named
from huffleraft.node.classes.placement import EVERY_NODE
from jepsen_lite.outcome.verdict import Check, Verdict, listed
from jepsen_lite.support.values import counted
from jepsen_lite.targets.huffleraft.replicated_class import order
from jepsen_lite.targets.huffleraft.replicated_class.records import FILE, CallRecord
from jepsen_lite.targets.huffleraft.replicated_class.replay import Replay, replay

NAME: Final = "calls"
_RESPONSES_MIN: Final = 50
"""The verdict is unknown unless at least this many calls got a response."""


def check_calls(folder: Path) -> tuple[Check, ...]:
    """Check the method calls of the run in *folder*. Return () if it had no replicated class.

    Raise ValueError if the class cannot be imported.
    """
    path = folder / FILE
    if not path.exists():
        return ()
    first, *lines = path.read_bytes().splitlines(keepends=True)
    calls = [msgspec.json.decode(line, type=CallRecord) for line in lines if line.endswith(b"\n")]
    try:
        return (_check(class_named(msgspec.json.decode(first, type=str)), calls),)
    except ConfigurationInvalid as missing:
        raise ValueError(str(missing)) from None


def _check(kind: type, calls: Sequence[CallRecord]) -> Check:
    definition, answered = Definition(kind), order.in_log_order(calls)
    faults = [*order.check_indexes(answered)]
    faults = faults or [*order.check_states(calls, takes_back=bool(definition.tables))]
    if faults:
        return Check(NAME, Verdict.FALSE, listed(faults), {"wrong": faults})
    # Before 0.12.0, which added the marks, every class ran on every node.
    is_replayed = any(definition.choice == EVERY_NODE or not one.mark for _, one in answered)
    replayed = anyio.run(replay, kind, answered) if is_replayed else None
    if replayed and (wrong := replayed.wrong):
        if not (unanswered := sum(not (one.told or one.refused) for one in calls)):
            return Check(NAME, Verdict.FALSE, listed(wrong), {"wrong": wrong})
        suspects = "the call" if unanswered == 1 else f"one of the {unanswered} calls"
        why = f"{wrong[0]}; the cause may be {suspects} with an unknown outcome"
        return Check(NAME, Verdict.UNKNOWN, why)
    if len(answered) < _RESPONSES_MIN:
        return Check(NAME, Verdict.UNKNOWN, f"only {counted(len(answered), 'call')} got a response")
    raised = sum(bool(response.raised) for _, response in answered)
    parts = [f"{len(answered)} calls of {definition.name} ran in one order that fits real time"]
    if answered[0][1].mark:
        parts.append("none found a command lost or repeated")
    parts += [_about_results(definition, replayed), f"{raised} calls raised an exception"]
    if errors := {one.refused for one in calls} - {"", OperationFailed.__name__}:
        parts.append(f"the nodes failed other calls with {', '.join(sorted(errors))}")
    if unseen := sorted(definition.methods.keys() - {one.method for one, _ in answered}):
        parts.append(f"no call of {', '.join(unseen)} was checked")
    return Check(NAME, Verdict.TRUE, "; ".join(parts))


def _about_results(definition: Definition, replayed: Replay | None) -> str:
    if replayed is None and definition.choice == EVERY_NODE:
        return "results were not compared, because the initial values differ between processes"
    if replayed is None:
        return "results were not compared, because commands that run on the leader may use chance"
    same = "a replay gave the same results"
    if replayed.varying:
        names = ", ".join(sorted(replayed.varying))
        return f"{same}, except for queries that may use a clock or chance ({names})"
    return same
