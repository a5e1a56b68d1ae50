"""Runs searches, and prints their progress, their statistics and the first counterexample."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace

from rich.console import Console
from rich.progress import Progress, SpinnerColumn, TextColumn, TimeElapsedColumn

from tests.verification.diagram import as_text, diagram_of
from tests.verification.diagram.counterexample import save
from tests.verification.state_explorer.bounds import Bounds
from tests.verification.state_explorer.catalogue import WORLDS
from tests.verification.state_explorer.explore import Report, explore
from tests.verification.state_explorer.initial_state import begin
from tests.verification.state_explorer.replay import PathScript

_HEAD = "world          bound  distinct  generated   depth  CPU s   states/CPU s  steps of the core"
EXHAUSTED, BROKEN, INTERRUPTED = 0, 1, 2


def run_all(names: Sequence[str], bound: str, most: int | None, decisions: str | None) -> int:
    """Explore each cluster model listed in *names*, and print a line of statistics for each.

    *bound* selects the small or the large bounds.
    """
    _say(_HEAD)
    for name in names:
        world = begin(_bounds(name, bound, decisions))
        with _progress(name) as on_progress:
            report = explore(world, most=most, check_progress=True, on_progress=on_progress)
        _say(row(name, bound, report))
        for kind, count in sorted(world.decisions.items()):
            _say(f"  {count:>9,} x {kind}")
        if report.broken:
            _say(f"{report.broken}: {report.seen}")
            _print_counterexample(
                PathScript(world, report.moves), f"{report.broken} does not hold."
            )
            return BROKEN
        if not report.exhausted:
            _say(f"stopped early with {report.waiting:,} states unexplored. {report.seen}")
            return INTERRUPTED
    return EXHAUSTED


def run_planted(
    name: str,
    bound: str,
    bug: str,
    *,
    by_steps: bool,
    check_progress: bool,
    most: int | None,
    decisions: str | None,
) -> int:
    """Explore the cluster model called *name*, in which *bug* has been planted.

    The search must find a violation, and replaying the counterexample must reproduce it.
    """
    world = begin(_bounds(name, bound, decisions), check_steps=by_steps)
    with _progress(name) as on_progress:
        report = explore(world, most=most, check_progress=check_progress, on_progress=on_progress)
    if not report.broken:
        _say(row(name, bound, report))
        _say(f"{bug}: not caught")
        return BROKEN
    replay = PathScript(world, report.moves)
    _print_counterexample(replay, f"{bug}: {report.broken} does not hold.", bug)
    _say(report.seen)
    if replay.broken != report.broken:
        _say(f"{bug}: the search violated {report.broken}, but its script violates {replay.broken}")
        return BROKEN
    _say(
        f"{bug}: {report.broken} after {len(report.moves)} moves"
        f" ({report.distinct:,} states, {report.seconds:.1f} s of CPU)"
    )
    return EXHAUSTED


def _bounds(name: str, bound: str, decisions: str | None) -> Bounds:
    bounds = WORLDS[name].bounds(bound)
    return replace(bounds, any_decisions=decisions == "any") if decisions else bounds


def _print_counterexample(replay: PathScript, title: str, bug: str | None = None) -> None:
    """Print a counterexample as a script and as a diagram, and save the script."""
    script = replay.script(title)
    _say(f"{script}\n{as_text(diagram_of(replay.cluster))}\n{save(script, bug)}")
    if replay.has_decisions:
        _say("The playground runs the real policies, which may not make the script's decisions.")


def row(name: str, bound: str, report: Report) -> str:
    """Format the statistics of *report* as one line."""
    rate = report.distinct / report.seconds if report.seconds else 0
    return (
        f"{name:14} {bound:5} {report.distinct:>9,} {report.generated:>10,} {report.depth:>7}"
        f" {report.seconds:>6.1f} {rate:>14,.0f} {report.steps:>18,}"
    )


@contextmanager
def _progress(name: str) -> Iterator[Callable[[Report], None]]:
    """Yield a callback that shows the progress, if standard error is a terminal."""
    console = Console(stderr=True)
    if not console.is_terminal:
        yield lambda _: None
        return
    columns = (SpinnerColumn(), TextColumn("{task.description}"), TimeElapsedColumn())
    with Progress(*columns, console=console, transient=True) as progress:
        task = progress.add_task(name)

        def on_progress(report: Report) -> None:
            progress.update(
                task,
                description=f"{name}: {report.distinct:,} states, {report.waiting:,} queued,"
                f" depth {report.depth}, {report.distinct / report.seconds:,.0f} per CPU second",
            )

        yield on_progress


def _say(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()
