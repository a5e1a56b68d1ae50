"""Decides whether the manual allows the error of a call, and the requests that a client made."""

import math

from huffleraft import OperationFailed
from huffleraft.client.state import SILENT_SECONDS
from tests.verification.service_simulator.conditions import Severity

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

_WITH_SHORTER_TIMEOUTS = ("lock", "held_lock")
_FAILOVER_SECONDS = 3.5
"""A client has found a leader this long after its election, even if it first tried a frozen one."""


class Errors:
    def __init__(self, world):
        self._world, self._conditions = world, world.conditions
        self._timed_out = {}
        """For each client and frozen node, when the last call that waited for it ended."""

    def check(self, kind, caller, error):
        """Check the *error* of a call."""
        world, process = self._world, caller.process
        text = f"{kind} on {process.name}: {type(error).__name__}: {error}"
        world.require(error.code in _OF_A_FAULT, "no-error", text)
        if kind not in _WITH_SHORTER_TIMEOUTS and _is_retried(process, error):
            is_early = world.now - caller.began < 0.85 * caller.timeout
            world.require(not is_early, "timeout-kept", f"before its timeout, {text}")
        if caller.timeout < world.place.timeout or process.site == "custom":
            return
        is_excused = self._conditions.excuses(error, caller.began)
        if not process.stays:
            # A revocation also waits for later entries, which delete the rest of the lease's keys.
            is_lost = error.code == "outcome-unknown" and kind != "revoke"
            is_lost &= not process.member.is_leaving
            world.require(is_excused or not is_lost, "closes-cleanly", text)
        elif is_excused and error.code in (*_RETRIED, *_NO_RESPONSE):
            # A client waits for one node to answer an administrative request, such as a log level.
            is_exempt = kind in (*_WITH_SHORTER_TIMEOUTS, "inspect")
            is_excused = is_exempt or not self._is_harmless(caller, error)
            world.require(is_excused, "fails-over", text)
        else:
            world.require(is_excused, "no-error", text)

    def _is_harmless(self, caller, error):
        """Whether the only event was a fault of one node, which the call could have avoided."""
        world, conditions, member = self._world, self._conditions, caller.process.member
        leader = world.cluster.leader
        if not (leader and conditions.at_most(Severity.ONE_NODE, caller.began)):
            return False
        if member and conditions.had(member, caller.began):
            return False
        steady_since = max(world.cluster.elected, conditions.ended(leader))
        # A node cannot repeat a write that it has forwarded, until a former leader refuses it.
        recently = world.now - world.place.election_min
        has_returned = any(
            recently < conditions.ended(one) <= world.now for one in world.cluster.open
        )
        if member and (has_returned or not error.definite):
            return steady_since < caller.began - world.place.election_min
        return steady_since < world.now - _FAILOVER_SECONDS * world.place.pace

    def check_attempts(self, process, began, attempts):
        """Check that a client obeys `retries=False`, and otherwise avoids a frozen node."""
        world = self._world
        if process.patience and not process.patience.retries:
            failed = [one for one in attempts if one.may_pass and one.status != 307]
            world.require(len(failed) < 2, "right-result", f"{process.name} made {attempts}")
        if process.site == "custom" or not self._conditions.at_most(Severity.FOLLOWER, began):
            return
        timed_out = {one.endpoint for one in attempts[:-1] if one.code == "timed-out"}
        for member in world.cluster.open if timed_out else ():
            is_frozen = self._conditions.ended(("frozen", member.process.life)) > world.now
            if is_frozen and world.cluster.address(member) in timed_out:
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
