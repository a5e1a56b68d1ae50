"""What `leadership()` and `lock()` have in common: a block that ends when `is_held` turns false."""

import math

from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.verification.service_simulator import excuses

_CANCEL_SECONDS = 0.04


class BodyError(Exception):
    """An error of the application, which must leave the block unchanged."""


def watching_body(world, held, check, name):
    """Check that *held*.is_held stays false once it is, and that the body is then cancelled."""
    life, lost_at = NODE.get(), math.inf

    def check_now():
        nonlocal lost_at
        if life is not None and not life.is_running:
            return
        is_held = life.context().run(lambda: held.is_held) if life else held.is_held
        world.require(not is_held or lost_at == math.inf, check, f"{name} is held again")
        if not is_held:
            lost_at = min(lost_at, world.now)
            since = world.now - _CANCEL_SECONDS * world.environment.pace
            world.require(
                lost_at >= since or excuses.process_was_frozen(world, life, since),
                check,
                f"{name} is lost, but its body still runs",
            )

    return world.checking(check_now, node=world.cluster.processes.get(life))
