"""Clusters of fake nodes, for the tests of the harness."""

from __future__ import annotations

import asyncio
import sys

from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.config import ClusterConfig

TIMEOUT = 20.0
STANDIN = (sys.executable, "-m", "tests.jepsen_lite.machine.cluster.standin")


def fake_nodes(size: int = 3, *arguments: str) -> ClusterConfig:
    return ClusterConfig(size=size, program=STANDIN, serve_arguments=arguments)


async def all_agree(cluster: Cluster) -> None:
    """Wait until the fake nodes agree on the leader and the term.

    At first, two of them may lead.
    """
    async with asyncio.timeout(TIMEOUT):
        while len({_leader_named_by(cluster, node) for node in cluster.nodes}) > 1:
            await cluster.refresh()


def _leader_named_by(cluster: Cluster, node: str) -> tuple[int, object]:
    sample = cluster.latest(node)
    assert sample is not None, "a node that is ready has been polled"
    assert sample.status is not None, "a node that is ready has responded"
    return sample.status.term, sample.status.leader
