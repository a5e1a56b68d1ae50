"""One process of `benchmarks.counter`, which holds a node and its callers.

The arguments are the system, the style of the calls, the node's address and all three addresses.
Each line of the standard input is a request in JSON, and gets one line as its response. This file
imports no other benchmark, so that it can run with the package of another checkout.
"""

from __future__ import annotations

import asyncio
import json
import statistics
import sys
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from typing import Any, TypeAlias

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf
from pysyncobj.batteries import ReplCounter

from huffleraft import RaftMachine, command

Calls: TypeAlias = list[tuple[int, float]]
"""The result of each call, and the seconds that it took."""


class Counter:
    """The replicated class."""

    total: int = 0

    @command
    def add(self, amount: int) -> int:
        """Add *amount*, and return the sum."""
        self.total += amount
        return self.total


def _in_threads(add: Callable[[], int], callers: int, deadline: float) -> Calls:
    calls: Calls = []

    def work() -> None:
        while (start := time.monotonic()) < deadline:
            calls.append((add(), time.monotonic() - start))

    with ThreadPoolExecutor(callers) as pool:
        for worker in [pool.submit(work) for _ in range(callers)]:
            worker.result()
    return calls


async def _in_tasks(add: Callable[[], Awaitable[int]], callers: int, deadline: float) -> Calls:
    calls: Calls = []

    async def work() -> None:
        while (start := time.monotonic()) < deadline:
            calls.append((await add(), time.monotonic() - start))

    await asyncio.gather(*(work() for _ in range(callers)))
    return calls


def _in_callbacks(add: Callable[..., None], callers: int, deadline: float) -> Calls:
    calls: Calls = []

    def send(done: Future[None]) -> None:
        if (start := time.monotonic()) < deadline:
            add(callback=partial(receive, done, start))
        else:
            done.set_result(None)

    def receive(done: Future[None], start: float, total: int, error: int) -> None:
        if error == FAIL_REASON.SUCCESS:
            calls.append((total, time.monotonic() - start))
            send(done)
        else:
            done.set_exception(RuntimeError(f"a call failed with PySyncObj's code {error}"))

    workers: list[Future[None]] = [Future() for _ in range(callers)]
    for worker in workers:
        send(worker)
    for worker in workers:
        worker.result(deadline + 30 - time.monotonic())
    return calls


def _serve(is_leader: Callable[[], bool], load: Callable[[int, float], Calls]) -> None:
    def respond(name: str, callers: int = 0, seconds: float = 0) -> Any:
        if name == "is_leader":
            return is_leader()
        if name == "cpu":
            return time.process_time()
        start = time.monotonic()
        totals, latencies = zip(*load(callers, start + seconds), strict=True)
        elapsed = time.monotonic() - start
        if sorted(totals) != list(range(min(totals), max(totals) + 1)):
            raise RuntimeError("a call was lost or applied twice")
        if not is_leader():
            raise RuntimeError("the leader changed during the measurement")
        return len(totals), elapsed, statistics.median(latencies)

    for line in sys.stdin:
        sys.stdout.write(json.dumps(respond(*json.loads(line))) + "\n")
        sys.stdout.flush()


def _run_huffleraft(style: str, address: str, addresses: list[str]) -> None:
    members = {f"n{number}": one for number, one in enumerate(addresses)}
    me = f"n{addresses.index(address)}"
    opening = RaftMachine.open(
        Counter, "data", node_id=me, listen=address, bootstrap=members, create=True
    )

    async def run() -> None:
        async with opening as node:
            loop = asyncio.get_running_loop()

            def load(callers: int, deadline: float) -> Calls:
                work = _in_tasks(lambda: node.call(Counter.add, 1), callers, deadline)
                return asyncio.run_coroutine_threadsafe(work, loop).result()

            await asyncio.to_thread(_serve, lambda: node.server.leader == me, load)

    if style == "async":
        asyncio.run(run())
    else:
        with opening as node:
            load = partial(_in_threads, lambda: node.call(Counter.add, 1))
            _serve(lambda: node.server.leader == me, load)


def _run_pysyncobj(style: str, address: str, addresses: list[str], *, batches: bool) -> None:
    settings = SyncObjConf(
        journalFile="journal",
        fullDumpFile="snapshot",
        appendEntriesUseBatch=batches,
        connectionRetryTime=0.2,  # By default, a node that starts late is left out for 5 s.
    )
    counter = ReplCounter()
    node = SyncObj(address, set(addresses) - {address}, settings, consumers=[counter])
    if style == "async":
        load = partial(_in_callbacks, partial(counter.add, 1))
    else:
        load = partial(_in_threads, partial(counter.add, 1, sync=True, timeout=30))
    _serve(node._isLeader, load)  # noqa: SLF001


if __name__ == "__main__":
    system, style, address, *addresses = sys.argv[1:]
    if system == "huffleraft":
        _run_huffleraft(style, address, addresses)
    else:
        _run_pysyncobj(style, address, addresses, batches=system == "batched")
