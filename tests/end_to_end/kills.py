"""Kill nodes repeatedly under load, and check that no write is lost or applied twice.

    python -m tests.end_to_end.kills --cycles 100

The cluster has three nodes. Each cycle kills a random node with SIGKILL and restarts it. Every
fifth cycle kills all three at once. Another in five keeps a node down until it needs a snapshot,
and then kills the receiver, the sender or all nodes during the transfer.

Meanwhile each client writes its own key over and over, in its own session. If the outcome of a
write is unknown, the client retries with the same sequence number until the write is acknowledged.

A key's version counts its changes, so the final version must equal the number of acknowledged
writes. If the outcome of the last write is unknown, the version may also be one higher. A version
below this range means that a write was lost. A version above it means that a write was applied
twice. In the end, all nodes must also have the same state hash.
"""

from __future__ import annotations

import argparse
import asyncio
import secrets
import shutil
import sys
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Final

from rich.console import Console
from rich.progress import track

from huffleraft.client import Client, OperationFailed, Patience
from jepsen_lite.machine.cleanup import kill_leftovers, watchdog
from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.support.exits import INTERRUPTED
from jepsen_lite.support.folders import new_temporary_folder
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.support.values import counted
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.config import ClusterConfig
from jepsen_lite.targets.huffleraft.host import start_adapted_cluster
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS
from tests.end_to_end.transfer_kills import add_ballast, reaches_transfer, states_agree

CLIENTS: Final = 6
READY_SECONDS: Final = 30.0
ALL_EVERY: Final = 5
TRANSFER_AT: Final = 3
"""The cycle among each five that interrupts a transfer."""


@dataclass(slots=True)
class Tally:
    """Counts one client's writes by outcome, and holds the final state of the client's key."""

    key: str
    acknowledged: int = 0
    indefinite: int = 0
    refused: int = 0
    version: int | None = None
    """The key's final version, which counts its changes, or None if the key could not be read."""
    value: bytes | None = None

    @property
    def lost(self) -> int:
        """The number of acknowledged writes that were lost, judging by the key's final version."""
        return 0 if self.version is None else max(self.acknowledged - self.version, 0)

    @property
    def repeated(self) -> int:
        """The number of times that a write was applied again, judging by the final version."""
        if self.version is None:
            return 0
        return max(self.version - self.acknowledged - self.indefinite, 0)

    @property
    def has_wrong_value(self) -> bool:
        """Whether the key's final value is wrong.

        The value must come from the last acknowledged write, or from a later write whose outcome is
        unknown.
        """
        attempted = {self.acknowledged, self.acknowledged + self.indefinite}
        values = {None if number == 0 else b"%d" % number for number in attempted}
        return self.version is not None and self.value not in values


@dataclass(slots=True)
class Totals:
    """The results of a kill test, across all clients."""

    tallies: list[Tally]
    cycles: int = 0
    """The number of completed cycles."""
    transfers: int = 0
    """The number of cycles that killed nodes during a snapshot's transfer or installation."""
    stalled: str = ""
    """Why the test stalled, or "" if it did not.

    The test stalls if the cluster does not recover, a final read fails, or the states differ.
    """

    @property
    def acknowledged(self) -> int:
        """The total number of acknowledged sets."""
        return sum(tally.acknowledged for tally in self.tallies)

    @property
    def passed(self) -> bool:
        """Whether the test made progress, never stalled, and found no errors.

        An error is a lost write, a write that was applied twice, or a wrong final value.
        """
        return (
            not self.stalled
            and self.acknowledged >= self.cycles
            and not any(
                tally.lost or tally.repeated or tally.has_wrong_value for tally in self.tallies
            )
        )

    def __str__(self) -> str:
        """Format the totals as one line."""
        wrong = sum(tally.has_wrong_value for tally in self.tallies)
        return (
            f"{counted(self.cycles, 'cycle')}, {self.transfers} during a transfer: "
            f"{self.acknowledged} sets acknowledged, "
            f"{sum(tally.indefinite for tally in self.tallies)} with unknown outcome, "
            f"{sum(tally.lost for tally in self.tallies)} lost, "
            f"{sum(tally.repeated for tally in self.tallies)} applied twice, "
            f"{counted(wrong, 'key')} with a wrong value"
        )


async def set_forever(client: Client, tally: Tally) -> None:
    """Write the key of *tally* repeatedly until this task is cancelled.

    Also stop if the outcome of a write is unknown. Another write would then make the key's expected
    version ambiguous.
    """
    while True:
        tally.indefinite = 1
        try:
            await client.set(tally.key, b"%d" % (tally.acknowledged + 1))
        except OperationFailed as failed:
            if not failed.definite:
                return
            tally.refused += 1
        else:
            tally.acknowledged += 1
        tally.indefinite = 0


async def run(cycles: int, seed: int, folder: Path, console: Console, plant: str | None) -> Totals:
    """Run *cycles* kill cycles on a cluster in *folder*, and return the results.

    Raise `NodeNotStarted` or `ClusterNotReady` if the cluster fails to start, and `ProxyFailed` if
    the proxy fails.
    """
    totals = Totals([Tally(f"tally/{number}") for number in range(CLIENTS)])
    async with start_adapted_cluster(ClusterConfig(size=3, plant=plant), folder) as (cluster, _):
        async with Client(list(cluster.addresses.values()), patience=_patience(cluster)) as client:
            await add_ballast(client, derive_rng(seed, "ballast"))
        async with _running_clients(cluster, totals.tallies, seed) as tasks:
            rng = derive_rng(seed, "kills")
            for cycle in track(range(1, cycles + 1), "killing", console=console, transient=True):
                nodes = list(cluster.nodes)
                victims = nodes if cycle % ALL_EVERY == 0 else [rng.choice(nodes)]
                goal = totals.acknowledged + 3 * CLIENTS
                try:
                    await _wait_for_sets(cluster, totals, goal, tasks)
                    if cycle % ALL_EVERY == TRANSFER_AT:
                        victims = await _begin_transfer(cluster, totals, tasks, rng)
                    await cluster.kill(victims)
                    await cluster.restart(victims)
                    await cluster.ready(within=READY_SECONDS)
                except ClusterNotReady as failure:
                    totals.stalled = str(failure)
                    break
                totals.cycles = cycle
        await _read_back(cluster, totals)
        if not totals.stalled and not await states_agree(cluster, READY_SECONDS):
            totals.stalled = "the nodes do not report the same state hash"
    return totals


async def _begin_transfer(
    cluster: Cluster, totals: Totals, tasks: list[asyncio.Task[None]], rng: Random
) -> list[str]:
    """Make a node need a snapshot. During the transfer, return the nodes to kill."""
    # A leader may keep the entries that a follower lacks, but the next leader does not.
    receiver = cluster.leader() or rng.choice(list(cluster.nodes))
    await cluster.kill([receiver])
    missed = cluster.config.snapshot_entries + 2 * cluster.config.trailing_entries
    await _wait_for_sets(cluster, totals, totals.acknowledged + missed, tasks)
    totals.transfers += await reaches_transfer(cluster, receiver, rng, within=5.0)
    return rng.choice([[receiver], [cluster.leader() or receiver], list(cluster.nodes)])


@asynccontextmanager
async def _running_clients(
    cluster: Cluster, tallies: list[Tally], seed: int
) -> AsyncIterator[list[asyncio.Task[None]]]:
    """Run one client task for each of *tallies* for the duration of the block.

    If a task crashed, raise its exception when the block exits.
    """
    endpoints = list(cluster.addresses.values())
    async with AsyncExitStack() as stack:
        tasks: list[asyncio.Task[None]] = []
        for tally in tallies:
            client = Client(
                endpoints, patience=_patience(cluster), dice=derive_rng(seed, tally.key).uniform
            )
            await stack.enter_async_context(client)
            tasks.append(asyncio.create_task(set_forever(client, tally)))
        try:
            yield tasks
        finally:
            for task in tasks:
                task.cancel()
            results = await asyncio.gather(*tasks, return_exceptions=True)
        for result in results:
            if isinstance(result, Exception):
                raise result


def _patience(cluster: Cluster) -> Patience:
    return Patience(total=cluster.slowed(60.0), server=cluster.slowed(0.6), obey_retry_after=False)


async def _wait_for_sets(
    cluster: Cluster, totals: Totals, goal: int, tasks: list[asyncio.Task[None]]
) -> None:
    """Wait until *goal* sets have been acknowledged. Raise `ClusterNotReady` if progress stops."""
    within = cluster.slowed(READY_SECONDS)
    try:
        async with asyncio.timeout(within):
            while totals.acknowledged < goal:
                if all(task.done() for task in tasks):
                    raise ClusterNotReady("every client gave up waiting for a response")
                await asyncio.sleep(0.01)
    except TimeoutError:
        raise ClusterNotReady(f"{goal} sets were not acknowledged in {within:g} s") from None


async def _read_back(cluster: Cluster, totals: Totals) -> None:
    async with Client(list(cluster.addresses.values()), patience=_patience(cluster)) as reader:
        for tally in totals.tallies:
            try:
                read = await reader.get(tally.key)
            except OperationFailed as failure:
                totals.stalled = totals.stalled or f"could not read {tally.key}: {failure}"
                return  # reading the remaining keys would fail too
            tally.version, tally.value = read.version or 0, read.value


def main() -> int:
    """Run the kill test, print the totals as the last line, and return 0 if the test passed."""
    parser = argparse.ArgumentParser(prog="kills", description=(__doc__ or "").split("\n")[0])
    parser.add_argument(
        "--cycles", type=int, default=100, help="number of kill cycles (default: 100)"
    )
    parser.add_argument("--seed", type=int, help="random seed (default: pick one and print it)")
    parser.add_argument(
        "--plant", choices=list(PLANTED_BUGS), help="plant this known bug in the nodes"
    )
    arguments = parser.parse_args()
    seed = secrets.randbits(32) if arguments.seed is None else arguments.seed
    console = Console(highlight=False, markup=False, soft_wrap=True)
    console.print(f"python -m tests.end_to_end.kills --cycles {arguments.cycles} --seed {seed}")
    kill_leftovers(Path("runs"))
    folder = new_temporary_folder("kills")
    try:
        with watchdog(folder):
            totals = asyncio.run(run(arguments.cycles, seed, folder, console, arguments.plant))
    except KeyboardInterrupt:
        console.print(f"interrupted; the run's files are in {folder}")
        return INTERRUPTED
    if totals.passed:
        shutil.rmtree(folder)
    else:
        console.print(f"the test failed; the run's files are in {folder}")
    if totals.stalled:
        console.print(f"stalled after cycle {totals.cycles}: {totals.stalled}")
    console.print(str(totals))
    return 0 if totals.passed else 1


if __name__ == "__main__":
    sys.exit(main())
