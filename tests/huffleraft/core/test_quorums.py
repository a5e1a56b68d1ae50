"""Tests of `who_may_be_missed`, which finds nodes that can fail without costing a quorum."""

from __future__ import annotations

from huffleraft.core import Timer
from huffleraft.scripts.cluster import CoreCluster
from tests.huffleraft.core.quorums import who_may_be_missed


def test_a_node_is_needed_for_a_quorum_even_if_its_configuration_is_only_in_a_message() -> None:
    cluster = CoreCluster(3)
    cluster.expire("n2", Timer.STICKINESS)
    cluster.campaign("n1")
    cluster.stabilize()
    assert who_may_be_missed(cluster, 1) == {"n2"}

    cluster.configure("n1", ["n1", "n2"], ["n3"], force=True)
    cluster.crash("n1")  # its log has lost the change, which is on its way to n3
    cluster.restart("n1")

    assert who_may_be_missed(cluster, 1) == {"n3"}
