"""Evicts all sessions during faults, so that a client's retry finds its session gone."""

from contextlib import suppress

from huffleraft import HuffleraftError
from tests.verification.service_simulator.conditions import Condition
from tests.verification.service_simulator.limits import SESSIONS_MAX

_ROUNDS = 12


async def evict_sessions(world):
    async def register(api):
        with suppress(HuffleraftError):
            await api.register_session()

    def is_due():
        return world.cluster.leader and world.conditions.ended(Condition.FAULT) > world.now

    for _ in range(_ROUNDS):
        await world.until(lambda: world.is_ending or is_due())
        await world.sleep(0.15)
        if is_due():
            process = world.cluster.leader.process
            for _ in range(SESSIONS_MAX):
                world.spawn(register(process.api), process.life)
        await world.sleep(0.6)
