"""Clusters of stand-ins, as the tests of the harness use them."""

from __future__ import annotations

import asyncio
import sys

from jepsen_lite.targets.huffleraft.cluster import Cluster, ClusterConfig

PATIENCE = 20.0
STANDIN = (sys.executable, "-m", "tests.jepsen_lite.machine.cluster.standin")


def stand_ins(size: int = 3, *arguments: str) -> ClusterConfig:
    return ClusterConfig(size=size, program=STANDIN, serve_arguments=arguments)


async def all_agree(cluster: Cluster) -> None:
    """Wait until the stand-ins name one leader in one term: unlike nodes, two may lead at first."""
    async with asyncio.timeout(PATIENCE):
        while len({_leader_named_by(cluster, node) for node in cluster.nodes}) > 1:
            await cluster.refresh()


def _leader_named_by(cluster: Cluster, node: str) -> tuple[int, object]:
    sample = cluster.latest(node)
    assert sample is not None, "it is ready, so it was asked"
    assert sample.status is not None, "and answered"
    return sample.status.term, sample.status.leader
