"""Makes commands slow, and checks that a follower with a backlog leaves the lead to another."""

import asyncio
from contextlib import suppress
from functools import partial
from itertools import permutations

from huffleraft import HuffleraftError
from huffleraft.core import Candidate, Follower, PreCandidate, Received
from tests.verification.service_simulator import excuses, internals
from tests.verification.service_simulator.replicated import Counters

_WRITES_AT_ONCE = 8


class SlowMachine:
    """A state machine that needs its member's `entry_seconds` for each entry."""

    def __init__(self, machine, member):
        self._machine, self._member = machine, member

    def __getattr__(self, name):
        return getattr(self._machine, name)

    def apply_at_once(self, entries, bytes_max):
        return (
            None if self._member.entry_seconds else self._machine.apply_at_once(entries, bytes_max)
        )

    async def apply(self, entries, bytes_max):
        for _ in entries:
            if self._member.entry_seconds:
                await asyncio.sleep(self._member.entry_seconds)
        return await self._machine.apply(entries, bytes_max)


class BacklogChecks:
    def __init__(self, world):
        self._world = world
        self._timeout = world.cluster.settings.election_max
        self._since = {}
        """For each follower with a backlog and each current one, since when they have been so."""
        self._visible_since = {}
        """The same, but only while no fault hides the current one from the other."""
        self._heard = {}
        """When each node last heard from its leader."""

    def start(self):
        world = self._world
        if any(fault.kind == "slow_commands" for fault in world.plan.faults):
            world.cluster.on_every_node(self._slow_down)
            world.cluster.on_step.append(self._stepped)
            world.checks.append(self._observe)
            world.spawn(self._fill_the_log())

    def _slow_down(self, process):
        internals.wrap_state_machine(process.api, partial(SlowMachine, member=process.member))

    async def _fill_the_log(self):
        """Write faster than a slow node applies."""
        world = self._world
        while not world.is_ending:
            leader = world.cluster.leader
            if leader and any(one.entry_seconds for one in world.cluster.members):
                for _ in range(_WRITES_AT_ONCE):
                    world.spawn(self._write(leader.process.api), leader.process.life)
            await world.sleep(0.2)

    async def _write(self, api):
        with suppress(HuffleraftError):
            if self._world.environment.has_class:
                await api.call(Counters.add, "backlog")
            else:
                await api.set("backlog", b"")

    def _observe(self):
        world = self._world
        pairs = [pair for pair in permutations(world.cluster.open, 2) if self._must_defer(*pair)]
        self._since = {pair: self._since.get(pair, world.now) for pair in pairs}
        self._visible_since = {
            pair: self._visible_since.get(pair, world.now)
            for pair in pairs
            if not excuses.fault_hides_a_current_voter.holds(world, *pair)
        }

    def _must_defer(self, slow, other):
        """Whether *slow* has a long backlog, and the voter *other* has none."""
        if not (slow.process.is_open and other.process.is_open):
            return False
        ours, theirs = internals.node(slow.process.api), internals.node(other.process.api)
        backlog = (ours.server.last_applied - ours.applied) * slow.entry_seconds
        if backlog < 2 * self._timeout or not slow.process.stays:
            return False
        is_voter = other.id in ours.server.configuration.electors and other.process.stays
        return is_voter and isinstance(theirs.server.role, Follower) and other.process.is_ready

    def _stepped(self, old, event, new, _effects):
        world = self._world
        if isinstance(event, Received) and event.message.source == new.leader:
            self._heard[new.id] = world.now
        if not (isinstance(old.role, Follower) and isinstance(new.role, PreCandidate | Candidate)):
            return
        for (slow, other), since in self._since.items():
            if world.now - since > self._timeout and self._must_defer(slow, other):
                self._check_campaign(new.id, slow, other)

    def _check_campaign(self, candidate, slow, other):
        world, is_hidden = self._world, excuses.fault_hides_a_current_voter
        visible_for = world.now - self._visible_since.get((slow, other), world.now)
        if not is_hidden.holds(world, slow, other, visible_for):
            world.counts["backlog: met an election"] += 1
        silence = world.now - self._heard.get(candidate, 0)
        world.require(
            candidate != slow.id
            or excuses.backlog_has_waited_its_turn(world, silence)
            or is_hidden(world, slow, other, visible_for),
            "current-leads",
            f"{slow.id} campaigns with a backlog, although {other.id} is current",
        )
