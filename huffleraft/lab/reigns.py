"""Make a chosen server the leader and give it a chosen log, whatever the servers' design."""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Collection, Sequence
from random import Random
from typing import Final, NamedTuple

from huffleraft.lab.faults import Faults
from huffleraft.lab.world import World

LONELY_HEARTBEATS: Final = 22
"""A leader with CheckQuorum steps down within two election timeouts, often of ten heartbeats."""

COMPACTION_BURSTS: Final = (2, 4, 8, 16, 32)
"""The commands that a server with its own policy gets, one burst at a time, until it compacts."""


class Reign(NamedTuple):
    """The *voters* elect the *ruler*, which gets some *commands*. Only the *audience* hears it.

    If there is a *tail*, the audience then takes snapshots, and misses that many more commands.
    """

    ruler: int
    voters: Sequence[int]
    audience: Sequence[int]
    commands: int
    tail: int = 0


class Reigns:
    """Scripted elections and replication in *world*, on the network of *faults*."""

    def __init__(self, world: World, faults: Faults, random: Random) -> None:
        self._world, self._faults, self._random = world, faults, random
        self._known, self._leaders = world.referee.known, world.referee.leaders
        self._voters = world.referee.voters
        self._may_be_sticky = False
        self._may_compact = True

    def play(self, reign: Reign) -> None:
        """Try to make *reign* happen."""
        faults, ruler, size = self._faults, reign.ruler, len(self._world.nodes)
        if not self.elect(ruler, reign.voters, reign.audience):
            return
        is_minority = len(reign.audience) < size // 2
        if self._world.design.has_ordered_network and is_minority and self._random.random() < 0.5:
            # No response can arrive twice, so `echo` needs some that have not arrived yet.
            faults.cut(*((one, ruler) for one in reign.audience))
        faults.command(ruler, reign.commands)
        if self._random.choice((True, True, False)):
            faults.echo(ruler)
        faults.run((self._random.choice((2, 5, 10)) + 2 * reign.commands) * size)
        if reign.tail:
            faults.run(4 * size)
            self.compact(ruler, reign.audience)
            self.strand(ruler, reign.tail)

    def gather(self, leader: int, audience: Collection[int]) -> None:
        """Let only the *audience* hear *leader*, and let the others doze."""
        self._faults.split({leader, *audience})
        self._faults.wake(leader, *audience)

    # Elections.

    def elect(
        self, ruler: int, voters: Collection[int], audience: Collection[int], unaware: int = 0
    ) -> bool:
        """Return whether *ruler* wins a new term, in which only the *audience* hears it.

        If the *voters* do not elect it, it asks every server but the one that must stay *unaware*.
        """
        if ruler == self.latest_leader() and self._known[ruler].is_leading:
            self.gather(ruler, voters)
            self._faults.run(2 * len(self._world.nodes))
            if self._known[ruler].is_leading:
                return False
        if self._campaign(ruler, voters, audience):
            return True
        self._may_be_sticky = True
        others = [one for one in self._world.nodes if one not in {ruler, unaware}]
        ends = {node: (one.shown[-1:], len(one.shown)) for node, one in self._known.items()}
        can_win = self._voters.is_quorum(
            ruler, {ruler, *(one for one in others if ends[one] <= ends[ruler])}
        )
        return can_win and self._campaign(ruler, others, audience)

    def latest_leader(self) -> int:
        """Return the leader of the highest term, or 0 if there has been none."""
        return self._leaders[max(self._leaders)] if self._leaders else 0

    def _campaign(self, ruler: int, voters: Collection[int], audience: Collection[int]) -> bool:
        faults, before = self._faults, len(self._leaders)
        if self._may_be_sticky:
            # A leader's heartbeats would make the others sticky again.
            followers = [one for one in voters if not self._known[one].is_leading]
            voters = followers if self._voters.is_quorum(ruler, {ruler, *followers}) else voters
            self.end_stickiness(voters)
        faults.wake(ruler)
        faults.split({ruler, *voters})
        faults.split_on_election({ruler, *audience})
        begun, limit = len(self._world.steps), 20 * len(self._world.nodes)
        campaigns: set[int] = set()

        def is_decided() -> bool:
            steps = self._world.steps
            if len(steps) > begun and faults.clock.is_campaign(steps[-1]):
                campaigns.add(len(steps))
            return len(self._leaders) > before or len(campaigns) > 3

        faults.run(limit, until=is_decided)
        self.gather(ruler, audience)
        return len(self._leaders) > before and self.latest_leader() == ruler

    def end_stickiness(self, voters: Collection[int]) -> None:
        """Run the clock of each of *voters* until it gives up on its leader. Drop its campaign."""
        faults, latest = self._faults, self.latest_leader()
        for voter in voters:
            if voter != latest and self._known[voter].is_leading:
                self._depose(voter, latest)
        faults.cut_only(*itertools.permutations(self._world.nodes, 2))
        waiting, begun = set(voters), faults.clock.now
        sent: Counter[int] = Counter()
        for _ in range(1_000 * len(voters)):
            faults.wake(*waiting)
            if (
                not waiting
                or faults.is_silent_since(begun)
                or (step := faults.clock.advance()) is None
            ):
                return
            if step.action.timer and step.packets:
                sent[node := step.action.node] += 1
                if faults.clock.is_campaign(step) or sent[node] == LONELY_HEARTBEATS:
                    waiting.discard(node)

    def _depose(self, old: int, new: int) -> None:
        self._faults.split({old, new})
        self._faults.wake(old)
        self._faults.run(8, until=lambda: not self._known[old].is_leading)

    # Logs.

    def strand(self, leader: int, commands: int) -> None:
        """Give *leader* some *commands* that no other server hears of."""
        self.gather(leader, ())
        for _ in range(commands):
            self._faults.send_command(leader)
        self._faults.run(1)  # It may send them only once its disk is ready.

    def spread(self, leader: int, audience: Collection[int]) -> None:
        """Give *leader* a command, and run until the *audience* has acknowledged it."""
        referee, known = self._world.referee, self._known[leader]
        self.gather(leader, audience)
        shown = len(known.holds)
        if not self._faults.send_command(leader):
            return
        command, term = self._world.steps[-1].given, known.leads

        def has_spread() -> bool:
            least = min(referee.commits.copied(term, one) for one in audience)
            has_command = least > shown and referee.commands.get((least, term)) == command
            return has_command or not known.is_leading

        self._faults.run((20 + 4 * shown) * len(self._world.nodes), until=has_spread)

    def exceed_batch(self, leader: int, follower: int, backlogs: Sequence[int]) -> None:
        """Let *follower* fall behind by each of *backlogs*, until one takes several requests."""
        for backlog in backlogs:
            self.strand(leader, backlog)
            self.spread(leader, [follower])
            if self._faults.largest_batch < backlog:
                return

    def fill_logs(self, leader: int) -> None:
        """Add entries, so that a server with its own policy is likely to take the next snapshot."""
        if self._world.design.has_own_compaction and self._known[leader].is_leading:
            self.strand(leader, self._random.choice(COMPACTION_BURSTS[-2:]))
            self.spread(leader, set(self._world.nodes) - {leader})

    def compact(self, leader: int, nodes: Collection[int]) -> None:
        """Give *nodes* a snapshot. If their policy ignores it, try again after more commands."""
        faults, known, size = self._faults, self._known, len(self._world.nodes)
        before = {one: known[one].first_saved_index for one in nodes}
        for burst in (*COMPACTION_BURSTS, 0):
            for node in nodes:
                faults.snapshot(node)
            if not (self._world.design.has_own_compaction and self._may_compact):
                return
            if all(known[one].first_saved_index > before[one] for one in nodes):
                return
            applied = known[leader].applied
            for _ in range(burst):
                faults.send_command(leader)
            faults.run((6 + 3 * burst) * size)
            self._may_compact = burst > 0
            if known[leader].applied <= applied:
                return
