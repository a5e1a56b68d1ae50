"""Compare sets and gets with etcd's by running the same load on both systems alternately.

    .venv/bin/python -m benchmarks.compare --pairs 15 --json

Both clusters have three nodes, sync every write and serve linearizable reads. etcd is called over
gRPC, its fastest interface. The benchmark compares the rate, the latency and the CPU time of all
nodes per operation. Its runs are too short to show rare pauses, which `benchmarks.latency` does.

Each ratio comes from two consecutive runs, so other work on the machine affects both sides alike. A
run lasts several seconds. With shorter runs, one system would still be flushing to disk while the
other is measured.
"""

from __future__ import annotations

import json
import random
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import asdict, dataclass
from functools import partial
from typing import Final, Self

import click
from rich.console import Console

from benchmarks import etcd, load
from benchmarks.beside import alternate, describe_machine, fresh, medians_of, medians_table, tracked
from benchmarks.load import Client, Load
from benchmarks.nodes import Node, wait_for_leader
from benchmarks.sets import reference_ms

KEYS: Final = 10_000
VALUE_BYTES: Final = 100
_PREPARED_MAX: Final = 400_000
"""The clients cycle through four requests for each key, but at most through this many."""
_WARM_UP: Final = 0.3

_FIGURES: Final = {
    "per_second": "per second",
    "p50_ms": "median, ms",
    "p99_ms": "99th percentile, ms",
    "cpu_us": "CPU of all nodes, us",
}


@dataclass(frozen=True, slots=True)
class Shape:
    """A kind of load: the operation, and the number of clients."""

    operation: str
    clients: int

    def __str__(self) -> str:
        return f"{self.operation}, {self.clients} client{'s' * (self.clients > 1)}"


SHAPES: Final = (Shape("set", 1), Shape("set", 64), Shape("get", 1), Shape("get", 64))


@dataclass(frozen=True, slots=True)
class Slice:
    """The results of one run. *cpu_us* is the CPU time of all nodes per operation."""

    cpu_us: float
    per_second: float
    p50_ms: float
    p99_ms: float


@dataclass(frozen=True, slots=True)
class Store:
    """A cluster of huffleraft or etcd, and the means to send it requests."""

    nodes: list[Node]
    address: str
    client_type: type[Client]
    put: Callable[[int, bytes], bytes]
    """Builds the bytes of a set request."""
    get: Callable[[int], bytes]
    """Builds the bytes of a get request."""

    @classmethod
    def at_leader(cls, nodes: list[Node]) -> Self:
        """Return a Store that sends its requests to the leader of *nodes*."""
        at = wait_for_leader(nodes)[0]
        if isinstance(at, etcd.EtcdNode):
            return cls(nodes, at.address, etcd.EtcdClient, etcd.put, etcd.get)
        put, get = partial(load.put, at.address), partial(load.get, at.address)
        return cls(nodes, at.address, Client, put, get)

    def load(self, shape: Shape, rng: random.Random, keys: int = KEYS) -> Load:
        """Open the connections and prepare the requests for a load of the given *shape*."""
        return Load(
            self.address,
            [
                [
                    self.put(rng.randrange(keys), rng.randbytes(VALUE_BYTES))
                    if shape.operation == "set"
                    else self.get(rng.randrange(keys))
                    for _ in range(1 + min(4 * keys, _PREPARED_MAX) // shape.clients)
                ]
                for _ in range(shape.clients)
            ],
            client_type=self.client_type,
        )

    def fill(self, rng: random.Random, keys: int) -> None:
        """Write *keys* different keys, once each and in random order."""
        self.set_each(rng, rng.sample(range(keys), keys))

    def set_each(self, rng: random.Random, keys: list[int]) -> None:
        """Have 64 clients set each of *keys*."""
        with closing(self.load(Shape("set", 64), rng, 1)) as load:
            load.send_each_once([self.put(key, rng.randbytes(VALUE_BYTES)) for key in keys])

    def measure(self, running: Load, shape: Shape, seconds: float) -> Slice:
        """Warm up, then run the load *running* for *seconds* and return the results."""
        body = VALUE_BYTES if shape.operation == "get" else None
        running.run(_WARM_UP, body_bytes=body)
        before = sum(node.cpu() for node in self.nodes)
        taken = running.run(seconds, body_bytes=body)
        cpu = sum(node.cpu() for node in self.nodes) - before
        return Slice(
            cpu_us=1e6 * cpu / taken.operations,
            per_second=taken.operations / taken.seconds,
            p50_ms=1000 * taken.percentile(0.5),
            p99_ms=1000 * taken.percentile(0.99),
        )


@click.command(context_settings={"show_default": True})
@click.option("--pairs", type=click.IntRange(min=2), default=4, help="Pairs of runs for each load.")
@click.option("--seconds", type=click.FloatRange(min=0.2), default=4.0, help="Length of each run.")
@click.option("--seed", type=int, default=1, help="Seed for the random keys and values.")
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
def compare(*, pairs: int, seconds: float, seed: int, as_json: bool) -> None:
    """Run the same loads on huffleraft and etcd alternately, and print their figures."""
    reference = reference_ms()
    with fresh(0) as ours, fresh(1) as theirs:
        stores = (Store.at_leader(ours), Store.at_leader(theirs))
        for store in stores:
            store.fill(random.Random(seed), KEYS)
        seen = {
            shape: list(_pairs(shape, stores, pairs, seconds, seed))
            for shape in tracked(SHAPES, "measuring", len(SHAPES))
        }
    medians = {
        str(shape): medians_of([(asdict(a), asdict(b)) for a, b in slices])
        for shape, slices in seen.items()
    }
    if as_json:
        print(json.dumps(medians))
        return
    Console().print(medians_table(medians, _FIGURES, f"medians of {pairs} pairs"))
    Console().print(describe_machine(reference))


def _pairs(
    shape: Shape, stores: tuple[Store, Store], count: int, seconds: float, seed: int
) -> Iterator[tuple[Slice, Slice]]:
    """Yield *count* pairs of results for the load *shape*, with huffleraft's result first."""
    loads = [store.load(shape, random.Random(seed)) for store in stores]
    yield from alternate(lambda which: stores[which].measure(loads[which], shape, seconds), count)
    for one in loads:
        one.close()


if __name__ == "__main__":
    compare()
