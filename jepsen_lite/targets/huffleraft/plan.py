"""The parameters of a run of `mixed`, in the form that saved tests and simulations use."""

from __future__ import annotations

import shlex
from dataclasses import dataclass, replace
from typing import Final

from jepsen_lite.nemeses.clock_jumps import changes_clocks
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import REPLAY, CrashModel, RunPlan
from jepsen_lite.targets.huffleraft.cluster import ClusterConfig
from jepsen_lite.targets.huffleraft.cluster.config import RATE_MAX
from jepsen_lite.targets.huffleraft.cluster.status import HASH_EVERY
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


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The parameters of a run.

    Durations are in seconds on a fast host. On a slow host, timeouts are stretched by
    `ClusterConfig.slowness`.
    """

    seed: int
    nodes: int = 5
    faults_seconds: float = 60.0
    faults: tuple[str, ...] = DEFAULT
    """The names in `--faults`."""
    power_loss: bool = False
    """Whether to add power losses to the default faults, if this machine and the nodes allow it."""
    crash_model: str = CrashModel.STRICT.value
    """The rules for unsynced changes in a power loss."""
    plant: str | None = None
    trace: bool = False
    """Whether nodes record their steps for `huffleraft spec trace`.

    In a traced run, clients send few requests so that the logs stay short. A traced run is
    therefore exempt from the minimum load that other runs need to pass.
    """
    tls: bool = False
    """See `ClusterConfig.tls`."""
    replicated_class: str | None = None
    """See `ClusterConfig.replicated_class`."""
    simulated: bool = False
    """Whether the nodes, the network and time are simulated. See `simulation`."""
    rate: float = SIMULATED_RATE
    """The operations per second that clients send in a simulated run."""
    values: bool = False
    """Whether simulated messages skip serialization. See `simulation.values`."""
    hash_every: int | None = HASH_EVERY
    """See `ClusterConfig.hash_every`."""
    settle_timeouts: int = 2 * TIMEOUTS_MAX
    """How many election timeouts to wait for the cluster to recover after all faults are healed.

    The wait is longer than the `progress` check's limit. If the cluster misses that limit, the run
    can still measure how long recovery took.
    """
    finish_seconds: float = 90.0
    """How long the healed cluster may take to complete unfinished membership changes."""
    final_read_seconds: float = 90.0
    """How long to keep retrying the final reads after all faults are healed."""
    replay: str | None = None
    """The path of a schedule to play. `faults` then names the kinds whose needs it shares."""
    keep_going: bool = False
    """Whether the faults continue after a violation or a crash."""
    fail_on_gaps: bool = False

    def __post_init__(self) -> None:
        object.__setattr__(self, "faults", tuple(self.faults))  # JSON and TOML have only lists

    @property
    def has_chosen_faults(self) -> bool:
        """Whether the faults differ from those of the default run."""
        return self.faults != DEFAULT

    def fault_choice(self) -> FaultChoice:
        """Return the kinds that `faults` selects. Raise `ValueError` if it is invalid."""
        return choose_faults(
            self.faults, self.nodes, simulated=self.simulated, power_loss=self.power_loss
        )

    @property
    def config(self) -> ClusterConfig:
        """The configuration of this run's cluster."""
        config = ClusterConfig(
            size=self.nodes,
            plant=self.plant,
            hash_every=self.hash_every,
            trace=self.trace,
            tls=self.tls,
            rate=TRACED_RATE if self.trace else RATE_MAX,
            replicated_class=self.replicated_class,
        )
        if not self.simulated:
            kinds = self.fault_choice().kinds
            needs_disks = any(kind.needs_disks for kind in kinds)
            return replace(
                config,
                crash_model=CrashModel(self.crash_model) if needs_disks else None,
                clock_jumps=changes_clocks(kinds),
            )
        return replace(config, heartbeat_ms=SIMULATED_HEARTBEAT_MS).suited(1, self.rate)

    @property
    def settle_seconds(self) -> float:
        """How many seconds to wait for the cluster to recover after all faults are healed."""
        return self.settle_timeouts * self.config.election_timeout


def command(plan: Plan) -> str:
    """Return the command line that repeats the run of *plan*.

    The command is valid only if the run was not scripted by a `Schedule`.
    """
    more = f" --workload {WORKLOAD} --faults {','.join(plan.faults)}" * plan.has_chosen_faults
    if plan.replay is not None:
        more = f" --workload {WORKLOAD} --replay {shlex.quote(plan.replay)}"
    elif not (plan.has_chosen_faults or plan.power_loss or plan.simulated):
        more += " --faults all"
    if plan.crash_model != CrashModel.STRICT:
        more += f" --crash-model {plan.crash_model}"
    more += f" --plant {plan.plant}" if plan.plant is not None else ""
    more += f" --machine {shlex.quote(plan.replicated_class)}" if plan.replicated_class else ""
    more += " --values" if plan.values else ""
    more += " --tls" if plan.tls else ""
    more += " --trace" if plan.trace else ""
    more += " --keep-going" if plan.keep_going else ""
    more += " --fail-on-gaps" if plan.fail_on_gaps else ""
    size = f"--seed {plan.seed} --nodes {plan.nodes} --time-limit {plan.faults_seconds:.15g}"
    if plan.simulated:
        return f"jepsen-lite run --simulated {size} --rate {plan.rate:.15g}{more}"
    return f"jepsen-lite run {size}{more}"


def gaps_of_plant(plant: str | None) -> tuple[Gap, ...]:
    """Return the gap that a run with the bug *plant* has, unless it finds a violation."""
    return () if plant is None or plant == NONE.name else (Gap(GapCode.PLANT_MISSED, plant),)


def as_run_plan(plan: Plan) -> RunPlan:
    """Return the general plan for a run that starts from *plan*, as a saved test does."""
    return RunPlan(
        target="huffleraft",
        options={},
        workload=WORKLOAD,
        faults=(REPLAY,) if plan.replay else plan.faults,
        nodes=plan.nodes,
        time_limit=plan.faults_seconds,
        seed=plan.seed,
        network="proxy",
        rate=plan.rate,
        simulated=plan.simulated,
        values=plan.values,
        keep_going=plan.keep_going,
        fail_on_gaps=plan.fail_on_gaps,
        replay=plan.replay,
        gaps=gaps_of_plant(plan.plant),
    )
