"""Translates a step of the core, and each message that it sends, into actions of the protocol.

The actions are chosen by what the step changed, not by the event that caused it. Where an action
needs a quorum, the monitor offers every server that could count. If the protocol refuses that
quorum, it would refuse any other.

This module, `monitor`, `reads` and `promises` map what the core does to these actions:

- It changes its term or its vote, or wins: `update_term`, `campaign`, `grant_vote`,
  `become_leader`.
- It changes its log or its commit index: `append` and `commit` on a leader, `accept` and
  `learn_commit` on a follower.
- It applies entries or restores a snapshot: `apply`.
- A write becomes durable, or the server starts: `persist`, `restart`.
- A vote, a vote request or an acknowledgement may be sent (O3): `send_vote`, `acknowledge`.
- It handles a ReadIndex read: `begin_read`, `start_round`, `respond`, `confirm_round`,
  `serve_read`.
- It responds to its leader with leases enabled, or its stickiness or election timer expires:
  `promise`, `wait`.
- It sends TimeoutNow, or votes after an earlier election: `hand_over`, `learn_of_leader`.
- It accepts a lease read without heartbeats, and serves it: `use_lease`, `confirm_by_lease`.
"""

from collections.abc import Sequence
from typing import NamedTuple

from huffleraft.core import (
    AppendEntriesResponse,
    Apply,
    Configuration,
    Effect,
    Event,
    InstallSnapshotResponse,
    Leader,
    Log,
    NodeId,
    Received,
    RequestVoteRequest,
    RequestVoteResponse,
    Restore,
    Send,
    Server,
)
from huffleraft.notation import render_event
from spec.proof import protocol
from spec.proof.concrete import TreeEntry
from spec.proof.state import State
from tests.verification.monitor.comparison import compare_entries, compare_id, entry_at
from tests.verification.monitor.violation import compare, perform


class Step(NamedTuple):
    """One call of the core's `step`."""

    old: Server
    event: Event
    new: Server
    effects: Sequence[Effect]

    @property
    def campaigns(self) -> bool:
        """Whether the server votes for itself in this step."""
        return self.new.vote.voted_for == self.new.id and self.new.vote != self.old.vote

    @property
    def was_leader(self) -> bool:
        """Whether the server was already the leader of the term that it is in after this step."""
        return isinstance(self.old.role, Leader) and self.old.current_term == self.new.current_term

    @property
    def wins(self) -> bool:
        """Whether the server becomes leader in this step."""
        return isinstance(self.new.role, Leader) and not self.was_leader

    def __str__(self) -> str:
        where = f"{self.old.id} in term {self.old.current_term}"
        return f"Step of {where}: {render_event(self.event)}"


def follow_election(s: State, step: Step, servers: Sequence[NodeId]) -> None:
    """Perform the abstract actions for a new term, a new vote and a won election."""
    node, vote = step.new.id, step.new.vote
    term = max(vote.current_term - step.campaigns, 1)
    if term != s.term(node):
        perform(protocol.update_term, s, node, term)
    if vote != step.old.vote and (led := [one for one in s.leader if one <= term]):
        perform(protocol.learn_of_leader, s, node, max(led))
    if step.campaigns:
        perform(protocol.campaign, s, node)
    elif vote.voted_for not in (None, s.vote(node)):
        perform(protocol.grant_vote, s, node, vote.voted_for)
    if step.campaigns and step.wins:  # `Monitor` has postponed this step until its write is durable
        perform(protocol.persist, s, node, s.issued[node])
        perform(protocol.send_vote, s, node, s.issued[node])
    if step.wins:
        voters = frozenset(one for one in servers if s.voted[one, vote.current_term, node])
        perform(protocol.become_leader, s, node, voters)


def follow_log(s: State, step: Step, servers: Sequence[NodeId]) -> None:
    """Perform the abstract actions for a changed log and a higher commit index."""
    node, log = step.new.id, step.new.log
    commits = step.new.commit_index > s.committed[node].index
    if isinstance(step.event, Received) and not (step.was_leader or step.wins):
        if log is not step.old.log:
            _accept(s, node, step.event.message.term, log)
        if commits:
            entry = entry_at(s.log(node), step.new.commit_index, "commit index")
            perform(protocol.learn_commit, s, node, entry)
        return
    # A leader commits with the configuration that it had before it appended in the same step.
    if commits:
        _commit(s, node, entry_at(s.log(node), step.new.commit_index, "commit index"), servers)
    for entry in _entries_after(s.log(node), log):
        perform(protocol.append, s, node, entry)


def follow_state_machine(s: State, node: NodeId, effect: Effect) -> None:
    """Perform the abstract action for an effect that changes the state machine."""
    match effect:
        case Apply(entries):
            first = max(entries[0].index, 2)
            compare("next index to apply", first, s.applied[node].index + 1)
            compare_entries("applied entry", entries, s.log(node))
            perform(protocol.apply, s, node, s.log(node).at(entries[-1].index))
        case Restore(snapshot):
            entry = entry_at(s.log(node), snapshot.id.index, "snapshot's index")
            compare_id("snapshot's last entry", snapshot.id, entry)
            perform(protocol.apply, s, node, entry)


def follow_message(s: State, send: Send, issued: int) -> None:
    """Perform the abstract action for a message that is being sent.

    *issued* is the sender's last abstract write at the time when it created the message. The
    message may rely on an earlier write that is already durable, if that write has the same term.
    """
    message, node = send.message, send.message.source
    write = min(issued, s.durable[node])
    if s.written_term[node, write] != message.term:
        write = issued
    match message:
        case RequestVoteRequest(term=term, last_log_id=last):
            compare_id("last entry in a vote request", last, s.campaign_log[node, term])
            perform(protocol.send_vote, s, node, write)
        case RequestVoteResponse(vote_granted=True):
            compare("vote in a response", send.to, s.written_vote[node, issued])
            holds_vote = s.written_vote[node, write] == send.to
            perform(protocol.send_vote, s, node, write if holds_vote else issued)
        case AppendEntriesResponse(match=index) | InstallSnapshotResponse(match=index) if index:
            # The leader takes the index to mean its own entry.
            entry = entry_at(s.leader_log[message.term], index, "acknowledged index")
            holds_entry = s.written_log[node, write].contains(entry)
            perform(protocol.acknowledge, s, node, write if holds_entry else issued, entry)


def _accept(s: State, node: NodeId, term: int, log: Log) -> None:
    """Make the abstract server accept the last entry of the real *log*, unless it already has."""
    ours = s.log(node)
    known = ours if _has(ours, log, log.base.index) else s.leader_log[term]
    index = min(log.last_index, known.index)
    while index > log.base.index and not _has(known, log, index):
        index -= 1
    shared = entry_at(known, max(index, log.base.index), "last compacted index")
    last = [shared, *_entries_after(shared, log)][-1]
    if last is not ours:
        perform(protocol.accept, s, node, term, last)


def _commit(s: State, node: NodeId, entry: TreeEntry, servers: Sequence[NodeId]) -> None:
    durable, term = s.durable[node], s.term(node)
    if s.written_term[node, durable] == term:
        perform(protocol.acknowledge, s, node, durable, s.written_log[node, durable])
    quorum = frozenset(one for one in servers if s.acknowledged[one, term].contains(entry))
    perform(protocol.commit, s, node, entry, quorum)


def _has(abstract: TreeEntry, log: Log, index: int) -> bool:
    """Whether the *abstract* log and the real *log* have the same term at *index*."""
    return index == 0 or (index <= abstract.index and abstract.at(index).term == log.term_at(index))


def _entries_after(parent: TreeEntry, log: Log) -> list[TreeEntry]:
    """Return the entries of *log* after *parent*, as a chain of abstract entries."""
    path = []
    for entry in log.between(parent.index + 1, log.last_index):
        payload = entry.payload
        voters = (payload.voters, payload.old_voters) if isinstance(payload, Configuration) else ()
        parent = parent.child(entry.term, payload, *voters)
        path.append(parent)
    return path
