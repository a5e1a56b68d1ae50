"""Moves in which some peers stay slow or silent for long, since the policies count that time."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from huffleraft.compare.chooser import Chooser
from huffleraft.core import (
    ORIGIN,
    AppendEntriesResponse,
    InstallSnapshotRequest,
    Leader,
    NodeId,
    ReadIndexRequest,
    Received,
    SnapshotSent,
    Timer,
    TimerExpired,
)
from huffleraft.core.policies.giving_way import SKIPPED_TIMEOUTS, STALLED_CHECKS
from huffleraft.core.policies.retention import HUNG_CHECKS, STORING_CHECKS
from huffleraft.scripts.injected import inject_command


class _Condition(NamedTuple):
    """How a peer behaves. *messages* and *snapshots* are the commands that its packets get."""

    responds: bool
    messages: str
    snapshots: str | None = None


_HEALTHY: Final = _Condition(True, "deliver", "deliver")
_STALLED: Final = _Condition(True, "drop")
_SILENT: Final = _Condition(False, "drop")
_AILMENTS: Final = (_STALLED, _STALLED, _SILENT, _SILENT, _Condition(True, "drop", "drop"))

_LENGTHS: Final = (5, *[STALLED_CHECKS + 8] * 6, *[STORING_CHECKS + 4] * 4, HUNG_CHECKS + 4)
"""How many quorum checks an outage lasts: just beyond each of the policies' deadlines."""


def fall_behind(choose: Chooser) -> Iterator[str]:
    """Let the leader compact entries that one peer lacks, and then contact it."""
    leader = choose.leader()
    behind = choose.pick(*leader.peers or choose.names)
    yield choose.proposal(leader.id, 2, 3, 6)
    yield " ".join(["stabilize", *(node for node in choose.names if node != behind)])
    yield f"drop {leader.id} -> {behind}"
    yield f"snapshot {leader.id}"
    yield f"expire {leader.id} heartbeat"
    yield f"deliver {leader.id} -> {behind}"
    yield f"deliver {behind} -> {leader.id}"


def unanswered_read(choose: Chooser) -> Iterator[str]:
    """Lose a follower's requests for a read index, while appends keep arriving."""
    cluster, leader, node = choose.cluster, choose.leader().id, choose.server().id
    busy = choose.pick(0, 0, 0.5)
    for number in range(choose.pick(2, 2, 6, 24)):
        if number == 0 or choose.chance(0.1):
            yield f"read {node}"
        yield choose.proposal(leader, 1) if choose.chance(busy) else f"expire {leader} heartbeat"
        for packet in list(cluster.network):
            if {packet.source, packet.to} == {leader, node} and packet in cluster.network:
                fate = "drop" if isinstance(packet.message, ReadIndexRequest) else "deliver"
                yield f"{fate} {cluster.locate(packet, cluster.network)}"


def endure(choose: Chooser) -> Iterator[str]:
    """Let many quorum checks pass while some peers ail. Snapshots show what the leader retains."""
    cluster = choose.cluster
    yield "stabilize"
    if choose.chance(0.75):
        yield from fall_behind(choose)
    server = choose.leader()
    leader, peers = server.id, [peer for peer in server.peers if peer in choose.names]
    conditions = dict.fromkeys(peers, _HEALTHY)
    conditions |= dict.fromkeys(choose.some(peers, choose.pick(0, 0.5, 1)), _STALLED)
    conditions |= {peer: choose.pick(*_AILMENTS) for peer in server.streams}
    length, busy, restless = choose.pick(*_LENGTHS), choose.pick(0.1, 1), choose.pick(0, 0, 0.1)
    signs = choose.pick(0, 0, 3, length, length)
    advancing = choose.some(peers, 0.7)
    if choose.chance(0.2):
        yield from choose.some([f"slow {leader}", choose.proposal(leader, 1)], 0.8)
    for number in range(length):
        if leader not in cluster.running or not isinstance(cluster[leader].role, Leader):
            yield from [f"expire {leader} election"] * (SKIPPED_TIMEOUTS + 1)
            break
        for peer in choose.some(cluster[leader].streams, 0.4 if number == 0 else 0.04):
            yield inject_command(leader, SnapshotSent(peer, choose.chance(0.7)))
        conditions |= {one: choose.pick(*_AILMENTS, _HEALTHY) for one in choose.some(peers, restless)}
        if number == 0 or number > length - 9 or (number < 24 and choose.chance(busy)):
            yield choose.proposal(leader, 1)
            yield from _exchange(choose, leader, conditions)
            yield f"snapshot {leader}"
            yield f"expire {leader} heartbeat"
        for peer in (peer for peer in peers if conditions[peer].responds):
            no_news = AppendEntriesResponse(peer, server.current_term, ORIGIN, False, 0, None)
            yield inject_command(leader, Received(no_news))
        check = TimerExpired(Timer.CHECK_QUORUM, advancing if number < signs else ())
        yield inject_command(leader, check) if check.advancing else f"expire {leader} check-quorum"
    yield f"fast {leader}"


def _exchange(
    choose: Chooser, leader: NodeId, conditions: Mapping[NodeId, _Condition]
) -> Iterator[str]:
    """Deliver, drop or hold the messages in flight, and then the responses to them."""
    cluster = choose.cluster
    for _ in range(2):
        for packet in list(cluster.network):
            condition = conditions.get(packet.to if packet.source == leader else packet.source)
            _, messages, snapshots = condition or _HEALTHY
            if fate := snapshots if isinstance(packet.message, InstallSnapshotRequest) else messages:
                yield f"{fate} {cluster.locate(packet, cluster.network)}"
