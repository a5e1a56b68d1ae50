"""The steps of a recorded schedule.

Each step is self-contained, so removing a step does not change the others. Times are in seconds
since the first step.
"""

from __future__ import annotations

import tomllib
from collections.abc import Sequence
from dataclasses import fields
from itertools import zip_longest
from pathlib import Path
from typing import Any, TypeAlias

import msgspec

from jepsen_lite.nemeses.faults import AnyAction
from jepsen_lite.nemeses.journal import read_faults, step_label
from jepsen_lite.nemeses.table import Nodes
from jepsen_lite.plan import FILE as PLAN
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.values import show
from jepsen_lite.targets.huffleraft.nemeses.table import MIXED
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.run_checks.run_data import all_operations
from jepsen_lite.workload.clients.request import Request
from jepsen_lite.workload.recorder import FINAL


class TimedFault(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """A fault or membership change that starts at *begin* and lasts for *seconds*."""

    begin: float
    seconds: float
    kind: str
    """The name of this kind of fault in the fault journal."""
    fault: AnyAction
    target: tuple[str, ...] = ()
    leader: str | None = None
    """The node that was leader when the fault was recorded.

    A replay substitutes the node that is leader when the fault is replayed.
    """
    joined: str | None = None
    """The node that this step added to the cluster, if any."""
    keep_down: tuple[str, ...] = ()
    """The killed nodes that this step does not restart, because they return late."""
    part_of: str | None = None
    """The fault that this step belongs to, if that has another name."""

    def __str__(self) -> str:
        targets = f" of {', '.join(self.target)}" if self.target else ""
        label = step_label(self.kind, self.part_of)
        return f"{self.begin:7.2f} s  {label}{targets}, for {self.seconds:.2f} s"


class TimedOperation(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """An operation that *client* sends at time *begin*.

    If the client's previous operation has not finished by then, the client waits for it first.
    """

    begin: float
    client: int
    node: str | None
    """The node to send the request to, or None for any node."""
    f: str
    key: str
    value: str | int | tuple[str | None, str] | dict[str, Any] | None = None
    lease: bool = False

    @property
    def request(self) -> Request:
        """The request to send."""
        return Request(self.f, self.key, self.value, self.lease)

    def __str__(self) -> str:
        value = "" if self.value is None else f" {show(self.value)}"
        how = " (lease read)" if self.lease else ""
        target = self.node or "any node"
        return (
            f"{self.begin:7.2f} s  client {self.client} asks {target}: "
            f"{self.f} {self.key}{value}{how}"
        )


Step: TypeAlias = TimedFault | TimedOperation
Steps: TypeAlias = Sequence[Step]


def recorded_plan(folder: Path) -> Plan:
    """Return the plan of the run in *folder*, adapted to be replayed in simulation."""
    record: dict[str, Any] = tomllib.loads((folder / PLAN).read_text())
    if "model" in record:
        raise ValueError("only a run of huffleraft's own workload can be simulated")
    known = {one.name: record[one.name] for one in fields(Plan) if one.name in record}
    known |= {"plant": None if record["plant"] == "none" else record["plant"], "tls": False}
    known |= {"simulated": True, "rate": record["operations_a_second"]}
    known.pop("crash_model", None)
    if "faults" in known:
        known["faults"] = [_simulated_kind(name) for name in known["faults"]]
    return Plan(**known)


def _simulated_kind(name: str) -> str:
    works_on = {row.works_on for row in MIXED.names().get(name, ())}
    return "kill" if works_on == {Nodes.REAL} else name


def recorded_steps(folder: Path) -> Steps:
    """Return the faults and operations of the run in *folder*, ordered by time.

    Each fault takes its form `in_simulation`. For example, a power loss becomes a kill.

    Raise OSError or ValueError if the folder contains no run, or if the run cannot be replayed, for
    example because an older version recorded it.
    """
    plan = tomllib.loads((folder / PLAN).read_text())
    if "replicated_class" in plan:
        raise ValueError("runs of a replicated class cannot be replayed")
    clients = plan["clients"]
    steps: list[Step] = []
    faults = read_faults(folder / "faults.jsonl")
    for one, following in zip_longest(faults, faults[1:]):
        if one.fault is None:
            raise ValueError("its fault journal is from an older version and lacks needed fields")
        if (fault := one.fault.in_simulation()) is None:
            continue
        assert isinstance(fault, AnyAction), "every action is in this union"
        begin, end = seconds(one.begin_ns), seconds(one.end_ns or one.begin_ns)
        lasted = round(end - begin, 3)
        kind = _simulated_kind(one.kind)
        # Of a fault that needs real nodes, only plain steps such as kills remain.
        part_of = one.part_of if _simulated_kind(one.name) == one.name else None
        late = following.nodes if following and following.kind == "late-return" else ()
        steps.append(
            TimedFault(
                begin, lasted, kind, fault, one.target, one.leader, one.bit.joined, late, part_of
            )
        )
    for operation in all_operations(folder):
        invoke = operation.invoke
        if invoke.extra.get(FINAL):
            continue
        record = {
            "type": TimedOperation.__name__,
            "begin": seconds(invoke.time),
            "client": int(invoke.process) % clients,
            "node": invoke.extra.get("node"),
            "f": invoke.f,
            "key": invoke.key,
            "value": invoke.value,
            "lease": invoke.extra.get("consistency") == "lease",
        }
        steps.append(msgspec.convert(record, TimedOperation))
    return shorten_gaps(steps)


def shorten_gaps(steps: Steps, most: float = 1.0) -> Steps:
    """Return *steps* in order of time, with each idle gap shortened to at most *most* seconds.

    The times are also shifted so that the first step starts at 0.
    """
    moved: list[Step] = []
    end = earlier = 0.0
    for step in sorted(steps, key=lambda step: step.begin):
        if not moved:
            earlier = step.begin
        begin = step.begin - earlier
        if begin > end + most:
            earlier += begin - end - most
            begin = end + most
        moved.append(msgspec.structs.replace(step, begin=round(begin, 3)))
        end = max(end, begin + (step.seconds if isinstance(step, TimedFault) else 0.0))
    return moved
