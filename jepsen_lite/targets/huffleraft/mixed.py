"""What the workload `mixed` adds to the plan of a run, and what follows from both."""

from __future__ import annotations

import shlex
from dataclasses import KW_ONLY, dataclass, replace
from typing import Final

from jepsen_lite.nemeses.clock_jumps import changes_clocks
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import CrashModel, RunPlan
from jepsen_lite.targets.huffleraft.cluster.config import RATE_MAX, ClusterConfig
from jepsen_lite.targets.huffleraft.nemeses.choice import DEFAULT, FaultChoice, choose_faults
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import NONE
from jepsen_lite.targets.huffleraft.run_checks.progress import TIMEOUTS_MAX

WORKLOAD: Final = "mixed"
"""The name of huffleraft's own workload."""

TRACED_RATE: Final = 20.0
"""The request rate, in operations per second, of a run whose nodes record traces."""

SIMULATED_RATE: Final = 60.0
"""The default number of operations per second of simulated time."""


SIMULATED_HEARTBEAT_MS: Final = 130
"""The heartbeat interval in simulated runs.

A simulated node never waits for the CPU, so it can send fewer heartbeats than a real one, which
speeds up the simulation.
"""

SETTLE_TIMEOUTS: Final = 2 * TIMEOUTS_MAX
"""How many election timeouts to wait for the cluster to recover after all faults are healed.

The wait is longer than the `progress` check's limit. If the cluster misses that limit, the run can
still measure how long recovery took.
"""

LAST_STAGE_SECONDS: Final = 90.0
"""The timeout for completing membership changes after the faults, and for the final reads."""


@dataclass(frozen=True, slots=True)
class Mixed:
    """The run of *plan*, on nodes that have the target's *options*, such as a planted bug."""

    plan: RunPlan
    options: ClusterConfig
    _: KW_ONLY
    faults: tuple[str, ...]
    """The faults of *plan*. For a replay, these are the kinds whose needs its schedule shares."""
    power_loss: bool
    """Whether to add power losses to the default faults, if this machine and the nodes allow it."""
    crash_model: str
    """The crash model of *plan*, or else that of the target."""
    settle_timeouts: int = SETTLE_TIMEOUTS
    finish_seconds: float = LAST_STAGE_SECONDS
    final_read_seconds: float = LAST_STAGE_SECONDS

    @property
    def has_chosen_faults(self) -> bool:
        """Whether the faults differ from those of the default run."""
        return self.faults != DEFAULT

    def fault_choice(self) -> FaultChoice:
        """Return the kinds that `faults` selects. Raise `ValueError` if it is invalid."""
        return choose_faults(
            self.faults, self.plan.nodes, simulated=self.plan.simulated, power_loss=self.power_loss
        )

    @property
    def config(self) -> ClusterConfig:
        """The configuration of this run's cluster."""
        rate = TRACED_RATE if self.options.trace else RATE_MAX
        config = replace(self.options, size=self.plan.nodes, rate=rate)
        if self.plan.simulated:
            return replace(config, heartbeat_ms=SIMULATED_HEARTBEAT_MS).suited(1, self.plan.rate)
        kinds = self.fault_choice().kinds
        needs_disks = any(kind.needs_disks for kind in kinds)
        return replace(
            config,
            crash_model=CrashModel(self.crash_model) if needs_disks else None,
            clock_jumps=changes_clocks(kinds),
        )

    @property
    def settle_seconds(self) -> float:
        """How many seconds to wait for the cluster to recover after all faults are healed."""
        return self.settle_timeouts * self.config.election_timeout

    def command(self) -> str:
        """Return the short form of the command, by which stored campaigns recognize their runs."""
        plan, options = self.plan, self.options
        words = ["jepsen-lite", "run", *["--simulated"] * plan.simulated, "--seed", str(plan.seed)]
        words += ["--nodes", str(plan.nodes), "--time-limit", f"{plan.time_limit:.15g}"]
        if plan.simulated:
            words += ["--rate", f"{plan.rate:.15g}"]
        if plan.replay is not None:
            words += ["--workload", WORKLOAD, "--replay", plan.replay]
        elif self.has_chosen_faults:
            words += ["--workload", WORKLOAD, "--faults", ",".join(self.faults)]
        elif not (self.power_loss or plan.simulated):
            words += ["--faults", "all"]
        if self.crash_model != CrashModel.STRICT:
            words += ["--crash-model", self.crash_model]
        if options.plant is not None:
            words += ["--plant", options.plant]
        if options.replicated_class:
            words += ["--machine", options.replicated_class]
        words += ["--values"] * plan.values + ["--tls"] * options.tls + ["--trace"] * options.trace
        words += ["--keep-going"] * plan.keep_going + ["--fail-on-gaps"] * plan.fail_on_gaps
        return shlex.join(words)


def gaps_of_plant(plant: str | None) -> tuple[Gap, ...]:
    """Return the gap that a run with the bug *plant* has, unless it finds a violation."""
    return () if plant is None or plant == NONE.name else (Gap(GapCode.PLANT_MISSED, plant),)
