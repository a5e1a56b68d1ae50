"""Perform one `TargetPlan` on a worker, and read its result."""

from __future__ import annotations

import json
import shutil
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any, Final

import msgspec

from jepsen_lite.campaign.archive import pack
from jepsen_lite.campaign.results import (
    HARNESS,
    FinishedRun,
    RealRun,
    effective_kinds,
    voiding_reasons,
)
from jepsen_lite.campaign.supervision import SupervisedRun, own_program
from jepsen_lite.campaign.supervisor import OUTPUT, TIMED_OUT
from jepsen_lite.campaign.target_plans import FAIL_ON_GAPS, TargetPlan
from jepsen_lite.machine.cluster.leftovers import clean, is_harness_alive
from jepsen_lite.masking import mask_passwords
from jepsen_lite.nemeses.journal import FaultRecord, read_faults
from jepsen_lite.outcome.gaps import Gap
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.plan import read_settings
from jepsen_lite.run_checks.record import FAULTS, HISTORY
from jepsen_lite.run_checks.results import FILE as RESULTS
from jepsen_lite.support import folders

ERROR_LENGTH_MAX: Final = 4000

_NAME: Final = "seed"
_POLL_SECONDS: Final = 0.1
_OUTPUT_BYTES_MAX: Final = 1 << 20
_ERRORS: Final = {253: "target", 254: "options", TIMED_OUT: "timeout"}
"""The kind of error that each exit code stands for."""


class RunKilled(Exception):  # noqa: N818  # our style omits the Error suffix
    """The run was killed or abandoned, so it has no result."""


def perform(
    plan: TargetPlan,
    campaign: str,
    known: frozenset[str],
    destination: str,
    is_abandoned: Callable[[], bool],
) -> tuple[FinishedRun, dict[str, bytes]]:
    """Return the result of *plan*, and its packed folder if it failed or has a kind not *known*.

    Messages name the run's folder as *destination*. Raise `RunKilled` or `OSError`.
    """
    _remove_abandoned_folders()
    with _started(campaign, plan) as (process, temporary):
        while (code := process.wait(_POLL_SECONDS)) is None:
            if is_abandoned():
                raise RunKilled("the run was abandoned")
        if code < 0:
            raise RunKilled(f"the run was killed by signal {-code}")
        folder = next(iter(folders.run_folders(temporary)), temporary)
        output = _read_end(temporary / OUTPUT)
        for path in (folder.resolve(), folder):
            output = output.replace(str(path), destination)
        run = read_result(plan, code, folder, output)
        if not (run.failed or run.kinds - known):
            return run, {}
        (folder / OUTPUT).write_text(mask_passwords(output), encoding="utf-8")
        return run, pack(folder)


def read_result(plan: TargetPlan, code: int, folder: Path, output: str) -> FinishedRun:
    """Return the result of the run in *folder*, which printed *output* and exited with *code*."""
    results: dict[str, Any] = {}
    version = ""
    with suppress(OSError, ValueError):
        version = read_settings(folder).get("version", "")
        results = json.loads((folder / RESULTS).read_bytes())
    checks = results.get("checks", {})
    failed: dict[str, str] = {}
    for name, check in checks.items():
        if check["valid"] is False:
            for finding in check.get("findings", [{"kind": name, "message": check["message"]}]):
                kind = name if finding["kind"] == name else f"{name}/{finding['kind']}"
                failed.setdefault(kind, finding["message"])
    gaps = msgspec.convert(results.get("gaps", ()), tuple[Gap, ...])
    names = [name for name, check in checks.items() if check["valid"] == "unknown"]
    # The run's first gap explains the others.
    names.sort(key=lambda name: results["gaps"][0] not in checks[name].get("gaps", ()))
    unknown = {name: checks[name]["message"] for name in names} or voiding_reasons(gaps)
    faults = _faults_in(folder)
    # A run that only has gaps has passed, because another run may close them.
    passed = Verdict.TRUE.with_gaps(gaps, fail_on_gaps=FAIL_ON_GAPS in plan.arguments)
    has_verdict = failed or (checks and code == (Verdict.UNKNOWN if unknown else passed).exit_code)
    return FinishedRun(
        seed=plan.seed,
        command=plan.command,
        operations=_count_lines(folder / HISTORY, b'"type":"invoke"'),
        faults=len(faults),
        failed=failed,
        unknown=unknown,
        gaps=gaps if has_verdict else None,
        effective=effective_kinds(faults),
        real=RealRun(
            exit_code=code,
            error={} if has_verdict else _error(plan, code, folder, output),
            warnings=_warnings_in(output),
            version=version,
            files=plan.files,
        ),
    )


def _error(plan: TargetPlan, code: int, folder: Path, output: str) -> dict[str, str]:
    """Return the kind and the message of the error that left a run without a verdict."""
    _, found, message = f"\n{output}".rpartition("\njepsen-lite: ")
    if code == TIMED_OUT:
        message = f"the run was stopped after {plan.seconds_max:.0f} s, because it seemed to hang"
    elif not found:
        message = f"the run exited with code {code} and no verdict\n{output[-1000:]}"
    kind = "start" if (folder / folders.START_ERROR).exists() else _ERRORS.get(code, HARNESS)
    return {kind: message.strip()[:ERROR_LENGTH_MAX]}


def _read_end(path: Path) -> str:
    with path.open("rb") as file:
        file.seek(max(0, path.stat().st_size - _OUTPUT_BYTES_MAX))
        return file.read().decode(errors="replace")


def _count_lines(path: Path, text: bytes) -> int:
    with suppress(FileNotFoundError), path.open("rb") as file:
        return sum(text in line for line in file)
    return 0


def _faults_in(folder: Path) -> list[FaultRecord]:
    with suppress(OSError, ValueError):
        return list(read_faults(folder / FAULTS))
    return []


def _warnings_in(output: str) -> tuple[str, ...]:
    """Return the warnings to pass on to the user. A run prints them even if it has no results."""
    rows = (line.partition(": ") for line in output.splitlines())
    return tuple(dict.fromkeys(text for label, _, text in rows if label == "warning"))


def _remove_abandoned_folders() -> None:
    """Delete the folders of runs whose worker and supervisor were both killed."""
    for folder in folders.temporary_folders():
        # A worker locks its folder before the output exists.
        if folder.name.startswith(f"{folders.TEMPORARY}{_NAME}-") and (folder / OUTPUT).exists():
            with suppress(OSError, ValueError), folders.in_use(folder, alone=True):
                runs = folders.run_folders(folder)
                if not any(map(is_harness_alive, runs)):
                    for run in runs:
                        clean(run)
                    shutil.rmtree(folder)


# The runs of this process. The worker's threads share them.

_lock: Final = threading.Lock()
_running: Final[dict[SupervisedRun, str]] = {}
_stopped_campaigns: Final[set[str]] = set()


def stop_real_runs(campaign: str | None = None) -> None:
    """Stop this process's runs for *campaign*, or for any campaign, and wait for their nodes."""
    with _lock:
        if campaign is not None:
            _stopped_campaigns.add(campaign)
        processes = [one for one, owner in _running.items() if campaign in {owner, None}]
    for process in processes:
        process.stop()
    for process in processes:
        process.close()


@contextmanager
def _started(campaign: str, plan: TargetPlan) -> Iterator[tuple[SupervisedRun, Path]]:
    """Start *plan* in a temporary folder, and yield its process and that folder."""
    folder = folders.new_temporary_folder(_NAME)
    try:
        with folders.in_use(folder):
            with _lock:
                if campaign in _stopped_campaigns:
                    raise RunKilled("the campaign has stopped")
                program, seconds = own_program(), plan.seconds_max
                process = SupervisedRun(program, plan.words, folder, seconds, temporary=True)
                _running[process] = campaign
            try:
                with closing(process):
                    yield process, folder
            finally:
                with _lock:
                    del _running[process]
    finally:
        shutil.rmtree(folder, ignore_errors=True)
