"""The first part of a run, in which faults try to make a server break a rule."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Callable, Sequence
from random import Random
from typing import Final, NamedTuple

from huffleraft.lab.clock import LATENCY_MS, Clock
from huffleraft.lab.interface import MESSAGES, AppendEntriesResponse, RequestVote
from huffleraft.lab.programs.values import type_of
from huffleraft.lab.rules import Stage
from huffleraft.lab.world import Packet, World

COMMANDS_MAX: Final = 60
"""The most commands in a storm. Even one entry for each heartbeat must be enough to catch up."""


class Reign(NamedTuple):
    """The *voters* elect the *ruler*, which gets some *commands*. Only the *audience* hears it.

    If there is a *tail*, the audience then takes snapshots, and misses that many more commands.
    """

    ruler: int
    voters: Sequence[int]
    audience: Sequence[int]
    commands: int
    tail: int = 0


CLIENTS: Final = ("ada", "bob", "eve")

_BURSTS: Final = (1, 1, 1, 2, 3, 6)

_PLOTS: Final = (
    # Figure 8 of the paper.
    (5, [Reign(1, [2, 3], [2], 1), Reign(5, [3, 4], [], 1), Reign(1, [2, 3], [2, 3], 0)]),
    # A leader returns after its entries were overwritten, and one follower still has them.
    (5, [Reign(1, [2, 3], [2], 2), Reign(3, [4, 5], [1], 1), Reign(1, [4, 5], [4], 2)]),
    # A server has a conflicting tail after more shared entries than fit into most batches.
    (
        3,
        [
            Reign(1, [2], [2, 3], 20),
            Reign(2, [3], [], 2),
            Reign(1, [3], [3], 2),
            Reign(3, [1], [1, 2], 1),
        ],
    ),
    # A server has a long tail that conflicts with what the others have committed since.
    (3, [Reign(1, [2], [], 9), Reign(2, [3], [3], 6), Reign(3, [2], [1, 2], 1)]),
)
"""Beginnings that tangle the logs in ways that chance rarely does, each for a number of servers."""

_SNAPSHOT_PLOTS: Final = (
    # A server's conflicting tail begins right after the leader's snapshot, and in the same term.
    (3, [Reign(1, [2], [2, 3], 3, tail=2), Reign(2, [3], [3], 1), Reign(3, [2], [1, 2], 1)]),
)


class Storm:
    """Random faults. Each storm has its own mix, because a bug may need one fault to be absent.

    Faults come after a number of messages and not after a time, so that they suit any timeouts.
    """

    def __init__(self, world: World, random: Random) -> None:
        self._world, self._random = world, random
        self._clock = Clock(world, self._route)
        self._has_reigns = random.choice((True, False))
        self._loss = random.choice((0, 0, 0.1, 0.3)) * (not self._has_reigns)
        self._copies = random.choice((0, 0.1, 0.3))
        self._delays = random.choice((0, 0.05, 0.2, 0.4)) * (not self._has_reigns)
        # Each fault has a list of odds, one of which applies after each step of this storm.
        faults: dict[Callable[[], None], tuple[float, ...]] = {
            self._release: (0.02, 0.1, 0.3),
            self._flashback: (0, 0, 0.1),
        }
        if not self._has_reigns:
            faults[self._partition] = (0.01, 0.03, 0.1)
            faults[self._hurry_timer] = (0, 0.02, 0.1)
            faults[self._command] = (0.03, 0.1, 0.3)
        if world.stage >= Stage.CRASHES:
            faults[self._crash] = (0, 0.01, 0.05)
        if world.stage >= Stage.SNAPSHOTS:
            faults[self._snapshot] = (0, 0.02, 0.05, 0.2)
            faults[self._snapshot_early] = (0, 0.5)
        if world.stage >= Stage.CLIENTS:
            faults[self._read] = (0, 0.02, 0.1, 0.2)
            faults[self._read_early] = (0, 1, 1)
        self._faults = [(fault, random.choice(odds)) for fault, odds in faults.items()]
        self._cut: set[tuple[int, int]] = set()
        self._held: list[Packet] = []
        self._last_sent: dict[tuple[int, int, object], Packet] = {}
        self._history: dict[tuple[int, int], dict[str, list[Packet]]] = defaultdict(dict)
        self._rejections = random.choice((1, 18) if self._has_reigns else (1, 1, 4))
        self._rejected: set[tuple[int, int]] = set()
        self._commands = self._elections = 0
        self._is_jammed = False

    def rage(self, length: int) -> None:
        """Run until about *length* steps have sent or received a message."""
        has_snapshots = self._world.stage >= Stage.SNAPSHOTS
        if self._has_reigns:
            known = _PLOTS + (_SNAPSHOT_PLOTS if has_snapshots else ())
            plots = [one for size, one in known if size == len(self._world.nodes)]
            length -= sum(map(self._play, self._random.choice([*plots, ()])))
            while length > 0:
                reign = self._random_reign()
                length -= self._play(reign)
                if self._random.random() < (0.6 if has_snapshots else 0.2):
                    length -= self._reunite(reign.ruler)
        else:
            self._run(length)
        if has_snapshots and self._random.choice((True, False)):
            self._outrun_leader()
        elif self._world.stage >= Stage.CLIENTS and self._world.referee.leaders:
            self._visit_old_leader()

    def split_vote(self, candidates: Sequence[int]) -> None:
        """Let each of *candidates* time out and vote for itself, before it hears the others."""
        nodes = self._world.nodes
        self._faults, self._loss, self._delays, self._cut = [], 0, 0, set()
        self._is_jammed = True
        self._clock = Clock(self._world, self._route)  # The messages in flight are lost.

        def has_asked() -> bool:
            latest = self._world.steps[begun:][-1:]
            return any(
                isinstance(sent.message, RequestVote) for one in latest for sent in one.packets
            )

        for node in candidates:
            begun, self._clock.dozing = len(self._world.steps), set(nodes) - {node}
            self._run(3 * len(nodes), until=has_asked)

    def _run(self, length: int, until: Callable[[], bool] = lambda: False) -> int:
        """Take up to *length* steps that involve a message, with faults. Return how many."""
        taken = 0
        for _ in range(length * 100):
            if taken == length or until() or (step := self._clock.advance()) is None:
                break
            if step.packets or step.action.packet:
                taken += 1
                for fault, odds in self._faults:
                    if self._random.random() < odds:
                        fault()
        return taken

    def _random_reign(self) -> Reign:
        world, random = self._world, self._random
        former = list(world.referee.leaders.values())[-3:-1]
        ruler = random.choice(random.choice((former, former, world.nodes)) or world.nodes)
        others = random.sample([one for one in world.nodes if one != ruler], len(world.nodes) - 1)
        # The most backward servers are the most likely to vote for it.
        backward = sorted(others, key=lambda one: world.referee.known[one].holds[-1:])
        voters = random.choice((backward, others))[: len(world.nodes) // 2]
        audience = random.sample(others, random.choice((0, 1, 1, 1, 2, len(others))))
        return Reign(ruler, voters, audience, random.choice(_BURSTS))

    def _play(self, reign: Reign) -> int:
        """Try to make *reign* happen, and return how many steps that took."""
        nodes, leaders = self._world.nodes, self._world.referee.leaders
        before = len(leaders)
        self._clock.dozing = set(nodes) - {reign.ruler}
        self._split({reign.ruler, *reign.voters})
        taken = self._run(10 * len(nodes), until=lambda: len(leaders) > before)
        if len(leaders) > before:
            self._split({reign.ruler, *reign.audience})
            self._command(reign.ruler, reign.commands)
            if self._random.choice((True, True, False)):
                self._echo(reign.ruler)
            taken += self._run((self._random.choice((2, 5, 10)) + 2 * reign.commands) * len(nodes))
            if reign.tail:
                taken += self._run(4 * len(nodes))
                for node in reign.audience:
                    self._snapshot(node)
                self._split({reign.ruler})
                self._command(reign.ruler, reign.tail)
        return taken + 1

    def _reunite(self, leader: int) -> int:
        """Let all servers catch up with *leader*, and then hear some of its old messages again."""
        nodes, taken = self._world.nodes, 0
        if self._world.stage >= Stage.SNAPSHOTS:
            self._snapshot(leader)
        self._cut = set()
        for _ in range(2):
            taken += self._run(6 * len(nodes))
            self._command(leader)
        taken += self._run(6 * len(nodes))
        for peer in nodes:
            self._flashback((leader, peer))
        return taken

    def _outrun_leader(self) -> None:
        """Let a follower take a snapshot of entries that the leader does not know it has."""
        nodes, leader = self._world.nodes, self._leader()
        follower = self._random.choice([one for one in nodes if one != leader])
        self._faults, self._loss, self._delays = [], 0, 0
        self._clock.dozing, self._cut = set(nodes) - {leader}, set()
        self._run(4 * len(nodes))
        self._cut = {(follower, leader)}
        self._send_command(leader)
        self._run(6 * len(nodes))
        self._snapshot(follower)

    def _visit_old_leader(self) -> None:
        """Let clients use a leader that has been replaced without noticing, until it does."""
        nodes, leaders = self._world.nodes, self._world.referee.leaders
        old = leaders[max(leaders)]
        new, *others = self._random.sample([one for one in nodes if one != old], len(nodes) - 1)
        self._faults, self._loss, self._delays = [], 0, 0
        self._clock.dozing, self._cut = set(nodes) - {old}, set()
        self._send_command(old)
        self._run(8 * len(nodes))
        # One follower stays loyal if it can be spared, and its responses arrive twice.
        loyal = others[len(nodes) // 2 :]
        self._split({old, *loyal})
        self._clock.take("command", old, client="kim")
        self._clock.take("read", old)
        self._run(4 * len(nodes))
        for peer in loyal:
            for packets in list(self._history[peer, old].values()):
                self._clock.take("deliver", old, packet=packets[-1])
        before, self._clock.dozing = len(leaders), set(nodes) - {new}
        self._run(10 * len(nodes), until=lambda: len(leaders) > before)
        self._clock.take("command", new, client="lee")
        self._run(6 * len(nodes))
        self._clock.dozing, self._cut = set(nodes) - {old, new}, set()
        self._clock.take("read", old)
        self._run(6 * len(nodes))

    def _echo(self, leader: int) -> None:
        """Deliver to *leader* the last messages that it was sent in its previous reign."""
        terms = [term for term, one in self._world.referee.leaders.items() if one == leader]
        for term in terms[-2:-1]:
            for peer in self._world.nodes:
                if packet := self._last_sent.get((peer, leader, term)):
                    self._clock.take("deliver", leader, packet=packet)

    def _route(self, packet: Packet) -> list[float]:
        if self._is_jammed and isinstance(packet.message, MESSAGES):
            return []  # Other messages pass, so that a server with PreVote becomes a candidate too.
        random, is_cut = self._random, (packet.sender, packet.to) in self._cut
        self._last_sent[packet.sender, packet.to, getattr(packet.message, "term", 0)] = packet
        self._history[packet.sender, packet.to].setdefault(type_of(packet.message), []).append(
            packet
        )
        if random.random() < self._copies and not (is_cut and self._has_reigns):
            self._held.append(packet)
        if random.random() < self._delays:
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
        is_first = (packet.sender, response.term) not in self._rejected
        self._rejected.add((packet.sender, response.term))
        return self._rejections if is_first else 1

    def _leader(self) -> int:
        """Return the latest leader most of the time, and otherwise an earlier one or any node."""
        leaders = list(self._world.referee.leaders.values())
        choices = (leaders[-1:], leaders[-1:], leaders[-2:], self._world.nodes)
        return self._random.choice(self._random.choice(choices) or self._world.nodes)

    def _partition(self) -> None:
        """Heal the network, cut some links, or leave a leader in a minority with new commands."""
        nodes, random, leader = self._world.nodes, self._random, self._leader()
        match random.randrange(4):
            case 0:
                self._cut = set()
            case 1:
                self._cut = {
                    link for link in itertools.permutations(nodes, 2) if random.random() < 1 / 3
                }
            case _:
                self._split({leader, *random.sample(nodes, random.randrange(len(nodes) // 2))})
                self._command(leader)

    def _split(self, side: set[int]) -> None:
        links = itertools.permutations(self._world.nodes, 2)
        self._cut = {link for link in links if len(side.intersection(link)) == 1}

    def _hurry_timer(self) -> None:
        node = self._random.choice(self._world.nodes)
        if timers := self._world.timers[node]:
            self._clock.take("timeout", node, self._random.choice(sorted(timers)))

    def _release(self) -> None:
        if self._held:
            recent = min(len(self._held), self._random.choice((3, 20, len(self._held))))
            packet = self._held.pop(-self._random.randint(1, recent))
            self._clock.take("deliver", packet.to, packet=packet)

    def _flashback(self, link: tuple[int, int] | None = None) -> None:
        """Deliver an old message of each type once more, on *link* or on that of the latest one."""
        latest = self._world.steps[-1].action.packet
        by_type = list(self._history[link or (latest[:2] if latest else (0, 0))].values())
        for packets in self._random.sample(by_type, len(by_type)):
            packet = self._random.choice(packets[-30:])
            self._clock.take("deliver", packet.to, packet=packet)

    def _command(self, node: int | None = None, count: int | None = None) -> None:
        if self._world.stage < Stage.REPLICATION:
            return
        node = node or self._leader()
        count = self._random.choice(_BURSTS) if count is None else count
        for _ in range(min(count, COMMANDS_MAX - self._commands)):
            self._commands += self._send_command(node)

    def _send_command(self, node: int) -> bool:
        """Return whether *node* accepts a command. In stage 6, that is often a retry."""
        if self._world.stage < Stage.CLIENTS:
            return self._clock.take("command", node).is_accepted
        client, age = self._random.choice(CLIENTS), self._random.choice((0, 0, 0, 0, 1, 2))
        return self._clock.take("command", node, client=client, age=age).is_accepted

    def _read(self) -> None:
        self._clock.take(
            "read", self._random.choice((self._leader(), self._random.choice(self._world.nodes)))
        )

    def _read_early(self) -> None:
        """Read from a new leader, which does not know yet what is committed."""
        if len(leaders := self._world.referee.leaders) > self._elections:
            self._elections = len(leaders)
            self._clock.take("read", next(reversed(leaders.values())))

    def _crash(self) -> None:
        latest = self._world.steps[-1].action.node
        for node in self._random.choice(([latest], [latest], [self._leader()], self._world.nodes)):
            self._clock.take("start", node)

    def _snapshot(self, node: int | None = None) -> None:
        node = node or self._leader()
        if can_snapshot(self._world, node):
            self._clock.take("snapshot", node)

    def _snapshot_early(self) -> None:
        """Let a leader discard entries whose last acknowledgements are still in flight."""
        step = self._world.steps[-1]
        has_applied = any(effect.method == "apply" for effect in step.effects)
        if has_applied and self._world.referee.known[step.action.node].leads:
            self._snapshot(step.action.node)
            self._command(step.action.node, 1)


def can_snapshot(world: World, node: int) -> bool:
    """Return whether the state machine of *node* has applied entries since its latest snapshot."""
    known = world.referee.known[node]
    return known.applied > max(known.snapshot_given, known.saved.snapshot.last_included_index)
