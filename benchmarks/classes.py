"""Measure the CPU time of a replicated class's calls, by the size of its state.

    git worktree add ../before COMMIT
    .venv/bin/python -m benchmarks.classes --against ../before

Three nodes run in one process, with their disks in memory. Each command changes one job of a dict
and a heap, or of a table. The checkouts take turns, and every figure is a median over the pairs.
The output is a Markdown table.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Final

import click

from benchmarks.beside import alternate

_CLUSTER: Final = Path(__file__).resolve().with_name("class_cluster.py")
_STATES: Final = {
    "a table": ("Rows", 400),
    "attributes of 1 kB": ("Attributes", 1),
    "attributes of 100 kB": ("Attributes", 100),
    "100 kB of pydantic models": ("Models", 100),
    "100 kB without annotations": ("Unannotated", 100),
    "attributes of 1 MB": ("Attributes", 1000),
    "1 MB, on every node": ("OnEveryNode", 1000),
}


@click.command(context_settings={"show_default": True})
@click.option(
    "--against",
    type=click.Path(path_type=Path),
    required=True,
    help="The checkout to compare with.",
)
@click.option(
    "--pairs", type=click.IntRange(min=1), default=5, help="How often to measure each case."
)
@click.option(
    "--seconds", type=click.FloatRange(min=0.1), default=0.5, help="CPU seconds of a measurement."
)
def bench(against: Path, pairs: int, seconds: float) -> None:
    """Print the milliseconds of CPU time for a call, and their ratio to the other checkout's."""
    if not (against / "huffleraft" / "__init__.py").is_file():
        raise click.BadParameter("it must be a checkout of huffleraft", param_hint="--against")
    with ExitStack() as stack:
        workers = [stack.enter_context(_start(one)) for one in (_CLUSTER.parents[1], against)]
        for number, (label, state) in enumerate(_STATES.items()):
            request = json.dumps([*state, seconds])
            taken = list(alternate(lambda it, line=request: _ask(workers[it], line), pairs))  # type: ignore[misc]
            if number == 0:
                click.echo(
                    f"| State | {' | '.join(taken[0][0])} |\n{'|--' * (len(taken[0][0]) + 1)}|"
                )
            cells = (
                f"{median(ours[it] for ours, _ in taken):.2f} "
                f"({median(ours[it] / theirs[it] for ours, theirs in taken):.2f})"
                for it in taken[0][0]
            )
            click.echo(f"| {label} | {' | '.join(cells)} |")


def _start(checkout: Path) -> subprocess.Popen[str]:
    environment = os.environ | {"PYTHONPATH": str(checkout.resolve())}
    command = [sys.executable, "-P", str(_CLUSTER)]
    pipe = subprocess.PIPE
    return subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, env=environment)


def _ask(worker: subprocess.Popen[str], request: str) -> dict[str, float]:
    assert worker.stdin is not None
    assert worker.stdout is not None
    print(request, file=worker.stdin, flush=True)
    figures: dict[str, float] = json.loads(worker.stdout.readline())
    return figures


if __name__ == "__main__":
    bench()
