"""The result of each run of a campaign."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from enum import Enum
from itertools import islice
from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.campaign.target_plans import TargetPlan
from jepsen_lite.nemeses.journal import FILE as FAULTS
from jepsen_lite.nemeses.journal import FaultRecord, read_faults
from jepsen_lite.outcome.gaps import Gap, GapEffect, with_effect
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.record import HISTORY
from jepsen_lite.support.values import counted
from jepsen_lite.targets.huffleraft.plan import Plan, command
from jepsen_lite.targets.huffleraft.replicated_class.records import FILE as CALLS
from jepsen_lite.targets.huffleraft.simulation.figures import Figures

HARNESS: Final = "harness"
"""If the harness crashes before a verdict, the run is recorded as failing a check of this name."""
WORKER: Final = "worker"
"""A run that kills its worker every time is recorded as failing a check of this name."""
MESSAGE_LENGTH_MAX: Final = 300


class Outcome(Enum):
    """The outcome of a run."""

    FAILED = "failed"
    UNKNOWN = "unknown"
    NO_VERDICT = "no verdict"
    PASSED = "passed"


class RealRun(msgspec.Struct, frozen=True, kw_only=True):
    """The part of a result that only a run of real processes has."""

    exit_code: int | None = None
    error: dict[str, str] = {}
    """The kind and the message of the error, if the run has no verdict."""
    warnings: tuple[str, ...] = ()
    version: str = ""
    """The version of the system under test, if its target reports one."""
    files: dict[str, str] = {}
    """The hash of each file that defines the target."""


class FinishedRun(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one run, as stored in `campaign.jsonl`.

    `failed` maps the name of each failed check to its message. `unknown` does the same for the
    checks that were inconclusive. In a run of real processes, `failed` has an entry `CHECK/KIND`
    for each kind of finding, and the first entry of `unknown` explains the others.
    """

    seed: int
    command: str
    """The command line that reproduces the run."""
    operations: int = 0
    history_sha256: str = ""
    """The hash of `history.jsonl`, followed by the calls in a run of a replicated class."""
    faults: int = 0
    figures: Figures = Figures()
    failed: dict[str, str] = {}
    unknown: dict[str, str] = {}
    real: RealRun | None = None
    gaps: tuple[Gap, ...] | None = None
    """The run's gaps, or None if it has no verdict or is from a release before 0.6.0."""
    effective: tuple[str, ...] = ()
    """The kinds of fault that had an effect."""

    @property
    def outcome(self) -> Outcome:
        """Whether the run passed, and if not, why."""
        if self.failed:
            return Outcome.FAILED
        if self.real is not None and self.real.error:
            return Outcome.NO_VERDICT
        return Outcome.UNKNOWN if self.unknown else Outcome.PASSED

    @property
    def problems(self) -> dict[str, str]:
        """The message of each kind of problem that gave the run its outcome."""
        if self.failed or self.real is None:
            return self.failed
        return self.real.error or dict(islice(self.unknown.items(), 1))

    @property
    def kinds(self) -> frozenset[str]:
        """The run's kinds of problem. A campaign keeps the folder of one run of each kind."""
        prefix = "" if self.failed else f"{self.outcome.value}: "
        return frozenset(prefix + kind for kind in self.problems)


def check_finished_run(plan: Plan, folder: Path) -> FinishedRun:
    """Check the finished run in *folder*, and return its results and statistics."""
    results = check_run(folder)
    checks, faults = results.checks, read_faults(folder / FAULTS)
    unknown = {check.name: check.message for check in checks if check.valid is Verdict.UNKNOWN}
    history = (folder / HISTORY).read_bytes()
    calls = (folder / CALLS).read_bytes() if plan.replicated_class else b""
    calls = calls.partition(b"\n")[2]  # the first line names the class
    return FinishedRun(
        seed=plan.seed,
        command=command(plan),
        operations=history.count(b'"type":"invoke"') + calls.count(b"\n"),
        history_sha256=hashlib.sha256(history + calls).hexdigest(),
        faults=len(faults),
        figures=Figures.read(folder),
        failed={one.name: one.message for one in checks if one.valid is Verdict.FALSE},
        unknown=unknown or voiding_reasons(results.gaps),
        gaps=results.gaps,
        effective=effective_kinds(faults),
    )


def voiding_reasons(gaps: Sequence[Gap]) -> dict[str, str]:
    """Return the field `unknown` of a run that only its *gaps* can have made inconclusive."""
    return {gap.code.value: gap.reason for gap in with_effect(gaps, GapEffect.VOIDS)}


def effective_kinds(faults: Sequence[FaultRecord]) -> tuple[str, ...]:
    """Return the kinds of those *faults* that had an effect."""
    return tuple(sorted({fault.kind for fault in faults if fault.did_bite}))


def run_without_verdict(plan: Plan | TargetPlan, check: str, message: str) -> FinishedRun:
    """Return the result of a run that could not be checked.

    A simulated run counts as a failure of *check*. A real one does not, because the cause may be
    the machine.
    """
    error = {check: message.strip()[-MESSAGE_LENGTH_MAX:]}
    if isinstance(plan, TargetPlan):
        real = RealRun(error=error, files=plan.files)
        return FinishedRun(seed=plan.seed, command=plan.command, real=real)
    return FinishedRun(seed=plan.seed, command=command(plan), failed=error)


def totals(runs: Sequence[FinishedRun]) -> str:
    """Return one line that says how much *runs* tested."""
    cpu = sum(run.figures.cpu_seconds for run in runs) / 60
    return (
        f"{counted(len(runs), 'run')}, {hours_of(runs):.2f} simulated hours in "
        f"{cpu:.1f} minutes of CPU; {work_of(runs)}"
    )


def work_of(runs: Sequence[FinishedRun]) -> str:
    """Return how many operations and faults *runs* had."""
    operations, faults = sum(run.operations for run in runs), sum(run.faults for run in runs)
    return f"{counted(operations, 'operation')}, {counted(faults, 'fault')}"


def hours_of(runs: Sequence[FinishedRun]) -> float:
    """Return how many hours *runs* have simulated."""
    return sum(run.figures.seconds for run in runs) / 3600
