"""A cluster that logs what is done to it, so that a shorter part of that can be tried later.

A script names a message by its position on a link, which changes when an earlier command is left
out. A move names it by its content.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import Any, NamedTuple

from huffleraft.core import (
    ClientRequested,
    InstallSnapshotRequest,
    NodeId,
    ReadRequested,
    StorageFailed,
    Timer,
    TransferRequested,
)
from huffleraft.scripts.cluster import CoreCluster
from huffleraft.scripts.damage import DamageCheck
from huffleraft.scripts.options import ClusterOptions
from huffleraft.scripts.packets import Packet, on_link
from tests.verification.properties.healing import heal


class Move(NamedTuple):
    """A call of the method *verb* of `Player`, for *node*."""

    verb: str
    node: NodeId
    arguments: tuple[Any, ...]


def judged_by_damage(options: ClusterOptions, kind: type[CoreCluster] = CoreCluster) -> Any:
    """Return a new cluster of the class *kind*, which checks for damage and for nothing else."""
    cluster = kind(options.voters, spares=options.spares, limits=options.limits, check_steps=False)
    cluster.check_invariants, cluster.damage = False, DamageCheck()
    return cluster


class Player:
    """Makes moves in *cluster*. A move that is impossible does nothing.

    It makes up no message, and expires only timers that run, so any damage is real.
    """

    def __init__(self, cluster: CoreCluster) -> None:
        self.cluster = cluster
        self.moves: list[Move] = []
        self._gone: list[Packet] = []

    def play(self, verb: str, node: NodeId, *arguments: Any) -> None:
        """Make a move and log it. A server that halts is started again."""
        self.moves.append(Move(verb, node, arguments))
        getattr(self, f"_{verb}")(node, *arguments)
        if self.cluster.nodes[node].server is None:
            self.cluster.restart(node)

    def replay(self, moves: Iterable[Move]) -> None:
        """Make *moves*. If a message was never sent, use the latest one of its kind instead."""
        for verb, node, arguments in moves:
            if verb not in ("deliver", "repeat", "lose"):
                self.play(verb, node, *arguments)
                continue
            wanted, keep = arguments[0], arguments[1:] == (True,)
            with suppress(LookupError):
                packet = self._most_like(wanted)
                if packet not in self.cluster.network:
                    if verb != "lose":
                        self.play("repeat", node, packet)
                elif verb == "lose":
                    self.play("lose", node, packet)
                else:
                    self.play("deliver", node, packet, keep)

    def _most_like(self, wanted: Packet) -> Packet:
        flying, gone = (
            [
                packet
                for packet in on_link(packets, wanted.source, wanted.to)
                if type(packet.message) is type(wanted.message)
            ]
            for packets in (self.cluster.network, self._gone)
        )
        same = [packet for packet in (*flying, *gone) if packet.message == wanted.message]
        return same[0] if same else (flying or gone)[-1]

    def _deliver(self, _: NodeId, packet: Packet, keep: bool) -> None:
        if not keep and can_repeat(packet):
            self._gone.append(packet)
        self.cluster.deliver(packet, keep=keep)

    def _lose(self, _: NodeId, packet: Packet) -> None:
        if can_repeat(packet):
            self._gone.append(packet)
        self.cluster.lose(packet)

    def _repeat(self, _: NodeId, packet: Packet) -> None:
        self.cluster.repeat(packet)

    def _stabilize(self, _: NodeId, side: list[NodeId]) -> None:
        self.cluster.stabilize(side)

    def _heal(self, _: NodeId) -> None:
        heal(self.cluster)

    def _flush(self, node: NodeId, writes: int | None) -> None:
        self.cluster.flush(node, writes)

    def _restart(self, node: NodeId, survive: int) -> None:
        self.cluster.crash(node, survive)
        self.cluster.restart(node)

    def _fail(self, node: NodeId) -> None:
        """Report a failed write. The halt that follows is intended, so it is not kept."""
        earlier = dict(self.cluster.halted)
        self.cluster.event(node, StorageFailed("a write failed"))
        self.cluster.halted = earlier

    def _save(self, node: NodeId) -> None:
        self.cluster.save_machine(node)

    def _snapshot(self, node: NodeId, behind: int) -> None:
        self.cluster.take_snapshot(node, max(len(self.cluster.applied[node]) - behind, 0))

    def _expire(self, node: NodeId, timer: Timer) -> None:
        if not self.cluster.is_timing(node, timer):
            return
        if timer is Timer.ELECTION:
            self.cluster.campaign(node)
        else:
            self.cluster.expire(node, timer)

    def _write(self, node: NodeId, count: int) -> None:
        refs = [self.cluster.new_ref() for _ in range(count)]
        self.cluster.event(node, ClientRequested(tuple((ref, b"%d" % ref) for ref in refs)))

    def _read(self, node: NodeId, lease: bool) -> None:
        self.cluster.event(node, ReadRequested((self.cluster.new_ref(),), lease=lease))

    def _transfer(self, node: NodeId, to: NodeId | None) -> None:
        self.cluster.event(node, TransferRequested(self.cluster.new_ref(), to))

    def _configure(self, node: NodeId, voters: set[NodeId], learners: set[NodeId]) -> None:
        self.cluster.configure(node, voters, learners, force=True)


def can_repeat(packet: Packet) -> bool:
    """Whether *packet* can arrive after it has left the network. A snapshot's stream cannot."""
    return not isinstance(packet.message, InstallSnapshotRequest)
