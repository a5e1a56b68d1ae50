"""Measure the CPU time that three `Replica`s spend on a command, beside an earlier release.

    git worktree add ../before 70630ac1
    .venv/bin/python -m benchmarks.replica --against ../before

Three members run in one process, without a disk or a network, and commit commands of 100 bytes.
Each checkout gets a process of its own, and the two take turns, so that both see the same machine.
A checkout that lacks `propose_batch` calls `propose` once for each command of a batch.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from statistics import median, quantiles
from time import process_time

from huffleraft import core
from huffleraft.driver import Replica

_ROUNDS = {1: 200, 64: 10}
"""How many batches of each size are timed in one turn."""


class _Cluster:
    def __init__(self) -> None:
        members = {name: name for name in "abc"}
        self._replicas = {name: Replica(name, b"", 0, members=members) for name in members}
        self._now, self._committed = 0.0, 0
        while (leader := self._replicas["a"].server.leader) is None:
            self._now += 0.05
            for replica in self._replicas.values():
                replica.tick(self._now)
            self._settle()
        self._leader = self._replicas[leader]

    def microseconds(self, batch: int, rounds: int) -> float:
        """Commit *rounds* batches of *batch* commands, and return the CPU time per command."""
        commands, leader = [bytes(100)] * batch, self._leader
        start, before = process_time(), self._committed
        for _ in range(rounds):
            if batch > 1 and hasattr(leader, "propose_batch"):
                leader.propose_batch(commands, self._now)
            else:
                for command in commands:
                    leader.propose(command, self._now)
            self._settle()
        assert self._committed - before == batch * rounds, "some commands were not committed"
        return (process_time() - start) / batch / rounds * 1e6

    def _settle(self) -> None:
        is_busy = True
        while is_busy:
            is_busy = False
            for replica in self._replicas.values():
                while write := replica.next_write():
                    replica.written(write, self._now)
                for address, packet in replica.outgoing():
                    is_busy = True
                    self._replicas[address].receive(packet, self._now)
                for result in replica.results():
                    if isinstance(result, core.Reply):
                        self._committed += isinstance(result.outcome, core.Committed)


def _work() -> None:
    """Read batch sizes from standard input, and print one measurement for each."""
    for line in sys.stdin:
        cluster, batch = _Cluster(), int(line)
        cluster.microseconds(batch, 2)
        print(cluster.microseconds(batch, _ROUNDS[batch]), flush=True)


def _measure(worker: subprocess.Popen[str], batch: int) -> float:
    assert worker.stdin is not None
    assert worker.stdout is not None
    print(batch, file=worker.stdin, flush=True)
    return float(worker.stdout.readline())


def _compare(against: Path, pairs: int) -> None:
    from benchmarks.beside import alternate, tracked  # noqa: PLC0415 - a worker cannot import it

    with ExitStack() as stack:
        workers = [
            stack.enter_context(
                subprocess.Popen(
                    [sys.executable, "-P", __file__, "--worker"],
                    env={**os.environ, "PYTHONPATH": str(checkout)},
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    text=True,
                )
            )
            for checkout in (Path(__file__).parents[1], against)
        ]
        for batch in _ROUNDS:
            turns = alternate(lambda which, size=batch: _measure(workers[which], size), pairs)  # type: ignore[misc]
            times = list(tracked(turns, f"batches of {batch}", pairs))
            low, middle, high = quantiles([theirs / ours for ours, theirs in times])
            ours, theirs = (median(column) for column in zip(*times, strict=True))
            print(
                f"batches of {batch}: {ours:.0f} µs per command against {theirs:.0f} µs; "
                f"{middle:.2f} times as fast (quartiles {low:.2f} and {high:.2f})"
            )


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--against", type=Path, help="the checkout to compare with")
    parser.add_argument("--pairs", type=int, default=30, help="how many pairs to measure")
    parser.add_argument("--worker", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.worker:
        _work()
    elif options.against is None or not (options.against / "huffleraft" / "driver").is_dir():
        parser.error("--against must name a checkout of huffleraft that has the driver")
    elif options.pairs < 2:
        parser.error("--pairs must be at least 2")
    else:
        _compare(options.against.resolve(), options.pairs)


if __name__ == "__main__":
    main()
