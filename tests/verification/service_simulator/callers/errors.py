"""Checks the error of a call, and the requests that a client made."""

import math

from huffleraft import OperationFailed
from huffleraft.client.state import SILENT_SECONDS
from tests.verification.service_simulator import excuses
from tests.verification.service_simulator.conditions import Condition

_RETRIED = ("no-leader", "not-leader", "overloaded", "transfer-pending", "disk-full")
"""A node retries after these errors until the call times out."""

_NO_RESPONSE = ("outcome-unknown", "read-timed-out", "unreachable", "connection-lost", "timed-out")
_OF_A_CLOSED_NODE = ("stopping", "halted", "member-removed", "storage-failed", "storage-full")
_OF_A_FAULT = (
    *_RETRIED,
    *_NO_RESPONSE,
    *_OF_A_CLOSED_NODE,
    *("too-stale", "lock-lost", "history-gone", "too-many-watches", "session-unknown"),
)
"""The only errors that a fault explains."""


class Errors:
    def __init__(self, world):
        self._world = world
        self._timed_out = {}
        """For each client and frozen node, when the last call that waited for it ended."""

    def check(self, kind, caller, error):
        """Check the *error* of a call."""
        world, process = self._world, caller.process
        text = f"{kind} on {process.name}: {type(error).__name__}: {error}"
        world.require(error.code in _OF_A_FAULT, "no-error", text)
        if _is_retried(process, error) and world.now - caller.began < 0.85 * caller.timeout:
            is_excused = excuses.lock_has_shorter_timeouts(world, kind)
            world.require(is_excused, "timeout-kept", f"before its timeout, {text}")
        if excuses.timeout_is_short(world, caller.timeout, caller.began):
            return
        if excuses.client_has_its_own_policy(world, process, error, caller.began):
            return
        if _is_retried(process, error) and excuses.no_newer_edition_is_up(world, caller.began):
            return
        if excuses.node_is_leaving(world, process):
            world.require(
                error.code != "outcome-unknown"
                or excuses.removed_node_loses_an_outcome(world, process)
                or excuses.closing_interrupts_a_revocation(world, kind)
                or excuses.of_error(world, process.life, error, caller.began),
                "closes-cleanly",
                text,
            )
        elif not excuses.of_error(world, process.life, error, caller.began):
            world.fail("no-error", text)
        elif error.code in (*_RETRIED, *_NO_RESPONSE):
            world.require(self._could_not_fail_over(kind, caller, error), "fails-over", text)

    def _could_not_fail_over(self, kind, caller, error):
        """Whether there was more than a fault of one node, which the call could have avoided."""
        world, member, began = self._world, caller.process.member, caller.began
        return (
            excuses.own_node_has_a_fault(world, member, began)
            or excuses.leader_came_too_late(world, member, error)
            or excuses.write_went_to_a_deposed_leader(world, member, error, began)
            or excuses.lock_has_shorter_timeouts(world, kind)
            or excuses.administrative_request_waits(world, kind)
            or excuses.failover_meets_more_than_one_fault(world, error, began)
        )

    def check_attempts(self, process, began, attempts):
        """Check that a client obeys `retries=False`, and otherwise avoids a frozen node."""
        world = self._world
        if process.patience and not process.patience.retries:
            failed = [one for one in attempts if one.may_pass and one.status != 307]
            world.require(len(failed) < 2, "right-result", f"{process.name} made {attempts}")
        timed_out = {one.endpoint for one in attempts[:-1] if one.code == "timed-out"}
        for member in world.cluster.open if timed_out else ():
            is_frozen = world.conditions.ended(Condition.FROZEN, of=member.process.life) > world.now
            if is_frozen and world.cluster.address(member) in timed_out:
                self._check_avoided(process, member, began)

    def _check_avoided(self, process, member, began):
        world = self._world
        if excuses.client_may_have_no_other_node(world, process, began):
            return
        last = self._timed_out.get((process, member), -math.inf)
        is_avoided = not (last <= began and world.now < last + SILENT_SECONDS - 2)
        world.require(is_avoided, "fails-over", f"{process.name} tries {member.id} again")
        self._timed_out[process, member] = world.now


def _is_retried(process, error):
    """Whether the manual says that the call goes on after *error*, for as long as it has time."""
    if not isinstance(error, OperationFailed):
        return error.code in _RETRIED
    patience = process.patience
    is_safe = not patience or (patience.retries and (patience.sessions or error.definite))
    return is_safe and all(one.may_pass for one in error.attempts[-1:])
