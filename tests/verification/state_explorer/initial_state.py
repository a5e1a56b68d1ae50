"""Builds the initial state of a search, by running a setup script."""

from __future__ import annotations

from huffleraft.core import InstallSnapshotRequest, Timer
from huffleraft.scripts.cluster import CoreCluster
from huffleraft.scripts.observer import Observer
from huffleraft.scripts.scenario import Scenario
from tests.verification.state_explorer.bounds import Bounds
from tests.verification.state_explorer.decisions import Chooser
from tests.verification.state_explorer.ghost import Ghost
from tests.verification.state_explorer.node import Envelope, Node, Physics
from tests.verification.state_explorer.world import World


def begin(bounds: Bounds, *, check_steps: bool = True, observer: Observer | None = None) -> World:
    """Run the setup script in *bounds*, and return the state space that starts from its result.

    *observer* is notified of each step of the script.
    """
    story = Scenario(check_steps=check_steps, observer=observer)
    for line in start_of(bounds):
        story.execute(line)
    cluster = story.cluster
    for name in cluster.running:
        cluster.expire(name, Timer.STICKINESS)
    cluster.check()
    history = cluster.history
    return World(
        bounds,
        _nodes(cluster),
        _letters(cluster),
        Ghost(tuple(history.committed), tuple(sorted(history.leaders.items()))),
        Physics(
            frozenset(story.slow),
            check_steps,
            count_boots=bool(bounds.readers),
            has_leases=cluster["n1"].limits.lease,
            chooser=Chooser() if bounds.any_decisions else None,
        ),
    )


def start_of(bounds: Bounds) -> list[str]:
    """Return the commands of the setup script, which leads to the initial state."""
    return [line.strip() for line in bounds.start.strip().splitlines()]


def _nodes(cluster: CoreCluster) -> list[Node]:
    nodes = []
    for name in sorted(cluster.nodes):
        one = cluster.nodes[name]
        under_way = [*one.held, *one.unfinished]
        assert not under_way, f"a world begins with nothing unwritten; {name} has {under_way}"
        nodes.append(Node(cluster[name], one.disk, len(one.rows)).renumbered())
    return nodes


def _letters(cluster: CoreCluster) -> list[Envelope]:
    for packet in cluster.network:
        assert not isinstance(packet.message, InstallSnapshotRequest), "no stream is under way yet"
    return [Envelope(packet.to, packet.message) for packet in cluster.network]
