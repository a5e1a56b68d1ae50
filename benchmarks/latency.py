"""Compare the slowest sets with etcd's, in runs that are long enough to include rare pauses.

    .venv/bin/python -m benchmarks.latency --keys 1000000 --picture latency.svg

Both clusters are filled with `--keys` keys, and 64 clients then overwrite keys chosen at random.
The two systems are measured alternately, under two kinds of load:

- Closed loop: each client sends its next set as soon as it has a response. This also finds each
  system's peak rate.
- Open loop: sets are due at half of etcd's peak rate, and a latency counts from when the set was
  due. With `--rate`, sets are due at that rate instead, and there is no closed loop.
"""

from __future__ import annotations

import json
import random
from collections.abc import Callable
from pathlib import Path
from statistics import median
from typing import Final, TypeAlias

import click
from rich.console import Console

from benchmarks.beside import alternate, describe_machine, fresh, medians_of, medians_table, tracked
from benchmarks.compare import KEYS, Shape, Store
from benchmarks.latency_picture import as_svg
from benchmarks.load import Load, Measured
from benchmarks.sets import reference_ms

_WARM_UP: Final = 3.0
"""Seconds of load before each run. The other system finishes its background work meanwhile."""

_FIGURES: Final = {
    "per_second": "sets per second",
    "p50_ms": "median, ms",
    "p99_ms": "99th percentile, ms",
    "p999_ms": "99.9th percentile, ms",
    "cpu_us": "CPU of all nodes per set, us",
    "generator_us": "CPU of the generator per set, us",
}

Run: TypeAlias = tuple[Measured, dict[str, float]]
"""The latencies of one run, and a value for each of `_FIGURES`."""


@click.command(context_settings={"show_default": True})
@click.option(
    "--pairs", type=click.IntRange(min=1), default=3, help="Pairs of runs for each kind of load."
)
@click.option("--seconds", type=click.FloatRange(min=1), default=30.0, help="Length of each run.")
@click.option(
    "--keys", type=click.IntRange(min=1, max=1_000_000), default=KEYS, help="Number of keys."
)
@click.option("--clients", type=click.IntRange(min=1), default=64, help="Number of clients.")
@click.option(
    "--rate", type=click.FloatRange(min=1), help="Run only the open loop, at so many sets a second."
)
@click.option(
    "--picture",
    type=click.Path(path_type=Path, dir_okay=False),
    help="Draw the open loop in this SVG file.",
)
@click.option("--seed", type=int, default=1, help="Seed for the random keys and values.")
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
def bench(
    *,
    pairs: int,
    seconds: float,
    keys: int,
    clients: int,
    rate: float | None,
    picture: Path | None,
    seed: int,
    as_json: bool,
) -> None:
    """Measure the latency of sets in huffleraft and etcd, in a closed loop and in an open loop."""
    reference, rng = reference_ms(), random.Random(seed)
    if picture is not None:
        picture.parent.mkdir(parents=True, exist_ok=True)
    with fresh(0) as ours, fresh(1) as theirs:
        stores = (Store.at_leader(ours), Store.at_leader(theirs))
        for store in tracked(stores, "filling clusters", len(stores)):
            store.fill(rng, keys)

        def in_pairs(name: str, run: Callable[[Load, float], Measured]) -> list[tuple[Run, Run]]:
            def measure(which: int) -> Run:
                load = stores[which].load(Shape("set", clients), rng, keys)
                return _measure(stores[which], load, run, seconds)

            return list(tracked(alternate(measure, pairs), name, pairs))

        closed = []
        if rate is None:
            closed = in_pairs("closed loop", lambda load, length: load.run(length, body_bytes=None))
            rate = median(figures["per_second"] for _, (_, figures) in closed) / 2
        opened = in_pairs("open loop", lambda load, length: load.run_at_rate(rate, length))
    if picture is not None:
        # Draw the pair in which huffleraft's 99th percentile is the median.
        ours_run, etcd_run = sorted(opened, key=lambda pair: pair[0][1]["p99_ms"])[pairs // 2]
        drawn = as_svg({"huffleraft": ours_run[0], "etcd": etcd_run[0]}, rate)
        picture.write_text(drawn, encoding="utf-8")
    medians = {
        name: medians_of([(ours[1], theirs[1]) for ours, theirs in runs])
        for name, runs in (("open loop", opened), ("closed loop", closed))
        if runs
    }
    if as_json:
        print(json.dumps(medians))
        return
    console = Console()
    console.print(
        medians_table(medians, _FIGURES, f"sets of {keys:,} keys: medians of {pairs} pairs")
    )
    console.print(describe_machine(reference))
    if picture is not None:
        console.print(f"latency over time: {picture}", markup=False)


def _measure(
    store: Store, load: Load, run: Callable[[Load, float], Measured], seconds: float
) -> Run:
    """Warm up, run *load* for *seconds*, and close it."""
    run(load, _WARM_UP)
    before = sum(node.cpu() for node in store.nodes)
    taken = run(load, seconds)
    cpu = sum(node.cpu() for node in store.nodes) - before
    load.close()
    return taken, {
        "per_second": taken.operations / taken.seconds,
        "p50_ms": 1000 * taken.percentile(0.5),
        "p99_ms": 1000 * taken.percentile(0.99),
        "p999_ms": 1000 * taken.percentile(0.999),
        "cpu_us": 1e6 * cpu / taken.operations,
        "generator_us": 1e6 * taken.generator_cpu / taken.operations,
    }


if __name__ == "__main__":
    bench()
