"""The calm of stage 7, in which the servers must agree on their voters, and change them again."""

from __future__ import annotations

from collections.abc import Collection
from random import Random
from typing import Any, Final

from huffleraft.lab.calm import PATIENT, Calm, Patience
from huffleraft.lab.clock import LATENCY_MS
from huffleraft.lab.faults import can_snapshot
from huffleraft.lab.interface import AppendEntries
from huffleraft.lab.links import Packet
from huffleraft.lab.rules import Rule, Stalled
from huffleraft.lab.stalled_election import describe_election
from huffleraft.lab.voters import Configuration, names_of
from huffleraft.lab.world import World

RETRY_MS: Final = 100
"""The time between the first requests. It grows, so that a stall does not fill the logs."""


class MembershipCalm(Calm):
    """Plays the clients and the operator, who shuts down the servers that are no longer needed.

    Many designs rely on that, because a removed server may go on leading or campaigning.
    """

    def __init__(self, world: World, connected: Collection[int], random: Random) -> None:
        super().__init__(world, connected, random)
        self._referee, self._voters = world.referee, world.referee.voters
        self._agreed: tuple[int, ...] = ()
        """The latest voters that all used the same configuration, which has just them."""
        self._commands: list[tuple[int, Any]] = []
        self._reads: list[tuple[int, Any]] = []
        """These are the requests since then, each with its server."""

    def demand_progress(self, patience: Patience = PATIENT) -> None:
        """Raise `Stalled` unless the voters serve clients, before and after further changes."""
        self._settle((), patience)
        followers = [one for one in self._agreed if one != self._leader()]
        leaving = self._random.sample(followers, len(followers) > 1)
        wanted = {*self._agreed, *self._voters.spare(self._leader())[:1]}.difference(leaving)
        self._settle(tuple(wanted), patience)
        # A leader may refuse to remove itself, or its last follower.
        others = tuple(one for one in self._agreed if one != self._leader())
        last = self._random.choice((others, others, (self._leader(),)))
        if others and self._clock.take("change", self._leader(), voters=last).is_accepted:
            self._settle((), patience)

    def _route(self, packet: Packet) -> list[float]:
        is_down = packet.to in self._clock.dozing or packet.sender in self._clock.dozing
        return [] if is_down else [self._random.uniform(*LATENCY_MS)]

    def _leader(self) -> int:
        """Return the leader of the highest term, or an initial voter if there has been none."""
        return self._referee.leaders.get(max(self._referee.leaders, default=0), 1)

    def _settle(self, wanted: tuple[int, ...], patience: Patience) -> None:
        """Run until the *wanted* voters, or any if that is empty, agree and serve clients."""
        clock, referee = self._clock, self._referee
        self._commands, self._reads = [], []
        begun, limit, committed = clock.now, self._limit(patience), len(referee.commits.log)
        first_step = len(self._world.steps)
        while True:
            leader, elapsed = self._leader(), clock.now - begun
            target = self._voters.permitted(leader, wanted)
            self._shut_down_others(leader, target)
            if not (stall := self._shortfall(leader, target)):
                return
            if elapsed >= limit * clock.stable_ms:
                break
            if elapsed > clock.stable_ms / 2 and can_snapshot(self._world, leader):
                clock.take("snapshot", leader)  # A joiner may refuse one that does not list it.
            self._make_requests(leader, target)
            self._wait(max(RETRY_MS, elapsed / 8))
        rule, what = stall
        if is_stuck := len(referee.commits.log) == committed:
            rule, what = Rule.CHANGES_FINISH, "no leader committed a command."
        steps = self._world.steps[first_step:]
        late = [packet for step in steps[len(steps) // 2 :] for packet in step.packets]
        has_leader = any(isinstance(one.message, AppendEntries) for one in late)
        if (is_stuck or not has_leader) and (election := describe_election(late, referee)):
            rule, what = Rule.CHANGES_FINISH, what + election
        elif is_stuck and not has_leader:
            what += " In the end, no server sent RequestVote or AppendEntries."
        down = f" The operator has shut down {names_of(clock.dozing)}." if clock.dozing else ""
        raise Stalled(rule, f"With no faults for {self._seconds()}, {what}{down}")

    def _shut_down_others(self, leader: int, target: tuple[int, ...]) -> None:
        voters, down = self._voters.of(leader).voters, set(self._clock.dozing)
        if voters and not self._dissenters(voters):
            if voters != self._agreed:
                self._agreed, self._commands, self._reads = voters, [], []
            down = set(self._world.nodes)
        needed = (self._voters.of(one).members for one in (leader, *self._agreed))
        self._clock.dozing = down.difference(target, *needed)

    def _dissenters(self, voters: tuple[int, ...]) -> list[int]:
        return [one for one in voters if self._voters.of(one) != Configuration(voters)]

    def _make_requests(self, leader: int, target: tuple[int, ...]) -> None:
        clock = self._clock
        for node in sorted({leader, *self._voters.lone()}.difference(clock.dozing)):
            client = f"zoe{len(self._world.steps)}"
            self._commands.append((node, clock.take("command", node, client=client).given))
            self._reads.append((node, clock.take("read", node).given))
        if self._voters.of(leader) != Configuration(target) and leader not in clock.dozing:
            clock.take("change", leader, voters=target)

    def _wait(self, milliseconds: float) -> None:
        """Stop early at a leader's election or first commit, since it may soon be disrupted."""
        clock, referee = self._clock, self._referee
        end, before = clock.now + milliseconds, (len(referee.leaders), referee.commits.log[-1:])
        while clock.now < end and before == (len(referee.leaders), referee.commits.log[-1:]):
            if step := clock.advance():
                self._count_messages(step)
            else:
                clock.now = max(clock.now, end)

    def _shortfall(self, leader: int, target: tuple[int, ...]) -> tuple[Rule, str] | None:
        """Return the first demand that the servers have not met yet."""
        clients, known, current = (
            self._referee.clients,
            self._referee.known,
            self._voters.of(leader),
        )
        if current != Configuration(target) or not target:
            goal = Configuration(target)
            return Rule.CHANGES_FINISH, f"n{leader} never got from the voters {current} to {goal}."
        indexes = (clients.first_index(command) for _, command in self._commands)
        if not (index := next(filter(None, indexes), 0)):
            return Rule.CHANGES_FINISH, f"the voters {current} committed no new command."
        if behind := [one for one in target if known[one].applied < index]:
            return Rule.COMMANDS_COMMIT, (
                f"{names_of(behind)} of the voters {current} never applied index {index}."
                f"{known[behind[0]].denial}"
            )
        if others := self._dissenters(target):
            return Rule.VOTERS_FOLLOW_LOG, (
                f"n{others[0]} caught up with the leader n{leader}, but uses the voters "
                f"{self._voters.of(others[0])}, and n{leader} uses {current}."
            )
        if all(one in clients.waiting for one in self._commands):
            return Rule.CLIENTS_GET_ANSWERS, f"the voters {current} never replied to a command."
        if all(one in clients.reads for one in self._reads):
            return Rule.CLIENTS_GET_ANSWERS, f"the voters {current} never served a read."
        return None
