"""Translates leader stickiness into the promises on which the protocol's leases rely.

A promise has a deadline in true time, but the monitor has no clock. It leaves the deadline open,
and fills it in when the server's timer really expires. Until then, any deadline in the future
gives the same results. So the monitor needs to know neither the timeouts nor the rates of clocks.
"""

import math

from huffleraft.core import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    NodeId,
    Received,
    Send,
    TimeoutNow,
    Timer,
    TimerExpired,
)
from spec.proof import protocol
from spec.proof.state import State
from tests.verification.monitor.steps import Step
from tests.verification.monitor.violation import perform

_OPEN = math.inf


def follow_expiry(s: State, step: Step) -> None:
    """Let the server's promises end if *step* shows that it has stopped waiting.

    The timers of an only voter may expire early. Its promises therefore stay open, and its campaign
    must use the protocol's exception. They end only if it votes for another server.
    """
    if not s.promised:
        return
    old, event, vote = step.old, step.event, step.new.vote
    if s.is_only_voter(old.id, s.log(old.id)):
        if not old.is_sticky and vote != old.vote and vote.voted_for not in (None, old.id):
            _end_promises(s, old.id)
    elif isinstance(event, TimerExpired) and event.timer in (Timer.STICKINESS, Timer.ELECTION):
        _end_promises(s, old.id)


def follow_promises(s: State, step: Step) -> None:
    """Perform the abstract actions for a response to the current leader, and for TimeoutNow."""
    for effect in step.effects:
        match effect:
            case Send(message=AppendEntriesResponse() | InstallSnapshotResponse()):
                if step.new.limits.lease and _hears_from_leader(step):
                    perform(protocol.promise, s, step.new.id, _OPEN)
            case Send(message=TimeoutNow()):
                perform(protocol.hand_over, s, step.new.id)


def _hears_from_leader(step: Step) -> bool:
    match step.event:
        case Received(AppendEntriesRequest(term=term) | InstallSnapshotRequest(term=term)):
            return term == step.new.current_term
    return False


def _end_promises(s: State, node: NodeId) -> None:
    perform(protocol.wait, s)
    for (server, term), deadline in s.promised.items():
        if server == node and deadline == _OPEN:
            s.promised[server, term] = s.now
