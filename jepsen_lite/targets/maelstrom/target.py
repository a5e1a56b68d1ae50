"""The target `maelstrom` and its options."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from jepsen_lite.checkers.availability import parse_availability
from jepsen_lite.plan import InvalidPlan, RunPlan
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.target import Target
from jepsen_lite.targets.maelstrom.mistakes import find_program
from jepsen_lite.targets.maelstrom.options import Options, Sizes
from jepsen_lite.targets.maelstrom.run import maelstrom_run
from jepsen_lite.targets.maelstrom.workloads import WORKLOADS


class Maelstrom(Target):
    """Runs the program *bin* as every node. docs/jepsen-lite/maelstrom.md describes the options."""

    nodes = 5
    workload = "lin-kv"
    faults = ("none",)
    rate = 5.0
    rate_max = 10_000.0

    def __init__(
        self,
        bin: Path | None = None,  # noqa: A002  # this is the name of Maelstrom's option
        args: str = "",
        latency: float = 0.0,
        latency_dist: str = "constant",
        topology: str = "grid",
        concurrency: str | None = None,
        timeout: float | None = None,
        fault_seconds: float = 5.0,
        settle_seconds: float = 10.0,
        hang_seconds: float = 15.0,
        log_messages: bool = False,
        availability: str | None = None,
        key_count: int | None = None,
        max_txn_length: int | None = None,
        max_writes_per_key: int | None = None,
    ) -> None:
        if bin is None:
            raise InvalidPlan("the target maelstrom needs the node's program: --bin PATH")
        self._options = Options(
            program=find_program(Path(bin)),
            arguments=shlex.split(args),
            latency=latency,
            latency_dist=latency_dist,
            topology=topology,
            concurrency=None if concurrency is None else str(concurrency),
            timeout=timeout,
            fault_seconds=fault_seconds,
            settle_seconds=settle_seconds,
            hang_seconds=hang_seconds,
            log_messages=log_messages,
            availability=None if availability is None else parse_availability(availability),
            sizes=Sizes(key_count, max_txn_length, max_writes_per_key),
        )

    def extra_workloads(self) -> Mapping[str, type[Any]]:
        """Return Maelstrom's workloads. Its nodes cannot serve any others."""
        return WORKLOADS

    def own_run(self, plan: RunPlan) -> PlannedRun:
        """Return the run for *plan*, or raise `InvalidPlan`."""
        if plan.workload not in WORKLOADS:
            raise InvalidPlan(
                f"the target maelstrom has no workload {plan.workload!a}; "
                f"choose from {', '.join(WORKLOADS)}"
            )
        if plan.network != self.network:
            raise InvalidPlan("the target maelstrom has its own network; leave out --network")
        return maelstrom_run(self._options, plan)
