"""Moves in which a peer stays slow or silent for long, since the policies count that time."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from huffleraft.compare import stand_ins
from huffleraft.compare.chooser import Chooser
from huffleraft.core import Leader, NodeId, ReadIndexRequest, SnapshotSent, Timer, TimerExpired
from huffleraft.core.policies.giving_way import SKIPPED_TIMEOUTS, STALLED_CHECKS, STREAM_CHECKS
from huffleraft.core.policies.retention import HUNG_CHECKS, SILENT_CHECKS, STORING_CHECKS
from huffleraft.scripts.injected import inject_command


class _Outage(NamedTuple):
    """What a peer does for some quorum *checks* without storing anything.

    It *responds* or is silent, and it shows *signs* of life at that many of the first checks. At
    the check *stream_ends*, if any, its snapshot stream succeeds or fails.
    """

    checks: int
    responds: bool
    signs: int = 0
    stream_ends: int | None = None


_OUTAGES: Final = (
    _Outage(STALLED_CHECKS, True),
    _Outage(STALLED_CHECKS + 3, True, signs=3),
    _Outage(STALLED_CHECKS + 3, True, stream_ends=3),
    _Outage(2 * STREAM_CHECKS, True, stream_ends=STREAM_CHECKS - 1),
    _Outage(2 * STREAM_CHECKS, True, stream_ends=STREAM_CHECKS),
    _Outage(SILENT_CHECKS, False),
    _Outage(SILENT_CHECKS, False, stream_ends=3),
    _Outage(SILENT_CHECKS + 3, False, signs=3),
    _Outage(STORING_CHECKS, False, stream_ends=0),
    _Outage(HUNG_CHECKS, False, signs=2 * HUNG_CHECKS),
)
"""Each lasts until one of the policies' deadlines, and `endure` goes on for a few more checks."""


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
    for number in range(choose.pick(2, 2, 6, 24) if node != leader else 0):
        if number == 0 or choose.chance(0.1):
            yield f"read {node}"
        yield choose.proposal(leader, 1) if choose.chance(busy) else f"expire {leader} heartbeat"
        for packet in list(cluster.network):
            if {packet.source, packet.to} == {leader, node}:
                fate = "drop" if isinstance(packet.message, ReadIndexRequest) else "deliver"
                yield f"{fate} {cluster.locate(packet, cluster.network)}"


def stream(choose: Chooser) -> Iterator[str]:
    """Send a peer a snapshot, perhaps compact the log further meanwhile, and end the stream."""
    server = choose.leader()
    leader, behind = server.id, choose.pick(*server.peers or choose.names)
    others = [peer for peer in server.peers if peer != behind]
    yield from _compact(choose, leader, others, 2)
    yield from stand_ins.reject(choose, leader, behind)
    for _ in range(choose.pick(0, 1, 2)):
        yield from _compact(choose, leader, others, choose.pick(1, 2))
    yield inject_command(leader, SnapshotSent(behind, choose.chance(0.7)))
    for _ in range(choose.pick(0, 1, 2)):
        yield from _compact(choose, leader, others, choose.pick(1, 2))


def endure(choose: Chooser) -> Iterator[str]:
    """Let many quorum checks pass while a peer ails. Snapshots show what the leader retains."""
    server, outage = choose.leader(), choose.pick(*_OUTAGES)
    if not (isinstance(server.role, Leader) and server.peers):
        return
    leader, ailing = server.id, choose.pick(*server.peers)
    others = [peer for peer in server.peers if peer != ailing]
    if not outage.responds or choose.chance(0.7):
        yield from _compact(choose, leader, others, 3)
        yield from stand_ins.reject(choose, leader, ailing)
    # A leader gives way only if it needs the stalled peer, and retains only while it commits.
    healthy = choose.some(others, 0.2) if outage.responds else others
    if choose.chance(0.15):
        yield f"slow {leader}"
        yield choose.pick(f"snapshot {leader}", f"show {leader}")
    for number in range(outage.checks + 4):
        if not choose.leaders():
            break
        if number == outage.stream_ends:
            yield inject_command(
                leader, SnapshotSent(ailing, choose.chance(0.8 - outage.responds / 2))
            )
        if number in (0, outage.stream_ends) or number > outage.checks - 4 or choose.chance(0.01):
            yield from _compact(choose, leader, healthy, 1)
        for peer in (*healthy, *[ailing] * outage.responds):
            yield stand_ins.sign_of_life(server, peer)
        check = TimerExpired(Timer.CHECK_QUORUM, (ailing,) * (number < outage.signs))
        yield inject_command(leader, check) if check.advancing else f"expire {leader} check-quorum"
    yield from choose.pick(stand_ins.acknowledge, stand_ins.reject)(choose, leader, ailing)
    yield from [f"expire {leader} election"] * (SKIPPED_TIMEOUTS + 1)
    yield f"fast {leader}"


def _compact(choose: Chooser, leader: NodeId, peers: Sequence[NodeId], count: int) -> Iterator[str]:
    """Store *count* more entries on *peers*, take a snapshot, and send heartbeats."""
    yield choose.proposal(leader, count)
    for peer in peers:
        yield from stand_ins.acknowledge(choose, leader, peer)
        yield f"drop {leader} -> {peer}"
    yield f"snapshot {leader}"
    yield f"expire {leader} heartbeat"
