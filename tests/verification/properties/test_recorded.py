"""`RecordedCluster` accepts a correct history, and detects an incorrect one."""

from __future__ import annotations

import pytest

from huffleraft.core import ClientRequested, ReadRequested, Reply, Timer, Unknown
from huffleraft.core.invariants import InvariantViolation
from tests.verification.properties.recorded import RecordedCluster


def led() -> RecordedCluster:
    """Return a cluster whose leader is n1."""
    cluster = RecordedCluster(3)
    elect(cluster, "n1")
    cluster.stabilize()
    return cluster


def elect(cluster: RecordedCluster, node: str) -> None:
    """Make every node willing to vote, and let *node* campaign."""
    for one in cluster.running:
        cluster.expire(one, Timer.STICKINESS)
    cluster.campaign(node)


def command(cluster: RecordedCluster) -> int:
    """Send a client command to n1, and return the request's id."""
    ref = cluster.new_ref()
    cluster.event("n1", ClientRequested(((ref, b"%d" % ref),)))
    return ref


def test_a_correct_history_passes_the_check() -> None:
    cluster = led()
    command(cluster)
    cluster.stabilize()
    cluster.event("n2", ReadRequested((cluster.new_ref(),)))
    cluster.stabilize()

    cluster.judge("n1")

    reads = [one.value for one in cluster.record if one.f == "read" and one.type.value == "ok"]
    assert reads == ["1", "1"]


def test_a_lost_acknowledged_command_is_detected() -> None:
    cluster = led()
    command(cluster)
    cluster.stabilize()
    cluster.applied["n1"].pop()

    with pytest.raises(InvariantViolation, match="LinearizableHistory"):
        cluster.judge("n1")


def test_a_stale_read_is_detected() -> None:
    cluster = led()
    command(cluster)
    cluster.stabilize()
    kept = cluster.applied["n1"].pop()
    cluster.event("n1", ReadRequested((cluster.new_ref(),)))
    cluster.stabilize()
    cluster.applied["n1"].append(kept)

    with pytest.raises(InvariantViolation, match="LinearizableHistory"):
        cluster.judge("n1")


def test_a_command_with_an_unknown_outcome_passes_the_check() -> None:
    cluster = led()
    ref = command(cluster)
    elect(cluster, "n2")
    cluster.stabilize({"n2", "n3"})
    cluster.stabilize()
    reply = cluster.replies[ref]
    assert isinstance(reply, Reply)
    assert isinstance(reply.outcome, Unknown)

    cluster.judge("n2")
