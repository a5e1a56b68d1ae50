"""Situations that need several steps in a row, or that pass too quickly to get requests by chance.

A scene only sets up its situation. The requests, the servers and the order of messages are random.
"""

from __future__ import annotations

from huffleraft.core import AppendEntriesRequest, InstallSnapshotRequest, Leader, NodeId, Timer
from huffleraft.scripts.packets import Packet
from tests.verification.properties.reigns.requests import add_entries, ask_anything
from tests.verification.properties.reigns.stage import Stage
from tests.verification.properties.reigns.threats import lacks


def cut_off_with_company(stage: Stage, leader: NodeId) -> None:
    """Cut off *leader* with some others, who may or may not have a vote. The rest are a quorum."""
    if not stage.has_role(leader, Leader):
        return
    is_quorum, stage.company = stage.cluster[leader].configuration.is_quorum, {leader}
    for node in stage.no_later_than(leader, stage.nodes):
        if is_quorum(set(stage.nodes) - stage.company - {node}) and stage.chance(0.8):
            stage.company.add(node)
    if len(stage.company) > 1 and stage.chance(0.8):
        stage.play("expire", leader, Timer.HEARTBEAT)
        stage.exchange([leader, *sorted(stage.company - {leader})], stops=0)


def serve_on_the_old_side(stage: Stage, successor: NodeId) -> None:
    """Make requests of an earlier leader, and of the servers that have not heard of *successor*."""
    deposed = [node for node in stage.with_role(Leader) if node != successor]
    if not deposed:
        return
    leader = stage.dice.choice(deposed)
    side = [leader, *stage.no_later_than(leader, stage.nodes)]
    for node in side:
        if stage.chance(0.7):
            ask_anything(stage, node)
    if stage.chance(0.5):
        stage.arrive_if_potent(leader, stage.nodes)
    if stage.chance(0.3):
        stage.play("expire", leader, Timer.HEARTBEAT)
    stage.exchange(side, stops=0)


def serve_without_a_vote(stage: Stage, leader: NodeId) -> None:
    """If *leader* is no longer a voter, make requests of it. A stalled disk keeps it in office."""
    if stage.cluster[leader].configuration.has_vote(leader):
        return
    if stage.chance(0.6):
        stage.stalled.add(leader)
    if stage.chance(0.5):
        stage.exchange([leader, *_some_peers(stage, leader, 0.85)], stops=0.5)
    ask_anything(stage, leader)
    if stage.chance(0.5):
        ask_anything(stage, stage.dice.choice(stage.nodes))


def serve_before_the_repair(stage: Stage, leader: NodeId) -> None:
    """Let a server with a rival or short log hear all from *leader*, except for the repair."""
    cluster, log = stage.cluster, stage.cluster[leader].log
    others = stage.no_later_than(leader, stage.nodes)
    rivals = [node for node in others if lacks(log, cluster[node].log.last_id)]
    if not others:
        return
    follower = stage.dice.choice(rivals or others)

    def repairs(packet: Packet) -> bool:
        message = packet.message
        if packet.to == follower and isinstance(message, AppendEntriesRequest):
            return bool(message.entries) and not lacks(cluster[follower].log, message.prev_log_id)
        return packet.to == follower and _is_snapshot(packet)

    side = list(dict.fromkeys([leader, follower, *_some_peers(stage, leader, 0.85)]))
    stage.play("expire", leader, Timer.HEARTBEAT)
    stage.exchange(side, stops=0.3, hold=repairs)
    for _ in range(stage.dice.choice([1, 2])):
        if stage.chance(0.4):
            ask_anything(stage, leader)
        ask_anything(stage, follower)
        stage.exchange(side, stops=0.1, hold=repairs)


def overtake_a_snapshot(stage: Stage, leader: NodeId) -> None:
    """Let a snapshot arrive after its own entries and later ones, and perhaps after a restart."""
    now, dice = stage.cluster[leader].configuration, stage.dice
    peers = stage.no_later_than(leader, list(now.members))
    receiver = next((one for one in peers if now.is_quorum({leader, *peers} - {one})), None)
    others = [node for node in peers if node != receiver]
    if receiver is None or not _send_snapshot(stage, leader, receiver, others):
        return
    for packet in stage.network.past_entries(receiver, stage.cluster[leader].current_term):
        if packet.message.entries[-1].index > stage.cluster[receiver].commit_index:
            stage.repeat(packet)
    for _ in range(dice.choice([0, 0, 1, 1, 2])):
        add_entries(stage, leader)
        side = [leader, receiver, *(node for node in others if stage.chance(0.6))]
        stage.exchange(side, stops=dice.choice([0, 0, 1]), hold=_is_snapshot)
    if stage.chance(0.5):
        stage.restart(receiver)
    stage.network.delayed.clear()
    stage.exchange([leader, receiver], stops=1, hold=lambda packet: not _is_snapshot(packet))
    if stage.chance(0.3):
        stage.restart(receiver)


def _send_snapshot(stage: Stage, leader: NodeId, receiver: NodeId, others: list[NodeId]) -> bool:
    """Commit and compact without *receiver*. Return whether a snapshot is then on its way to it."""
    cluster = stage.cluster
    if stage.chance(0.85):  # a leader sends ahead only to a peer whose log is known to match
        stage.play("expire", leader, Timer.HEARTBEAT)
        stage.exchange([leader, receiver, *others], stops=0)
    behind = stage.dice.choice([0, 0, 1, 2])
    stage.play("write", leader, 1 + behind + cluster.limits.trailing_entries)
    if stage.chance(0.4):
        add_entries(stage, leader)
    stage.exchange([leader, *others], stops=stage.dice.choice([0, 0.4]))
    if cluster[leader].last_applied > cluster[leader].log.base.index:
        stage.play("snapshot", leader, behind)
    stage.network.lose_to(receiver)
    stage.play("expire", leader, Timer.HEARTBEAT)
    stage.exchange([leader, receiver], stops=0, hold=_is_snapshot)
    return any(_is_snapshot(packet) and packet.to == receiver for packet in cluster.network)


def _some_peers(stage: Stage, leader: NodeId, share: float) -> list[NodeId]:
    others = stage.no_later_than(leader, stage.nodes)
    return [node for node in others if node not in stage.company and stage.chance(share)]


def _is_snapshot(packet: Packet) -> bool:
    return isinstance(packet.message, InstallSnapshotRequest)
