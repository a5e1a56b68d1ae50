"""Runs simulations with consecutive seeds, until a check fails or the time is up."""

from __future__ import annotations

import time
import traceback
from collections import Counter
from dataclasses import dataclass, field
from enum import Enum

from huffleraft.core.invariants import InvariantViolation
from tests.verification.core_simulator.cluster import Told, TooManySteps
from tests.verification.core_simulator.simulation import Simulation
from tests.verification.monitor.violation import ProtocolViolation

_CORE = "/huffleraft/core/"


class Judge(Enum):
    """The checks to run on a simulation."""

    INVARIANTS = "invariants"
    """Check every step, the whole cluster at intervals, and progress after healing."""
    HISTORY = "history"
    """Check only the clients' history."""
    MONITOR = "monitor"
    """Check only that the run is a run of the proved protocol."""
    BOTH = "both"
    """Run all three checks."""

    @property
    def checks(self) -> bool:
        """Whether the invariants are checked."""
        return self in {Judge.INVARIANTS, Judge.BOTH}

    @property
    def judges(self) -> bool:
        """Whether the clients' history is checked for linearizability."""
        return self in {Judge.HISTORY, Judge.BOTH}

    @property
    def monitors(self) -> bool:
        """Whether the run is compared with the formally proved protocol."""
        return self in {Judge.MONITOR, Judge.BOTH}


@dataclass(frozen=True, slots=True)
class Finding:
    """A violated property.

    - ``broken``: its name. For a history that is "history: linearizable" or "history: once", and
      for an assertion in the core it is "the core: " and the message.
    - ``seen``: a description of the violation.
    - ``seed`` and ``judge``: the simulation that shows it.
    - ``steps`` and ``seconds``: the core's steps and the CPU time, over all simulations so far.
    """

    broken: str
    seen: str
    seed: int
    judge: Judge
    steps: int
    seconds: float

    @property
    def command(self) -> str:
        """The command that reproduces the violation."""
        options = f"--seed {self.seed} --count 1 --judge {self.judge.value}"
        return f"python -m tests.verification.search core {options}"


@dataclass(slots=True)
class Tally:
    """Statistics of the simulations so far.

    ``unknown`` counts histories whose check was inconclusive. ``cut_short`` counts simulations that
    took too many steps, or that failed an assertion while the invariants were not being checked.
    """

    runs: int = 0
    steps: int = 0
    operations: int = 0
    unknown: int = 0
    cut_short: int = 0
    seconds: float = 0.0
    completed: Counter[str] = field(default_factory=Counter)


def run(
    seed: int,
    cpu_seconds: float,
    judge: Judge = Judge.BOTH,
    *,
    runs: int | None = None,
    tally: Tally | None = None,
) -> Finding | None:
    """Run the simulations of *seed*, *seed* + 1, ... and return the first finding, if there is one.

    Stop after *cpu_seconds* of CPU time or after *runs* simulations, but run at least one. *tally*
    collects statistics.
    """
    began, tally = time.process_time(), tally or Tally()
    while True:
        found = run_one(seed + tally.runs, judge, tally)
        tally.runs += 1
        tally.seconds = time.process_time() - began
        if found is not None:
            name, seen = found
            at = seed + tally.runs - 1
            return Finding(name, seen, at, judge, tally.steps, tally.seconds)
        if tally.seconds >= cpu_seconds or tally.runs == runs:
            return None


def run_one(
    seed: int, judge: Judge, tally: Tally, told: Told | None = None
) -> tuple[str, str] | None:
    """Return the name and a description of the property that this simulation violates, if any."""
    simulation = Simulation(seed, check=judge.checks, monitor=judge.monitors, told=told)
    try:
        simulation.run()
    except (AssertionError, ValueError) as violation:  # `recover` refuses a disk by ValueError
        if judge.checks or isinstance(violation, ProtocolViolation):
            return _named(violation)
        tally.cut_short += 1  # the history so far is still checked
    except TooManySteps:
        tally.cut_short += 1
    finally:
        tally.completed += simulation.cluster.watcher.counts
        tally.steps += simulation.cluster.steps
        tally.operations += len(simulation.clients.events) // 2
    if not judge.judges:
        return None
    judgement = simulation.judge()
    tally.unknown += judgement.unknown
    return None if judgement.broken is None else (judgement.broken, judgement.seen)


def _named(violation: Exception) -> tuple[str, str]:
    if isinstance(violation, InvariantViolation):
        return violation.name, str(violation)
    said = str(violation) or "an assertion without words"
    raised_in = traceback.extract_tb(violation.__traceback__)[-1].filename
    return (f"the core: {said[:80]}" if _CORE in raised_in else said[:80]), said
