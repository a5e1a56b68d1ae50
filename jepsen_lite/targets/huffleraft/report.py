"""The parts of a report for huffleraft: leaders and their terms, membership and shared keys."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from pathlib import Path
from typing import cast

import msgspec

from jepsen_lite.history import Operation
from jepsen_lite.report.data import Additions, Leadership, NodeEvent, natural_key
from jepsen_lite.report.wording import seconds
from jepsen_lite.run_checks.record import read_ending
from jepsen_lite.support.values import counted
from jepsen_lite.targets.huffleraft.cluster.config import RATE_MAX
from jepsen_lite.targets.huffleraft.cluster.membership import memberships
from jepsen_lite.targets.huffleraft.cluster.status import StatusSample, read_statuses
from jepsen_lite.targets.huffleraft.host_speed import Host, explain_adaptation
from jepsen_lite.targets.huffleraft.leaderships import leaderships
from jepsen_lite.targets.huffleraft.run_checks.run_data import (
    SHARED_HISTORY,
    STEPS,
    Ending,
    shared_operations,
)


def read_additions(
    run_folder: Path, settings: Mapping[str, object], history: Sequence[Operation]
) -> Additions:
    """Read the status polls, the logs and the shared keys' history in *run_folder*.

    *settings* are the contents of `run.toml`, and *history* those of `history.jsonl`.
    """
    samples = read_statuses(run_folder)
    lifetimes: dict[str, tuple[int, int]] = {}
    for sample in samples:
        first, _ = lifetimes.get(sample.node, (sample.begin_ns, 0))
        lifetimes[sample.node] = first, sample.end_ns
    shared, events = shared_operations(run_folder) or (), tuple(_member_changes(samples))
    led = leaderships(run_folder, samples, (*history, *shared))
    # `jepsen-lite shrink` saves a test that reproduces the run.
    test = next(run_folder.resolve().glob("test_*.py"), None) if settings.get("simulated") else None
    # An older run of a generic workload has no status polls, but only a record of its leaders.
    notes = (_describe_terms(led), _describe_members(events)) if samples else ()
    return Additions(
        lifetimes=lifetimes,
        leaderships=led,
        events=events,
        operations=shared,
        notes=(*notes, *_adaptation(settings), *_replay_offset(run_folder)),
        counts=_describe_counts(history, shared),
        repeat=None if test is None else f"python -m pytest {shlex.quote(str(test))}",
    )


def _member_changes(samples: Sequence[StatusSample]) -> Iterator[NodeEvent]:
    """Yield an event whenever a node became a voter or was removed."""
    for before, after in pairwise(memberships(samples)):
        for node in sorted(set(before.voters) ^ set(after.voters)):
            did = "joined" if node in after.voters else "left"
            yield NodeEvent(node, after.since_ns, did, f"{node} {did} the voters")


def _describe_terms(led: Sequence[Leadership]) -> str:
    if not led:
        return "No leader was seen."
    if len(led) == 1:
        return f"{led[0].node} was the only leader, in term {led[0].term}."
    return f"{counted(len(led), 'leader')} were elected, in terms {led[0].term} to {led[-1].term}."


def _describe_members(events: Sequence[NodeEvent]) -> str:
    if not events:
        return "The membership did not change."
    joined, left = (
        ", ".join(sorted({one.node for one in events if one.kind == did}, key=natural_key))
        for did in ("joined", "left")
    )
    return f"Members added: {joined or 'none'}; removed: {left or 'none'}."


def _describe_counts(history: Sequence[Operation], shared: Sequence[Operation]) -> str:
    if not shared:
        return ""
    return (
        f'The check "linearizable" uses the {len(history):,} in history.jsonl, whatever their '
        f"outcome. Transactions, watches and leases use the other {len(shared):,}, in "
        f"{SHARED_HISTORY}."
    )


def _replay_offset(run_folder: Path) -> Iterator[str]:
    """Yield a sentence that relates the times of replayed steps to those of the report."""
    if (run_folder / STEPS).exists():
        begin = seconds(read_ending(run_folder, Ending).faults_begin_ns, 2)
        yield f"This run replays a list of steps, whose times count from {begin} on this page."


def _adaptation(settings: Mapping[str, object]) -> Iterator[str]:
    """Yield a sentence on how the run was adapted to a slow machine, if it was adapted."""
    measured = settings.get("machine")
    names = ("slowness", "operations_a_second")
    slowness, rate = (cast("float", settings.get(name, 0)) for name in names)
    if measured is not None and (slowness, rate) != (1, RATE_MAX):
        yield explain_adaptation(msgspec.convert(measured, Host), slowness, rate)
