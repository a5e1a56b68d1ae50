"""Chooses the next message to arrive, and keeps old messages so that they can arrive late."""

from __future__ import annotations

from collections.abc import Callable, Collection
from itertools import filterfalse
from random import Random

from huffleraft.core import (
    AppendEntriesRequest,
    InstallSnapshotRequest,
    NodeId,
    ReadIndexResponse,
    Received,
    RequestVoteRequest,
    Server,
    TimeoutNow,
    step,
)
from huffleraft.scripts.packets import Packet
from tests.verification.properties.reigns.moves import Player, can_repeat

Order = Callable[[Packet], float]
"""Ranks the messages in flight. The oldest of those with the lowest rank arrives next."""

Hold = Callable[[Packet], bool]
"""Selects the messages that stay in flight for a whole exchange."""

MOST_IN_FLIGHT = 24
"""How many messages may stay in flight from one exchange to the next."""


def by_peer(side: list[NodeId]) -> Order:
    """Serve one peer after another. So a bare quorum decides, whatever the core takes for one."""
    place = {node: number for number, node in enumerate(side)}
    return lambda packet: max(place[packet.to], place[packet.message.source])


def by_entry(side: list[NodeId]) -> Order:
    """Let one entry travel after another. So each is acknowledged before a peer has the next."""
    peer = by_peer(side)

    def rank(packet: Packet) -> float:
        message = packet.message
        has_entries = isinstance(message, AppendEntriesRequest) and message.entries
        return (message.entries[-1].index if has_entries else 0) + peer(packet) / len(side)

    return rank


def draw_order(dice: Random, side: list[NodeId]) -> Order:
    """Return an order for the messages within *side*. Few are as harmless as that of sending."""
    kind = dice.random()
    if kind < 0.7:
        return by_peer(side) if kind < 0.5 else by_entry(side)
    return (lambda _: dice.random()) if kind < 0.85 else (lambda _: 0)


class Network:
    """Delivers, delays and loses the messages of *player*'s cluster.

    - ``past``: the messages that have left the network, by receiver, kind and number.
    - ``delayed``: the numbers of the messages that stay in flight for now.
    """

    def __init__(self, player: Player) -> None:
        self.player, self.flying = player, player.cluster.network
        self.past: dict[NodeId, dict[type, dict[int, Packet]]] = {
            node: {} for node in player.cluster.nodes
        }
        self.delayed: list[int] = []

    def next_within(
        self, side: set[NodeId], heard: set[NodeId], order: Order, hold: Hold | None
    ) -> Packet | None:
        """Return the next message to *side* from one of the servers that are *heard*."""
        passing = [
            one
            for one in self.flying
            if one.to in side and one.message.source in heard and one.number not in self.delayed
        ]
        return min(filterfalse(hold, passing) if hold else passing, key=order, default=None)

    def delays(self, packet: Packet, dice: Random, probability: float) -> bool:
        """Perhaps delay *packet*, and return whether it is. Rare kinds are delayed more often."""
        is_rare = isinstance(
            packet.message, InstallSnapshotRequest | TimeoutNow | ReadIndexResponse
        )
        if dice.random() >= (max(probability, 0.3) if is_rare else probability / 20):
            return False
        self.delayed.append(packet.number)
        return True

    def end_some_delays(self, dice: Random) -> None:
        self.delayed = [number for number in self.delayed if dice.random() < 0.75]

    def deliver(self, packet: Packet, *, twice: bool) -> None:
        """Deliver *packet*. With *twice*, a copy follows at once, or later if it is a snapshot."""
        self._remember(packet)
        self.player.play("deliver", packet.to, packet, twice)
        if twice and not can_repeat(packet):
            self.delayed.append(packet.number)

    def lose(self, dice: Random, share: float) -> None:
        """Lose about that *share* of the messages that are not delayed, and any excess."""
        excess = len(self.flying) - MOST_IN_FLIGHT
        for position, packet in enumerate(list(self.flying)):
            is_safe = packet.number in self.delayed
            odds = share if can_repeat(packet) else share / 2
            if not is_safe and (position < excess or dice.random() < odds):
                self._lose(packet)

    def lose_all(self) -> None:
        for packet in list(self.flying):
            self._lose(packet)

    def lose_to(self, node: NodeId) -> None:
        for packet in [one for one in self.flying if one.to == node]:
            self._lose(packet)

    def _lose(self, packet: Packet) -> None:
        self._remember(packet)
        self.player.play("lose", packet.to, packet)

    def draw_late(self, dice: Random, to: NodeId) -> list[Packet]:
        """Return a few earlier messages of one kind. A rare kind is as likely as a common one."""
        kinds = list(self.past[to].values())
        packets = list(dice.choice(kinds).values())[-dice.choice([2, 6, 20]) :] if kinds else []
        return dice.sample(packets, min(len(packets), 3))

    def past_entries(self, to: NodeId, term: int) -> list[Packet]:
        """Return the earlier messages of *term* that carried entries, in the order of the log."""
        appends = self.past[to].get(AppendEntriesRequest, {}).values()
        found = [one for one in appends if one.message.term == term and one.message.entries]
        return sorted(found, key=lambda one: one.message.prev_log_id.index)

    def find_potent(self, dice: Random, to: NodeId, sources: Collection[NodeId]) -> Packet | None:
        """Return an old or delayed message from one of *sources* that would change the server *to*.

        A step is a pure function, so it can be tried. Most old messages change nothing.
        """
        server = self.player.cluster[to]
        kinds = [list(kind.values()) for kind in self.past[to].values()]
        kinds.append([one for one in self.flying if one.to == to and one.number in self.delayed])
        dice.shuffle(kinds)
        for kind in kinds:
            packets = [one for one in kind if one.message.source in sources][-12:]
            dice.shuffle(packets)
            if found := next((one for one in packets if _is_potent(one, server)), None):
                return found
        return None

    def repeat(self, packet: Packet) -> None:
        """Deliver a copy of *packet*, which is delayed or has left the network."""
        if packet in self.flying:
            self.player.play("deliver", packet.to, packet, True)
        else:
            self.player.play("repeat", packet.to, packet)

    def _remember(self, packet: Packet) -> None:
        if can_repeat(packet):
            self.past[packet.to].setdefault(type(packet.message), {})[packet.number] = packet


def _is_potent(packet: Packet, server: Server) -> bool:
    """Whether *packet* changes *server*, other than by merely telling it of a later term."""
    message = packet.message
    starts_election = isinstance(message, RequestVoteRequest | TimeoutNow)
    if message.term > server.current_term and not starts_election:
        return False
    return step(server, Received(message))[0] != server
