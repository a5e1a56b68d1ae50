"""Measure the CPU time of jepsen-lite's disk process, as a share of that of huffleraft's nodes.

    .venv/bin/python -m benchmarks.disks

The first measurement is a run of `jepsen-lite run --faults power-loss`, for which the goal applies.
A node counts once it has opened its database, because its imports would make the share look
smaller. The exit code is 1 if the share exceeds the goal.

The others are the worst case: three nodes without faults, whose clients send sets of 100 bytes as
fast as the nodes accept them, with neither a proxy nor a history.
"""

from __future__ import annotations

import asyncio
import os
import random
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Final

import typer

from benchmarks.load import Load, put
from benchmarks.nodes import Node, free_ports, running, spawn, wait_for_leader
from huffleraft.cli.dev.cluster import node_command
from huffleraft.cli.dev.layout import Layout
from huffleraft.store.directory import DATABASE
from jepsen_lite.machine.cluster import left_behind
from jepsen_lite.machine.disks.client import open_disks, why_unavailable
from jepsen_lite.plan import CrashModel
from jepsen_lite.support.folders import LATEST

GOAL: Final = 0.15

_SAMPLE_SECONDS: Final = 0.2
_CLIENTS: Final = (1, 64)
_KEYS, _PREPARED, _VALUE_BYTES = 10_000, 64, 100


def bench(
    seconds: Annotated[float, typer.Option(min=2, help="Length of each load of sets.")] = 10.0,
    crash_model: Annotated[CrashModel, typer.Option(help="The disks' model.")] = CrashModel.STRICT,
) -> None:
    """Print the disk process's share of the CPU under each load."""
    if (why := why_unavailable()) is not None:
        raise SystemExit(f"this machine does not allow the disks: {why}")
    with tempfile.TemporaryDirectory(prefix="huffleraft-bench-") as made:
        print(f"{'Load':<24}Nodes' CPU, s  Disks' CPU, s  Share")
        share = _print_row("a run with power losses", *_chaos_run(Path(made), crash_model, seconds))
        asyncio.run(_saturate(Path(made), crash_model, seconds))
    print(f"the run's share is {share:.1%}, and the goal is at most {GOAL:.0%}")
    raise typer.Exit(int(share > GOAL))


def _chaos_run(runs: Path, model: CrashModel, seconds: float) -> tuple[float, float]:
    """Return the CPU seconds of the nodes and of the disk process in a run of the suite."""
    command = [sys.executable, "-m", "jepsen_lite", "run", "--faults=power-loss", f"--runs={runs}"]
    command += [f"--crash-model={model}", f"--time-limit={3 * seconds}", "--seed=1"]
    samples: dict[tuple[str, int], list[float]] = {}
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as suite:
        while suite.poll() is None:
            time.sleep(_SAMPLE_SECONDS)
            with suppress(OSError, ValueError):  # a process has exited, or a line is incomplete
                for one in left_behind(runs / LATEST):
                    key = one.name, one.pid
                    if key in samples or one.name == "disks" or _has_database_open(one.pid):
                        samples.setdefault(key, []).append(_cpu(one.pid))
    if suite.returncode:
        print(f"the run did not pass (exit code {suite.returncode})")
    used = [(name, seen[-1] - seen[0]) for (name, _), seen in samples.items() if seen]
    nodes = sum(cpu for name, cpu in used if name != "disks")
    return nodes, sum(cpu for name, cpu in used if name == "disks")


async def _saturate(folder: Path, model: CrashModel, seconds: float) -> None:
    members = {f"n{n}": f"127.0.0.1:{port}" for n, port in enumerate(free_ports(3), 1)}
    layout = Layout(members, folder)
    async with open_disks(folder, model) as disks:
        nodes = []
        for name, address in members.items():
            directory = layout.data_dir / name
            await disks.attach(name, directory)
            _, *arguments = node_command(layout, name)
            command = disks.wrap(name, [sys.executable, *arguments])
            nodes.append(Node(name, address, directory, spawn(command, directory), command))
        with running(nodes):
            for clients in _CLIENTS:
                _send_sets(disks.pid, nodes, clients, seconds)


def _send_sets(disks: int, nodes: list[Node], clients: int, seconds: float) -> None:
    """Run one load on *nodes*, whose disk process has the pid *disks*, and print a row."""
    rng, host = random.Random(clients), wait_for_leader(nodes)[0].address
    requests = [
        [put(host, rng.randrange(_KEYS), rng.randbytes(_VALUE_BYTES)) for _ in range(_PREPARED)]
        for _ in range(clients)
    ]
    load = Load(host, requests)
    before = sum(node.cpu() for node in nodes), _cpu(disks)
    load.run(seconds, body_bytes=None)
    after = sum(node.cpu() for node in nodes), _cpu(disks)
    load.close()
    _print_row(f"sets, {clients} at a time", after[0] - before[0], after[1] - before[1])


def _print_row(load: str, nodes: float, disks: float) -> float:
    """Print the CPU seconds of the *nodes* and the *disks*, and return the share."""
    print(f"{load:<24}{nodes:13.2f}  {disks:13.2f}  {disks / nodes:5.1%}", flush=True)
    return disks / nodes


def _has_database_open(pid: int) -> bool:
    return any(link.readlink().name == DATABASE for link in Path(f"/proc/{pid}/fd").iterdir())


def _cpu(pid: int) -> float:
    """Return the CPU seconds that process *pid* has used, in its own code and in the kernel."""
    fields = Path(f"/proc/{pid}/stat").read_text(encoding="ascii").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


if __name__ == "__main__":
    typer.run(bench)
