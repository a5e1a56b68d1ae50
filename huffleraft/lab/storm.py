"""The first part of a run, in which faults try to make a server break a rule."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum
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

_EXCHANGE: Final = 4
"""The steps in which a leader sends a request to two followers, and gets their responses."""

_TO_COMMIT, _TO_CATCH_UP = 4, 6
"""The steps per server that a leader gets to commit what it has sent, or to repair logs as well."""

_PLOTS: Final = {
    5: (
        # Figure 8 of the paper.
        [
            Reign(1, voters=[2, 3], audience=[2], commands=1),
            Reign(5, voters=[3, 4], audience=[], commands=1),
            Reign(1, voters=[2, 3], audience=[2, 3], commands=0),
        ],
        # A leader returns after its entries were overwritten, and one follower still has them.
        [
            Reign(1, voters=[2, 3], audience=[2], commands=2),
            Reign(3, voters=[4, 5], audience=[1], commands=1),
            Reign(1, voters=[4, 5], audience=[4], commands=2),
        ],
    ),
    3: (
        # A server campaigns with a long tail that conflicts with what the others have committed.
        [
            Reign(1, voters=[2], audience=[], commands=9),
            Reign(2, voters=[3], audience=[3], commands=6),
            Reign(1, voters=[3], audience=[], commands=0),
            Reign(3, voters=[2], audience=[1, 2], commands=1),
        ],
    ),
}
"""Beginnings that tangle the logs in ways that chance rarely does, by the number of servers."""

_SNAPSHOT_PLOT: Final = (
    Reign(1, voters=[2], audience=[2, 3], commands=3, tail=2),
    Reign(2, voters=[3], audience=[3], commands=1),
    Reign(3, voters=[2], audience=[1, 2], commands=1),
)
"""Of three servers, one has a conflicting tail right after the leader's snapshot, in its term."""


class Misplacement(Enum):
    """What a snapshot meets at a server whose log is longer."""

    CONFLICT = 0
    ACKNOWLEDGED_LATE = 1
    """Entries that the server has acknowledged, and the snapshot itself is delayed too."""
    ACKNOWLEDGED = 2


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
            plots: list[Sequence[Reign]] = [*_PLOTS.get(size := len(self._world.nodes), ())]
            if has_snapshots and size == 3:
                plots.append(_SNAPSHOT_PLOT)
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
        The last server hears of them only once they are committed.
        """
        faults, reigns = self._faults, self._reigns
        old, heir, successor, witness, last = self._world.nodes
        faults.cease()
        faults.repeat_rejections(1)
        if not reigns.elect(old, voters=[heir, successor], audience=[heir, successor, witness]):
            return
        reigns.exceed_batch(old, heir, backlogs)
        reigns.strand(old, commands=2)
        if not reigns.elect(heir, voters=[successor, witness], audience=[successor, witness]):
            return
        for _ in range(3):
            reigns.spread(heir, [successor, witness])
        if self._world.stage >= Stage.SNAPSHOTS and self._random.choice((True, False)):
            reigns.compact(heir, [successor])
        faults.repeat_rejections(rejections := faults.largest_batch + 8)
        if not reigns.elect(successor, voters=[old, witness], audience=[old, heir, witness]):
            return
        # The leader backs up as far as it will, before another of its requests arrives.
        term = max(self._world.referee.leaders)
        faults.run(50, until=lambda: (old, term) in faults.rejected)
        reigns.gather(successor, [heir, witness])
        faults.run(rejections + 10)
        faults.repeat_rejections(1)
        reigns.spread(successor, [old, heir, witness, last])

    def misplace_snapshot(self, way: Misplacement) -> None:
        """Among three servers, send a snapshot to one with a longer log."""
        leader, *followers = self._world.nodes
        self._faults.cease()
        if self._reigns.elect(leader, voters=followers, audience=followers):
            self._reigns.fill_logs(leader)
            self._reigns.spread(leader, followers)
            self._allow(_TO_COMMIT)
            if way is Misplacement.CONFLICT:
                self._cover_conflict()
            else:
                self._cover_acknowledged(is_late=way is Misplacement.ACKNOWLEDGED_LATE)
            self._outrun_leader()

    def _cover_conflict(self) -> None:
        """Let the leader campaign against empty logs, and get a snapshot that ends in its tail."""
        reigns, (old, second, third) = self._reigns, self._world.nodes
        reigns.strand(old, commands=6)
        if reigns.elect(second, voters=[third], audience=[third]):
            reigns.spread(second, [third])
            self._allow(_TO_COMMIT)
            reigns.compact(second, [second, third])
            reigns.end_stickiness([third])
            reigns.elect(old, voters=[third], audience=[])
            reigns.elect(third, voters=[old, second], audience=[old, second])
            reigns.spread(leader := reigns.latest_leader(), {old, second, third} - {leader})

    def _cover_acknowledged(self, *, is_late: bool) -> None:
        """Let the leader send a snapshot only because a follower's acknowledgements are delayed."""
        faults, (leader, behind, unheard) = self._faults, self._world.nodes
        requests, responses = (leader, unheard), (unheard, leader)
        for link in responses, (leader, behind):  # Only the unheard follower gets both commands.
            faults.cut(link)
            faults.send_command(leader)
            faults.run(_EXCHANGE, until=lambda: bool(self._world.steps[-1].packets))
        faults.cut(requests)
        faults.wake(leader)
        faults.run(2 * _EXCHANGE)
        faults.snapshot(leader)
        faults.cut_only(responses)
        if is_late:
            faults.cut(requests)
        faults.run(2 * _EXCHANGE)
        self._deliver([packets[-1] for packets in faults.history[responses].values()])
        for _ in range(2):
            self._reigns.spread(leader, [behind, unheard])
        self._allow(_TO_COMMIT)
        self._deliver([packets[0] for packets in faults.history[requests].values()])

    def contest_snapshot(self) -> None:
        """Among three servers, let one decide between two rivals, and then need a snapshot."""
        faults, reigns, (leader, rival, voter) = self._faults, self._reigns, self._world.nodes
        known = self._world.referee.known[voter]
        faults.cease()
        if not reigns.elect(leader, voters=[rival, voter], audience=[rival]):
            return
        reigns.strand(leader, commands=KEPT_ENTRIES_MAX + 1)
        reigns.spread(leader, [rival])
        self._allow(_TO_COMMIT)
        reigns.compact(leader, [leader])
        faults.run(_EXCHANGE)  # Its disk may be late.
        faults.clock.take("start", leader)
        self.split_vote([leader, rival])
        faults.end_jam()
        reigns.gather(leader, [voter])
        for packet in faults.jammed.values():
            if packet[:2] == (leader, voter):
                faults.clock.take("deliver", voter, packet=packet)
        faults.run(60, until=lambda: known.applied > 0)
        reigns.end_stickiness([voter])
        faults.tempt(voter)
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

    def _allow(self, steps_per_server: int) -> None:
        self._faults.run(steps_per_server * len(self._world.nodes))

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
            self._allow(_TO_CATCH_UP)
            faults.command(leader)
        self._allow(_TO_CATCH_UP)
        for peer in nodes:
            faults.flashback((leader, peer))

    def _outrun_leader(self) -> None:
        """Let a follower take a snapshot of entries that the leader does not know it has."""
        faults, nodes, leader = self._faults, self._world.nodes, self._faults.leader()
        follower = self._random.choice([one for one in nodes if one != leader])
        faults.cease()
        self._reigns.fill_logs(leader)
        self._reigns.gather(leader, nodes)
        self._allow(_TO_COMMIT)
        faults.cut_only((follower, leader))
        faults.send_command(leader)
        self._allow(_TO_CATCH_UP)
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
        self._allow(_TO_COMMIT)
        for peer in loyal:
            for packets in list(faults.history[peer, old].values()):
                clock.take("deliver", old, packet=packets[-1])
        reigns.elect(new, voters, voters, unaware=old)
        clock.take("command", new, client="lee")
        self._allow(_TO_CATCH_UP)
        reigns.gather(new, nodes)
        clock.take("read", old)
        self._allow(_TO_CATCH_UP)
        if self._random.choice((True, False)) and reigns.elect(old, others, nodes):
            reigns.spread(old, others)
            faults.echo(old)
            self._allow(_TO_CATCH_UP)
