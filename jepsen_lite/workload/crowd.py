"""Extra clients, whose requests queue up in a node while its dependency hangs.

They send the workload's probe. It is not recorded, so they add no unknown outcomes to the history.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from typing import Final

from jepsen_lite.workload.on_target import TargetWorkload
from jepsen_lite.workload.processes import RateLimit

CLIENTS: Final = 24
"""The extra clients of each node. Most pools hold 4 to 20 connections by default."""

PAUSE_SECONDS: Final = 1.0


@asynccontextmanager
async def crowd(load: TargetWorkload, rate: float, nodes: Collection[str]) -> AsyncIterator[None]:
    """Keep requests waiting at *nodes* during the block. Send at most *rate* in a second."""
    limit = RateLimit(rate)

    async def ask(node: str) -> None:
        client = load.patient_client(node)
        try:
            while True:
                await limit.turn()
                outcome = await client.perform(load.workload.probe())
                if not (outcome.is_response or client.has_error):
                    return  # The request has timed out, and is probably still queued.
                await asyncio.sleep(PAUSE_SECONDS)
        finally:
            await client.close()

    # A task group would wrap the exceptions of the block.
    tasks = [asyncio.create_task(ask(node)) for _ in range(CLIENTS) for node in nodes]
    try:
        yield
    finally:
        for task in tasks:
            task.cancel()
        results = await asyncio.gather(*tasks, return_exceptions=True)
    for result in results:
        if isinstance(result, Exception):
            raise result
