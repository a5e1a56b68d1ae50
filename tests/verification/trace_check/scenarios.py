"""Scenarios that force rare situations into a trace.

The situations that matter most to the specification seldom occur in a short simulation. So most
traces have a scenario, which starts as soon as there is a leader.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TypeAlias

from huffleraft.core import (
    ClientRequested,
    ConfigurationRequested,
    Leader,
    NodeId,
    TransferRequested,
)
from huffleraft.node.kv.commands import Set, encode_command
from huffleraft.scripts.cluster import addressed
from tests.verification.core_simulator.cluster import SimulatedCluster

Scenario: TypeAlias = Callable[[SimulatedCluster, NodeId], None]
"""A function that gets a cluster and its first leader, and schedules events."""

OUTVOTED = 420
"""Enough milliseconds for the other nodes to elect a new leader."""


def deposed(cluster: SimulatedCluster, leader: NodeId) -> None:
    """An isolated leader accepts commands, so its log must later be truncated."""
    cut_off(cluster, leader, OUTVOTED)
    write(cluster, leader, 2)


def parted(cluster: SimulatedCluster, leader: NodeId) -> None:
    """An isolated leader reconnects with a divergent log that is longer than the committed log.

    By then its successor has crashed, so neither of the two remaining nodes can be elected without
    the other's vote.
    """
    cut_off(cluster, leader, OUTVOTED)
    write(cluster, leader, 4)
    cluster.timeline.after(OUTVOTED, partial(unplug_others_leader, cluster, leader))


def unplug_others_leader(cluster: SimulatedCluster, former: NodeId) -> None:
    """Cut the power of every leader other than the node *former*."""
    for node in cluster.running:
        if node != former and isinstance(cluster[node].role, Leader):
            cluster.fail_power(node)


def outrun(cluster: SimulatedCluster, leader: NodeId) -> None:
    """A follower falls behind the leader's compacted log, and is sent a snapshot."""
    follower = max(node for node in cluster.nodes if node != leader)
    cut_off(cluster, follower, 90)
    for wait in (5, 25, 45):
        cluster.timeline.after(wait, partial(write, cluster, leader, 2))
    cluster.timeline.after(80, partial(cluster.copy_machine, leader))


def half_changed(cluster: SimulatedCluster, leader: NodeId) -> None:
    """A leader starts to demote itself, and its successor must complete the change."""
    # The leader's appends go out, but no response reaches it.
    cluster.cut |= {(other, leader) for other in cluster.nodes if other != leader}
    removed(cluster, leader)
    cluster.timeline.after(15, partial(cut_off, cluster, leader, OUTVOTED))


def removed(cluster: SimulatedCluster, leader: NodeId) -> None:
    """A leader demotes itself to a learner, and steps down once that is committed."""
    voters = set(cluster[leader].configuration.voters)
    ref = cluster.new_ref()
    wanted = ConfigurationRequested(
        ref, addressed(voters - {leader}), addressed([leader]), force=True
    )
    cluster.ask(leader, [ref], wanted)


def handed_over(cluster: SimulatedCluster, leader: NodeId) -> None:
    """A leader transfers leadership to a node that still lacks an entry."""
    target = min(node for node in cluster.nodes if node != leader)
    cluster.cut.add((leader, target))
    cluster.timeline.after(60, partial(cluster.cut.discard, (leader, target)))
    write(cluster, leader, 1)
    ref = cluster.new_ref()
    cluster.ask(leader, [ref], TransferRequested(ref, target))


def unplugged(cluster: SimulatedCluster, leader: NodeId) -> None:
    """The leader loses power during a disk write."""
    write(cluster, leader, 1)
    cluster.fail_power(leader)
    cluster.timeline.after(100, partial(cluster.power_on, leader))


SCENARIOS: tuple[Scenario, ...] = (
    deposed,
    outrun,
    half_changed,
    unplugged,
    removed,
    handed_over,
    parted,
)


def begin(cluster: SimulatedCluster, scenario: Scenario) -> None:
    """Start *scenario* as soon as a leader has committed an entry of its own term."""
    for node in cluster.running:
        role = cluster[node].role
        if isinstance(role, Leader) and cluster[node].commit_index >= role.term_start:
            scenario(cluster, node)
            return
    cluster.timeline.after(5, partial(begin, cluster, scenario))


def cut_off(cluster: SimulatedCluster, node: NodeId, milliseconds: int) -> None:
    """Drop all messages to and from *node* for a while."""
    others = [other for other in cluster.nodes if other != node]
    links = {link for other in others for link in ((node, other), (other, node))}
    cluster.cut |= links
    cluster.timeline.after(milliseconds, partial(cluster.cut.difference_update, links))


def write(cluster: SimulatedCluster, node: NodeId, count: int) -> None:
    """Send *count* commands to *node*, if it is running."""
    refs = [cluster.new_ref() for _ in range(count)]
    command = encode_command(Set("k", b"v"))
    cluster.ask(node, refs, ClientRequested(tuple((ref, command) for ref in refs)))
