"""Watches a run for violated properties, and for damage that a user of the cluster would suffer.

A violation or a damage stays on record for the rest of the run. Only the first one of each kind is
kept, because the later ones usually follow from it.
"""

from __future__ import annotations

from dataclasses import dataclass, field, fields

from huffleraft.core import (
    Apply,
    Candidate,
    Entry,
    EntryId,
    Halt,
    Leader,
    Log,
    LogIndex,
    NodeId,
    Received,
    RequestVoteRequest,
    RequestVoteResponse,
    Restore,
    StopRequested,
    StorageFailed,
    Term,
    Timer,
    TimerExpired,
)
from huffleraft.core.invariants.elections import leads_unseen
from huffleraft.core.invariants.membership import decides
from huffleraft.notation import render_id
from huffleraft.playground import words
from huffleraft.playground.action import Action
from huffleraft.playground.clients import Clients
from huffleraft.playground.cluster import WatchedCluster
from huffleraft.playground.lamps import LAMPS
from huffleraft.playground.steps import Step, entries_of, holds


@dataclass(slots=True)
class Safety:
    """The violations and damage so far, and the history that is needed to notice more.

    - ``violations``: the details of each violated property, by the id of its lamp.
    - ``damage``: one sentence for each kind of damage.
    - ``lost``: the committed entries that have been lost, by index.
    """

    violations: dict[str, str] = field(default_factory=dict)
    damage: dict[str, str] = field(default_factory=dict)
    lost: dict[LogIndex, Entry] = field(default_factory=dict)
    _commits: dict[LogIndex, tuple[Entry, Term]] = field(default_factory=dict)
    _applied: dict[LogIndex, tuple[Entry, NodeId]] = field(default_factory=dict)
    _leaders: dict[Term, NodeId] = field(default_factory=dict)
    _disruptors: dict[Term, NodeId] = field(default_factory=dict)
    _votes: dict[tuple[NodeId, Term], NodeId] = field(default_factory=dict)
    _entries: dict[EntryId, tuple[Entry, EntryId, NodeId]] = field(default_factory=dict)
    _checked_logs: dict[NodeId, Log] = field(default_factory=dict)

    def copy(self) -> Safety:
        """Return an independent copy."""
        return Safety(*(dict(getattr(self, one.name)) for one in fields(self)))

    def update(self, action: Action, cluster: WatchedCluster, clients: Clients) -> None:
        """Check the steps of *action*, and the state of the cluster after it."""
        for step in action.steps:
            self._check_leader(step)
            self._check_availability(step)
            self._check_deletions(step)
            self._check_commits(step)
            self._check_machine(step)
            must_halt = isinstance(step.event, StorageFailed | StopRequested)
            if (halt := step.first(Halt)) and not must_halt:
                self._halted(step.node, halt.reason)
        if action.broken is not None:
            self._halted(action.broken, cluster.halted[action.broken])
        self._check_votes(action, cluster)
        self._check_logs(cluster)
        state = cluster.state()
        for lamp in LAMPS:
            if lamp.check and (detail := lamp.check(state, self._commits)):
                self.violations.setdefault(lamp.id, detail)
        self._check_losses(cluster)
        self._check_clients(clients)

    def _harm(self, kind: str, sentence: str, lamp: str | None = None) -> None:
        self.damage.setdefault(kind, sentence)
        if lamp is not None:
            self.violations.setdefault(lamp, sentence)

    def _halted(self, node: NodeId, reason: str) -> None:
        self._harm(f"halted {node}", f"{node} has halted: {reason}.")

    # Single steps.

    def _check_leader(self, step: Step) -> None:
        node, term = step.node, step.new.current_term
        if not isinstance(step.new.role, Leader):
            return
        if not leads_unseen(step.new):
            self._leaders.setdefault(term, node)
        if (first := self._leaders.get(term, node)) != node:
            both = f"Term {term} has had two leaders, {first} and {node}."
            self._harm("two leaders", both, "ElectionSafety")
        if isinstance(step.old.role, Leader) and (removed := step.removed):
            detail = f"{node} has deleted {words.entries(removed)} while it leads term {term}."
            self.violations.setdefault("LeaderAppendOnly", detail)

    def _check_availability(self, step: Step) -> None:
        """Notice the interruptions that PreVote, leader stickiness and CheckQuorum prevent."""
        old, new, event = step.old, step.new, step.event
        if candidate := _disruptor(step):
            self._disruptors.setdefault(new.current_term, candidate)
        if not isinstance(old.role, Leader):
            return
        heard = {peer for peer, progress in old.role.progress if progress.is_heard}
        has_quorum = decides(old.configuration, {old.id, *heard})
        disruptor = self._disruptors.get(new.current_term)
        if disruptor and has_quorum and new.current_term > old.current_term:
            deposed = f"{old.id} was a working leader, and {disruptor}'s campaign has deposed it"
            self._harm("deposed", f"{deposed}, so clients must wait for another election.")
        checks = event == TimerExpired(Timer.CHECK_QUORUM)
        active = {peer for peer, progress in old.role.progress if progress.recently_active}
        is_deaf = not decides(old.configuration, {old.id, *active})
        if checks and is_deaf and isinstance(new.role, Leader):
            stays = f"{old.id} stays leader although it cannot hear a majority"
            self._harm("deaf leader", f"{stays}, so its clients wait in vain.")

    def _check_deletions(self, step: Step) -> None:
        if step.new.log.last_index < (base := step.old.log.base).index:
            was = f"Entry {render_id(base)} was committed"
            self._harm(
                "deleted", f"{was}, and {step.node} has discarded the snapshot that held it."
            )
        for entry in step.removed:
            committed, term = self._commits.get(entry.index, (None, 0))
            # A leader of an earlier term may still replace the entry on a server that is behind.
            if entry != committed or step.new.current_term < term:
                continue
            was = f"Entry {render_id(entry.id)} was committed, and {step.node}"
            if entry.index <= step.new.log.last_index:
                self.lost[entry.index] = entry
                self._harm("overwritten", f"{was} has overwritten it.")
            else:
                self._harm("deleted", f"{was} has deleted it.")

    def _check_commits(self, step: Step) -> None:
        new = step.new
        known = min(step.old.commit_index, len(self._commits))
        for entry in new.log.between(known + 1, new.commit_index):
            first, _ = self._commits.setdefault(entry.index, (entry, new.current_term))
            if first != entry:
                self.lost[entry.index] = first
                was, other = f"Entry {render_id(first.id)} was committed", render_id(entry.id)
                sentence = f"{was}, and {new.id} has committed a different entry, {other}."
                self._harm("committed twice", sentence, "StateMachineSafety")

    def _check_machine(self, step: Step) -> None:
        node, apply, restore = step.node, step.first(Apply), step.first(Restore)
        for entry in apply.entries if apply else ():
            first, other = self._applied.setdefault(entry.index, (entry, node))
            if first != entry:
                sentence = (
                    f"At index {entry.index}, {other} has applied {_content(first)} and {node} has "
                    f"applied {_content(entry)}, so the copies of the data disagree."
                )
                self._harm("applied twice", sentence, "StateMachineSafety")
        applied = step.old.last_applied
        back = restore.snapshot.last_included_index if restore else step.new.last_applied
        if back < applied:
            sentence = f"{node}'s state machine has gone back from index {applied} to index {back}."
            self._harm("rolled back", sentence)

    # The whole cluster.

    def _check_votes(self, action: Action, cluster: WatchedCluster) -> None:
        stored = {node: one.disk.vote for node, one in cluster.nodes.items()}
        votes = [(node, vote.current_term, vote.voted_for) for node, vote in stored.items()]
        votes += [
            (packet.source, packet.message.term, packet.to)
            for packet in action.sent
            if isinstance(packet.message, RequestVoteResponse) and packet.message.vote_granted
        ]
        for voter, term, candidate in votes:
            if candidate is None:
                continue
            if (first := self._votes.setdefault((voter, term), candidate)) != candidate:
                detail = f"{voter} has voted for both {first} and {candidate} in term {term}."
                self.violations.setdefault("VoteOnce", detail)

    def _check_logs(self, cluster: WatchedCluster) -> None:
        """Check that an entry's id determines the entry and the id of the entry before it."""
        for node in cluster.running:
            server = cluster[node]
            # A crash may still erase a term that is not durable, together with its entries.
            durable = cluster.nodes[node].disk.vote.current_term == server.current_term
            if not durable or self._checked_logs.get(node) is server.log:
                continue
            self._checked_logs[node], before = server.log, server.log.base
            for entry in entries_of(server.log):
                at = entry.id
                first, first_before, other = self._entries.setdefault(at, (entry, before, node))
                if first is not entry and first != entry:
                    how = f"{words.label(first)} on {other} and {words.label(entry)} on {node}"
                    self.violations.setdefault("LogMatching", f"Entry {render_id(at)} is {how}.")
                elif first_before != before:
                    how = f"{render_id(first_before)} on {other} and {render_id(before)} on {node}"
                    detail = f"Entry {render_id(at)} follows {how}."
                    self.violations.setdefault("LogMatching", detail)
                before = at

    def _check_losses(self, cluster: WatchedCluster) -> None:
        if not self.violations:  # an entry is not lost before some property has been violated
            return
        logs = [cluster.log_of(node) for node in cluster.nodes]
        leaders = [server for server, _ in cluster.state().leaders()]
        for index, (entry, term) in self._commits.items():
            was = f"Entry {render_id(entry.id)} was committed"
            if not any(holds(log, entry) for log in logs):
                self.lost[index] = entry
                self._harm("gone", f"{was}, and no server has it any more.")
            for leader in leaders:
                if term < leader.current_term and not holds(leader.log, entry):
                    self.lost[index] = entry
                    leads = f"{leader.id} leads term {leader.current_term} without it"
                    self._harm("leader lacks", f"{was}, and {leads}.")

    def _check_clients(self, clients: Clients) -> None:
        for request in clients.requests.values():
            entry = request.entry
            if entry is None:
                continue
            if request.stale:
                done = words.value([entry])
                sentence = f"A read at {request.server} has {request.text}, although the write of "
                self._harm("stale read", f"{sentence}{done} had already finished.", "FreshReads")
            if request.kind != "write":
                continue
            if request.state == "ok" and self.lost.get(entry.index) == entry:
                reply = f"{request.server} has reported the {request.label} as successful"
                self._harm("write lost", f"{reply}, and that write is lost.", "TrueReplies")
            if request.state == "refused" and self._commits.get(entry.index, (None,))[0] == entry:
                reply = f"{request.server} has reported that the {request.label} was refused"
                self._harm("false refusal", f"{reply}, and that write is committed.", "TrueReplies")


def _disruptor(step: Step) -> NodeId | None:
    """Return the candidate whose new term spreads in *step*, if a rule should have stopped it."""
    old, new = step.old, step.new
    if new.current_term == old.current_term:
        return None
    match step.event:
        case TimerExpired(Timer.ELECTION) if isinstance(new.role, Candidate):
            return old.id  # it has skipped the pre-vote
        case Received(RequestVoteRequest(source, leadership_transfer=False)) if old.is_sticky:
            return source
        case _:
            return None


def _content(entry: Entry) -> str:
    label = words.label(entry)
    return f"entry {render_id(entry.id)}" + ("" if label == "write" else f" ({label})")
