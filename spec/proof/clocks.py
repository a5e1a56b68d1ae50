"""Proves that a lease ends before the promises that it relies on, although clocks drift.  §6.4.1

The protocol compares deadlines in true time, which no server knows. A real leader starts a timer
before it asks for promises, and each follower starts its own timer afterwards. The assumption is
that while a follower's clock advances by some amount, the leader's advances by at least
``1 - drift`` times as much. The rates need not be constant.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import z3

from spec.proof.formulas import Formula
from spec.proof.logic import Bool


def lease_duration(timeout: Any, drift: Any) -> Any:
    """Return the length of a lease that relies on promises of at least *timeout*."""
    return timeout * (1 - drift)


def drift_step(lease: Callable[[Any, Any], Any] = lease_duration) -> tuple[str, list[Bool], Bool]:
    """Return the name, the facts and the goal of the step."""
    timeout, drift, promise = z3.Reals("timeout drift promise")
    # The leader's clock advanced by `delay` between the starts of the two timers. Since then, it
    # has advanced by `ours`, and the follower's by `theirs`.
    delay, ours, theirs = z3.Reals("delay ours theirs")
    facts = [
        z3.And(timeout > 0, drift > 0, drift < 1, delay >= 0),
        promise >= timeout,
        ours >= theirs * (1 - drift),
        delay + ours < lease(timeout, drift),
    ]
    return "a lease ends before its promises", list(map(Formula, facts)), Formula(theirs < promise)
