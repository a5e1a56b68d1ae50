"""Measure how soon writes resume after the network has silently dropped packets, beside etcd.

    .venv/bin/python -m benchmarks.silence
    .venv/bin/python -m benchmarks.silence --pairs 1 --partition 7 --json

Each measurement has three nodes with default settings, in a network namespace of its own. It needs
Linux, `unshare`, `ip` and `nft`. There are two faults:

- All connections are forgotten, as by a firewall that has lost its state. Their packets are dropped
  for ever, while new connections work. The time counts from that moment.
- All packets are dropped for `--partition` seconds. The time counts from the healing.
"""

from __future__ import annotations

import json
import socket
import subprocess
import sys
import time
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import click
from rich.console import Console

from benchmarks.beside import alternate, medians_of, medians_table, started, tracked
from benchmarks.nodes import Node, cluster, wait_for_leader
from benchmarks.probing import seconds_until

_ESTABLISHED, _LISTENING = "01", "0A"

_UNSHARE: Final = ("unshare", "--user", "--map-root-user", "--net")

_POLL_SECONDS: Final = 0.05


@click.command(context_settings={"show_default": True})
@click.option("--pairs", type=click.IntRange(min=1), default=3, help="Measurements of each system.")
@click.option(
    "--partition", type=click.FloatRange(min=0), default=60.0, help="Seconds of the partition."
)
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
def bench(*, pairs: int, partition: float, as_json: bool) -> None:
    """Drop the packets of huffleraft and of etcd, and time the first write afterwards."""
    turns = alternate(partial(_measure_both_faults, partition), pairs)
    taken = list(tracked(turns, "measuring", pairs))
    medians = {"seconds until a write": medians_of(taken)}
    if as_json:
        print(json.dumps(medians))
    else:
        labels = {name: name for name in taken[0][0]}
        Console().print(medians_table(medians, labels, f"medians of {pairs} pairs"))


def _measure_both_faults(partition: float, which: int) -> dict[str, float]:
    faults = {"all connections are forgotten": None, "a partition heals": partition}
    figures = {}
    for name, seconds in faults.items():
        with TemporaryDirectory(prefix="huffleraft-silence-") as folder:
            figures[name] = seconds_to_resume(which, Path(folder), seconds)
    return figures


def seconds_to_resume(which: int, folder: Path, partition: float | None) -> float:
    """Measure huffleraft (*which* is 0) or etcd (1), and leave the nodes' logs in *folder*.

    The fault is a partition of so many seconds, or else that all connections are forgotten.
    """
    call = f"from benchmarks.silence import _measure; _measure({which}, {partition})"
    command = (*_UNSHARE, sys.executable, "-c", call, str(folder))
    root = Path(__file__).parents[1]
    return float(subprocess.run(command, cwd=root, stdout=subprocess.PIPE, check=True).stdout)


def _measure(which: int, partition: float | None) -> None:
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        raise SystemExit("packets may be dropped only in a new network namespace")
    subprocess.run(("ip", "link", "set", "lo", "up"), check=True)
    folder = Path(sys.argv[1])
    with started(which, folder) if which else cluster(folder, 3, backend="asyncio") as nodes:
        wait_for_leader(nodes)
        _seconds_until_a_write(nodes)
        if partition is None:
            # etcd's JSON gateway has a connection to its own node, which crosses no firewall.
            spared = {int(node.address.rpartition(":")[2]) for node in nodes} if which else set()
            ports = ", ".join(map(str, _ports_of_callers(spared)))
            _drop(f"tcp sport {{ {ports} }}", f"tcp dport {{ {ports} }}")
        else:
            _drop("meta l4proto tcp")
            time.sleep(partition)
            subprocess.run(("nft", "delete", "table", "inet", "silence"), check=True)
        print(_seconds_until_a_write(nodes))


def _seconds_until_a_write(nodes: list[Node]) -> float:
    begun = time.perf_counter()
    return seconds_until(lambda node: node.accepts_set(), nodes, begun, pause=_POLL_SECONDS)


def _ports_of_callers(spared: set[int]) -> set[int]:
    """Return the ports from which the open connections were dialled, except those to *spared*."""
    ports: dict[str, set[int]] = {_ESTABLISHED: set(), _LISTENING: set()}
    for line in Path("/proc/net/tcp").read_text("ascii").splitlines()[1:]:
        _, local, remote, state, *_ = line.split()
        own_port, other_port = (int(one.partition(":")[2], 16) for one in (local, remote))
        if state in ports and other_port not in spared:
            ports[state].add(own_port)
    return ports[_ESTABLISHED] - ports[_LISTENING]


def _drop(*matches: str) -> None:
    """Drop the packets when they arrive, so that their senders get no error."""
    rules = "".join(f"{match} drop\n" for match in matches)
    chain = f"chain incoming {{\ntype filter hook input priority 0;\n{rules}}}"
    table = f"table inet silence {{\n{chain}\n}}\n"
    subprocess.run(("nft", "-f", "-"), input=table, text=True, check=True)


if __name__ == "__main__":
    bench()
