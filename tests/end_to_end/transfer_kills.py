"""The part of `kills` that strikes while a snapshot is being copied, sent and inserted."""

from __future__ import annotations

import asyncio
from pathlib import Path
from random import Random
from typing import Final

from huffleraft.client import Client
from huffleraft.node.store.snapshots.files import FOLDER, PART
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster

_VALUES, _VALUE_BYTES = 80, 50_000
_SNAPSHOT_BYTES: Final = 2 * _VALUES * _VALUE_BYTES
"""Roughly the size of a snapshot, which has each value in its row and in the history."""


async def add_ballast(client: Client, rng: Random) -> None:
    """Store enough data that a transfer takes long enough to be hit."""
    for number in range(_VALUES):
        await client.set(f"ballast/{number}", rng.randbytes(_VALUE_BYTES))


async def reaches_transfer(cluster: Cluster, node: str, rng: Random, within: float) -> bool:
    """Restart *node*, and wait for a random moment of a transfer to it, or the moment after.

    Return False if the node gets no snapshot *within* that many seconds.
    """
    part = cluster.nodes[node].data_dir / FOLDER / PART
    goal, has_begun = rng.uniform(0, 1.2) * _SNAPSHOT_BYTES, False
    await cluster.restart([node])
    try:
        async with asyncio.timeout(cluster.slowed(within)):
            while (size := _size(part)) < goal and (size or not has_begun):
                has_begun = size > 0
                await asyncio.sleep(0.001)
    except TimeoutError:
        return False
    return True


def _size(path: Path) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0


async def states_agree(cluster: Cluster, within: float) -> bool:
    """Return whether all nodes of an idle cluster report the same state hash in time."""
    try:
        async with asyncio.timeout(cluster.slowed(within)):
            while True:
                samples = await cluster.final_statuses()
                hashes = {one.status and one.status.hash for one in samples}
                if len(samples) == len(cluster.nodes) and len(hashes) == 1 and all(hashes):
                    return True
                await asyncio.sleep(0.1)
    except TimeoutError:
        return False
