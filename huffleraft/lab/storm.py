"""The first part of a run, in which faults try to make a server break a rule."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random
from typing import Final

from huffleraft.lab.faults import BURSTS, Faults
from huffleraft.lab.interface import RequestVote
from huffleraft.lab.known import KEPT_ENTRIES_MAX
from huffleraft.lab.links import Packet
from huffleraft.lab.reigns import Reign, Reigns
from huffleraft.lab.rules import Stage
from huffleraft.lab.world import World

BATCH_MAX: Final = 256
"""The largest batch that a backlog exceeds. A backlog's cost grows with the square of its size."""

BACKLOGS: Final = (12, 66, BATCH_MAX + 2)

_PLOTS: Final = (
    # Figure 8 of the paper.
    (5, [Reign(1, [2, 3], [2], 1), Reign(5, [3, 4], [], 1), Reign(1, [2, 3], [2, 3], 0)]),
    # A leader returns after its entries were overwritten, and one follower still has them.
    (5, [Reign(1, [2, 3], [2], 2), Reign(3, [4, 5], [1], 1), Reign(1, [4, 5], [4], 2)]),
    # A server campaigns with a long tail that conflicts with what the others have committed.
    (
        3,
        [
            Reign(1, [2], [], 9),
            Reign(2, [3], [3], 6),
            Reign(1, [3], [], 0),
            Reign(3, [2], [1, 2], 1),
        ],
    ),
)
"""Beginnings that tangle the logs in ways that chance rarely does, each for a number of servers."""

_SNAPSHOT_PLOTS: Final = (
    # A server's conflicting tail begins right after the leader's snapshot, and in the same term.
    (3, [Reign(1, [2], [2, 3], 3, tail=2), Reign(2, [3], [3], 1), Reign(3, [2], [1, 2], 1)]),
)


class Storm:
    """Random faults alone, or a series of scripted leaders too if the storm *has_reigns*."""

    def __init__(self, world: World, random: Random, *, has_reigns: bool) -> None:
        self._world, self._random, self._has_reigns = world, random, has_reigns
        self._faults = Faults(world, random, has_reigns=has_reigns)
        self._reigns = Reigns(world, self._faults, random)

    def rage(self, length: int) -> None:
        """Run until about *length* steps have sent or received a message."""
        has_snapshots = self._world.stage >= Stage.SNAPSHOTS
        if self._has_reigns:
            known = _PLOTS + (_SNAPSHOT_PLOTS if has_snapshots else ())
            plots = [one for size, one in known if size == len(self._world.nodes)]
            for reign in self._random.choice([*plots, ()]):
                self._reigns.play(reign)
            while self._faults.taken < (length := length - 1):  # A reign may take no step at all.
                self._reigns.play(reign := self._random_reign())
                if self._random.random() < (0.6 if has_snapshots else 0.2):
                    self._reunite(reign.ruler)
        else:
            self._faults.run(length)
        if has_snapshots and self._random.choice((True, False)):
            self._outrun_leader()
        elif self._world.stage >= Stage.CLIENTS and self._world.referee.leaders:
            self._visit_old_leader()

    def hand_over_backlog(self, backlogs: Sequence[int]) -> None:
        """Among five servers, let a leader inherit more uncommitted entries than fit into a batch.

        The old leader then has to be repaired, and has a conflicting tail after those entries.
        n5 hears of them only once they are committed.
        """
        faults, reigns = self._faults, self._reigns
        faults.cease()
        faults.rejections = 1
        if not reigns.elect(1, [2, 3], [2, 3, 4]):
            return
        reigns.exceed_batch(1, 2, backlogs)
        reigns.strand(1, 2)
        if not reigns.elect(2, [3, 4], [3, 4]):
            return
        for _ in range(3):
            reigns.spread(2, [3, 4])
        if self._world.stage >= Stage.SNAPSHOTS and self._random.choice((True, False)):
            reigns.compact(2, [3])
        faults.rejections = faults.largest_batch + 8
        if not reigns.elect(3, [1, 4], [1, 2, 4]):
            return
        # The leader backs up as far as it will, before another of its requests arrives.
        term = max(self._world.referee.leaders)
        faults.run(50, until=lambda: (1, term) in faults.rejected)
        reigns.gather(3, [2, 4])
        faults.run(faults.rejections + 10)
        faults.rejections = 1
        reigns.spread(3, [1, 2, 4, 5])

    def misplace_snapshot(self, way: int) -> None:
        """Among three servers, send a snapshot to one with a longer log, in *way* 0, 1 or 2."""
        self._faults.cease()
        if self._reigns.elect(1, [2, 3], [2, 3]):
            self._reigns.fill_logs(1)
            self._reigns.spread(1, [2, 3])
            self._faults.run(12)
            if way == 0:
                self._cover_conflict()
            else:
                self._cover_acknowledged(is_late=way == 1)
            self._outrun_leader()

    def _cover_conflict(self) -> None:
        """Let n1 campaign against empty logs, and then get a snapshot that ends inside its tail."""
        faults, reigns = self._faults, self._reigns
        reigns.strand(1, 6)
        if reigns.elect(2, [3], [3]):
            reigns.spread(2, [3])
            faults.run(12)
            reigns.compact(2, [2, 3])
            reigns.end_stickiness([3])
            reigns.elect(1, [3], [])
            reigns.elect(3, [1, 2], [1, 2])
            reigns.spread(leader := reigns.latest_leader(), {1, 2, 3} - {leader})

    def _cover_acknowledged(self, *, is_late: bool) -> None:
        """Let n1 send n3 a snapshot only because the acknowledgements of n3 are delayed."""
        faults = self._faults
        for link in (3, 1), (1, 2):  # n3 gets both commands, and n2 only the first.
            faults.cut.add(link)
            faults.send_command(1)
            faults.run(4, until=lambda: bool(self._world.steps[-1].packets))
        faults.cut.add((1, 3))
        faults.wake(1)
        faults.run(8)
        faults.snapshot(1)
        faults.cut = {(3, 1), (1, 3)} if is_late else {(3, 1)}
        faults.run(8)
        self._deliver([packets[-1] for packets in faults.history[3, 1].values()])
        for _ in range(2):
            self._reigns.spread(1, [2, 3])
        faults.run(12)
        self._deliver([packets[0] for packets in faults.history[1, 3].values()])

    def contest_snapshot(self) -> None:
        """Among three servers, let n3 decide between two rivals, and then need a snapshot."""
        faults, reigns, voter = self._faults, self._reigns, self._world.referee.known[3]
        faults.cease()
        if not reigns.elect(1, [2, 3], [2]):
            return
        reigns.strand(1, KEPT_ENTRIES_MAX + 1)
        reigns.spread(1, [2])
        faults.run(12)
        reigns.compact(1, [1])
        faults.run(4)  # Its disk may be late.
        faults.clock.take("start", 1)
        self.split_vote([1, 2])
        faults.end_jam()
        reigns.gather(1, [3])
        for packet in faults.jammed.values():
            if packet[:2] == (1, 3):
                faults.clock.take("deliver", 3, packet=packet)
        faults.run(60, until=lambda: voter.applied > 0)
        reigns.end_stickiness([3])
        faults.tempt(3)
        faults.run(1)

    def split_vote(self, candidates: Sequence[int]) -> None:
        """Let each of *candidates* time out and vote for itself, before it hears the others."""
        self._faults.jam()
        for at, node in enumerate(candidates):
            self._nominate(node, candidates[:at])

    def shuffle_votes(self) -> None:
        """Let rivals campaign, which PreVote makes rare, and deliver their messages at random."""
        faults, random, nodes = self._faults, self._random, self._world.nodes
        for _ in range(2):
            self.split_vote(random.sample(nodes, 2))
            for _ in range(4):
                recent = list(faults.jammed.values())[-5 * len(nodes) :]
                self._deliver(random.choices(recent, k=len(recent)))
            self._reigns.end_stickiness(set(nodes) - {self._reigns.latest_leader()})
            self._deliver(
                [one for one in faults.jammed.values() if isinstance(one.message, RequestVote)]
            )

    def _deliver(self, packets: Sequence[Packet]) -> None:
        """Deliver *packets* at once, and give their receivers the time to respond."""
        for packet in packets:
            self._faults.clock.take("deliver", packet.to, packet=packet)
        self._faults.wake()
        self._faults.run(len(self._world.nodes))

    def _nominate(self, node: int, rivals: Sequence[int]) -> None:
        """Run the clock of *node* until it asks for votes, and the others' too if that fails."""
        faults, nodes, steps = self._faults, self._world.nodes, self._world.steps

        def has_asked() -> bool:
            sent = steps[-1].packets if len(steps) > begun else ()
            return any(isinstance(one.message, RequestVote) for one in sent)

        for voters in ((), set(nodes) - {node, *rivals}):
            self._reigns.end_stickiness(voters)
            begun = len(steps)
            faults.split(set(rivals))
            faults.wake(node)
            faults.run(3 * len(nodes), until=has_asked)
            if has_asked() or self._world.referee.known[node].is_leading:
                return

    def _random_reign(self) -> Reign:
        world, random = self._world, self._random
        deposed = list(world.referee.leaders.values())[-3:-1]
        ruler = random.choice(random.choice((deposed, deposed, world.nodes)) or world.nodes)
        others = random.sample([one for one in world.nodes if one != ruler], len(world.nodes) - 1)
        # The most backward servers are the most likely to vote for it.
        backward = sorted(others, key=lambda one: world.referee.known[one].holds[-1:])
        voters = random.choice((backward, others))[: len(world.nodes) // 2]
        audience = random.sample(others, random.choice((0, 1, 1, 1, 2, len(others))))
        return Reign(ruler, voters, audience, random.choice(BURSTS))

    def _reunite(self, leader: int) -> None:
        """Let all servers catch up with *leader*, and then hear some of its old messages again."""
        faults, nodes = self._faults, self._world.nodes
        if self._world.stage >= Stage.SNAPSHOTS:
            self._reigns.compact(leader, [leader])
        self._reigns.gather(leader, nodes)
        for _ in range(2):
            faults.run(6 * len(nodes))
            faults.command(leader)
        faults.run(6 * len(nodes))
        for peer in nodes:
            faults.flashback((leader, peer))

    def _outrun_leader(self) -> None:
        """Let a follower take a snapshot of entries that the leader does not know it has."""
        faults, nodes, leader = self._faults, self._world.nodes, self._faults.leader()
        follower = self._random.choice([one for one in nodes if one != leader])
        faults.cease()
        self._reigns.fill_logs(leader)
        self._reigns.gather(leader, nodes)
        faults.run(4 * len(nodes))
        faults.cut = {(follower, leader)}
        faults.send_command(leader)
        faults.run(6 * len(nodes))
        faults.snapshot(follower)

    def _visit_old_leader(self) -> None:
        """Let clients use a leader that has been replaced without noticing, until it does."""
        faults, reigns, nodes = self._faults, self._reigns, self._world.nodes
        clock, old = faults.clock, reigns.latest_leader()
        new, *others = self._random.sample([one for one in nodes if one != old], len(nodes) - 1)
        faults.cease()
        reigns.spread(old, [new, *others])
        # One follower stays loyal if it can be spared, and its responses arrive twice.
        voters, loyal = others[: len(nodes) // 2], others[len(nodes) // 2 :]
        reigns.gather(old, loyal)
        clock.take("command", old, client="kim")
        clock.take("read", old)
        faults.run(4 * len(nodes))
        for peer in loyal:
            for packets in list(faults.history[peer, old].values()):
                clock.take("deliver", old, packet=packets[-1])
        reigns.elect(new, voters, voters, unaware=old)
        clock.take("command", new, client="lee")
        faults.run(6 * len(nodes))
        reigns.gather(new, nodes)
        clock.take("read", old)
        faults.run(6 * len(nodes))
        if self._random.choice((True, False)) and reigns.elect(old, others, nodes):
            reigns.spread(old, others)
            faults.echo(old)
            faults.run(6 * len(nodes))
