"""The properties that the playground shows as lamps, and the checks that need only one state.

`huffleraft.core.invariants` checks the same properties under the same ids, but it stops at the
first violation and reports raw values. These checks let a run go on, and explain in plain words.
They use no function of the core that a bug could change. The properties that need a run's history
are checked in `safety`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TypeAlias

from huffleraft.core import (
    AppendEntriesResponse,
    Configuration,
    Entry,
    InstallSnapshotResponse,
    Log,
    LogIndex,
    RequestVoteRequest,
    RequestVoteResponse,
    Server,
    Term,
)
from huffleraft.core.invariants import Cluster
from huffleraft.core.invariants.membership import decides
from huffleraft.notation import render_id
from huffleraft.playground import words
from huffleraft.playground.steps import holds

Commits: TypeAlias = Mapping[LogIndex, tuple[Entry, Term]]
"""Each committed entry by index, with the term of the first server that knew of the commit."""


@dataclass(frozen=True, slots=True)
class Lamp:
    """A property. ``check`` returns the details of a violation, or None."""

    id: str
    name: str
    about: str
    check: Callable[[Cluster, Commits], str | None] | None = None


def _leader_completeness(cluster: Cluster, commits: Commits) -> str | None:
    for leader, _ in cluster.leaders():
        for entry, term in commits.values():
            if term < leader.current_term and not holds(leader.log, entry):
                was = f"Entry {render_id(entry.id)} was committed in term {term}"
                return f"{was}, but {leader.id} leads term {leader.current_term} without it."
    return None


def _vote_truth(cluster: Cluster, _: Commits) -> str | None:
    for message in cluster.messages:
        grants = isinstance(message, RequestVoteResponse) and message.vote_granted
        if grants or isinstance(message, RequestVoteRequest):
            vote = cluster.disks[message.source].vote
            forgotten = grants and vote.current_term == message.term and vote.voted_for is None
            if vote.current_term < message.term or forgotten:
                sent = f"{message.source} has sent a {words.noun(message)} in term {message.term}"
                return f"{sent}, but its disk has no vote in that term."
    return None


def _match_truth(cluster: Cluster, _: Commits) -> str | None:
    for leader, role in cluster.leaders():
        claims = [(peer, progress.match_index) for peer, progress in role.progress]
        claims += [
            (message.source, message.match)
            for message in cluster.messages
            if isinstance(message, AppendEntriesResponse | InstallSnapshotResponse)
            and message.term == leader.current_term
        ]
        for peer, match in claims:
            if (disk := cluster.disks.get(peer)) is None:
                continue  # An injected configuration may name a server that does not exist.
            current = disk.vote.current_term <= leader.current_term
            if current and not _shares(leader, disk.log, match):
                claim = f"{peer} counts as having {leader.id}'s log up to index {match}"
                if match > disk.log.last_index:
                    return f"{claim}, but the log on its disk ends at index {disk.log.last_index}."
                return f"{claim}, but its disk has entry {match}:{disk.log.term_at(match)} there."
    return None


def _shares(leader: Server, log: Log, match: LogIndex) -> bool:
    compacted = match <= max(log.base.index, leader.log.base.index)
    same = compacted or log.term_at(match) == leader.log.term_at(match)
    return match <= log.last_index and same


def _commit_durable(cluster: Cluster, commits: Commits) -> str | None:
    payloads = [entry.payload for entry, _ in commits.values()]
    configurations = [payload for payload in payloads if isinstance(payload, Configuration)]
    if not configurations:
        return None
    # After a joint configuration, entries may have been committed by the new voters alone.
    voters, (entry, _) = Configuration(configurations[-1].voters), commits[max(commits)]
    holders = {node for node, disk in cluster.disks.items() if holds(disk.log, entry)}
    if decides(voters, holders):
        return None
    count = words.tally(voters, holders)
    return f"Entry {render_id(entry.id)} is committed, but it is on the disks of only {count}."


def _electable_complete(cluster: Cluster, commits: Commits) -> str | None:
    if not commits:
        return None
    entry, _ = commits[max(commits)]
    states = {node: cluster.servers.get(node, disk) for node, disk in cluster.disks.items()}
    for node, state in states.items():
        if holds(state.log, entry):
            continue
        configuration = state.log.configuration_at(state.log.last_index, state.snapshot)
        voters = [one for one in configuration.electors if one in states]
        voters = [one for one in voters if state.log.last_id >= states[one].log.last_id]
        if node in voters and decides(configuration, set(voters)):
            could = f"{node} could win with the votes of {words.listed(voters)}"
            return f"{could}, although it lacks the committed entry {render_id(entry.id)}."
    return None


def _one_uncommitted_config(cluster: Cluster, commits: Commits) -> str | None:
    for server in cluster.servers.values():
        later = server.log.between(max(commits, default=0) + 1, server.log.last_index)
        changes = [render_id(e.id) for e in later if isinstance(e.payload, Configuration)]
        if len(changes) > 1:
            return f"{server.id} has uncommitted configurations in {words.listed(changes)}."
    return None


def _lease_exclusion(cluster: Cluster, _: Commits) -> str | None:
    for holder, role in cluster.leaders():
        for other, _role in cluster.leaders():
            if role.lease and role.lease.held and other.current_term > holder.current_term:
                lease = f"{holder.id} holds a lease in term {holder.current_term}"
                return f"{lease}, while {other.id} leads term {other.current_term}."
    return None


LAMPS = (
    # The five properties of Figure 3 of the Raft paper.
    Lamp("ElectionSafety", "Election Safety", "A term has at most one leader."),
    Lamp("LeaderAppendOnly", "Leader Append-Only", "A leader never deletes its own entries."),
    Lamp(
        "LogMatching",
        "Log Matching",
        "If two logs have an entry with the same index and term, they are equal up to that entry.",
    ),
    Lamp(
        "LeaderCompleteness",
        "Leader Completeness",
        "A leader has every entry that was committed in an earlier term.",
        _leader_completeness,
    ),
    Lamp(
        "StateMachineSafety",
        "State Machine Safety",
        "No two servers commit or apply different entries at the same index.",
    ),
    # These fail earlier, as soon as damage becomes possible.
    Lamp("VoteOnce", "One vote per term", "A server votes for at most one candidate in a term."),
    Lamp("VoteTruth", "Durable votes", "A vote is on the disk before it is sent.", _vote_truth),
    Lamp(
        "MatchTruth",
        "True acknowledgements",
        "A follower's disk has every entry that it has acknowledged to the current leader.",
        _match_truth,
    ),
    Lamp(
        "CommitDurable",
        "Durable commits",
        "A committed entry is on the disks of a majority.",
        _commit_durable,
    ),
    Lamp(
        "ElectableComplete",
        "Safe candidates",
        "A server that could win an election has every committed entry.",
        _electable_complete,
    ),
    Lamp(
        "OneUncommittedConfig",
        "One change at a time",
        "A log has at most one uncommitted configuration.",
        _one_uncommitted_config,
    ),
    Lamp(
        "LeaseExclusion",
        "Exclusive leases",
        "While a leader holds a lease, no later term has a leader.",
        _lease_exclusion,
    ),
    # The guarantees that clients rely on.
    Lamp("FreshReads", "Fresh reads", "A read sees every write that finished before it began."),
    Lamp(
        "TrueReplies",
        "True replies",
        "An acknowledged write is never lost, and a refused write never takes effect.",
    ),
)
