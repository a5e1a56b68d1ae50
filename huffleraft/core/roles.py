"""Transitions to the follower role, including a leader's cleanup when it steps down (Figure 3.3).

Every way of stepping down goes through this module. The leader first replies to all pending client
requests. Its `Leader` object, which holds all leader-only state, is then discarded.
"""

from __future__ import annotations

from huffleraft.core.effects import (
    CancelTimer,
    Effect,
    Halt,
    HaltCause,
    HandedOver,
    Outcome,
    Reason,
    Rejected,
    Reply,
    ResetTimer,
    Unknown,
)
from huffleraft.core.state import Follower, Leader, Server, Transfer, Transition
from huffleraft.core.types import NodeId, Term, Timer, Vote, replace


def update_term(server: Server, term: Term, leader: NodeId | None) -> Transition:
    """Move to a later *term*, as a follower that has not voted yet.

    *leader* is the leader of that term, or None if it is unknown.

    Leader stickiness carries over into the new term. A server that has promised to ignore vote
    requests for a certain time must keep that promise even if its term changes.

    ALL.2 (§3.3). Spec: ``UpdateTerm``.
    """
    assert term > server.current_term, "the term must increase"
    follower = Follower(leader, _is_sticky_follower(server))
    effects = _leave_role(server, leader, Reason.NOT_LEADER, deposed=True)
    return replace(server, vote=Vote(term), role=follower), effects


def become_follower(server: Server, *, leader: NodeId | None, sticky: bool) -> Transition:
    """Follow *leader*, or wait for one if it is None.  A leader steps down first."""
    follower = replace(server, role=Follower(leader, sticky))
    return follower, _leave_role(server, leader, Reason.NOT_LEADER)


def step_down(server: Server) -> Transition:
    """Stop leading, and wait for another leader. This is safe at any time.  §6.2"""
    if not isinstance(server.role, Leader):
        return server, ()
    return become_follower(server, leader=None, sticky=False)


_RESET_FOLLOWER_TIMERS = (ResetTimer(Timer.ELECTION), ResetTimer(Timer.STICKINESS))


def acknowledge_leader(server: Server, leader: NodeId) -> Transition:
    """Follow the current term's leader, and restart the election and leader stickiness timers.

    F.2, C.3 (§3.4); stickiness: §4.2.3.
    """
    role = server.role
    if isinstance(role, Follower) and role.leader == leader:
        sticky = server if role.sticky else replace(server, role=replace(role, sticky=True))
        return sticky, _RESET_FOLLOWER_TIMERS
    server, effects = become_follower(server, leader=leader, sticky=True)
    return server, (*effects, *_RESET_FOLLOWER_TIMERS)


def halt(server: Server, cause: HaltCause, reason: str) -> Transition:
    """Stop permanently: reply to every pending request, then emit `Halt`.  W13

    A proposal may still be committed through replicas on other servers, so its outcome is unknown.
    """
    halted = replace(server, role=Follower())
    return halted, (*_leave_role(server, None, Reason.HALTED), Halt(reason, cause))


def reject_forwarded_reads(
    server: Server, leader: NodeId | None, reason: Reason = Reason.NOT_LEADER
) -> tuple[Effect, ...]:
    """Reject a follower's pending reads when it stops following its current leader. W15"""
    if not isinstance(server.role, Follower):
        return ()
    return tuple(Reply(ref, Rejected(reason, leader)) for ref in server.role.reads.refs())


def _is_sticky_follower(server: Server) -> bool:
    return isinstance(server.role, Follower) and server.role.sticky


def _leave_role(
    server: Server, leader: NodeId | None, reason: Reason, *, deposed: bool = False
) -> tuple[Effect, ...]:
    """Reply to a leader's pending requests, or reject a follower's pending reads.

    Every unfinished proposal gets `Unknown`, never `Rejected`. Even if this server later truncates
    the entry, another server may have the entry and commit it (W14; Figure 8 of the Raft paper).
    Reads change nothing, so it is safe to reject them. The *deposed* flag means that the server has
    seen a later term.
    """
    role = server.role
    if not isinstance(role, Leader):
        return reject_forwarded_reads(server, leader, reason)
    proposals = (Reply(ref, Unknown(leader)) for _, ref in role.proposals)
    reads = (Reply(ref, Rejected(reason, leader)) for ref in role.reads.refs())
    return (
        *proposals,
        *reads,
        *(_end_transfer(role.transfer, leader, reason, deposed) if role.transfer else ()),
        CancelTimer(Timer.HEARTBEAT),
        CancelTimer(Timer.CHECK_QUORUM),
        *((CancelTimer(Timer.LEASE),) if role.lease else ()),
        ResetTimer(Timer.ELECTION),
    )


def _end_transfer(
    transfer: Transfer, leader: NodeId | None, reason: Reason, deposed: bool
) -> tuple[Effect, ...]:
    """Report the outcome of a leadership transfer when the leader steps down. §3.10

    If TimeoutNow was never sent, the transfer had no effect, so it is reported as rejected.
    """
    outcome: Outcome = HandedOver(transfer.to) if deposed else Unknown(leader)
    if not transfer.told:
        outcome = Rejected(reason, leader)
    return Reply(transfer.ref, outcome), CancelTimer(Timer.TRANSFER)
