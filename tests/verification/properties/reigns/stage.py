"""The things that happen in a reign: elections, exchanges of messages, and restarts.

In an *exchange*, some servers talk to each other. It usually stops at a *turning point*, when a
server campaigns or wins, or a leader appends or commits. The windows in which Raft can go wrong
open at these points, and last about one round trip.
"""

from __future__ import annotations

from random import Random

from huffleraft.core import Candidate, Follower, Leader, NodeId, Server, Timer, Vote
from huffleraft.scripts.cluster import CoreCluster
from huffleraft.scripts.packets import Packet
from tests.verification.properties.reigns.habits import Habits
from tests.verification.properties.reigns.moves import Player, can_repeat
from tests.verification.properties.reigns.network import Hold, Network, Order, draw_order
from tests.verification.properties.reigns.situations import Situations
from tests.verification.properties.reigns.threats import find_threat, holds_lease

MOST_MESSAGES = 150
"""An exchange stops after this many, because a changed core may never fall silent."""


class Stage:
    """Drives *cluster*, which must have a `DamageCheck`. Every server is always running.

    - ``slow``: the servers whose disks finish a write only when no message is left.
    - ``stalled``: the servers whose disks finish a write only in an election.
    - ``company``: an earlier leader and the servers that are cut off with it, or nobody.
    - ``absent``: the servers that leaders cannot reach, and that candidates ask last.
    - ``latest``: the server that had the latest reign.
    - ``may_strike``: whether this reign has yet to act on a threat.
    """

    def __init__(self, cluster: CoreCluster, habits: Habits, dice: Random) -> None:
        assert cluster.damage is not None
        self.cluster, self.habits, self.dice = cluster, habits, dice
        self.history = cluster.damage.history
        self.committed = self.history.committed
        self.nodes = list(cluster.nodes)
        self.player = Player(cluster)
        self.play = self.player.play
        self.network = Network(self.player)
        self.situations = Situations(cluster)
        self.slow: set[NodeId] = set()
        self.stalled: set[NodeId] = set()
        self.company: set[NodeId] = set()
        self.absent: set[NodeId] = set()
        self.latest = self.nodes[0]
        self.may_strike = True

    def chance(self, probability: float) -> bool:
        return self.dice.random() < probability

    def has_role(self, node: NodeId, role: type) -> bool:
        return isinstance(self.cluster[node].role, role)

    def with_role(self, role: type) -> list[NodeId]:
        return [node for node in self.nodes if self.has_role(node, role)]

    def no_later_than(self, node: NodeId, others: list[NodeId]) -> list[NodeId]:
        """Return those *others* that cannot tell *node* of a later term, in a random order."""
        term = self.cluster[node].current_term
        found = [one for one in others if one != node and self.cluster[one].current_term <= term]
        self.dice.shuffle(found)
        return found

    # Elections.

    def campaign(self, node: NodeId, voters: list[NodeId], until: type = Leader) -> None:
        """Let *node* ask *voters*, until it has the role *until* or has failed.

        A candidate first goes on with the election that it has begun. Another attempt follows
        if the last one has only taught the server a later term, or if the server has crashed.
        """
        resumes, has_crashed = self.has_role(node, Candidate), False
        for _ in range(3):
            term, boot = self.cluster[node].current_term, self.cluster[node].boot
            side = self._open_ears(node, self.no_later_than(node, voters) if resumes else voters)
            if resumes:
                for one in side[1:]:
                    self.arrive_if_potent(one, [node])
            else:
                self.play("expire", node, Timer.ELECTION)
                if self.chance(self.habits.late_messages * (2 if has_crashed else 0.25)):
                    self.arrive_if_potent(node, self.nodes)
            if not self.has_role(node, Leader | until):
                self.exchange(side, stops=0, goal=until)
            has_crashed = self.cluster[node].boot != boot
            is_stuck = not (resumes or has_crashed) and self.cluster[node].current_term == term
            if is_stuck or self.has_role(node, Leader | until):
                return
            resumes = False

    def _open_ears(self, node: NodeId, voters: list[NodeId]) -> list[NodeId]:
        """Return *node* and some *voters*, whose stickiness has ended.

        These are often a bare quorum. A leader steps down only if its vote is needed.
        """
        others = [one for one in voters if one != node]
        self.dice.shuffle(others)
        others.sort(key=lambda one: (self.has_role(one, Leader), one in self.absent))
        is_quorum, is_bare = self.cluster[node].configuration.is_quorum, self.chance(0.5)
        side = [node]
        for one in others:
            is_spared = is_bare or one in self.absent or self.has_role(one, Leader)
            if is_spared and is_quorum(set(side)):
                continue
            side.append(one)
            self.step_down(one)
            if self.has_role(one, Follower) and self.cluster[one].is_sticky:
                self.play("expire", one, Timer.STICKINESS)
        return side

    def step_down(self, node: NodeId) -> None:
        """If *node* leads, let it notice that nobody responds."""
        for _ in range(2):
            if self.has_role(node, Leader):
                self.play("expire", node, Timer.CHECK_QUORUM)

    def strike(self) -> bool:
        """Hold an election that would do damage, if there is one. Return whether there is."""
        threat = find_threat(self.cluster, self.history) if self.may_strike else None
        if threat is None:
            return False
        self.may_strike, self.slow, self.stalled = False, set(), set()
        for node in threat.voters if threat.needs_power_loss else ():
            self.play("restart", node, 0)
        self.network.lose_all()
        self.campaign(threat.candidate, threat.voters)
        return True

    # Exchanges.

    def exchange(
        self,
        side: list[NodeId],
        *,
        stops: float,
        goal: type | None = None,
        order: Order | None = None,
        hold: Hold | None = None,
    ) -> None:
        """Let *side* talk. It *stops* at each turning point with that probability.

        It also stops when its first server has the role *goal*, or when all is said. Now and then,
        one server only listens.
        """
        cluster, dice, habits = self.cluster, self.dice, self.habits
        inside, order, first = set(side), order or draw_order(dice, side), side[0]
        has_mute = len(side) > 2 and not goal and self.chance(habits.late_messages / 3)
        heard = inside - {dice.choice(side[1:])} if has_mute else inside
        writers = side if goal else [one for one in side if one not in self.stalled]
        stumbles = dice.choice([0, 0, 0.1]) if stops else 0
        self.network.end_some_delays(dice)
        for node in side:
            self.flush_if_fast(node)
        for _ in range(MOST_MESSAGES):
            packet = self.network.next_within(inside, heard, order, hold)
            if packet and self.network.delays(packet, dice, habits.late_messages):
                continue
            writing = [] if packet else [one for one in writers if cluster.nodes[one].unfinished]
            if not (packet or (writing and (goal or self.chance(0.8)))):
                return
            node = packet.to if packet else dice.choice(writing)
            before, known = cluster[node], len(self.committed)
            if packet:
                self._deliver(packet)
            else:
                self.play("flush", node, 1)
            if self._is_at_risk(before, known) and self.strike():
                return
            if goal and self.has_role(first, Leader | goal):
                return
            if _has_turned(before, cluster[node]) and self.chance(stops):
                return
            if self._follow_up(before, is_first=node == first) or self.chance(stumbles):
                return

    def _deliver(self, packet: Packet) -> None:
        """Deliver *packet*, perhaps twice. A snapshot is slow, so older messages overtake it."""
        late = self.habits.late_messages
        if not can_repeat(packet) and late and self.chance(0.5):
            self.arrive_if_potent(packet.to, [packet.source])
        if packet in self.network.flying:
            self.situations.note_arrival(packet)
            twice = self.chance(late / 6 if can_repeat(packet) else late)
            self.network.deliver(packet, twice=twice)

    def _follow_up(self, before: Server, *, is_first: bool) -> bool:
        """Go on with a server that has just taken a step. Return whether there was a strike."""
        node, known = before.id, len(self.committed)
        if self.chance(self.habits.disk_failures / 10):
            self.fail_disk(node)
        self.flush_if_fast(node)
        if len(self.committed) > known and self.strike():
            return True
        has_new_role = not self.has_role(node, type(before.role))
        has_stored = not is_first and self.cluster[node].log is not before.log
        if self.chance(self.habits.late_messages * (1 if has_new_role else has_stored / 4)):
            self.arrive_if_potent(node, self.nodes)
        is_standing = has_new_role and self.has_role(node, Candidate)
        writes = len(self.cluster.nodes[node].unfinished)
        odds = (1 + writes) / 3 if is_standing else (not is_first) / 12
        if self.chance(self.habits.restarts * odds):
            self.restart(node)
        return False

    def _is_at_risk(self, before: Server, known: int) -> bool:
        """Whether a step commits or removes an entry, begins a reign or lease, or drops a vote."""
        now = self.cluster[before.id]
        is_cut = now.log is not before.log and not now.log.agrees_with(before.log.last_id)
        is_leased = holds_lease(now) and not holds_lease(before)
        is_withdrawn = bool(before.vote.voted_for) and now.vote == Vote(before.current_term)
        has_won = isinstance(now.role, Leader) and not isinstance(before.role, Leader)
        return len(self.committed) > known or is_cut or has_won or is_leased or is_withdrawn

    # Old messages.

    def arrive_late(self, to: NodeId) -> None:
        """Deliver some messages that were delivered or lost earlier."""
        if self.chance(0.6):
            self.arrive_if_potent(to, self.nodes)
            return
        for packet in self.network.draw_late(self.dice, to):
            self.repeat(packet)

    def arrive_if_potent(self, to: NodeId, sources: list[NodeId]) -> None:
        """Deliver some old messages from *sources* that change the server *to*."""
        for _ in range(self.dice.choice([1, 2, 4])):
            packet = self.network.find_potent(self.dice, to, sources)
            if packet is None:
                return
            self.repeat(packet)

    def repeat(self, packet: Packet) -> None:
        before, known = self.cluster[packet.to], len(self.committed)
        self.situations.note_arrival(packet)
        self.network.repeat(packet)
        self.flush_if_fast(packet.to)
        if self._is_at_risk(before, known):
            self.strike()

    # Disks.

    def flush_if_fast(self, node: NodeId) -> None:
        if node in self.slow or node in self.stalled:
            return
        for _ in range(3):
            if self.cluster.nodes[node].unfinished:
                self.play("flush", node, None)

    def fail_disk(self, node: NodeId) -> None:
        """If *node* is writing, let that fail. If it does not halt, its disk stalls."""
        if not self.cluster.nodes[node].unfinished:
            return
        boot = self.cluster[node].boot
        self.situations.note_failed_disk(node)
        self.play("fail", node)
        if self.cluster[node].boot == boot:
            self.stalled.add(node)
        self.strike()

    def restart(self, node: NodeId) -> None:
        """Crash *node* and start it again. It may lose writes, and what it knew to be committed."""
        if self.chance(0.5):
            self.play("save", node)
        pending = len(self.cluster.nodes[node].unfinished)
        survive = self.dice.randint(0, pending)
        self.situations.note_restart(node, loses_writes=survive < pending)
        self.stalled.discard(node)
        self.play("restart", node, survive)
        self.strike()


def _has_turned(old: Server, new: Server) -> bool:
    if type(old.role) is not type(new.role):
        return isinstance(new.role, Candidate | Leader)
    if isinstance(new.role, Leader):
        return new.commit_index != old.commit_index or new.log is not old.log
    return new.snapshot is not old.snapshot
