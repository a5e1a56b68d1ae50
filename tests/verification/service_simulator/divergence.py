"""Damages one row on the disk of a member, and checks what the cluster makes of that."""

import asyncio

from huffleraft import HuffleraftError
from huffleraft.node.ports import Row
from tests.verification.service_simulator import internals
from tests.verification.service_simulator.conditions import Condition

_KEY = "witness"


class Divergence:
    """Each wait that never ends is reported as a hang."""

    def __init__(self, world, member):
        self._world, self._cluster, self._member = world, world.cluster, member
        self._index = self._row = None

    @staticmethod
    def is_possible(world):
        """Whether a majority can outvote one member, and no snapshot will spread the damage."""
        members, environment = world.cluster.members, world.environment
        is_whole = sum(one.votes for one in members) > 2 and all(one.should_run for one in members)
        return is_whole and not (environment.has_class or environment.snapshot_entries)

    async def write(self, client):
        self._index = (await client.set(_KEY, b"right")).index

    async def until_reported(self):
        world, rows = self._world, lambda: self._member.disk.rows
        await world.until(lambda: _KEY in rows() and rows()[_KEY].changed_index == self._index)
        self._row = row = rows()[_KEY]
        rows()[_KEY] = Row(row.value.replace(b"right", b"wrong"), row.version, row.changed_index)
        await world.until(lambda: self._all(lambda one: one.outvoted == (self._member.id,)))
        world.conditions.mark(Condition.STEP)

    async def check_reports(self):
        """Check that every node still reports it, and that the member leads and copies nothing."""
        world, member = self._world, self._member
        for one in self._cluster.open:
            status = await self._call(one, lambda api: api.status())
            reported = status["state_check"]["diverged"]
            world.require(reported == [member.id], "claims-true", f"{one.id} reports {reported}")
        await world.until(lambda: self._cluster.leader not in (None, member))
        error = await self._call(member, _back_up)
        world.require(error, "claims-true", f"the diverged {member.id} made a backup")

    async def _call(self, member, request):
        """Run *request* on *member*, and again after its restart if a fault kills it."""
        world = self._world
        while True:
            await world.until(lambda: member in self._cluster.open)
            process = member.process
            calling = world.spawn(request(process.api), process.life)
            while not (calling.done() or process.is_dead):
                await asyncio.wait([calling], timeout=0.1)
            if calling.done():
                return calling.result()

    async def repair(self):
        self._member.disk.rows[_KEY] = self._row
        self._world.conditions.mark(Condition.STEP)
        await self._world.until(lambda: self._all(lambda one: not one.diverged))

    def _all(self, holds):
        """Whether all members are running, and the findings of each meet the condition *holds*."""
        members = self._cluster.open
        is_whole = len(members) == len(self._cluster.members)
        return is_whole and all(
            holds(internals.node(one.process.api).report.findings) for one in members
        )


async def _back_up(api):
    try:
        await api.local_api.make_backup()
    except HuffleraftError as error:
        return error
