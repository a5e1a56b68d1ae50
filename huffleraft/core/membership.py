"""Membership changes: one at a time, through a joint configuration. Chapter 4

Any two majorities of the same set have a server in common, but majorities of two different sets
need not. To move from one set of voters to another, the cluster therefore goes through a joint
configuration that requires a majority of each (§4.3). The leader appends the joint configuration.
Once that is committed, whichever server is then leader appends a configuration with only the new
voters. Learners never count towards a quorum, so adding or removing a learner needs no joint
configuration.
"""

from __future__ import annotations

from huffleraft.core.configuration import Configuration
from huffleraft.core.effects import Committed, Reason, Rejected, Reply
from huffleraft.core.events import ConfigurationRequested
from huffleraft.core.queue import Queue
from huffleraft.core.replication import extended
from huffleraft.core.roles import become_follower
from huffleraft.core.state import Leader, Server, Transition
from huffleraft.core.types import NodeId, replace

# Requesting a change.


def configuration_request(server: Server, event: ConfigurationRequested) -> Transition:
    """Start the change to the requested configuration, or reject it with a reason.

    If that configuration is already in effect and applied, the request succeeds without a new
    entry.

    §4.1, §4.2.1, §4.3.  Spec: ``ConfigurationRequest``.
    """
    role = server.role
    if not isinstance(role, Leader):
        return _refused(server, event, Reason.NOT_LEADER)
    # §3.10: during a transfer the log must not grow, and the target must remain a voter.
    if role.transfer is not None:
        return _refused(server, event, Reason.TRANSFER_PENDING)
    wanted = _configuration(event, server.configuration)
    if wanted is None:
        return _refused(server, event, Reason.CONFIGURATION_INVALID)
    # Until an entry of this term is committed, an earlier leader's change may still commit.
    if server.commit_index < role.term_start:
        return _refused(server, event, Reason.NOT_READY)
    if server.configuration.is_joint or server.last_applied < server.membership.index:
        return _refused(server, event, Reason.CHANGE_PENDING)
    if wanted == server.configuration and event.identities is None:
        return server, (Reply(event.ref, _current_configuration_outcome(server)),)
    if not _caught_up(server, role, wanted, event.unready):
        return _refused(server, event, Reason.VOTER_BEHIND)
    if not event.force and (risk := _quorum_risk(server, role, wanted)):
        return _refused(server, event, risk)
    proposal = (server.log.last_index + 1, event.ref)
    proposals = role.proposals + (proposal,)  # noqa: RUF005  # unpacking would copy the whole queue
    role = replace(role, proposals=proposals)
    return _appended(server, role, server.configuration.entering(wanted)), ()


def _configuration(event: ConfigurationRequested, current: Configuration) -> Configuration | None:
    """Build the configuration that *event* asks for, or return None if it is invalid."""
    voters, learners = dict(event.voters), dict(event.learners)
    named_once = len({*voters, *learners}) == len(event.voters) + len(event.learners)
    if not (voters and named_once):
        return None
    level = max(current.level, event.level)
    wanted = Configuration.of(voters, learners, level=level, machine=current.machine)
    identities = event.identities or current.identities
    if identities is None:
        return wanted
    if set(identities.removed(current.members)) & set(wanted.members):
        return None
    return replace(wanted, identities=identities.listing(current.members))


def _refused(server: Server, event: ConfigurationRequested, reason: Reason) -> Transition:
    return server, (Reply(event.ref, Rejected(reason, server.leader)),)


def _current_configuration_outcome(server: Server) -> Committed:
    """Return a `Committed` outcome with the index and term of the current configuration's entry.

    If that entry has been compacted, the snapshot's last entry is used instead.
    """
    index = server.membership.index
    term = server.log.term_at(index)
    assert term is not None, "the configuration's index must be in the log or be its base"
    return Committed(index, term)


def _caught_up(
    server: Server, role: Leader, wanted: Configuration, unready: tuple[NodeId, ...]
) -> bool:
    """Whether every new voter is caught up, so that adding it will not delay commits.

    A new voter may lag behind the commit index by at most ``promotion_lag`` entries. It must also
    have acknowledged at least one entry, even if the log is very short. The acknowledgement shows
    that it is running and reachable. A server must therefore join as a learner before it can become
    a voter.

    §4.2.1.
    """
    match = {peer: progress.match_index for peer, progress in role.progress}
    min_match = max(1, server.commit_index - server.limits.promotion_lag)
    new = set(wanted.voters) - set(server.configuration.voters)
    return new.isdisjoint(unready) and all(match.get(voter, 0) >= min_match for voter in new)


def _quorum_risk(server: Server, role: Leader, wanted: Configuration) -> Reason | None:
    """Return a reason to reject a membership change if too few servers are responding.

    The argument *wanted* is the target configuration. The first entry of the change needs a quorum
    to commit. The result is:

    - None if the responding servers form that quorum.
    - NOT_READY if they would form it together with the peers whose status is unknown.
    - QUORUM_AT_RISK otherwise.

    A peer's status is unknown if the peer has not responded and no quorum check has covered it yet.
    Such a peer may be dead, or may be about to respond.
    """
    first = server.configuration.entering(wanted)
    answering = {peer for peer, progress in role.progress if progress.is_heard}
    if first.is_quorum({server.id, *answering}):
        return None
    unsure = {peer for peer, progress in role.progress if progress.is_new}
    may_have_quorum = first.is_quorum({server.id, *answering, *unsure})
    return Reason.NOT_READY if may_have_quorum else Reason.QUORUM_AT_RISK


def _appended(server: Server, role: Leader, configuration: Configuration) -> Server:
    return replace(server, log=extended(server, [configuration]), role=role)


# Completing a change.


def leave_joint(server: Server) -> Server:
    """Once the joint configuration is committed, append the one with only the new voters.

    The current leader does this even if another leader started the change. The client gets its
    reply only after this final entry is applied.

    §4.3. Spec: ``LeaveJoint``.
    """
    role, membership = server.role, server.membership
    joint, index = membership.configuration, membership.index
    if not (joint.old_voters and isinstance(role, Leader) and server.commit_index >= index):
        return server
    last = server.log.last_index + 1
    kept = Queue((at, ref) for at, ref in role.proposals if at != index)
    moved = tuple((last, ref) for at, ref in role.proposals if at == index)
    return _appended(server, replace(role, proposals=kept + moved), joint.leaving())


def commits_removal(old: Server, new: Server) -> bool:
    """Whether this step commits a configuration that removes servers.

    The leader must then tell the removed servers about the commit immediately, because no server is
    obliged to contact them later. A server that never learned of its removal would keep campaigning
    forever.

    §4.2.2.
    """
    index = new.membership.index
    if not old.commit_index < index <= new.commit_index:
        return False
    return bool(new.membership.leaving) or not new.configuration.has_vote(new.id)


def retire(server: Server) -> Transition:
    """Step down once the configuration that removes this leader from the voters is applied.

    Until that configuration is committed and applied, the leader keeps leading, but does not count
    itself in majorities. A learner that has won an election (`must_stand_in`) leads until its first
    entry is committed. The voters then have its log, and can elect one of themselves.

    If this server is not the leader, the function only forgets the removed servers once their
    removal is committed. Notifying them is the leader's job.

    §4.2.2.
    """
    membership = server.membership
    if isinstance(server.role, Leader):
        if server.last_applied < membership.index or membership.configuration.has_vote(server.id):
            return server, ()
        if server.commit_index < server.role.term_start:
            return server, ()
        server, effects = become_follower(server, leader=None, sticky=False)
        return _forget_removed_peers(server), effects
    if membership.leaving and membership.index <= server.commit_index:
        return _forget_removed_peers(server), ()
    return server, ()


def _forget_removed_peers(server: Server) -> Server:
    return replace(server, membership=replace(server.membership, leaving=()))
