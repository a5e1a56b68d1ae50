"""Elections: choosing at most one leader per term, and keeping a working leader in place.

A server that stops hearing from its leader first asks whether it could win (PreVote, §9.6).  Only
then does it start a new term and request votes (§3.4).  A server that has recently heard from a
leader ignores these requests (leader stickiness, §4.2.3).  See `quorum_check` for when a leader
steps down.
"""

from __future__ import annotations

from huffleraft.core.effects import CancelTimer, Effect, ResetTimer, Send
from huffleraft.core.in_force import may_campaign, must_stand_in
from huffleraft.core.messages import (
    PreVoteRequest,
    PreVoteResponse,
    RequestVoteRequest,
    RequestVoteResponse,
)
from huffleraft.core.replication import extended
from huffleraft.core.roles import reject_forwarded_reads
from huffleraft.core.state import (
    Candidate,
    Follower,
    Leader,
    PreCandidate,
    Progress,
    Server,
    Transition,
)
from huffleraft.core.types import EntryId, Timer, Vote, replace

# Campaigning.


def timeout(server: Server) -> Transition:
    """Handle the election timer: start a campaign, beginning with a pre-vote.

    A server may not campaign if it is not a voter yet or has been removed. Such a server keeps
    waiting for a leader, unless it already campaigns in place of a voter (`must_stand_in`). A
    leader ignores the timer, which was started before it won the election.

    F.2, C.4 (§3.4); §4.2.2; §9.6. Spec: ``Timeout``.
    """
    if isinstance(server.role, Leader):
        return server, ()
    if isinstance(server.role, Follower) and not may_campaign(server):
        return _wait_for_a_leader(server)
    return _become_pre_candidate(server)


def sit_out(server: Server) -> Transition:
    """Restart the election timer without a campaign, as if the timeout had been longer."""
    return server, (() if isinstance(server.role, Leader) else (ResetTimer(Timer.ELECTION),))


def _become_pre_candidate(server: Server) -> Transition:
    """Ask the voters whether they would vote for us in the next term.  §9.6"""
    rejections = reject_forwarded_reads(server, leader=None)
    server = replace(server, role=PreCandidate(frozenset({server.id})))
    if server.configuration.is_quorum({server.id}):
        server, effects = become_candidate(server)
        return server, (*rejections, *effects)
    request = PreVoteRequest(server.id, server.current_term, server.log.last_id)
    return server, (*rejections, ResetTimer(Timer.ELECTION), *_to_electors(server, request))


def _wait_for_a_leader(server: Server) -> Transition:
    """Forget the old leader, reject the reads that depended on it, and keep waiting."""
    rejections = reject_forwarded_reads(server, leader=None)
    waiting = replace(server, role=Follower(sticky=server.is_sticky))
    return waiting, (*rejections, ResetTimer(Timer.ELECTION))


def become_candidate(server: Server, *, leadership_transfer: bool = False) -> Transition:
    """Start a new term, vote for ourselves, and request the other servers' votes.

    *leadership_transfer* means that the leader asked for this election (§3.10). The vote requests
    carry this flag.

    C.1 (§3.4). Spec: ``BecomeCandidate``.
    """
    rejections = reject_forwarded_reads(server, leader=None)
    server = replace(
        server,
        vote=Vote(server.current_term + 1, server.id),
        role=Candidate(frozenset({server.id})),
    )
    if server.configuration.is_quorum({server.id}):
        server, effects = _become_leader(server)
        return server, (*rejections, *effects)
    request = RequestVoteRequest(
        server.id, server.current_term, server.log.last_id, leadership_transfer
    )
    return server, (*rejections, ResetTimer(Timer.ELECTION), *_to_electors(server, request))


def _become_leader(server: Server) -> Transition:
    """Become leader and append a no-op.

    The no-op is the first entry of this term. It lets uncommitted entries from earlier terms be
    committed without waiting for a client request (§3.6.2, §6.4). At this point, the leader knows
    nothing about its peers except which ones voted for it.

    C.2, L.1 (§3.4). Spec: ``BecomeLeader``.
    """
    log = server.log
    silent = Progress(next_index=log.last_index + 1, active_before=False, is_new=True)
    voted = Progress(next_index=log.last_index + 1, active_before=True)
    assert isinstance(server.role, Candidate), "only a candidate can become leader"
    votes = server.role.votes_granted
    role = Leader(
        progress=tuple((peer, voted if peer in votes else silent) for peer in server.peers),
        term_start=log.last_index + 1,
        uncommitted_bytes=log.bytes_between(server.commit_index + 1, log.last_index),
    )
    return replace(server, log=extended(server, [None]), role=role), (
        CancelTimer(Timer.ELECTION),
        ResetTimer(Timer.HEARTBEAT),
        ResetTimer(Timer.CHECK_QUORUM),
    )


def _to_electors(
    server: Server, request: PreVoteRequest | RequestVoteRequest
) -> tuple[Effect, ...]:
    electors = server.configuration.electors
    return tuple(Send(elector, request) for elector in electors if elector != server.id)


# Voting.


def handle_pre_vote_request(server: Server, request: PreVoteRequest) -> Transition:
    """Reply whether we would vote for the sender in its next term.

    The answer is not binding, so no vote is recorded and no timer is reset. But a learner that has
    to refuse may start a campaign of its own.

    §9.6.  Spec: ``HandlePreVoteRequest``.
    """
    assert request.term <= server.current_term, "update_term must run first"
    granted = request.term == server.current_term and is_up_to_date(server, request.last_log_id)
    response = PreVoteResponse(server.id, server.current_term, granted)
    is_waiting = isinstance(server.role, Follower) and request.term == server.current_term
    if is_waiting and must_stand_in(server, request.last_log_id):
        server, effects = _become_pre_candidate(server)
        return server, (Send(request.source, response), *effects)
    return server, (Send(request.source, response),)


def handle_request_vote_request(server: Server, request: RequestVoteRequest) -> Transition:
    """Decide whether a candidate gets our vote in this term.

    Figure 3.1, RequestVote RPC (§3.4, §3.6.1).  Spec: ``HandleRequestVoteRequest``.
    """
    assert request.term <= server.current_term, "update_term must run first"
    granted = (
        # RV.1: deny a candidate from an earlier term.
        request.term == server.current_term
        # RV.2: vote once per term, and only for a log at least as up-to-date as ours.
        and server.vote.voted_for in (None, request.source)
        and is_up_to_date(server, request.last_log_id)
    )
    response = RequestVoteResponse(server.id, server.current_term, granted)
    if not granted:
        return server, (Send(request.source, response),)
    server = replace(server, vote=Vote(server.current_term, request.source))
    if isinstance(server.role, PreCandidate):
        server = replace(server, role=Follower())
    # F.2: granting a vote postpones our own candidacy.
    return server, (Send(request.source, response), ResetTimer(Timer.ELECTION))


def is_up_to_date(server: Server, last_log_id: EntryId) -> bool:
    """Whether a log that ends in *last_log_id* is at least as up-to-date as ours.

    Such a log contains all of our entries that could have been committed. Entry ids are compared by
    term and then by index, which is how Raft compares logs (§3.6.1).

    The comparison uses our in-memory log, part of which may not be durable yet. This is safe
    because we send our vote only after the vote and all earlier writes are durable.
    """
    return last_log_id >= server.log.last_id


# Counting.


def handle_pre_vote_response(server: Server, response: PreVoteResponse) -> Transition:
    """Count a pre-vote, and start the real election once a quorum has granted one.

    §9.6.  Spec: ``ReceivePreVote``, ``Campaign``.
    """
    role = server.role
    if not (isinstance(role, PreCandidate) and response.vote_granted):
        return server, ()
    votes = role.votes_granted | {response.source}
    if server.configuration.is_quorum(votes):
        return become_candidate(server)
    return replace(server, role=PreCandidate(votes)), ()


def handle_request_vote_response(server: Server, response: RequestVoteResponse) -> Transition:
    """Count a vote from this term, and become leader once a quorum has granted one.

    C.2 (§3.4).  Spec: ``HandleRequestVoteResponse``.
    """
    role = server.role
    if not (isinstance(role, Candidate) and response.vote_granted):
        return server, ()
    votes = role.votes_granted | {response.source}
    server = replace(server, role=Candidate(votes))
    if server.configuration.is_quorum(votes):
        return _become_leader(server)
    return server, ()


# Leader stickiness.


def forget_leader(server: Server) -> Transition:
    """End leader stickiness, so that this server considers vote requests again. §4.2.3

    This happens when no leader has been heard from for a minimum election timeout.
    """
    if not isinstance(server.role, Follower):
        return server, ()
    return replace(server, role=replace(server.role, sticky=False)), ()
