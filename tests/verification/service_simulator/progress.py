"""Checks that service resumes while the healthy nodes are a quorum, and that nothing hangs."""

from contextlib import suppress

from huffleraft import HuffleraftError
from tests.verification.service_simulator import excuses
from tests.verification.service_simulator.conditions import Condition
from tests.verification.service_simulator.replicated import Counters

RESUME_SECONDS = 12
"""Ten of the longest election timeouts, so that split votes do not cause a false alarm."""
_HANG_SECONDS = 40


class ProgressChecks:
    def __init__(self, world):
        self._world = world
        self._served = {}
        """For each process, when it last wrote and read, or was first seen without a fault."""
        self._healthy = []

    def start(self):
        world = self._world
        world.checks.append(self._check_hangs)
        if world.plan.has_faults:
            world.checks.append(self._check_service)

    def probe_on_a_node(self, process):
        if self._world.plan.has_faults:
            process.tasks.append(self._world.spawn(self._probe(process), process.life))

    async def probe_with_a_client(self):
        """Check that a client is served again, whichever nodes have let it down before."""
        world = self._world
        async with world.cluster.new_client(total=2 * world.environment.prompt) as client:
            while world.plan.has_faults and not world.is_ending:
                began, has_class = world.now, world.environment.has_class
                try:
                    await (
                        client.call(Counters.read, "probe") if has_class else client.get("probe")
                    )
                except HuffleraftError as error:
                    is_excused = excuses.event_fails_the_probe(world, error, began)
                    world.require(is_excused, "service-resumes", error)
                await world.sleep(0.7)

    async def _probe(self, process):
        world, api = self._world, process.api
        while process.stays and not world.is_ending:
            with suppress(HuffleraftError):
                if world.environment.has_class:
                    await api.call(Counters.add, "probe")
                    await api.call(Counters.read, "probe")
                else:
                    await api.set("probe", b"")
                    await api.get("probe")
                self._served[process] = world.now
            await world.sleep(2)

    def _check_service(self):
        world = self._world
        if world.cluster.configuration is None or world.is_ending:
            return
        self._note_health()
        seconds = RESUME_SECONDS * world.environment.pace
        for process in (one.process for one in self._healthy if one.process.stays):
            waited = world.now - self._served.setdefault(process, world.now)
            if waited > seconds and not (
                excuses.quorum_was_missing(world, seconds)
                or excuses.no_newer_edition_is_up(world, world.now - seconds)
                or excuses.slow_leader_keeps_leading(world, seconds)
                or excuses.leader_or_quorum_changed(world, seconds)
                or excuses.only_some_members_hear_the_leader(world, process.member, seconds)
            ):
                names = sorted(one.id for one in self._healthy)
                text = f"{names} are healthy, but {process.name} has served nothing"
                world.fail("service-resumes", f"{text} for {waited:.0f} s")

    def _note_health(self):
        """Find the members without a fault, and record what keeps them from serving."""
        world, cluster, conditions = self._world, self._world.cluster, self._world.conditions
        healthy = [
            one for one in cluster.open if conditions.ended(Condition.FAULT, of=one) < world.now
        ]
        names = {one.id for one in healthy}
        views = [one.process.api.server.configuration for one in healthy]
        if not all(one.is_quorum(names) for one in (*views, cluster.configuration)):
            conditions.mark(Condition.NO_QUORUM)
        if conditions.ended(Condition.SLOW_LINKS, of=cluster.leader) > world.now:
            conditions.mark(Condition.SLOW_LEADER)
        if (leader := cluster.leader) and conditions.ended(Condition.CUT, of=leader) > world.now:
            self._note_forgotten_connections(leader, healthy)
        if healthy != self._healthy and world.dependencies.leader_was_unsteady(world.now):
            conditions.mark(Condition.HEALTH_CHANGED)
        self._served = {
            process: at for process, at in self._served.items() if process.member in healthy
        }
        self._healthy = healthy

    def _note_forgotten_connections(self, leader, healthy):
        """Record who cannot hear *leader*, if enough others can for it to stay in office."""
        world = self._world
        is_cut_off = world.links.has_forgotten_connection
        cut_off = [one for one in healthy if is_cut_off(one.process.life, leader.machine)]
        others = {one.id for one in world.cluster.open if one not in cut_off}
        if world.cluster.configuration.is_quorum(others):
            for member in cut_off:
                world.conditions.mark(Condition.CUT_FROM_LEADER, of=member)

    def _check_hangs(self):
        world, ended = self._world, self._world.conditions.ended
        faults = [ended(Condition.IMPAIRED, of=one.name) for one in world.client_machines]
        since = max(0, *faults, ended(Condition.FAULT), ended(Condition.STEP))
        waited = (world.now - since) / world.environment.pace
        is_late = ended(Condition.RECOVERY) > world.now and waited > 2 * RESUME_SECONDS
        if is_late and not excuses.change_delays_recovery(world):
            world.fail("service-resumes", "the faults have ended, but a member has not recovered")
        if waited > _HANG_SECONDS + world.plan.seconds:
            world.fail("no-hang", "a change or a call is still waiting")
