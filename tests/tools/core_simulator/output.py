"""Prints the progress and the results of simulations, or every step of one."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from itertools import count

from huffleraft.core import Effect, Event, NodeId
from huffleraft.notation import render_effect, render_event
from tests.tools.core_simulator.running import Judge, Tally, run
from tests.tools.core_simulator.simulation import Simulation


def simulate(seed: int, cpu: float, judge: str, runs: int | None, bug: str | None) -> bool:
    """Run simulations, print the result, and return whether a check failed."""
    tally = Tally()
    planted = f" --bug {bug}" if bug else ""
    _say(
        f"python -m tests.tools.core_simulator --seed {seed} --cpu {cpu:g} --judge {judge}{planted}"
    )
    found = run(seed, cpu, Judge(judge), runs=runs, tally=tally, tell=_progress)
    rate = tally.steps / tally.seconds if tally.seconds else 0
    _say(
        f"{tally.runs} simulations, {tally.steps:,} steps ({rate:,.0f} per CPU second),"
        f" {tally.operations:,} operations, {tally.unknown} histories undecided,"
        f" {tally.cut_short} cut short, {tally.seconds:.1f} s of CPU"
    )
    if found is None:
        _say(f"{bug}: not caught" if bug else "no check failed")
        return False
    if bug:
        _say(f"{bug}: {found.broken} ({found.steps:,} steps, {found.seconds:.1f} s of CPU)")
    _say(f"{found.broken}\n{found.seen}\nto reproduce: {found.command}{planted}")
    return True


def print_steps(seed: int, judge: str) -> int:
    """Print every step of the simulation of *seed*. Return 1 if it violates an invariant."""
    chosen = Judge(judge)
    simulation = Simulation(seed, check=chosen.checks, monitor=chosen.monitors, told=_tell)
    try:
        simulation.run()
    except AssertionError as violation:
        _say(str(violation))
        return 1
    return 0


def _tell(now: int, node: NodeId, event: Event, effects: Sequence[Effect]) -> None:
    _say(step_line(now, node, event, effects))


def step_line(now: int, node: NodeId, event: Event, effects: Sequence[Effect]) -> str:
    """Format a step as one line: its time, node, event and effects."""
    return f"{now:>6} {node}  {render_event(event)}  =>  " + "; ".join(map(render_effect, effects))


_ticks: Iterator[int] = count(1)


def _progress(tally: Tally) -> None:
    """Update the progress line, if standard error is a terminal."""
    if sys.stderr.isatty() and next(_ticks) % 10 == 0:
        sys.stderr.write(f"\r{tally.runs} simulations, {tally.steps:,} steps")
        sys.stderr.flush()


def _say(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()
