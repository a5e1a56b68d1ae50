"""The operator's steps that install the next edition of the replicated class."""

from tests.verification.service_simulator.changes import require_possible
from tests.verification.service_simulator.unusual_changes import UnusualChanges


class Edits(UnusualChanges):
    async def edit(self, member):
        """Begin a rollout with *member*, or go on with one that lacks the newest edition."""
        cluster = self._cluster
        if not (older := self._older()):
            require_possible(cluster.edition + 1 < len(self._world.environment.editions))
            cluster.edition += 1
        elif member not in older:
            member = older[0]
        await self.stop(member)
        member.edition = cluster.edition
        await self._start(member)

    async def edit_and_lead(self, member):
        """Also let the newest edition lead at once, so that the others cannot lead any more."""
        await self.edit(member)
        if (edited := self._cluster.members[-1]).votes:
            await self.transfer_to(edited)

    async def let_an_older_lead(self, _):
        """Ask once for a leader with an older edition. If that cannot lead, it must hand over."""
        require_possible(older := [one for one in self._older() if one.votes])
        to = older[0].id
        await self._attempt(self._clients["client"], lambda api: api.transfer_leadership(to))

    async def finish_rollout(self, _):
        while older := self._older():
            await self.edit(older[0])

    def _older(self):
        return [one for one in self._cluster.running if one.edition < self._cluster.edition]
