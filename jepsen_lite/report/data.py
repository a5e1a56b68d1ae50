"""The data that a report shows, and functions that describe one operation's outcome and timing."""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final

from jepsen_lite.history import Operation
from jepsen_lite.machine.cluster.process_events import ProcessEvent
from jepsen_lite.machine.cluster.timed_log import TimedLog
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.messages.record import SweepRecord
from jepsen_lite.outcome.node_labels import NodeLabels
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.report.results import RunResults

FINDINGS_MAX: Final = 10
"""The largest number of findings whose proofs are shown."""

PROOF_MAX: Final = 12
"""The largest number of operations that are shown for one finding."""


@dataclass(frozen=True, slots=True)
class Leadership:
    """A period in which a node was seen to be the leader, with its term if the target has terms."""

    node: str
    begin_ns: int
    end_ns: int
    term: int | None = None


@dataclass(frozen=True, slots=True)
class NodeEvent:
    """A moment that is marked in a node's lane. *kind* is `joined`, `left` or `crashed`."""

    node: str
    time_ns: int
    kind: str
    description: str


@dataclass(frozen=True, slots=True)
class Additions:
    """The facts that a shipped target adds to its reports, from files that only it can read.

    A target provides them with a function `(run_folder, settings, history) -> Additions`, which
    `jepsen_lite.shipped.REPORT_ADDITIONS` names.
    """

    lifetimes: Mapping[str, tuple[int, int]] = field(default_factory=dict)
    """The first and last time at which each node was present."""
    leaderships: tuple[Leadership, ...] = ()
    events: tuple[NodeEvent, ...] = ()
    operations: tuple[Operation, ...] = ()
    """Operations that were recorded outside `history.jsonl`. Findings do not refer to them."""
    notes: tuple[str, ...] = ()
    """Sentences about the run."""
    counts: str = ""
    """Sentences that say which of the operations the target's checks count."""
    repeat: str | None = None
    """A command that repeats the run, which replaces the one in `run.toml`."""


@dataclass(frozen=True, kw_only=True)
class ReportData:
    """The data that a report is built from. A bare history has no faults, nodes or leaders."""

    name: str
    results: RunResults
    history: Sequence[Operation]
    settings: Mapping[str, object] = field(default_factory=dict)
    """The contents of `run.toml`."""
    is_run: bool = True
    nodes: tuple[str, ...] = ()
    faults: tuple[FaultRecord, ...] = ()
    additions: Additions = field(default_factory=Additions)
    """The target's additions, merged with the leaders and crashes that the runner recorded."""
    files: tuple[str, ...] = ()
    """The files of the run that the report links to, relative to the run folder."""
    images: frozenset[str] = frozenset()
    """The disk images that the run kept, relative to the run folder."""
    processes: tuple[ProcessEvent, ...] = ()
    logs: Mapping[str, TimedLog] = field(default_factory=dict)
    """The log of each node, if the run recorded the times of any output."""
    sweep: SweepRecord | None = None
    """The trials of the fault `every-message`, with the stored names of nodes."""
    stopped_at_violation: bool = False

    @cached_property
    def labels(self) -> NodeLabels:
        """The labels of the nodes. `read_run` has already put them into the fields."""
        return NodeLabels.of_settings(self.settings)

    @cached_property
    def operations(self) -> Sequence[Operation]:
        """All operations, in order of invocation."""
        if not self.additions.operations:
            return self.history
        return sorted((*self.history, *self.additions.operations), key=lambda one: one.invoke.time)

    @cached_property
    def load(self) -> Sequence[Operation]:
        """The operations of a run without its final reads, or all those of a bare history."""
        if not self.is_run:
            return self.operations
        return [one for one in self.operations if not is_final(one)]

    @cached_property
    def is_timed(self) -> bool:
        """Whether the operations have timestamps. Histories from other tools may lack them."""
        return self.is_run or any(map(ended_ns, self.history))

    @cached_property
    def begin_ns(self) -> int:
        """The time at which the run started, or the earliest timestamp of a bare history."""
        return 0 if self.is_run else min((one.invoke.time for one in self.history), default=0)

    @cached_property
    def end_ns(self) -> int:
        """The time of the last thing that was recorded."""
        ends = (
            *map(ended_ns, self.operations),
            *(one.end_ns or one.begin_ns for one in self.faults),
            *(end for _, end in self.additions.lifetimes.values()),
            *(one.time_ns for one in self.additions.events),
        )
        return max(ends, default=1)

    @cached_property
    def power_losses(self) -> Sequence[FaultRecord]:
        """The faults in which the power went off, in order of time."""
        losses = (one for one in self.faults if one.bit.losses)
        return sorted(losses, key=off_ns)

    def image(self, node: str, fault: FaultRecord) -> str | None:
        """Return the folder with the disk of *node* right after *fault*, if it was kept."""
        path = f"nodes/{self.labels.stored_name(node)}/images/fault-{fault.id}"
        return path if path in self.images else None

    @property
    def clients(self) -> int:
        """The number of clients in the run, or 0 if it was not recorded."""
        clients = self.settings.get("clients", 0)
        return clients if isinstance(clients, int) else 0

    def client_of(self, operation: Operation) -> int | str:
        """Return the client that sent *operation*, or its process if that cannot be known."""
        process, clients = operation.process, self.clients
        return process % clients if clients and isinstance(process, int) else process

    @property
    def repeat(self) -> str:
        """The command that repeats the run, or an empty string if there is none."""
        return self.additions.repeat or str(self.settings.get("repeat", ""))

    @cached_property
    def by_line(self) -> Mapping[int, Operation]:
        """The operations that findings refer to, by the line of their invocation."""
        lines = {line for one in self.results.findings for line in (*_lines(one), *one.instances)}
        return {one.invoked_at: one for one in self.history if one.invoked_at in lines}

    def proof(self, finding: Finding) -> list[Operation]:
        """Return the operations that prove *finding*, in order of invocation.

        Of a long proof, return only the first few operations and the culprit.
        """
        lines = _lines(finding)
        shown = sorted({*lines[: PROOF_MAX - 1], *lines[-1:]})
        return [self.by_line[line] for line in shown if line in self.by_line]

    def instances(self, finding: Finding) -> list[Operation]:
        """Return all the operations that *finding* counts, if its checker listed them."""
        return [self.by_line[line] for line in finding.instances if line in self.by_line]

    def faults_between(self, begin_ns: int, end_ns: int) -> list[FaultRecord]:
        """Return the faults that were active at any time from *begin_ns* to *end_ns*."""
        return [
            one
            for one in self.faults
            if one.begin_ns <= end_ns and (one.end_ns is None or one.end_ns >= begin_ns)
        ]

    def faults_during(self, operation: Operation) -> list[FaultRecord]:
        """Return the faults that were active while *operation* was in flight."""
        return self.faults_between(operation.invoke.time, ended_ns(operation))


def _lines(finding: Finding) -> list[int]:
    """Return the lines of the operations in *finding* and in its cycle. The culprit is last."""
    in_cycle = {line for edge in finding.cycle for line in edge[:2]}
    return [*sorted(in_cycle.difference(finding.operations)), *finding.operations]


def natural_key(name: str) -> list[str]:
    """Return a sort key that orders the numbers in names by value, so that n9 is before n10."""
    return [part.zfill(20) if part.isdigit() else part for part in re.split(r"(\d+)", name)]


def off_ns(fault: FaultRecord) -> int:
    """Return the time at which *fault* stopped its nodes."""
    return fault.bit.off_ns or fault.begin_ns


def is_final(operation: Operation) -> bool:
    """Return whether *operation* is one of the final reads."""
    events = (operation.invoke, operation.completion or operation.invoke)
    return any(event.extra.get("final") for event in events)


def ended_ns(operation: Operation) -> int:
    """Return the time at which *operation* completed, or its invocation time if it never did."""
    return (operation.completion or operation.invoke).time


def index_after(operations: Sequence[Operation], time_ns: int) -> int:
    """Return the index of the first of *operations* that was invoked after *time_ns*."""
    return bisect_right(operations, time_ns, key=lambda one: one.invoke.time)


def took_ms(operation: Operation) -> float:
    """Return the latency of *operation* in milliseconds, from invocation to completion."""
    return (ended_ns(operation) - operation.invoke.time) / 1e6


def outcome(operation: Operation) -> str:
    """Return `ok`, `fail` or `info`. An operation that never completed counts as `info`."""
    completion = operation.completion
    return "info" if completion is None else str(completion.type)


def category(operation: Operation) -> str:
    """Return how the charts color *operation*: `read`, `write`, `fail` or `info`."""
    result = outcome(operation)
    if result != "ok":
        return result
    return "read" if operation.f in {"read", "get", "poll"} else "write"


def node_of(operation: Operation) -> str:
    """Return the node that *operation* was sent to, or an empty string if it was not recorded."""
    completion = operation.completion or operation.invoke
    return str(completion.extra.get("node") or operation.invoke.extra.get("node") or "")
