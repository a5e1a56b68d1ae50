"""Checks many traces in one TLC run, and reruns a rejected trace to find out why it failed."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from huffleraft.spec.model import Model
from huffleraft.spec.report import Verdict
from huffleraft.spec.specification import Specification
from huffleraft.spec.tlc import Checker
from huffleraft.spec.traces.translation import Rewritten
from huffleraft.spec.values import Function, Value

MODULE = "Trace"
RECORDED = "Recorded"
"""The name of the generated module that contains only the recorded traces.

The generated module extends no other module, so TLC evaluates the traces once at startup and caches
them. If that module extended the specification, TLC would traverse all the traces whenever a
formula referred to them. Those traversals would take a third of TLC's running time.
"""
FOLLOWED = "Followed"
"""The name of the generated root module, which combines the traces with `spec/Trace.tla`."""


@dataclass(frozen=True, slots=True)
class Rejection:
    """The first line of a trace that the specification does not allow.

    ``line`` is zero-based, so it is also the number of accepted lines. ``misfits`` names the parts
    of the line that do not match. ``expected`` is the server state that the specification expects,
    and ``sends`` are the messages that it requires the server to send.
    """

    line: int
    misfits: tuple[str, ...]
    expected: Function | None = None
    sends: frozenset[Value] = frozenset()


def trace_model(
    specification: Specification, traces: Sequence[Rewritten], constraint: str = "Accepted"
) -> Model:
    """Return a model whose only behaviours are *traces*."""
    model = specification.model(MODULE)
    texts = "\n".join(f"T{place} == {trace.text}" for place, trace in enumerate(traces, 1))
    names = ", ".join(f"T{place}" for place in range(1, len(traces) + 1))
    recorded = f"---- MODULE {RECORDED} ----\n{texts}\n{RECORDED} == <<{names}>>\n====\n"
    followed = f"---- MODULE {FOLLOWED} ----\nEXTENDS {RECORDED}, {MODULE}\n====\n"
    servers = ", ".join(
        f'"{name}"' for name in sorted({name for trace in traces for name in trace.servers})
    )
    configuration = model.configuration.replace("CONSTRAINT Accepted", f"CONSTRAINT {constraint}")
    modules = {**model.modules, RECORDED: recorded, FOLLOWED: followed}
    changed = Model(FOLLOWED, modules, configuration)
    return changed.with_constants({"Server": f"{{{servers}}}"})


def follow(
    checker: Checker, specification: Specification, traces: Sequence[Rewritten]
) -> tuple[list[int], dict[int, str]]:
    """Return the indexes of the rejected *traces*, and TLC's error for each that it failed on.

    If TLC fails after it has begun to follow the traces, this function finds the responsible ones
    by checking each half of the list separately.
    """
    report = checker.follow(trace_model(specification, traces))
    if report.verdict is not Verdict.CLEAN:
        if len(traces) == 1 or not report.counts.generated:
            return [], dict.fromkeys(range(len(traces)), report.problem or "it was stopped")
        half = len(traces) // 2
        rejected, failed = follow(checker, specification, traces[:half])
        later_rejected, later_failed = follow(checker, specification, traces[half:])
        rejected += [half + place for place in later_rejected]
        return rejected, failed | {half + place: why for place, why in later_failed.items()}
    accepted = {
        value[1] for value in report.printed if isinstance(value, tuple) and value[0] == "ACCEPTED"
    }
    return [place for place in range(len(traces)) if place + 1 not in accepted], {}


def explain(checker: Checker, specification: Specification, trace: Rewritten) -> Rejection | None:
    """Return the reason why the specification rejects *trace*, or None if it is accepted."""
    report = checker.follow(trace_model(specification, [trace], "Explain"))
    reports = [value for value in report.printed if isinstance(value, tuple) and value[0] == "AT"]
    last = max((value[2] for value in reports if isinstance(value[2], int)), default=0)
    if report.verdict is not Verdict.CLEAN:
        why = report.problem.strip().splitlines() or ["it was stopped"]
        return Rejection(min(last, len(trace) - 1), (f"TLC failed on this line: {why[-1]}",))
    *_, found = (value for value in reports if value[2] == last)
    _, _, line, misfits, *rest = found
    assert isinstance(line, int)
    assert isinstance(misfits, frozenset)
    if not misfits and line == len(trace):
        return None
    expected = rest[0] if rest and isinstance(rest[0], Function) else None
    sends = rest[1] if len(rest) > 1 and isinstance(rest[1], frozenset) else frozenset()
    return Rejection(line - 1, tuple(sorted(map(str, misfits))), expected, sends)
