"""Load the data for a report from a run folder."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import groupby, pairwise
from pathlib import Path
from pkgutil import resolve_name
from typing import Final, cast

import msgspec

from jepsen_lite.checkers.registry import model_named
from jepsen_lite.history import Operation, read_history
from jepsen_lite.machine.cluster.process_events import Phase, ProcessEvent, read_processes
from jepsen_lite.machine.cluster.timed_log import TimedLog
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.nemeses.messages.record import read_sweep
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.plan import read_settings
from jepsen_lite.report.data import (
    Additions,
    Leadership,
    NodeEvent,
    ReportData,
    natural_key,
    node_of,
)
from jepsen_lite.report.results import RunResults
from jepsen_lite.report.roles import with_roles
from jepsen_lite.report.wording import describe_exit
from jepsen_lite.run_checks.record import RunEnd, StopCode, read_ending
from jepsen_lite.shipped import REPORT_ADDITIONS
from jepsen_lite.support.jsonl import read_lines

_DEFAULTS: Final = {"target": "huffleraft", "model": "kv"}
"""The settings that `run.toml` may lack. Older versions could test only huffleraft's own keys."""

_LINKED: Final = ("run.toml", "*.json", "*.jsonl", "*.txt", "*.log", "nodes/*/log")
"""The files that the footer links to. They include each file that a check may refer to."""


class _LeaderSeen(msgspec.Struct, frozen=True):
    """One line of `leaders.jsonl`."""

    time: int
    leader: str | None


def read_run(folder: Path) -> ReportData:
    """Load the run in *folder*. Raise ValueError or MalformedHistory if a file is invalid."""
    results, settings = folder / "results.json", _DEFAULTS | read_settings(folder)
    history = read_history(folder / "history.jsonl", model_named(settings["model"])).operations
    faults, processes = read_faults(folder / "faults.jsonl"), read_processes(folder)
    added = _read_additions(folder, settings, history)
    nodes = {
        *added.lifetimes,
        *(path.name for path in folder.glob("nodes/*/")),
        *(node for fault in faults for node in fault.nodes),
        *filter(None, map(node_of, history)),
    }
    data = ReportData(
        name=folder.resolve().name,
        results=RunResults.from_json(json.loads(results.read_bytes()) if results.exists() else {}),
        history=history,
        settings=settings,
        nodes=tuple(sorted(nodes, key=natural_key)),
        faults=faults,
        additions=added,
        processes=processes,
        sweep=read_sweep(folder),
        stopped_at_violation=_stop_of(folder) in {StopCode.VIOLATION, StopCode.FAILED_TRIAL},
        logs=_read_logs(folder),
        files=tuple(
            name
            for pattern in _LINKED
            for name in sorted(
                (path.relative_to(folder).as_posix() for path in folder.glob(pattern)),
                key=natural_key,
            )
        ),
    )
    seen = read_lines(folder / "leaders.jsonl", _LeaderSeen)
    merged = replace(
        added,
        leaderships=added.leaderships or tuple(_leaderships(seen, data.end_ns)),
        events=(*added.events, *_crashes(processes)),
    )
    # The images of a run that passed are deleted once its report is written.
    kept = () if data.results.verdict is Verdict.TRUE else folder.glob("nodes/*/images/*/")
    images = frozenset(path.relative_to(folder).as_posix() for path in kept)
    return with_roles(replace(data, additions=merged, images=images))


def _stop_of(folder: Path) -> StopCode | None:
    with suppress(OSError, ValueError):  # The rest of a report needs no ending.
        return read_ending(folder, RunEnd).stop
    return None


def _read_logs(folder: Path) -> dict[str, TimedLog]:
    """Return the nodes' logs. A link must not bring a file from elsewhere into the page."""
    logs = {
        path.parent.name: TimedLog(path)
        for path in sorted(folder.glob("nodes/*/log"), key=lambda path: natural_key(str(path)))
        if path.is_file() and path.resolve().is_relative_to(folder.resolve())
    }
    return logs if any(mark.size for log in logs.values() for mark in log.marks) else {}


def _read_additions(
    folder: Path, settings: Mapping[str, object], history: Sequence[Operation]
) -> Additions:
    """Return what the run's target adds to the report."""
    function = REPORT_ADDITIONS.get(str(settings["target"]))
    if function is None:
        return Additions()
    return cast("Additions", resolve_name(function)(folder, settings, history))


def _leaderships(seen: Sequence[_LeaderSeen], end_ns: int) -> Iterator[Leadership]:
    """Yield a period for each leader in *seen*. It lasts until another leader, or none, is seen."""
    changes = [next(same) for _, same in groupby(seen, key=lambda one: one.leader)]
    for one, after in pairwise([*changes, _LeaderSeen(end_ns, None)]):
        if one.leader is not None:
            yield Leadership(one.leader, one.time, max(after.time, one.time))


def _crashes(processes: Sequence[ProcessEvent]) -> Iterator[NodeEvent]:
    """Yield an event for each process that exited although the harness did not expect it."""
    for one in processes:
        if one.event is Phase.ENDED and one.by_harness is False:
            how = "exited" if one.returncode is None else describe_exit(one.returncode)
            node = one.name.partition("/")[0]  # The second process of n1 is named n1/2.
            yield NodeEvent(node, one.time_ns, "crashed", f"{one.name} {how} unexpectedly")
