"""The planned changes. Each begins as soon as the previous one has returned."""

import asyncio

from huffleraft import Client, HuffleraftError, wire
from huffleraft.client.messages import Request
from huffleraft.client.retries import Operation
from huffleraft.codec.levels import NEWEST
from huffleraft.errors import QuorumAtRisk, TransferRefused, TransferUndecided

_EXCUSED_SECONDS = {QuorumAtRisk.code: 1.0, TransferRefused.code: 1.0, TransferUndecided.code: 0.05}
"""How long after a start or a stop the operator may have to repeat a request."""


class SkippedError(Exception):
    """The step is impossible now, or would leave no majority running."""


def _require(condition):
    if not condition:
        raise SkippedError


class Changes:
    def __init__(self, world, load):
        self._world, self._load = world, load
        self._changed_at = world.clock.seconds

    async def make(self, step):
        world, running = self._world, self._world.running
        member = running[step.of % len(running)]
        via = world.client if step.via is None else running[step.via % len(running)].process
        world.note(f"--- {step.change} {member.id} via {via.name}")
        try:
            await getattr(self, step.change)(member, via)
        except SkippedError:
            world.note("--- skipped")
        else:
            world.counts[f"change: {step.change}"] += 1

    async def add(self, *_, machine=None, learner=False):
        world = self._world
        _require(world.free_machines)
        seed = world.rng.choice(world.running).address
        new = world.new_member(machine or world.free_machines[-1], join=seed, learner=learner)
        await self._start(new)
        return new

    async def add_learner(self, *_):
        return await self.add(learner=True)

    async def promote(self, _, via):
        learners = [one for one in self._world.running if not one.votes]
        learner = learners[0] if learners else await self.add_learner()
        await self._change(via, promote=[learner.id])
        learner.votes = True

    async def remove(self, member, via):
        _require(self._has_majority(without=member, is_removed=True))
        member.process.stays = False
        await self._ask(via, lambda: via.api.remove(member.id))
        await self._forget(member)

    async def replace(self, member, via):
        """Remove a member, and add a node at its address."""
        await self.remove(member, via)
        await self.add(machine=member.machine, learner=not member.votes)

    async def swap(self, member, via):
        """Add one voter and remove another in a single change."""
        _require(self._has_majority(without=member, is_removed=True))
        new = await self.add_learner()
        member.process.stays = False
        await self._change(via, add=[new.address], remove=[member.id])
        new.votes = True
        await self._forget(member)

    async def stop(self, member, _):
        _require(self._has_majority(without=member, is_removed=False))
        member.process.stays = False
        member.process.close.set()
        await member.process.task
        self._changed_at = self._world.clock.seconds
        leader = member.process.api.server.leader
        assert leader or not self._has_led(member), f"{member.id} stopped without a successor"

    async def start(self, *_):
        stopped = [one for one in self._world.members if not one.process.stays]
        _require(stopped)
        await self._start(stopped[0])

    async def restart(self, member, via):
        await self.stop(member, via)
        await self._start(member)

    async def transfer(self, _, via):
        _require(sum(one.votes for one in self._world.running) > 1)
        await self._ask(via, via.api.transfer_leadership)

    async def transfer_to(self, member, via):
        _require(member.votes)
        await self._ask(via, lambda: via.api.transfer_leadership(member.id))

    async def snapshot(self, member, _):
        await member.process.run(member.process.api.take_snapshot())

    async def backup(self, member, _):
        """Send the request of `huffleraft cluster backup`, whose own client needs a thread."""
        async with Client(member.address) as client:
            operation = Operation("backup", client._state)
            await client._http.run(operation.read(Request("POST", wire.BACKUP)))

    async def upgrade(self, _, via):
        _require(len(self._world.running) == len(self._world.members))
        await self._ask(via, via.api.upgrade)
        assert self._world.running[0].process.api.members().level == NEWEST, "nothing was upgraded"

    async def idle(self, *_):
        """Pause the load for a while, so that the next change finds equally long logs."""
        self._load.pause(0.5)
        await asyncio.sleep(0.3)

    async def _start(self, member):
        await self._world.start(member)
        self._changed_at = self._world.clock.seconds

    async def _forget(self, member):
        await member.process.task
        self._world.members.remove(member)

    async def _change(self, via, **change):
        while not (await self._ask(via, lambda: via.api.change_members(**change))).done:  # noqa: ASYNC110
            await asyncio.sleep(0.05)

    async def _ask(self, via, request):
        while True:
            age = self._world.clock.seconds - self._changed_at
            try:
                return await via.run(request())
            except HuffleraftError as error:
                if age >= _EXCUSED_SECONDS.get(error.code, 0):
                    raise
                self._world.counts[f"repeated: {error.code}"] += 1
            await asyncio.sleep(0.05)

    def _has_led(self, member):
        """Whether the stopped *member* was the leader of its last term."""
        return member.process.api.server.vote.voted_for == member.id

    def _has_majority(self, *, without, is_removed):
        voters = sum(one.votes for one in self._world.members) - (is_removed and without.votes)
        return 2 * sum(one.votes for one in self._world.running if one is not without) > voters
