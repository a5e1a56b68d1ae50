"""Leadership transfer: a leader hands over to a voter of its choice. §3.10

When a leader is shutting down, or an operator wants a different leader, the cluster need not wait
for an election timeout. The leader stops accepting proposals, lets the target catch up, and sends
it TimeoutNow. The target campaigns immediately, and the other servers consider its vote request
despite leader stickiness (§4.2.3). The election is otherwise a normal one, so a transfer cannot
produce two leaders in one term, or elect a server that lacks committed entries.

All earlier proposals are answered before TimeoutNow is sent, so a transfer leaves no client with an
unknown outcome. Reads continue during a transfer, since each is confirmed by a quorum anyway.
"""

from __future__ import annotations

from huffleraft.core.effects import (
    Reason,
    Rejected,
    Reply,
    ResetTimer,
    Send,
    Unknown,
)
from huffleraft.core.election import become_candidate
from huffleraft.core.events import TransferRequested
from huffleraft.core.in_force import may_campaign
from huffleraft.core.lease import disable_lease
from huffleraft.core.messages import TimeoutNow
from huffleraft.core.state import Installing, Leader, Progress, Server, Transfer, Transition
from huffleraft.core.types import NodeId, Timer, replace

# On the leader.


def transfer_request(server: Server, event: TransferRequested) -> Transition:
    """Start a leadership transfer, or reject it with a reason.

    A transfer is rejected during a membership change. Otherwise the leader and the voters would
    change at the same time, and a target that is not in the new configuration would soon have to
    step down.

    §3.10.
    """
    role = server.role
    if not isinstance(role, Leader):
        return _refused(server, event, Reason.NOT_LEADER)
    if role.transfer is not None:
        return _refused(server, event, Reason.TRANSFER_PENDING)
    others = [voter for voter in server.configuration.electors if voter != server.id]
    if not others or event.to not in (None, *others):
        return _refused(server, event, Reason.TARGET_INVALID)
    if server.commit_index < role.term_start:
        return _refused(server, event, Reason.NOT_READY)
    if server.configuration.is_joint or server.last_applied < server.membership.index:
        return _refused(server, event, Reason.CHANGE_PENDING)
    wanted = others if event.to is None else [event.to]
    target = _best_target(server, role, [voter for voter in wanted if voter not in event.unready])
    if target is None:
        return _refused(server, event, Reason.TARGET_BEHIND)
    role = replace(role, transfer=Transfer(event.ref, target))
    return replace(server, role=role), (ResetTimer(Timer.TRANSFER),)


def _refused(server: Server, event: TransferRequested, reason: Reason) -> Transition:
    return server, (Reply(event.ref, Rejected(reason, server.leader)),)


def _best_target(server: Server, role: Leader, voters: list[NodeId]) -> NodeId | None:
    """Return the best of *voters* to transfer leadership to, or None if none is suitable.

    The best voter is the one with the highest match index. A tie goes to the first of *voters*,
    which are sorted by id. Voters that are unresponsive or far behind are left out, because
    choosing one would only block clients until the transfer times out.
    """
    table = dict(role.progress)
    eligible = [voter for voter in voters if _can_catch_up(server, table[voter])]
    return max(eligible, key=lambda voter: table[voter].match_index, default=None)


def _can_catch_up(server: Server, progress: Progress) -> bool:
    min_match = server.commit_index - server.limits.promotion_lag
    installing = isinstance(progress.mode, Installing)
    return progress.is_heard and not installing and progress.match_index >= min_match


def send_timeout_now(server: Server) -> Transition:
    """Send TimeoutNow once the target has caught up and no proposal is waiting for a reply.

    The target has caught up when it has the leader's whole log. TimeoutNow is sent only once,
    because a second copy could arrive after the transfer has been abandoned.

    §3.10.  Spec: ``TimeoutNow``.
    """
    role = server.role
    if not isinstance(role, Leader) or role.transfer is None or role.transfer.told:
        return server, ()
    target = role.transfer.to
    if role.proposals or dict(role.progress)[target].match_index < server.log.last_index:
        return server, ()
    role = replace(role, transfer=replace(role.transfer, told=True))
    server, cancel_timer = disable_lease(replace(server, role=role))
    return server, (*cancel_timer, Send(target, TimeoutNow(server.id, server.current_term)))


def transfer_expired(server: Server) -> Transition:
    """Abandon the transfer and remain leader, because the target did not take over in time.

    If TimeoutNow was sent, the outcome is unknown: the message may only be delayed, and the target
    will campaign when it arrives.

    §3.10.
    """
    role = server.role
    if not isinstance(role, Leader) or role.transfer is None:
        return server, ()
    sent, ref = role.transfer.told, role.transfer.ref
    outcome = Unknown(server.id) if sent else Rejected(Reason.TARGET_BEHIND, server.id)
    return replace(server, role=replace(role, transfer=None)), (Reply(ref, outcome),)


# On the target.


def handle_timeout_now(server: Server, message: TimeoutNow) -> Transition:
    """Campaign immediately, without a pre-vote, because the leader has asked us to.

    The message is ignored if it is from an earlier term, or if this server may not campaign.

    §3.10, §4.2.2.  Spec: ``HandleTimeoutNow``.
    """
    assert message.term <= server.current_term, "update_term must run first"
    stale = message.term < server.current_term
    if stale or isinstance(server.role, Leader) or not may_campaign(server):
        return server, ()
    return become_candidate(server, leadership_transfer=True)
