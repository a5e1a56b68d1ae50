"""Checks that service resumes while the healthy nodes are a quorum, and that nothing hangs."""

from contextlib import suppress

from huffleraft import HuffleraftError
from tests.verification.service_simulator.conditions import CHANGE
from tests.verification.service_simulator.replicated import Counters

RESUME_SECONDS = 12
"""Ten of the longest election timeouts, so that split votes do not cause a false alarm."""
_HANG_SECONDS = 40


class Progress:
    def __init__(self, world):
        self._world = world
        self._served = {}
        """For each process, when it last wrote and read, or was not expected to."""
        self._healthy = []
        world.checks.append(self._check_hangs)
        if world.plan.has_faults:
            world.checks.append(self._check_service)

    def start(self, process):
        if self._world.plan.has_faults:
            process.tasks.append(self._world.spawn(self._probe(process), process.life))

    async def probe_with_a_client(self):
        """Check that a client is served again, whichever nodes have let it down before."""
        world = self._world
        async with world.cluster.new_client(total=2 * world.place.prompt) as client:
            while world.plan.has_faults and not world.is_ending:
                began, has_class = world.now, world.place.has_class
                try:
                    await (
                        client.call(Counters.read, "probe") if has_class else client.get("probe")
                    )
                except HuffleraftError as error:
                    world.require(not world.conditions.calm(began), "service-resumes", error)
                await world.sleep(0.7)

    async def _probe(self, process):
        world, api = self._world, process.api
        while process.stays and not world.is_ending:
            with suppress(HuffleraftError):
                if world.place.has_class:
                    await api.call(Counters.add, "probe")
                    await api.call(Counters.read, "probe")
                else:
                    await api.set("probe", b"")
                    await api.get("probe")
                self._served[process] = world.now
            await world.sleep(2)

    def _check_service(self):
        world = self._world
        if world.cluster.configuration is None:
            return
        healthy = [one for one in world.cluster.open if world.conditions.ended(one) < world.now]
        names = {one.id for one in healthy}
        views = [one.process.api.server.configuration for one in healthy]
        is_quorum = all(one.is_quorum(names) for one in (*views, world.cluster.configuration))
        # The manual says that a slow leader may keep leading, even while calls time out.
        is_slow = world.conditions.ended(("slow links", world.cluster.leader)) > world.now
        if healthy != self._healthy or not is_quorum or is_slow or world.is_ending:
            self._served.clear()
        self._healthy = healthy
        for process in (one.process for one in healthy if one.process.stays):
            waited = world.now - self._served.setdefault(process, world.now)
            if waited > RESUME_SECONDS * world.place.pace:
                text = f"{sorted(names)} are healthy, but {process.name} has served nothing"
                world.fail("service-resumes", f"{text} for {waited:.0f} s")

    def _check_hangs(self):
        world, ended = self._world, self._world.conditions.ended
        waited = (world.now - max(0, ended("fault"), ended("step"))) / world.place.pace
        if ended("recovery") > world.now > ended(CHANGE) and waited > 2 * RESUME_SECONDS:
            world.fail("service-resumes", "the faults have ended, but a member has not recovered")
        if waited > _HANG_SECONDS + world.plan.seconds:
            world.fail("no-hang", "a change or a call is still waiting")
