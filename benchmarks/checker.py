"""Measure the linearizability checker's CPU time and search states on long single-key histories.

    .venv/bin/python -m benchmarks.checker
    .venv/bin/python -m benchmarks.checker --sizes 1000,100000 --json

The histories come from always-busy clients of a linearizable register, and each value is written
only once. Each history is checked unchanged ("sound") and with one stale read inserted 90% of the
way through. Both variants are also checked with ten operations whose outcome is unknown.

The timing covers what `jepsen-lite check` does after reading the file: searching for a
linearization, replaying it, and shrinking a violation to the few operations that prove it.
"""

from __future__ import annotations

import json
import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass

import click
from rich.console import Console
from rich.table import Table

from benchmarks.sets import reference_ms
from jepsen_lite.checkers import NODES_MAX
from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.checkers.linearizability.one_key import check_key
from jepsen_lite.checkers.linearizability.search import Found, Refuted
from jepsen_lite.checkers.linearizability.shrink import shrink
from jepsen_lite.history.models import Read
from tests.jepsen_lite.checkers.closed_loop import Load, closed_loop, with_stale_read

_LOST = 10
"""The number of operations with an unknown outcome, in the histories that have any."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Figures:
    """The results for one history. CPU times are in seconds.

    *lost* is the number of calls with an unknown outcome, and *nodes* the number of search states.
    *core* is the number of operations in the shrunk proof of a violation, or 0 if there is none.
    """

    history: str
    clients: int
    calls: int
    lost: int
    verdict: str
    nodes: int
    verdict_cpu: float
    core: int
    core_cpu: float


@click.command(context_settings={"show_default": True})
@click.option(
    "--sizes",
    default="500,10000",
    metavar="N,N",
    help="Comma-separated history lengths, in operations.",
)
@click.option("--seed", type=int, default=1, help="Seed for the random histories.")
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
def bench(*, sizes: str, seed: int, as_json: bool) -> None:
    """Check histories of increasing length and print the cost of each verdict."""
    figures = []
    for size in map(int, sizes.split(",")):
        for clients in (10, 50):
            for lost in (0, _LOST):
                sound = with_unknown(closed_loop(Load(calls=size, clients=clients), seed), lost)
                stale = with_stale_read(sound, lag=4 * clients)
                figures.append(measured("sound", clients, lost, sound))
                figures.append(measured("stale read", clients, lost, stale))
    print_results(figures, reference_ms(), as_json=as_json)


def with_unknown(calls: Sequence[Call], lost: int) -> list[Call]:
    """Return *calls* with the responses removed from *lost* writes, spread over the first half."""
    changes = [at for at, call in enumerate(calls) if not isinstance(call.action, Read)]
    chosen = {changes[len(changes) // 2 * number // lost] for number in range(lost)}
    return [
        Call(call.action, call.invoked, None) if at in chosen else call
        for at, call in enumerate(calls)
    ]


def measured(history: str, clients: int, lost: int, calls: Sequence[Call]) -> Figures:
    """Time the check of *calls* and, if they are not linearizable, the shrinking of the proof."""
    begin = time.process_time()
    outcome = check_key(calls, NODES_MAX)
    judged = time.process_time()
    core = len(shrink(calls, outcome).calls) if isinstance(outcome, Refuted) else 0
    done = time.process_time()
    verdict = "unknown"
    if isinstance(outcome, Found | Refuted):
        verdict = "true" if isinstance(outcome, Found) else "false"
    return Figures(
        history=history,
        clients=clients,
        calls=len(calls),
        lost=lost,
        verdict=verdict,
        nodes=outcome.nodes,
        verdict_cpu=judged - begin,
        core=core,
        core_cpu=done - judged,
    )


def print_results(figures: Sequence[Figures], reference: float, *, as_json: bool) -> None:
    """Print *figures* as JSON or as a table."""
    if as_json:
        document = {"figures": [asdict(one) for one in figures], "reference_ms": reference}
        print(json.dumps(document))
        return
    table = Table(title="one key, unique values, clients always busy")
    table.add_column("history")
    for title in (
        "clients",
        "ops",
        "unknown\noutcome",
        "verdict",
        "states",
        "CPU s",
        "proof\nops",
        "proof\nCPU s",
    ):
        table.add_column(title, justify="right")
    for one in figures:
        table.add_row(
            one.history,
            str(one.clients),
            f"{one.calls:,}",
            str(one.lost),
            one.verdict,
            f"{one.nodes:,}",
            f"{one.verdict_cpu:.3f}",
            str(one.core or ""),
            f"{one.core_cpu:.3f}" if one.core else "",
        )
    console = Console()
    console.print(table)
    console.print(f"reference loop {reference:.1f} ms of CPU")


if __name__ == "__main__":
    bench()
