"""The network and the random faults of a storm."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Callable
from random import Random
from typing import Final

from huffleraft.lab.clock import LATENCY_MS, Clock
from huffleraft.lab.interface import MESSAGES, AppendEntries, AppendEntriesResponse, RequestVote
from huffleraft.lab.links import Packet
from huffleraft.lab.programs.values import type_of
from huffleraft.lab.rules import Stage
from huffleraft.lab.world import Step, World

COMMANDS_MAX: Final = 60
"""The most commands in a storm, unless it needs more to fill a batch or to cause a snapshot."""

CLIENTS: Final = ("ada", "bob", "eve")

BURSTS: Final = (1, 1, 1, 2, 3, 6)

STALLS: Final = (0.1, 0.1, 0.3, 1, 2, 8)
"""How long a connection stalls, as multiples of the longest timer, which may be only a tick."""


class Faults:
    """Random faults. Each storm has its own mix, because a bug may need one fault to be absent.

    Faults come after a number of messages and not after a time, so that they suit any timeouts.
    If the storm *has_reigns*, those choose the partitions, the candidates and the commands.
    """

    def __init__(self, world: World, random: Random, *, has_reigns: bool) -> None:
        self._world, self._random = world, random
        self.clock = Clock(world, self._route, self._follow)
        self._has_reigns = has_reigns
        self._loss = random.choice((0, 0, 0.1, 0.3)) * (not self._has_reigns)
        self._copies = random.choice((0, 0.1, 0.3))
        self._delays = random.choice((0, 0.05, 0.2, 0.4)) * (not self._has_reigns)
        # Each fault has a list of odds, one of which applies after each step of this storm.
        faults: dict[Callable[[], None], tuple[float, ...]] = {
            self._release: (0.02, 0.1, 0.3),
            self.flashback: (0, 0, 0.1),
        }
        if not self._has_reigns:
            faults[self._partition] = (0.01, 0.03, 0.1)
            faults[self._hurry_timer] = (0, 0.02, 0.1)
            faults[self.command] = (0.03, 0.1, 0.3)
        if world.stage >= Stage.CRASHES:
            faults[self._crash] = (0, 0.01, 0.05)
        if world.stage >= Stage.SNAPSHOTS:
            faults[self.snapshot] = (0, 0.02, 0.05, 0.2)
            faults[self._snapshot_early] = (0, 0.5)
        if world.stage >= Stage.CLIENTS:
            faults[self._read] = (0, 0.02, 0.1, 0.2)
            faults[self._read_early] = (0, 1, 1)
        self._faults = [(fault, random.choice(odds)) for fault, odds in faults.items()]
        self._cut: set[tuple[int, int]] = set()
        self._held: list[Packet] = []
        self._vote_requests: dict[tuple[int, int], dict[int, Packet]] = defaultdict(dict)
        """For each receiver and term, the request of each candidate, even if it was lost."""
        self._last_sent: dict[tuple[int, int, object], Packet] = {}
        self.history: dict[tuple[int, int], dict[str, list[Packet]]] = defaultdict(dict)
        self._rejections = random.choice((1, 18) if self._has_reigns else (1, 1, 4))
        self.rejected: set[tuple[int, int]] = set()
        self._commands = self._elections = 0
        self._is_jammed = False
        self.jammed: dict[object, Packet] = {}
        """The latest message of each link, type and term that the jam has held back."""
        self.taken = 0
        """How many steps that involve a message `run` has taken."""
        self.largest_batch = 0
        self._next_side: tuple[int, set[int]] | None = None
        """A number of leaders, and the side to split off as soon as there have been that many."""

    def cease(self) -> None:
        """Stop the random faults, so that a script decides what happens."""
        self._faults, self._loss, self._delays = [], 0, 0

    def jam(self) -> None:
        """Lose the messages in flight, and from now on hold back every message of Figure 2."""
        self.cease()
        self._is_jammed = True
        self.clock = Clock(self._world, self._route, self._follow)

    def end_jam(self) -> None:
        """Let new messages pass again."""
        self._is_jammed = False

    def repeat_rejections(self, arrivals: int) -> None:
        """Let each follower's first rejection in a term arrive this many times."""
        self._rejections = arrivals

    def wake(self, *nodes: int) -> None:
        """Let the clocks of *nodes* run, and let the other servers doze."""
        self.clock.dozing = set(self._world.nodes) - set(nodes)

    def run(self, length: int, until: Callable[[], bool] = lambda: False) -> None:
        """Take up to *length* steps that involve a message, with faults."""
        end, active = self.taken + length, self.clock.now
        for _ in range(length * 100):
            if self.taken == end or until() or (step := self.clock.advance()) is None:
                break
            if step.packets or step.action.packet:
                self.taken, active = self.taken + 1, self.clock.now
                self.strike()
            elif self.is_silent_since(active):
                break

    def is_silent_since(self, time: float) -> bool:
        """Return whether to stop waiting. A non-voter or a lone voter may never send anything."""
        return (
            self._world.stage is Stage.MEMBERSHIP and self.clock.now - time > self.clock.stable_ms
        )

    def strike(self) -> None:
        """Give each random fault one chance to happen."""
        for fault, odds in self._faults:
            if self._random.random() < odds:
                fault()

    def echo(self, leader: int) -> None:
        """Deliver the last messages of the previous reign of *leader* once more."""
        terms = [term for term, one in self._world.referee.leaders.items() if one == leader]
        for term in terms[-2:-1]:
            for peer in self._world.nodes:
                if packet := self._last_sent.get((peer, leader, term)):
                    self.clock.take("deliver", leader, packet=packet)
                if self._world.stage >= Stage.CLIENTS and (leader, peer) not in self._cut:
                    self._repeat_requests(leader, peer, term)

    def _repeat_requests(self, leader: int, peer: int, term: int) -> None:
        """Let *peer* respond to requests from an old *term*, just as *leader* begins a read."""
        for packets in list(self.history[leader, peer].values()):
            if old := [one for one in packets if getattr(one.message, "term", 0) == term]:
                self.clock.take("deliver", peer, packet=old[-1])
        self.clock.take("read", leader)

    def _follow(self, step: Step) -> None:
        for packet in step.packets:
            if isinstance(packet.message, RequestVote):
                self._vote_requests[packet.to, packet.message.term][packet.sender] = packet
        if step.has_restored or step.action.kind == "start":
            self.tempt(step.action.node)

    def tempt(self, node: int) -> None:
        """Ask *node*, which may have forgotten its vote, for a second one in its current term."""
        saved = self._world.referee.known[node].saved
        key = (node, saved.current_term)
        requests = self._vote_requests.pop(key, {})  # It may restore again when it gets one.
        for candidate, packet in requests.items():
            if candidate != saved.voted_for:
                self.clock.take("deliver", node, packet=packet)
        self._vote_requests[key] = requests

    def _route(self, packet: Packet) -> list[float]:
        if self._is_jammed and isinstance(packet.message, MESSAGES):
            self.jammed[packet[:2], type(packet.message), packet.message.term] = packet
            return []  # Other messages pass, so that a server with PreVote becomes a candidate too.
        if self._next_side and self._next_side[0] == len(self._world.referee.leaders):
            self.split(self._next_side[1])  # Even a new leader's first message may carry an entry.
        if isinstance(packet.message, AppendEntries):
            self.largest_batch = max(self.largest_batch, len(packet.message.entries))
        random, is_cut = self._random, (packet.sender, packet.to) in self._cut
        self._last_sent[packet.sender, packet.to, getattr(packet.message, "term", 0)] = packet
        self.history[packet.sender, packet.to].setdefault(type_of(packet.message), []).append(
            packet
        )
        if random.random() < self._copies and not (is_cut and self._has_reigns):
            self._held.append(packet)
        if random.random() < self._delays:
            if self._world.design.has_ordered_network and not is_cut:
                # A held message would be overtaken, and so lost. Stall its connection instead.
                return [random.choice(STALLS) * self.clock.longest_timer]
            self._held.append(packet)
            return []
        if is_cut or random.random() < self._loss:
            return []
        return [random.uniform(*LATENCY_MS)] * self._arrivals(packet)

    def _arrivals(self, packet: Packet) -> int:
        """Return how often *packet* arrives. Repeated rejections make leaders back up too far."""
        response = packet.message
        if not isinstance(response, AppendEntriesResponse) or response.success:
            return 1
        is_first = (packet.sender, response.term) not in self.rejected
        self.rejected.add((packet.sender, response.term))
        return self._rejections if is_first else 1

    def leader(self) -> int:
        """Return the latest leader most of the time, and otherwise an earlier one or any node."""
        leaders = list(self._world.referee.leaders.values())
        choices = (leaders[-1:], leaders[-1:], leaders[-2:], self._world.nodes)
        return self._random.choice(self._random.choice(choices) or self._world.nodes)

    def _partition(self) -> None:
        """Heal the network, cut some links, or leave a leader in a minority with new commands."""
        nodes, random, leader = self._world.nodes, self._random, self.leader()
        match random.randrange(4):
            case 0:
                self._cut = set()
            case 1:
                self._cut = {
                    link for link in itertools.permutations(nodes, 2) if random.random() < 1 / 3
                }
            case _:
                self.split({leader, *random.sample(nodes, random.randrange(len(nodes) // 2))})
                self.command(leader)

    def split(self, side: set[int]) -> None:
        """Cut the links between *side* and the other servers, and heal all other links."""
        self._next_side = None
        links = itertools.permutations(self._world.nodes, 2)
        self._cut = {link for link in links if len(side.intersection(link)) == 1}

    def split_on_election(self, side: set[int]) -> None:
        """Split off *side* as soon as there is a new leader, unless another `split` comes first."""
        self._next_side = (len(self._world.referee.leaders) + 1, side)

    def cut(self, *links: tuple[int, int]) -> None:
        """Lose the messages of *links* too. Each is a sender and a receiver."""
        self._cut.update(links)

    def cut_only(self, *links: tuple[int, int]) -> None:
        """Lose the messages of *links*, and heal all other links."""
        self._cut = set(links)

    def _hurry_timer(self) -> None:
        node = self._random.choice(self._world.nodes)
        if timers := self._world.timers[node]:
            self.clock.take("timeout", node, self._random.choice(sorted(timers)))

    def _release(self) -> None:
        if self._held:
            recent = min(len(self._held), self._random.choice((3, 20, len(self._held))))
            packet = self._held.pop(-self._random.randint(1, recent))
            self.clock.take("deliver", packet.to, packet=packet)

    def flashback(self, link: tuple[int, int] | None = None) -> None:
        """Deliver an old message of each type once more, on *link* or on that of the latest one."""
        latest = self._world.steps[-1].action.packet
        by_type = list(self.history[link or (latest[:2] if latest else (0, 0))].values())
        for packets in self._random.sample(by_type, len(by_type)):
            packet = self._random.choice(packets[-30:])
            self.clock.take("deliver", packet.to, packet=packet)

    def command(self, node: int | None = None, count: int | None = None) -> None:
        """Send *count* commands to *node*, or by default a few to a leader."""
        if self._world.stage < Stage.REPLICATION:
            return
        node = node or self.leader()
        count = self._random.choice(BURSTS) if count is None else count
        for _ in range(min(count, COMMANDS_MAX - self._commands)):
            self._commands += self.send_command(node)

    def send_command(self, node: int) -> bool:
        """Return whether *node* accepts a command. In stage 6, that is often a retry."""
        if self._world.stage < Stage.CLIENTS:
            return self.clock.take("command", node).is_accepted
        client, age = self._random.choice(CLIENTS), self._random.choice((0, 0, 0, 0, 1, 2))
        return self.clock.take("command", node, client=client, age=age).is_accepted

    def _read(self) -> None:
        self.clock.take(
            "read", self._random.choice((self.leader(), self._random.choice(self._world.nodes)))
        )

    def _read_early(self) -> None:
        """Read from a new leader, which does not know yet what is committed."""
        if len(leaders := self._world.referee.leaders) > self._elections:
            self._elections = len(leaders)
            self.clock.take("read", next(reversed(leaders.values())))

    def _crash(self) -> None:
        latest = self._world.steps[-1].action.node
        for node in self._random.choice(([latest], [latest], [self.leader()], self._world.nodes)):
            self.clock.take("start", node)

    def snapshot(self, node: int | None = None) -> None:
        """Give *node*, or by default a leader, a snapshot of what it has applied."""
        node = node or self.leader()
        if can_snapshot(self._world, node):
            self.clock.take("snapshot", node)

    def _snapshot_early(self) -> None:
        """Let a leader discard entries whose last acknowledgements are still in flight."""
        step = self._world.steps[-1]
        has_applied = any(effect.method == "apply" for effect in step.effects)
        if has_applied and self._world.referee.known[step.action.node].leads:
            self.snapshot(step.action.node)
            self.command(step.action.node, 1)


def can_snapshot(world: World, node: int) -> bool:
    """Return whether the state machine of *node* has applied entries since its latest snapshot."""
    known = world.referee.known[node]
    return known.applied > max(known.snapshot_given, known.saved.snapshot.last_included_index)
