"""The storm of stage 7, in which leaders are asked to change the voters."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from random import Random
from typing import Final

from huffleraft.lab.faults import Faults
from huffleraft.lab.logs import last_saved_index
from huffleraft.lab.reigns import Reigns
from huffleraft.lab.voters import Configuration
from huffleraft.lab.world import World

SERVERS: Final = 6
INITIAL_VOTERS: Final = (3, 1, 4, 2, 4, 5, 3, 4, 2)
"""The runs take these numbers in turn."""


class MembershipStorm:
    """Changes among random faults, or by a series of rival leaders if the storm *has_reigns*."""

    def __init__(self, world: World, random: Random, *, has_reigns: bool) -> None:
        self._world, self._random, self._has_reigns = world, random, has_reigns
        self._faults = Faults(world, random, has_reigns=has_reigns)
        self._reigns = Reigns(world, self._faults, random)
        self._voters, self._known = world.referee.voters, world.referee.known
        self._wanted: tuple[int, ...] = ()
        self._growth = random.choice((0.1, 0.4, 0.7))
        self._strides = random.choice(((1,), (1, 1, 2, 3), (2, 3, 4)))

    def rage(self, rounds: int) -> None:
        """Play this many reigns, or run for about as long."""
        faults, random = self._faults, self._random
        if not self._has_reigns:
            for _ in range(5 * rounds):
                faults.run(random.choice((3, 10, 40)))
                for node in self._voters.lone():  # Faults follow messages, and it may send none.
                    faults.command(node, 1)
                    faults.strike()
                self._change(faults.leader(), is_new=random.random() < 0.2)
            return
        if random.random() < 0.7:
            faults.cease()
        turns = random.choice(((1,), (1, 1, 2, 4)))
        for _ in range(rounds):
            if ruler := self._elect():
                self._rule(ruler, random.choice(turns))

    def compete(self) -> None:
        """Let new leaders change one server at once. Only every second one is heard, and barely."""
        self._faults.cease()
        self._strides, self._growth = (1,), 0.3
        for is_heard in (False, True, False):
            if ruler := self._elect():
                self._change(ruler, is_new=True)
                self._faults.run(2)
                if is_heard:
                    self._replicate(ruler, self._audience(ruler))

    def interrupt_change(self) -> None:
        """Leave the calm a change that meets a snapshot, a crash or a rival.

        No further change follows, because that would repair a server that has the wrong voters.
        """
        faults, random, nodes = self._faults, self._random, self._world.nodes
        faults.cease()
        if not (ruler := self._elect()):
            return
        self._replicate(ruler, nodes)
        self._reigns.fill_logs(ruler)
        self._reigns.gather(ruler, ())
        others = set(self._voters.of(ruler).voters) - {ruler}
        if len(others) == 1:  # Only the ruler can then be elected, although it has no vote.
            faults.clock.take("change", ruler, voters=tuple(others))
        else:
            self._change(ruler, is_new=True)
        if is_heard := random.random() < 0.4:
            self._replicate(ruler, self._audience(ruler))
        faults.snapshot(ruler)
        faults.run(2)
        for node in random.choice(((), (ruler,), nodes)):
            faults.clock.take("start", node)
        if not is_heard and (rival := self._elect()) not in {0, ruler}:
            if random.choice((True, False)):  # A snapshot will replace the change.
                self._replicate(rival, set(nodes) - {ruler})
                faults.snapshot(rival)
            self._replicate(rival, nodes)

    def _change(self, node: int, *, is_new: bool) -> bool:
        """Return whether *node* accepts a change, to new voters or to the ones wanted before."""
        voters, random = self._voters, self._random
        wanted, spare = list(voters.of(node).voters), voters.spare(node)
        if is_new or voters.permitted(node, self._wanted) == tuple(wanted):
            random.shuffle(wanted)
            for _ in range(random.choice(self._strides)):
                if spare and (len(wanted) < 2 or random.random() < self._growth):
                    wanted.append(spare.pop(random.randrange(len(spare))))
                elif len(wanted) > 1:
                    del wanted[0]
            self._wanted = tuple(wanted)
        return self._faults.clock.take("change", node, voters=self._wanted).is_accepted

    def _elect(self) -> int:
        """Let backward servers elect one of themselves, which nobody hears. Return it, or 0."""
        ends = {node: self._end_of_log(node) for node in self._world.nodes}
        order = sorted(self._random.sample(list(ends), len(ends)), key=ends.__getitem__)
        latest = self._reigns.latest_leader()
        able = [
            node
            for node in order
            if node != latest
            and (node in self._voters.of(node).members or self._known[node].leads)
            and self._voters.of(node).is_quorum([one for one in order if ends[one] <= ends[node]])
        ] or [latest or 1]
        # A server that lacks a committed entry must not win, so it is the one to try.
        committed = self._world.referee.commits.log
        lacking = [one for one in able if committed and ends[one] < (committed[-1], len(committed))]
        ruler = self._random.choice(lacking or self._random.choice((able[:1], able[:1], able)))
        self._reigns.elect(ruler, _bare_quorum(self._voters.of(ruler), ruler, order), ())
        if ruler in self._voters.lone():
            self._reigns.strand(ruler, 1)
        return ruler if self._known[ruler].is_leading else 0

    def _rule(self, ruler: int, turns: int) -> None:
        """Ask *ruler* for changes, of which nobody hears, or only just enough servers."""
        faults, random, nodes = self._faults, self._random, self._world.nodes
        for turn in range(turns):
            before = self._voters.of(ruler)
            self._reigns.gather(ruler, ())
            self._change(ruler, is_new=not turn or random.random() < 0.3)
            for _ in range(2):
                faults.run(1)
                if self._voters.of(ruler) == before and random.random() < 0.8:
                    # It may wait for a commit, or for the new servers to catch up.
                    joiners = set(self._wanted) - before.members
                    self._replicate(ruler, random.choice((nodes, joiners | self._audience(ruler))))
                    self._reigns.gather(ruler, ())
                    self._change(ruler, is_new=False)
            if (draw := random.randrange(8)) < 4:
                self._replicate(ruler, self._audience(ruler))
            elif draw == 4:
                self._replicate(ruler, random.sample(nodes, random.randint(2, len(nodes))))
            if random.random() < 0.2:
                faults.snapshot(ruler)

    def _replicate(self, ruler: int, audience: Collection[int]) -> None:
        self._reigns.gather(ruler, audience)
        self._faults.wake(ruler)
        self._faults.send_command(ruler)
        self._faults.clock.take("read", ruler)
        self._faults.run(self._random.choice((8, 16)) * len(audience) + 1)

    def _audience(self, ruler: int) -> set[int]:
        """Return a bare quorum that leaves a rival with other voters as many of them as it can."""
        nodes = self._random.sample(self._world.nodes, len(self._world.nodes))
        own = self._voters.of(ruler)
        rivals = [one for one in nodes if self._voters.of(one) != own]
        leaders = [one for one in rivals if self._known[one].leads]
        for rival in (leaders or rivals)[:1]:
            nodes = sorted(nodes, key=self._voters.of(rival).members.__contains__)
            nodes.remove(rival)
            nodes.append(rival)
        if own.old and self._random.random() < 0.3:  # The new voters alone must not be enough.
            own, nodes = Configuration(own.voters), sorted(nodes, key=own.old.__contains__)
        return _bare_quorum(own, ruler, nodes)

    def _end_of_log(self, node: int) -> tuple[int, int]:
        saved = self._known[node].saved
        terms = [saved.snapshot.last_included_term, *(one.term for one in saved.log[-1:])]
        return max(terms), last_saved_index(saved)


def _bare_quorum(configuration: Configuration, ruler: int, order: Sequence[int]) -> set[int]:
    """Return peers that *ruler* needs for a quorum. Prefer those that are early in *order*."""
    peers = set(order) - {ruler}
    for one in reversed(order):
        if configuration.is_quorum(peers - {one} | {ruler}):
            peers.discard(one)
    return peers
