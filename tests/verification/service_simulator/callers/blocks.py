"""What `leadership()` and `lock()` have in common: a block that ends when `is_held` turns false."""

import math

from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE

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
            since = max(lost_at, world.conditions.ended(("frozen", life)))
            is_late = world.now - since > _CANCEL_SECONDS * world.place.pace
            world.require(not is_late, check, f"{name} is lost, but its body still runs")

    return world.checking(check_now)
