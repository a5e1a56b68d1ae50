"""Track the memory and disk usage of three nodes while clients write.

    .venv/bin/python -m benchmarks.memory --minutes 60
    .venv/bin/python -m benchmarks.memory --minutes 5 --clients 300 --value-bytes 1000000

Each line covers one interval. It shows the sets per second, the refused requests, and each node's
memory and disk usage in MB. The last line shows the peak memory of any node in each quarter of the
run. That peak should stop growing once the caches are full. `docs/operate/limits.md` explains
what bounds a node's memory.
"""

from __future__ import annotations

import tempfile
import time
from pathlib import Path

import click

from benchmarks.nodes import cluster
from benchmarks.writers import Writers

_MB = 1_000_000


@click.command(context_settings={"show_default": True})
@click.option(
    "--minutes", type=click.FloatRange(min=0.05), default=60.0, help="How long the clients write."
)
@click.option(
    "--every", type=click.FloatRange(min=1), default=30.0, help="Seconds between output lines."
)
@click.option("--clients", type=click.IntRange(min=1), default=50, help="Number of clients.")
@click.option(
    "--value-bytes",
    type=click.IntRange(min=0, max=1 << 20),
    default=50_000,
    help="Size of each value.",
)
@click.option(
    "--keys", type=click.IntRange(min=1, max=1_000_000), default=5_000, help="Number of keys."
)
@click.option(
    "--pause", type=click.FloatRange(min=0), default=0.0, help="Seconds between a client's writes."
)
def bench(
    minutes: float, every: float, clients: int, value_bytes: int, keys: int, pause: float
) -> None:
    """Write continuously and print each node's memory and disk usage at intervals."""
    most: list[tuple[float, int]] = []
    with (
        tempfile.TemporaryDirectory(prefix="huffleraft-bench-") as folder,
        cluster(Path(folder), 3, backend="asyncio") as running,
    ):
        print("minute   sets/s  refused" + "".join(f"  {one.id:>4} MB   disk" for one in running))
        begin = time.monotonic()
        while (passed := time.monotonic() - begin) < 60 * minutes:
            responses = Writers(
                addresses=[node.address for node in running],
                clients=clients,
                value_bytes=value_bytes,
                keys=keys,
                pause=pause,
            ).run(min(every, 60 * minutes - passed))
            sizes = [(node.memory(), node.disk()) for node in running]
            most.append((passed / 60 / minutes, max(memory for memory, _ in sizes)))
            text = "".join(f"  {memory / _MB:7.0f} {disk / _MB:6.0f}" for memory, disk in sizes)
            refused = sum(responses.refusals.values())
            minute = (time.monotonic() - begin) / 60
            print(f"{minute:6.1f} {responses.goodput:8.1f} {refused:8}{text}", flush=True)
    quarters = [
        max((memory for when, memory in most if int(4 * when) == quarter), default=0)
        for quarter in range(4)
    ]
    print("peak node memory in each quarter:", *(f"{one / _MB:.0f} MB" for one in quarters))


if __name__ == "__main__":
    bench()
