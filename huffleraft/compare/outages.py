"""Moves in which some peers stay slow or silent for long, since the policies count that time."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from huffleraft.compare.chooser import Chooser
from huffleraft.core import (
    AppendEntriesRequest,
    InstallSnapshotRequest,
    Leader,
    NodeId,
    ReadIndexRequest,
    Timer,
    TimerExpired,
)
from huffleraft.core.policies.giving_way import SKIPPED_TIMEOUTS, STALLED_CHECKS
from huffleraft.core.policies.retention import HUNG_CHECKS, SILENT_CHECKS, STORING_CHECKS
from huffleraft.scripts.injected import inject_command
from huffleraft.scripts.packets import Packet

_AILMENTS: Final[tuple[Mapping[str, str], ...]] = (
    {"heartbeat": "drop", "entries": "drop", "snapshot": "hold"},
    {"response": "drop", "read": "drop"},
    {"entries": "drop", "snapshot": "drop"},
    {"entries": "drop", "snapshot": "hold"},
    {"entries": "drop"},
    {"read": "drop"},
    {},
)
"""What happens to each kind of message between the leader and one peer, if it is not delivered."""

_DEADLINES: Final = (STALLED_CHECKS, SILENT_CHECKS, STORING_CHECKS, HUNG_CHECKS)
"""Around these numbers of quorum checks, the leader's snapshots show what it still retains."""


def fall_behind(choose: Chooser) -> Iterator[str]:
    """Let the leader compact entries that one peer lacks, and then contact it."""
    leader, behind = choose.leader().id, choose.name()
    yield choose.proposal(leader, 2, 3, 6)
    yield " ".join(["stabilize", *(node for node in choose.names if node != behind)])
    yield f"drop {leader} -> {behind}"
    yield f"snapshot {leader}"
    yield f"expire {leader} heartbeat"
    yield f"deliver {leader} -> {behind}"
    yield f"deliver {behind} -> {leader}"


def endure(choose: Chooser) -> Iterator[str]:
    """Repeat a heartbeat and a quorum check many times, with the same faults each time."""
    cluster, leader = choose.cluster, choose.leader().id
    if choose.chance(0.6):
        yield from fall_behind(choose)
    peers = [node for node in choose.names if node != leader]
    behind = cluster[leader].streams if leader in cluster.running else ()
    ailing = (*behind, *choose.some(peers, choose.pick(0.2, 0.5, 1)))
    ailments = {peer: choose.pick(*_AILMENTS) for peer in ailing}
    for node in choose.some(choose.names, 0.15):
        yield f"slow {node}"
    advancing, signs = choose.some(ailing), choose.pick(0, 0, 3, HUNG_CHECKS + 9)
    busy, readers = choose.pick(0, 0.1, 0.5), choose.some(peers, 0.3)
    length = choose.pick(*[5, 22, 22, 40] * 4, *[STORING_CHECKS + 3] * 4, HUNG_CHECKS + 3)
    for number in range(1, length + 1):
        if leader not in cluster.running or not isinstance(cluster[leader].role, Leader):
            yield from [f"expire {leader} election"] * (SKIPPED_TIMEOUTS + 1)
            break
        is_watched = any(-2 <= number - deadline <= 2 for deadline in _DEADLINES)
        if number == 1 or (is_watched and behind) or (number < 40 and choose.chance(busy)):
            yield choose.proposal(leader, 1, 1, 2)
            yield from (f"read {node}" for node in readers if number < 9)
        yield f"expire {leader} heartbeat"
        yield from _exchange(choose, leader, ailments)
        check = TimerExpired(Timer.CHECK_QUORUM, advancing if number <= signs else ())
        yield inject_command(leader, check) if check.advancing else f"expire {leader} check-quorum"
        if behind or number == 1:
            yield f"snapshot {leader}"
    yield " ".join(["fast", *choose.names])


def _exchange(
    choose: Chooser, leader: NodeId, ailments: Mapping[NodeId, Mapping[str, str]]
) -> Iterator[str]:
    """Deliver, drop or hold the messages in flight, and then the responses to them."""
    for _ in range(2):
        for packet in list(choose.cluster.network):
            peer = packet.to if packet.source == leader else packet.source
            fate = ailments.get(peer, {}).get(_kind_of(packet), "deliver")
            if fate != "hold":
                yield f"{fate} {choose.cluster.locate(packet, choose.cluster.network)}"


def _kind_of(packet: Packet) -> str:
    match packet.message:
        case AppendEntriesRequest(entries=entries):
            return "entries" if entries else "heartbeat"
        case InstallSnapshotRequest():
            return "snapshot"
        case ReadIndexRequest():
            return "read"
        case _:
            return "response"
