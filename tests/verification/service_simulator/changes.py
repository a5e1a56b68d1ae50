"""The operator, who makes one planned change at a time, and repeats requests that a fault fails."""

import asyncio
from contextlib import ExitStack
from hashlib import sha256
from random import Random

from huffleraft import HuffleraftError
from huffleraft.client.backup_requests import BackupClient
from huffleraft.core import Leader
from huffleraft.errors import OutcomeUnknown
from huffleraft.node.codec.levels import NEWEST
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.verification.service_simulator import excuses
from tests.verification.service_simulator.aims import Aim
from tests.verification.service_simulator.conditions import Condition
from tests.verification.service_simulator.plans import AFTER_FAULTS, UNUSUAL

_PERMANENT = ("member-refused", "no-such-member", "bad-request", "internal")


class SkippedError(Exception):
    """The step is impossible now, or would leave no majority running."""


def require_possible(condition):
    if not condition:
        raise SkippedError


def _is_handing_over(server):
    return isinstance(server.role, Leader) and server.role.transfer and server.role.transfer.told


class Changes:
    """*clients* has the processes of the sites `client` and `sync`."""

    def __init__(self, world, clients, thread):
        self._world, self._cluster = world, world.cluster
        self._clients, self._thread = clients, thread
        self._rng = world.rng("changes")
        self._changed_at = world.now
        self._timeout = world.environment.timeout
        """The timeout of the latest request."""
        self._via = self._aim = self._step = self._forms = None
        self._were_strict = []
        """For each planned change so far, whether it was held to the full promise."""

    async def make(self, step):
        world = self._world
        if step.pause:
            await world.sleep(step.pause)
        if step.change in AFTER_FAULTS:
            await world.until(
                lambda: world.faults.are_over and world.conditions.no_fault(world.now)
            )
            for aim in world.cluster.aims:
                aim.cancel()
        if step.aimed and self._rng.random() < 0.7:  # so that most of them meet a healthy cluster
            await world.until(lambda: world.conditions.no_fault(world.now))
        if step.pause or step.aimed:
            await world.announce()
        world.stir()
        world.conditions.mark(Condition.STEP)
        running = self._cluster.running
        member = running[step.of % len(running)]
        asker = None if step.via in self._clients else running[step.via % len(running)]
        self._via = asker.process if asker else self._clients[step.via]
        self._step, self._forms, began = step, Random(step.form), world.now
        world.note(f"--- {step.change} {member.id} via {self._via.name}")
        with (
            world.conditions.during(Condition.CHANGE),
            Aim(world, step.aimed, member, asker) as self._aim,
        ):
            try:
                await getattr(self, step.change)(member)
            except SkippedError:
                world.note("--- skipped")
            else:
                world.counts[f"change: {step.change}"] += 1
                if step.change not in (*UNUSUAL, *AFTER_FAULTS):
                    self._were_strict.append(not excuses.may_fail_a_sound_node(world, began))
        self.check_roles()

    def count(self):
        """Call this at the end of a run."""
        counts, were_strict = self._world.counts, self._were_strict
        counts["planned changes"] = len(were_strict)
        counts["planned changes held to the full promise"] = sum(were_strict)
        counts["runs that hold all their planned changes to the full promise"] = int(
            bool(were_strict) and all(were_strict)
        )

    def check_roles(self):
        """Check that no member has changed its role unless the operator asked for that."""
        voters = {one.id for one in self._cluster.members if one.votes}
        extra = set(self._cluster.configuration.voters) - voters
        self._world.require(not extra, "right-result", f"{sorted(extra)} should not vote")

    async def add(self, _, machine=None):
        await self._start(self._new_member(machine))

    async def add_learner(self, _, machine=None):
        await self._start(new := self._new_member(machine, learner=True))
        return new

    async def join(self, _):
        """Add a member, and wait for it as `cluster join` does."""
        options = self._choose({}, {}, {"learner": True})
        new = self._aim.subject = self._new_member(**options)
        options |= self._choose({"node_id": new.id}, {})
        self._cluster.launch(new)
        await self._world.until(lambda: new in self._cluster.open)
        self._changed_at = self._world.now
        address = self._cluster.address(new)
        await self._until_done(lambda api: api.join(address, **options, **self._hurry(api)))
        self._require_committed(
            lambda now: new.id in (now.voters if new.votes else now.learners),
            f"{new.id} lacks its role",
        )
        await self._cluster.until_ready(new)
        self._changed_at = self._world.now

    async def promote(self, _):
        learners = [one for one in self._cluster.running if not one.votes]
        new = self._aim.subject = learners[0] if learners else await self.add_learner(None)
        await self._until_done(
            lambda api: api.change_members(promote=[new.id], **self._hurry(api)),
            lambda now: new.id in now.voters,
        )
        new.votes = True

    async def remove(self, member, *, force=False):
        require_possible(self._has_majority(without=member, is_removed=True))
        is_stopped = not member.should_run
        request = self._choose(
            lambda api: api.remove(member.id, force=force, **self._hurry(api)),
            lambda api: api.change_members(remove=(member.id,), force=force, **self._hurry(api)),
        )
        with self._departure([member], force=force):
            await self._ask(request, lambda now: member.id not in (*now.voters, *now.learners))
            await self._forget(member, is_stopped=is_stopped)

    async def replace(self, member):
        """Remove a member, and add a node at its address."""
        await self.remove(member)
        await (self.add if member.votes else self.add_learner)(None, member.machine)

    async def swap(self, member):
        """Add one voter and remove another in a single change."""
        is_only = [one for one in self._cluster.members if one.votes] == [member]
        require_possible(is_only or self._has_majority(without=member, is_removed=True))
        await self._cluster.start(new := self._new_member(learner=True))
        self._changed_at = self._world.now
        change = {"add": [self._cluster.address(new)], "remove": [member.id]}
        with self._departure([member]):
            await self._until_done(
                lambda api: api.change_members(**change, **self._hurry(api)),
                lambda now: new.id in now.voters,
            )
            new.votes = True
            await self._forget(member)

    async def stop(self, member):
        require_possible(self._has_majority(without=member, is_removed=False))
        self._aim.reach("request")
        world, began, process = self._world, self._world.now, member.process
        others = [one for one in self._cluster.running if one.votes and one is not member]
        with self._leaving([member]):
            await self._cluster.stop(member)
        self._changed_at = world.now
        if others and process.api is not None:  # a fault may have kept it from opening
            has_led = process.api.server.vote.voted_for == member.id
            is_replaced = process.api.server.leader or not has_led
            world.require(
                is_replaced or excuses.fault_prevents_a_handover(world, member, began),
                "has-successor",
                f"{member.id} stopped without a successor",
            )

    async def start(self, _):
        stopped = [one for one in self._cluster.members if not one.should_run]
        require_possible(stopped)
        await self._start(stopped[0])

    async def restart(self, member):
        await self.stop(member)
        await self._start(member)

    async def transfer(self, _):
        require_possible(sum(one.votes for one in self._cluster.running) > 1)
        world, old = self._world, self._cluster.leader
        term = self._cluster.observer.newest_term
        result = await self._ask_for_a_transfer(None)
        is_new = not old or result.node_id != old.id
        world.require(
            is_new or excuses.old_leader_was_elected_again(world, term),
            "right-result",
            f"the transfer returned the old leader: {result}",
        )

    async def transfer_to(self, member):
        require_possible(member.votes)
        result = await self._ask_for_a_transfer(member.id)
        leader = result.node_id
        self._world.require(leader == member.id, "right-result", f"{leader} took over instead")

    async def _ask_for_a_transfer(self, to):
        """Request a transfer. Once a voter has been told to take over, no error may be definite."""
        told = []

        def note(old, _event, new, _effects):
            is_asked_for = self._cluster.processes[NODE.get()].stays  # or else it stops
            if is_asked_for and _is_handing_over(new) and not _is_handing_over(old):
                told.append(new.role.transfer.to)

        self._cluster.on_step.append(note)
        leader = self._cluster.leader
        others = [one.id for one in self._cluster.running if one.votes and one is not leader]
        result = await self._ask(
            lambda api: api.transfer_leadership(to),
            lambda _: told,
            successors=[to] if to else others,
        )
        self._cluster.on_step.remove(note)
        return result

    async def snapshot(self, member):
        if self._via.site == "node":
            self._via = member.process
        await self._ask(lambda api: api.take_snapshot())

    async def backup(self, member):
        """Do what `huffleraft cluster backup` does."""
        world = self._world

        def download():
            began, least, data = world.now, world.log.acknowledged, b""
            with self._cluster.new_client(BackupClient, member) as client:
                made = client.make_backup()
                while len(data) < made.size and (more := client.read_backup(made, len(data))):
                    data += more
                client.drop_backup(made)
            world.require(made.index >= least, "right-result", f"{made} lacks index {least}")
            is_intact, missing = sha256(data).hexdigest() == made.sha256, made.size - len(data)
            world.require(
                is_intact or excuses.fault_cuts_a_backup_short(world, member, missing, began),
                "right-result",
                f"the download differs from {made}",
            )

        self._via = self._clients["sync"]
        await self._ask(lambda _: self._thread.run(download))

    async def upgrade(self, _):
        require_possible(len(self._cluster.running) == len(self._cluster.members))
        await self._ask(lambda api: api.upgrade())
        self._require_committed(lambda now: now.level == NEWEST, "nothing was upgraded")

    async def idle(self, _):
        """Pause the load for a while, so that the next change finds equally long logs."""
        self._world.idle_until = self._world.now + 0.5 * self._world.environment.pace
        await self._world.sleep(0.3)

    def _choose(self, usual, *others):
        """Return one form of an argument."""
        return self._forms.choice([usual, *others]) if self._step.form else usual

    def _departure(self, members, *, force=False):
        """Return a context manager for the removal of *members*."""
        cluster, stack = self._cluster, self._leaving(members, Condition.LEADER_LEAVES)
        for one in members:
            one.is_leaving, one.process.stays = True, False
        voters = [one for one in cluster.running if one.id in cluster.configuration.voters]
        has_successor = any(one not in members for one in voters)
        is_abrupt = force and self._world.conditions.had(Condition.LEADER_LEAVES, self._world.now)
        if is_abrupt or not has_successor:
            stack.enter_context(self._world.conditions.during(Condition.NO_SUCCESSOR))
        return stack

    def _leaving(self, members, *conditions):
        """Return a context manager for the time in which *members* stop or are removed."""
        world, stack = self._world, ExitStack()
        if self._cluster.leader in members or world.dependencies.leader_was_unsteady(world.now):
            for condition in (*conditions, Condition.HANDOVER):
                stack.enter_context(world.conditions.during(condition))
        return stack

    def _hurry(self, api):
        """Return a short timeout for some requests to nodes, if a fault may fail them anyway."""
        if hasattr(type(api), "node_id") and self._aim.has_faults and self._rng.random() < 0.5:
            self._timeout = self._rng.uniform(0.1, 1) * self._world.environment.pace
            return {"timeout": self._timeout}
        return {}

    def _new_member(self, machine=None, *, learner=False):
        cluster = self._cluster
        require_possible(cluster.free_machines)
        seed = cluster.address(self._rng.choice(cluster.running))
        seeds = self._choose(seed, [seed], [cluster.address(one) for one in cluster.running])
        return cluster.new_member(machine or cluster.free_machines[-1], join=seeds, learner=learner)

    async def _start(self, member):
        self._aim.subject = member
        self._aim.reach("request")
        await self._cluster.start(member)
        self._changed_at = self._world.now

    async def _forget(self, member, *, is_stopped=False):
        self._require_committed(lambda now: member.id not in now.voters, f"{member.id} still votes")
        if is_stopped:
            self._cluster.launch(member)
        while not member.supervisor.done():
            await asyncio.wait([member.supervisor], timeout=self._world.environment.timeout)
            if not member.supervisor.done() and excuses.node_knows_no_member(self._world, member):
                await self._cluster.stop(member)
        member.supervisor.result()
        self._cluster.members.remove(member)

    async def _until_done(self, request, has_effect=None):
        while not (result := await self._ask(request, has_effect)).done:
            await self._world.sleep(0.05)
        if has_effect:
            self._require_committed(has_effect, "the change is not done")
        return result

    async def _ask(self, request, has_effect=None, *, expected=None, successors=()):
        """Repeat *request* until it succeeds, or fails with the code *expected*.

        *has_effect* recognizes the configuration that it asks for. *successors* are the ids of the
        members that it asks to lead.
        """
        world = self._world
        self._aim.reach("request")
        while True:
            via, began = self._via if self._via.is_open else self._clients["client"], world.now
            self._timeout = world.environment.timeout
            outcome = await self._attempt(via, request)
            if not isinstance(outcome, HuffleraftError):
                return outcome
            if outcome.code == expected:
                return expected
            world.note(f"--- {via.name} got {outcome!r:.200}")
            world.counts[f"repeated: {outcome.code}"] += 1
            is_excused = (
                excuses.change_follows_too_soon(world, outcome, began, self._changed_at)
                or excuses.timeout_is_short(world, self._timeout, began)
                or excuses.of_error(world, via.life, outcome, began)
                or excuses.fault_fails_a_change(world, began)
                or excuses.node_leaves_before_its_change_ends(world, via, self._step)
                or excuses.successors_need_a_snapshot(world, outcome, successors, began)
            )
            world.require(is_excused, "change-succeeds", f"{via.name} got: {outcome}")
            await world.sleep(
                0.05 if world.conditions.no_fault(began) else self._rng.uniform(0.1, 2)
            )
            world.require(
                outcome.code not in _PERMANENT
                or excuses.node_is_leaving(world, via)
                or excuses.refusal_has_another_code(world, expected),
                "change-succeeds",
                f"no fault explains this: {outcome}",
            )
            if not outcome.definite:
                has_effect = None
            elif has_effect and has_effect(self._cluster.configuration):
                world.fail("failed-never", f"the change took effect, despite {outcome!r}")

    async def _attempt(self, via, request):
        async def ask():
            try:
                return await request(via.api)
            except HuffleraftError as error:
                return error

        asking = self._world.spawn(ask(), via.life)
        while not (asking.done() or via.is_dead):
            await asyncio.wait([asking], timeout=0.1)
        return asking.result() if asking.done() else OutcomeUnknown("the caller was killed")

    def _require_committed(self, holds, complaint):
        self._world.require(
            holds(self._cluster.configuration), "right-result", f"after success, {complaint}"
        )

    def _has_majority(self, *, without, is_removed):
        voters = sum(one.votes for one in self._cluster.members) - (is_removed and without.votes)
        return 2 * sum(one.votes for one in self._cluster.running if one is not without) > voters
