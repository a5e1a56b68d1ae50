"""The operator's steps that are not planned changes: repairs, risks and mistakes."""

import asyncio
from dataclasses import replace

from huffleraft import HuffleraftError
from huffleraft.errors import (
    DataDirEmpty,
    EntriesLost,
    FounderDiskGone,
    MemberRefused,
    MemberRemoved,
)
from jepsen_lite.targets.huffleraft.simulation.incarnation import Incarnation
from tests.verification.service_simulator import excuses
from tests.verification.service_simulator.changes import require_possible
from tests.verification.service_simulator.combined_changes import CombinedChanges
from tests.verification.service_simulator.conditions import Condition
from tests.verification.service_simulator.disks import Disk
from tests.verification.service_simulator.divergence import Divergence


class UnusualChanges(CombinedChanges):
    async def force_remove(self, member):
        require_possible(self._has_majority(without=member, is_removed=True))
        async with self._world.faults.impairing(member):
            await self.remove(member, force=True)

    async def remove_stopped(self, member):
        """Remove a member while it is stopped. When it starts again, it must find that out."""
        await self.stop(member)
        await self.remove(member)

    async def move(self, member):
        """Restart a member at another address."""
        require_possible(self._cluster.free_machines)
        member = self._rng.choice(
            [member, *(one for one in self._cluster.running if not one.votes)]
        )
        await self.stop(member)
        async with self._world.faults.impairing(member):
            member.machine = self._cluster.free_machines[0]
            address = member.options["advertise"] = self._cluster.address(member)
            await self._start(member)
            await self._world.until(
                lambda: self._cluster.configuration.address_of(member.id) == address
            )

    async def mistake(self, member):
        """Request changes that must be refused, and others that must change nothing."""
        cluster, address = self._cluster, self._cluster.address(member)
        voters = [one.id for one in cluster.members if one.votes]
        mistakes = [
            ("no-such-member", lambda api: api.remove("nobody")),
            ("no-such-member", lambda api: api.change_members(promote=["nobody"])),
            ("transfer-refused", lambda api: api.transfer_leadership("nobody")),
            ("member-refused", lambda api: api.join(address, node_id="nobody")),
            ("member-refused", lambda api: api.change_members(remove=voters)),
            ("member-refused", lambda api: api.change_members(remove=[member.id] * 2)),
            self._choose(
                ("no-such-member", lambda api: api.change_members(remove=["nobody"])),
                ("no-such-member", lambda api: api.change_members(remove=[member.id, "nobody"])),
                ("no-such-member", lambda api: api.change_members(remove=["nobody"], force=True)),
                ("member-refused", lambda api: api.change_members(remove=voters, force=True)),
                (
                    "member-refused",
                    lambda api: api.change_members(promote=[member.id], remove=[member.id]),
                ),
            ),
        ]
        if learners := [one.id for one in cluster.members if not one.votes]:
            mistakes.append(("transfer-refused", lambda api: api.transfer_leadership(learners[0])))
        for code, request in mistakes:
            await self._refused(code, request)
        await self._until_done(lambda api: api.join(address, learner=True))
        has_role = member.votes == (member.id in cluster.configuration.voters)
        self._world.require(has_role, "right-result", f"joining again changed {member.id}'s role")

    async def rely_on_stopped(self, member):
        """Stop *member*, and at once request changes that need it, which must be refused."""
        world, cluster = self._world, self._cluster
        await self.stop(member)
        # By then the others have seen its connections close, but have not missed its responses.
        await asyncio.sleep(world.environment.round_trip + 0.02)
        running = [one.id for one in cluster.running if one.votes]
        if away := sum(one.votes and not one.should_run for one in cluster.members):
            needed = self._forms.sample(running, len(running) - away)
            await self._refused("quorum-at-risk", lambda api: api.change_members(remove=needed))
        await self._refused("transfer-refused", lambda api: api.transfer_leadership(member.id))
        requests = [lambda api: api.join(cluster.address(member), **_briefly(api))]
        if not member.votes:
            requests.append(lambda api: api.change_members(promote=[member.id], **_briefly(api)))
        await self._refused("member-unreachable", self._forms.choice(requests))
        await self._start(member)

    async def transfer_to_restored(self, _):
        """Let the member lead that has last received a snapshot."""
        receiver = self._world.snapshots.receiver
        restored = [one for one in self._cluster.running if one.id == receiver]
        require_possible(restored)
        await self.transfer_to(restored[0])

    async def _refused(self, code, request):
        world, began, leader = self._world, self._world.now, self._cluster.leader
        outcome = await self._ask(request, expected=code)
        world.require(outcome == code, "right-result", f"{outcome} instead of {code}")
        has_moved = leader is not None and leader is not self._cluster.leader
        is_harmless = not has_moved or excuses.fault_fails_a_change(world, began)
        world.require(is_harmless, "failed-never", f"a request got {code}, but moved the leader")
        self._world.counts[f"refused: {code}"] += 1
        # Each request gets its own deadline, because a SyncClient must wait for the only thread.
        self._world.conditions.mark(Condition.STEP)

    async def risk_quorum(self, member):
        """Remove a voter that the quorum needs while *member* is stopped, and then force that."""
        world, cluster = self._world, self._cluster
        voters = [one for one in cluster.members if one.votes]
        require_possible(member.votes and len(voters) == 3 and set(voters) <= set(cluster.running))
        await self.stop(member)
        await world.sleep(3)
        needed = self._rng.choice([one for one in voters if one is not member])
        async with world.faults.impairing(member), world.faults.impairing(needed):
            await self._refused("quorum-at-risk", lambda api: api.remove(needed.id))
            await self._refused("transfer-refused", lambda api: api.transfer_leadership(member.id))
            needed.is_leaving, needed.process.stays = True, False
            forcing = world.spawn(self._ask(lambda api: api.remove(needed.id, force=True)))
            await world.until(lambda: any(_lacks(one, needed) for one in cluster.open))
            await self._start(member)
            await forcing
            await self._forget(needed)

    async def wipe(self, member):
        """Start a member once without its volume, which must fail."""
        cluster = self._cluster
        seeds = [cluster.address(one) for one in cluster.running if one is not member]
        starts = [({"create": False}, DataDirEmpty), ({"join": seeds}, MemberRefused)]
        listed = member.options.get("bootstrap")
        if listed == {one.id: cluster.address(one) for one in cluster.running}:
            starts += [({"bootstrap": listed}, FounderDiskGone)] * 2
        await self._until_quiet()
        await self.stop(member)
        await self._start_impostor(member, *self._rng.choice(starts))
        await self._start(member)

    async def rejoin(self, member):
        """Remove a member twice, and then start a new node with its id, which must fail."""
        await self.remove(member)
        await self._ask(lambda api: api.remove(member.id))
        await self._until_quiet()
        seeds = [self._cluster.address(one) for one in self._cluster.running]
        # A leader that still sends the member its removal first notices the missing entries.
        await self._start_impostor(member, {"join": seeds}, MemberRemoved | EntriesLost)

    async def _until_quiet(self):
        """Wait until every node knows what has happened, so that any of them can refuse a node."""
        await self._world.until(lambda: self._world.faults.are_over)
        await self._world.faults.recovery()
        self._aim.cancel()

    async def _start_impostor(self, member, options, expected):
        world, cluster = self._world, self._cluster
        life = Incarnation(member.machine, 1, member.clock)

        async def run():
            try:
                async with cluster.opening(replace(member, disk=Disk(), options=options)):
                    await asyncio.sleep(2 * world.environment.timeout)
            except HuffleraftError as error:
                return error

        cluster.impostors.add(member.machine)
        async with world.faults.impairing(member):
            error = await world.spawn(run(), life)
        cluster.observed.stopped(life)
        cluster.impostors.clear()
        text = f"with an empty disk and {options}, {member.id} ended with {error!r}"
        world.require(isinstance(error, expected), "right-result", text)

    async def diverge(self, member):
        """Damage the state of a member, and then repair or remove it once that is reported."""
        world, cluster = self._world, self._cluster
        require_possible(Divergence.is_possible(world))
        world.conditions.mark(Condition.DIVERGENCE)
        async with world.faults.impairing(member):
            divergence = Divergence(world, member)
            self._via = self._clients["client"]
            await self._ask(divergence.write)
            await divergence.until_reported()
            await self._until_quiet()
            if self._rng.random() < 0.5:
                await self.restart(self._rng.choice(cluster.running))
            await divergence.check_reports()
            if self._rng.random() < 0.5:
                await self.remove(member)
            await divergence.repair()


def _briefly(api):
    """Return the option with which a node gives up as soon as a client, and not after a minute."""
    return {"timeout": 5} if hasattr(type(api), "node_id") else {}


def _lacks(member, voter):
    return voter.id not in member.process.api.server.configuration.voters
