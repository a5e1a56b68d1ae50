"""The final reads: after the faults have healed, read every key and retry each read that fails.

These reads are recorded in the history and marked `final`. The `once` check uses them to find the
final value of each write-once key.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from itertools import islice, product
from random import Random
from typing import Any, Final

import msgspec

from jepsen_lite.history import EventType
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.clients.pinned import PinnedClient
from jepsen_lite.targets.huffleraft.transport import PLAIN, Transport
from jepsen_lite.targets.huffleraft.workload.shared_keys import Watcher
from jepsen_lite.workload.clients.request import DEADLINE_SECONDS, Request
from jepsen_lite.workload.generators import Generator, Reader
from jepsen_lite.workload.processes import Process
from jepsen_lite.workload.recorder import FINAL, Recorder

READERS_PER_NODE: Final = 2
RETRY_SECONDS: Final = 0.05


async def final_reads(
    recorder: Recorder,
    addresses: Mapping[str, str],
    *,
    seed: int,
    within: float,
    deadline: float = DEADLINE_SECONDS,
    transport: Transport = PLAIN,
) -> tuple[str, ...]:
    """Read every key that the run used. Return the keys still unread after *within* seconds.

    If a read fails, the next idle reader retries the key, possibly on another node. So unavailable
    nodes do not stop the healthy nodes from serving all the keys.
    """
    waiting: asyncio.Queue[str] = asyncio.Queue()
    for key in recorder.keys:
        waiting.put_nowait(key)
    unread, all_read = set(recorder.keys), asyncio.Event()

    async def read(process: Process) -> None:
        while True:
            key = await waiting.get()
            outcome = await process.ask(Request("read", key))
            if outcome.type is not EventType.OK:
                waiting.put_nowait(key)
                await asyncio.sleep(RETRY_SECONDS)  # Let another reader take the key.
                continue
            unread.discard(key)
            if not unread:
                all_read.set()

    # After an unknown outcome, a reader adds `recorder.processes` to its process id. So start at
    # most `recorder.processes` readers. With more, two readers could end up with the same id.
    readers = _readers(recorder, addresses, seed, deadline, transport)
    processes = tuple(islice(readers, recorder.processes))
    try:
        with suppress(TimeoutError):
            async with asyncio.timeout(within), asyncio.TaskGroup() as tasks:
                running = [tasks.create_task(read(process)) for process in processes]
                if unread:
                    await all_read.wait()
                for task in running:  # The readers are idle, waiting on an empty queue.
                    task.cancel()
    finally:
        for process in processes:
            await process.client.close()
    return tuple(sorted(unread))


async def final_watches(
    recorder: Recorder,
    addresses: Mapping[str, str],
    *,
    seed: int,
    within: float,
    deadline: float = DEADLINE_SECONDS,
    transport: Transport = PLAIN,
) -> None:
    """Fetch from each node all the changes to the shared keys that the node still has.

    Give up after *within* seconds.
    """

    async def watch(process: Process) -> None:
        index, caught_up = None, False
        try:
            while not caught_up:
                outcome = await process.once()
                if outcome.type is EventType.OK:
                    index, before = msgspec.convert(outcome.told, dict[str, Any])["index"], index
                    caught_up = index == before
        finally:
            await process.client.close()

    readers = _readers(recorder, addresses, seed, deadline, transport, lambda _: Watcher())
    with suppress(TimeoutError):
        async with asyncio.timeout(within), asyncio.TaskGroup() as tasks:
            for process in islice(readers, len(addresses)):
                tasks.create_task(watch(process))


def _readers(
    recorder: Recorder,
    addresses: Mapping[str, str],
    seed: int,
    deadline: float,
    transport: Transport,
    generator: Callable[[Random], Generator] = Reader,
) -> Iterator[Process]:
    """Yield the processes for the final reads. Each is pinned to a node and has a new process id.

    The processes are assigned to the nodes in round-robin order.
    """
    places = product(range(READERS_PER_NODE), addresses)
    for at, (number, node) in enumerate(places, recorder.unused):
        rolls = derive_rng(seed, FINAL, node, str(number))
        client = PinnedClient(node, addresses, rolls=rolls, deadline=deadline, transport=transport)
        yield Process(at, client, generator(rolls), recorder, {FINAL: True})
