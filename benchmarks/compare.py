"""Sets and gets beside those of etcd: the same load on both, by turns, on this machine.

    make bench
    .venv/bin/python -m benchmarks.compare --pairs 15 --json

Both clusters have three nodes, sync every write and answer linearizable reads; etcd is asked by
gRPC, its quickest way.  What is compared is the CPU of all nodes for one operation, and latencies.
Figures of one moment are divided by each other, so that others on the same cores slow down both.
A turn lasts for some seconds: after a shorter one a store would flush while the other is measured.
"""

from __future__ import annotations

import json
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from statistics import median, quantiles
from typing import Annotated, Final, Self

import typer
from rich.console import Console
from rich.table import Table

from benchmarks import etcd, load
from benchmarks.beside import by_turns, fresh, machine_since, tracked
from benchmarks.load import Client, Load
from benchmarks.nodes import Node, leader_of
from benchmarks.sets import reference_ms

KEYS: Final = 10_000
VALUE_BYTES: Final = 100
_PREPARED: Final = 4 * KEYS
"""Requests that all clients together go round in: enough to name nearly every key."""
_WARM_UP: Final = 0.3


@dataclass(frozen=True, slots=True)
class Shape:
    """So many clients, each with so many requests in flight, that all set or all get."""

    operation: str
    clients: int
    in_flight: int = 1

    def __str__(self) -> str:
        many = f"{self.clients} client{'s' * (self.clients > 1)}"
        return f"{self.operation}, {many}" + f" with {self.in_flight} each" * (self.in_flight > 1)


SHAPES: Final = (
    Shape("set", 64),
    Shape("get", 64),
    Shape("set", 256),
    Shape("set", 8, 8),
    Shape("set", 8),
    Shape("set", 1),
    Shape("get", 1),
)


@dataclass(frozen=True, slots=True)
class Slice:
    """What a load came to: CPU of all nodes in microseconds an operation, and milliseconds."""

    cpu_us: float
    per_second: float
    p50_ms: float
    p99_ms: float


@dataclass(frozen=True, slots=True)
class Store:
    """One cluster, and how it is asked."""

    nodes: list[Node]
    address: str
    client_type: type[Client]
    put: Callable[[int, bytes], bytes]
    """Prepares a set."""
    get: Callable[[int], bytes]
    """Prepares a get."""

    @classmethod
    def at_leader(cls, nodes: list[Node]) -> Self:
        """The cluster of *nodes*, which is asked at its leader."""
        at = leader_of(nodes)[0]
        if isinstance(at, etcd.EtcdNode):
            return cls(nodes, at.address, etcd.EtcdClient, etcd.put, etcd.get)
        put, get = partial(load.put, at.address), partial(load.get, at.address)
        return cls(nodes, at.address, Client, put, get)

    def load(self, shape: Shape, dice: random.Random) -> Load:
        """Connections that do what *shape* says."""
        return Load(
            self.address,
            [
                [
                    self.put(dice.randrange(KEYS), dice.randbytes(VALUE_BYTES))
                    if shape.operation == "set"
                    else self.get(dice.randrange(KEYS))
                    for _ in range(_PREPARED // shape.clients)
                ]
                for _ in range(shape.clients)
            ],
            in_flight=shape.in_flight,
            client_type=self.client_type,
        )

    def fill(self, dice: random.Random, keys: int) -> None:
        """Set each of so many *keys* once."""
        filling = self.load(Shape("set", 64), dice)
        filling.send_each_once([self.put(key, dice.randbytes(VALUE_BYTES)) for key in range(keys)])
        filling.close()

    def measure(self, running: Load, shape: Shape, seconds: float) -> Slice:
        """Keep *running* busy for a while."""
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


def compare(
    pairs: Annotated[int, typer.Option(min=2, help="How often each load is on both.")] = 4,
    seconds: Annotated[float, typer.Option(min=0.2, help="How long it is on each.")] = 4.0,
    seed: Annotated[int, typer.Option(help="Draws keys and values.")] = 1,
    as_json: Annotated[bool, typer.Option("--json", help="Print the figures as JSON.")] = False,
) -> None:
    """Load huffleraft and etcd by turns, and print what one costs of the other."""
    reference = reference_ms()
    with fresh(0) as ours, fresh(1) as theirs:
        stores = (Store.at_leader(ours), Store.at_leader(theirs))
        for store in stores:
            store.fill(random.Random(seed), KEYS)
        seen = {
            shape: list(_pairs(shape, stores, pairs, seconds, seed))
            for shape in tracked(SHAPES, "loading both by turns", len(SHAPES))
        }
    if as_json:
        print(json.dumps({str(shape): _ratios(slices) for shape, slices in seen.items()}))
        return
    _tell(seen, reference)


def _pairs(
    shape: Shape, stores: tuple[Store, Store], count: int, seconds: float, seed: int
) -> Iterator[tuple[Slice, Slice]]:
    """What *shape* comes to on both, again and again."""
    loads = [store.load(shape, random.Random(seed)) for store in stores]
    yield from by_turns(lambda which: stores[which].measure(loads[which], shape, seconds), count)
    for one in loads:
        one.close()


def _ratios(slices: list[tuple[Slice, Slice]]) -> dict[str, list[float]]:
    """Ours in parts of etcd's: median and quartiles of each figure."""
    told = {}
    for name in ("cpu_us", "p50_ms", "p99_ms"):
        parts = [getattr(ours, name) / getattr(theirs, name) for ours, theirs in slices]
        least, middle, most = quantiles(parts, n=4)
        told[name] = [round(one, 3) for one in (middle, least, most)]
    return told


def _tell(seen: dict[Shape, list[tuple[Slice, Slice]]], reference: float) -> None:
    table = Table(title="huffleraft in parts of etcd: medians, and quartiles of the first")
    table.add_column("")
    for title in (
        "CPU of all nodes",
        "median\nlatency",
        "slowest\nof 100",
        "its us of\nCPU",
        "etcd's",
    ):
        table.add_column(title, justify="right", no_wrap=True)
    for shape, slices in seen.items():
        cpu, latency, slowest = _ratios(slices).values()
        table.add_row(
            str(shape),
            f"{cpu[0]:.2f} ({cpu[1]:.2f}-{cpu[2]:.2f})",
            f"{latency[0]:.2f}",
            f"{slowest[0]:.2f}",
            *(f"{median(pair[which].cpu_us for pair in slices):,.0f}" for which in (0, 1)),
        )
    console = Console()
    console.print(table)
    console.print(machine_since(reference))


if __name__ == "__main__":
    typer.run(compare)
