"""Compare the cost of a set in this checkout with its cost in another.

    git worktree add ../before COMMIT
    .venv/bin/python -m benchmarks.checkouts --against ../before
    .venv/bin/python -m benchmarks.checkouts --against ../before --clients 1 --rate 10

Each checkout runs three nodes, with this Python and its libraries. The two clusters take turns, so
that both see the same machine. Processes of the same code differ in speed by a few percent, so the
pairs come from several fresh clusters. Use `--against .` to see the noise that remains.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from statistics import median, quantiles
from tempfile import TemporaryDirectory
from typing import Final

import click
from rich.console import Console
from rich.table import Table

from benchmarks.beside import alternate, describe_machine, tracked
from benchmarks.compare import KEYS, Shape, Store
from benchmarks.load import Load, Measured
from benchmarks.nodes import cluster, program_of
from benchmarks.sets import reference_ms

_WARM_UP: Final = 1.0
"""Seconds of load before each run. The other cluster does its background work meanwhile."""


@click.command(context_settings={"show_default": True})
@click.option(
    "--against",
    type=click.Path(path_type=Path),
    required=True,
    help="The checkout to compare with.",
)
@click.option(
    "--clusters", type=click.IntRange(min=1), default=4, help="Fresh clusters of each checkout."
)
@click.option(
    "--pairs", type=click.IntRange(min=2), default=4, help="Pairs of runs on each of them."
)
@click.option("--seconds", type=click.FloatRange(min=1), default=3.0, help="Length of each run.")
@click.option(
    "--keys", type=click.IntRange(min=1, max=1_000_000), default=KEYS, help="Number of keys."
)
@click.option("--clients", type=click.IntRange(min=1), default=64, help="Number of clients.")
@click.option(
    "--rate", type=click.FloatRange(min=1), help="Sets a second, instead of as many as possible."
)
def bench(
    against: Path,
    clusters: int,
    pairs: int,
    seconds: float,
    keys: int,
    clients: int,
    rate: float | None,
) -> None:
    """Measure sets in two checkouts, and print this one's figures divided by the other's."""
    if not (against / "huffleraft" / "__init__.py").is_file():
        raise click.BadParameter("it must be a checkout of huffleraft", param_hint="--against")
    reference, rng = reference_ms(), random.Random(1)

    def run(load: Load, length: float) -> Measured:
        return load.run_at_rate(rate, length) if rate else load.run(length, body_bytes=None)

    def on_fresh_clusters() -> Iterator[tuple[dict[str, float], dict[str, float]]]:
        with _running(Path(__file__).parents[1], keys) as ours, _running(against, keys) as theirs:

            def measure(which: int) -> dict[str, float]:
                store = (ours, theirs)[which]
                with closing(store.load(Shape("set", clients), rng, keys)) as load:
                    run(load, _WARM_UP)
                    return _figures(store, lambda: run(load, seconds))

            yield from alternate(measure, pairs)

    turns = (pair for _ in range(clusters) for pair in on_fresh_clusters())
    taken = list(tracked(turns, "measuring", clusters * pairs))
    Console().print(_table(taken), describe_machine(reference))


@contextmanager
def _running(checkout: Path, keys: int) -> Iterator[Store]:
    with (
        TemporaryDirectory(prefix="huffleraft-bench-") as folder,
        cluster(Path(folder), 3, backend="asyncio", program=program_of(checkout)) as nodes,
    ):
        store = Store.at_leader(nodes)
        store.fill(random.Random(1), keys)
        yield store


def _figures(store: Store, run: Callable[[], Measured]) -> dict[str, float]:
    def used() -> tuple[float, int]:
        return sum(one.cpu() for one in store.nodes), sum(one.written() for one in store.nodes)

    before = used()
    taken = run()
    cpu, written = (now - then for now, then in zip(used(), before, strict=True))
    return {
        "CPU of all nodes per set, us": 1e6 * cpu / taken.operations,
        "kB to disk per set": written / 1000 / taken.operations,
        "median, ms": 1000 * taken.percentile(0.5),
        "99th percentile, ms": 1000 * taken.percentile(0.99),
    }


def _table(pairs: list[tuple[dict[str, float], dict[str, float]]]) -> Table:
    table = Table("", "this", "other", "ratio", "quartiles", title=f"medians of {len(pairs)} pairs")
    for name in pairs[0][0]:
        values = [(ours[name], theirs[name]) for ours, theirs in pairs]
        if all(theirs for _, theirs in values):  # a file system in memory reports no writes
            ratios = [ours / theirs for ours, theirs in values]
            low, middle, high = quantiles(ratios, method="inclusive")
            medians = (f"{median(column):,.1f}" for column in zip(*values, strict=True))
            table.add_row(name, *medians, f"{middle:.3f}", f"{low:.2f} to {high:.2f}")
    return table


if __name__ == "__main__":
    bench()
