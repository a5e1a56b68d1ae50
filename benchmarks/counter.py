"""Measure the calls of an embedded, replicated counter, beside PySyncObj.

    .venv/bin/python -m benchmarks.counter
    .venv/bin/python -m benchmarks.counter --against ../before

Each node has its own process, and the callers run in the leader's. A caller makes its next call as
soon as it has a result. Blocking callers are threads. Async callers are asyncio tasks, except in
PySyncObj, whose asynchronous interface takes callbacks. huffleraft syncs its log, and PySyncObj
writes a journal without syncing it.

The systems take turns, each time with a new cluster. Every figure is a median over the rounds, and
the CPU time is the sum of all three processes. A ratio divides huffleraft's figure by that of the
row, in the same round. The output is a Markdown table.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import product
from pathlib import Path
from statistics import median
from typing import Any, Final, NamedTuple

import click

from benchmarks.nodes import free_ports

_NODE: Final = Path(__file__).resolve().with_name("counter_node.py")
_CHECKOUT: Final = _NODE.parents[1]
_STYLES: Final = ("blocking", "async")
_CALLERS: Final = (1, 64)
_WARM_UP: Final = 0.5
_START_TIMEOUT: Final = 60.0


class Figures(NamedTuple):
    """Calls a second, and the median latency and the CPU time of a call in milliseconds."""

    rate: float
    latency: float
    cpu: float


@click.command(context_settings={"show_default": True})
@click.option(
    "--rounds", type=click.IntRange(min=1), default=3, help="How often to measure each case."
)
@click.option(
    "--seconds", type=click.FloatRange(min=0.1), default=2.0, help="The length of a measurement."
)
@click.option(
    "--against",
    type=click.Path(path_type=Path),
    help="Compare with this checkout instead of PySyncObj.",
)
def bench(rounds: int, seconds: float, against: Path | None) -> None:
    """Measure the calls of an embedded, replicated counter, beside PySyncObj."""
    systems = {"huffleraft": ("huffleraft", _CHECKOUT)}
    if against is None:
        systems["PySyncObj"] = "batched", _CHECKOUT
        systems["PySyncObj without batching"] = "unbatched", _CHECKOUT
    elif (against / "huffleraft" / "__init__.py").exists():
        systems["the other checkout"] = "huffleraft", against.resolve()
    else:
        raise click.BadParameter(f"{against} is not a checkout of huffleraft")
    results: dict[tuple[int, str, str], list[Figures]] = defaultdict(list)
    for _, style, name in product(range(rounds), _STYLES, systems):
        with _cluster(*systems[name], style) as nodes:
            _measure(nodes, max(_CALLERS), _WARM_UP)
            for callers in _CALLERS:
                results[callers, style, name].append(_measure(nodes, callers, seconds))
    click.echo(
        "| Callers | System | Calls a second | Median latency | CPU time per call "
        "| Ratio of calls | Ratio of CPU time |\n|--|--|--|--|--|--|--|"
    )
    for callers, style, name in product(_CALLERS, _STYLES, systems):
        cells = _cells(results[callers, style, name], results[callers, style, "huffleraft"])
        click.echo(f"| {callers} {style} | {name} | {cells} |")


@contextmanager
def _cluster(system: str, checkout: Path, style: str) -> Iterator[list[subprocess.Popen[str]]]:
    addresses = [f"127.0.0.1:{port}" for port in free_ports(3)]
    with ExitStack() as stack:
        nodes = []
        for address in addresses:
            node = subprocess.Popen(
                [sys.executable, "-P", _NODE, system, style, address, *addresses],
                cwd=stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)),
                env=os.environ | {"PYTHONPATH": str(checkout)},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
            )
            nodes.append(stack.enter_context(node))
            stack.callback(node.kill)
        deadline = time.monotonic() + _START_TIMEOUT
        while sum(_request(node, "is_leader") for node in nodes) != 1:
            if time.monotonic() > deadline:
                raise SystemExit(f"no leader was elected within {_START_TIMEOUT:g} s")
            time.sleep(0.05)
        yield nodes


def _request(node: subprocess.Popen[str], *request: object) -> Any:
    assert node.stdin is not None
    assert node.stdout is not None
    node.stdin.write(json.dumps(request) + "\n")
    node.stdin.flush()
    if not (response := node.stdout.readline()):
        raise RuntimeError("a node has exited")
    return json.loads(response)


def _measure(nodes: list[subprocess.Popen[str]], callers: int, seconds: float) -> Figures:
    (leader,) = (node for node in nodes if _request(node, "is_leader"))
    before = sum(_request(node, "cpu") for node in nodes)
    calls, elapsed, latency = _request(leader, "load", callers, seconds)
    cpu = sum(_request(node, "cpu") for node in nodes) - before
    return Figures(calls / elapsed, 1000 * latency, 1000 * cpu / calls)


def _cells(row: list[Figures], ours: list[Figures]) -> str:
    rate, latency, cpu = map(median, zip(*row, strict=True))
    cells = f"{rate:,.0f} | {latency:.1f} ms | {cpu:.2f} ms"
    if row is ours:
        return f"{cells} | |"
    pairs = list(zip(ours, row, strict=True))
    rate_ratio = median(one.rate / other.rate for one, other in pairs)
    cpu_ratio = median(one.cpu / other.cpu for one, other in pairs)
    return f"{cells} | {rate_ratio:.2f} | {cpu_ratio:.2f}"


if __name__ == "__main__":
    bench()
