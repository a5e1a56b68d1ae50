"""Check what the servers send, save and apply against the rules of Raft.

The referee never looks inside a server. It objects to the first action that would allow harm, such
as a second vote, and does not wait for the harm. Each such action is wrong in any Raft.

A server may have queues that lose, delay and reorder messages, as the network does. So an arrival
shows only what it may know, and its messages are ordered by their terms, not by when they leave.
"""

from __future__ import annotations

from huffleraft.lab.clients import Clients
from huffleraft.lab.commits import Commits
from huffleraft.lab.elections import Elections
from huffleraft.lab.interface import (
    MESSAGES,
    AppendEntries,
    AppendEntriesResponse,
    Entry,
    InstallSnapshot,
    RequestVote,
    RequestVoteResponse,
    Saved,
    Snapshot,
)
from huffleraft.lab.known import Known
from huffleraft.lab.logs import (
    INDEX_MAX,
    Log,
    Logs,
    is_saved,
    last_of,
    last_saved_index,
    shared_length,
    starts_with,
    state_after,
)
from huffleraft.lab.programs.values import own_fields
from huffleraft.lab.rules import Broken, Rule, Stage
from huffleraft.lab.saves import check_saved
from huffleraft.lab.voters import Configuration, Voters


class Referee:
    """Watches *size* servers. Its methods raise `Broken` for the rules of *stage* and before."""

    def __init__(self, size: int, stage: Stage, initial_voters: int) -> None:
        self.known = {node: Known(node, stage >= Stage.CRASHES) for node in range(1, size + 1)}
        self.commands: dict[tuple[int, int], str | None] = {}
        self.accepted: set[str | None] = {None}
        """The commands that a server has accepted from a client."""
        self.entries_sent = 0
        self._stage = stage
        self._logs = Logs()
        self.voters = Voters(self.known, tuple(range(1, initial_voters + 1)))
        self.commits = Commits(self.voters, self._logs, stage)
        self.clients = Clients(self.commits, self.commands)
        self.applied_twice = ""
        """A sentence on a command that was applied twice, which only stage 6 forbids."""
        self.empty_success = ""
        """A sentence on a success that claimed no entry, and could only depose its receiver."""
        self.old_term = ""
        """A sentence on a message from a term that was over, which a queue could explain."""
        self._elections = Elections(self.known, self.voters, self._logs, self.commits, stage)
        self.leaders = self._elections.leaders

    def on_voters(self, node: int, configuration: Configuration) -> None:
        """Note that *node* uses *configuration*, in which its votes or copies may be a quorum."""
        self.voters.recent[node] += (configuration,)
        self._elections.recount(node)
        if term := self.known[node].leads:
            self.commits.count(term)

    def on_arrival(self, sender: int, node: int, message: object) -> None:
        """Note that *message* is about to be passed to *node*."""
        known = self.known[node]
        known.request = message
        if isinstance(message, AppendEntriesResponse):
            known.heard = max(known.heard, message.term)
        elif isinstance(message, AppendEntries | InstallSnapshot):
            known.heard = max(known.heard, message.term)
            if message.term >= known.term:
                self._on_offer(known, message)
        elif isinstance(message, RequestVoteResponse) and message.vote_granted:
            self._elections.on_vote_arrival(sender, node, message.term)
        elif isinstance(message, RequestVote) and message.term >= known.term:
            known.candidates_heard.add((sender, message.term))

    def _on_offer(self, known: Known, message: AppendEntries | InstallSnapshot) -> None:
        if isinstance(message, AppendEntries):
            known.offered.update((entry.index, entry.term) for entry in message.entries)
        else:
            known.offered.update(enumerate(self.commits.log[: _index_of(message.snapshot)], 1))
        known.leaders_heard.add(message.term)
        # This leader may overwrite anything that conflicts with its log.
        known.holds = self._logs.shared_with_leader(known.holds, message.term)
        known.promised = self._logs.shared_with_leader(known.promised, message.term)

    def on_send(self, node: int, to: int, message: object) -> None:
        """Check a message that *node* sends."""
        if not isinstance(message, MESSAGES):
            return
        known = self.known[node]
        if message.term < known.term:
            self.old_term = (
                f"n{node} sent {type(message).__name__} with term {message.term}, although it had "
                f"already reached term {known.term}."
            )
            if message.term < known.first_term:
                raise Broken(Rule.TERMS, self.old_term)
        else:
            known.term = message.term
        match message:
            case AppendEntries() | InstallSnapshot():
                try:
                    self._on_leading(node, message)
                except Broken as broken:
                    if message.term < known.term:
                        broken.sentence += (
                            f" (The request has term {message.term}, and n{node} had already "
                            f"reached term {known.term}.)"
                        )
                    raise
            case AppendEntriesResponse() if message.success:
                self._on_acknowledgement(node, to, message)
            case AppendEntriesResponse():
                self._on_rejection(node)
            case RequestVote():
                self._elections.on_candidacy(node, message)
            case RequestVoteResponse() if message.vote_granted:
                self._elections.on_vote(node, to, message.term)
            case RequestVoteResponse():
                self._elections.on_refusal(node)

    # Replication.

    def _note_leader(self, node: int, term: int) -> None:
        known = self.known[node]
        if self.leaders.get(term) != node:
            self._elections.elect(node, term)
        if term > known.leads:
            known.leads, known.settled_term = term, max(known.settled_term, term)
            if known.may_crash:
                self._count_saved_copy(node)

    def _on_leading(self, node: int, message: AppendEntries | InstallSnapshot) -> None:
        known, term = self.known[node], message.term
        self._note_leader(node, term)
        if known.heard > term and known.last_led != known.steps:
            known.late_steps += 1  # One such step may only have emptied a queue of messages.
        known.last_led, known.late_steps = known.steps, known.late_steps * (known.heard > term)
        if known.late_steps > 1:
            self.old_term = (
                f"n{node} went on leading term {term} after a message had told it about term "
                f"{known.heard}."
            )
        if isinstance(message, InstallSnapshot):
            self.commits.check_snapshot(node, "sent", _whole_snapshot(message))
            if (later := message.snapshot.last_included_term) > term:
                raise Broken(
                    Rule.TERMS,
                    f"n{node} sent a snapshot from term {later} as the leader of term {term}, so "
                    "it built that request after its term was over.",
                )
        elif self._stage >= Stage.REPLICATION:
            log = self._check_entries(node, message)
            if len(log) > len(known.holds):
                known.holds = max(known.holds, known.surviving(log, self._logs, term + 1), key=len)
                known.shown = log if term == known.term else known.shown
            if not known.may_crash:
                self.commits.add_copy(term, node, len(log))
            if self._stage >= Stage.COMMITMENT and message.leader_commit > 0:
                act = f"sent leader_commit {message.leader_commit}"
                self._check_commit(
                    node, act, self._logs.of_leader(term, min(message.leader_commit, INDEX_MAX))
                )

    def _check_entries(self, node: int, request: AppendEntries) -> Log:
        """Check that *request* is a piece of the leader's log, and return the log up to there."""
        previous, sent = request.prev_log_index, f"n{node}, the leader of term {request.term}, sent"
        if not 0 <= previous < INDEX_MAX:
            raise Broken(Rule.ENTRY_NAMES, f"{sent} the impossible prev_log_index {previous}.")
        log = self._logs.of_leader(request.term, previous + len(request.entries))
        if (name := f"{previous}:{request.prev_log_term}") != last_of(log[:previous]):
            raise Broken(
                Rule.ENTRY_NAMES,
                f"{sent} {name} as the previous entry, but given the log that it was elected with, "
                f"that entry can only be {last_of(log[:previous])}.",
            )
        self.entries_sent += len(request.entries)
        for index, entry in enumerate(request.entries, previous + 1):
            if (entry.index, entry.term) != (index, log[index - 1]):
                raise Broken(
                    Rule.ENTRY_NAMES,
                    f"{sent} entry {entry.index}:{entry.term} after {last_of(log[: index - 1])}, "
                    f"where its log can only have {last_of(log[:index])}.",
                )
            self._check_command(node, "sent", entry)
        return log

    def _check_command(self, node: int, verb: str, entry: Entry) -> None:
        first = self.commands.setdefault((entry.index, entry.term), entry.command)
        if first == entry.command and first in self.accepted:
            return
        act = f"n{node} {verb} entry {entry.index}:{entry.term} with the command {entry.command!r}"
        if first != entry.command:
            raise Broken(Rule.ENTRY_NAMES, f"{act}, but that entry has the command {first!r}.")
        raise Broken(
            Rule.ACCEPTS_COMMANDS, f"{act}, which no server had accepted by returning true."
        )

    def _on_acknowledgement(self, node: int, leader: int, response: AppendEntriesResponse) -> None:
        known, term, index = self.known[node], response.term, response.match_index
        if self.leaders.get(term) != leader:
            sentence = (
                f"n{node}, which is in term {term}, reported success to n{leader}, which is not "
                "the leader of that term."
            )
            has_led = any(one == leader and led < term for led, one in self.leaders.items())
            if index or not has_led:
                raise Broken(Rule.OLD_LEADER, sentence)
            self.empty_success = sentence
            return
        if term < known.term and term not in known.leaders_heard:
            raise _obeyed_old_leader(node, leader, term)
        known.settled_term = max(known.settled_term, term)
        if self._stage < Stage.REPLICATION:
            return
        log = self._logs.of_leader(term, max(0, min(index, INDEX_MAX)))
        for at in range(shared_length(log, known.holds) + 1, len(log) + 1):
            if (at, log[at - 1]) not in known.offered and self.leaders[log[at - 1]] != node:
                if term < known.term:
                    raise _obeyed_old_leader(node, leader, term)
                raise Broken(
                    Rule.LOG_MATCHING,
                    f"n{node} reported that its log matches that of n{leader} up to index {index}, "
                    f"but it has never received an entry {last_of(log[:at])}.",
                )
        if term == known.term and not starts_with(known.shown, log):
            known.has_truncated |= not starts_with(log, known.shown)
            known.shown = log
        log = known.surviving(log, self._logs, term + 1)
        if len(log) > len(known.holds):
            known.holds, known.denial = log, ""
        known.promise(f"reported success in term {term} up to index {index}", term, log=log)
        self.commits.add_copy(term, node, index)

    def _on_rejection(self, node: int) -> None:
        known = self.known[node]
        request = known.request
        if not isinstance(request, AppendEntries) or request.term != known.term:
            return
        index, covered = request.prev_log_index, _index_of(known.saved.snapshot)
        if 0 <= index < covered:
            known.denial = (
                f" n{node} rejects requests with prev_log_index {index}, although its snapshot up "
                f"to index {covered} covers that. A snapshot has only committed entries, so they "
                "match those of the leader."
            )
        elif 0 < index <= len(known.holds):
            known.denial = (
                f" n{node} rejects requests that follow {last_of(known.holds[:index])}, "
                "although it has acknowledged that entry. Did it store it, and can it find it?"
            )

    # Commitment.

    def _count_saved_copy(self, node: int) -> None:
        """Count the entries of a leader. Once servers can crash, only those on its disk count."""
        known = self.known[node]
        if term := known.leads:
            log = self._logs.of_leader(term, min(last_saved_index(known.saved), INDEX_MAX))
            self.commits.add_copy(term, node, len(log) if is_saved(log, known.saved) else 0)

    def _check_commit(self, node: int, act: str, log: Log) -> None:
        """Check that *log* is committed, which *node* has claimed by *act*."""
        known, commits = self.known[node], self.commits
        if commits.claim(log):
            return
        if self.leaders.get(known.term) != node or known.heard > known.term:
            rival = commits.log[: len(log)]
            instead = f"; entry {last_of(rival)} is" if len(rival) == len(log) else ""
            sentence = f"n{node} {act}, which is not committed{instead}."
            raise Broken(Rule.APPLIES_COMMITTED, sentence)
        if commits.needs_only_leader(known.term, node, log):
            raise Broken(
                Rule.SAVE_FIRST,
                f"n{node} {act} by counting its own copy of an entry that it has not saved, so a "
                "crash could lose a committed entry.",
            )
        raise commits.explain(known.term, node, act, log)

    def on_apply(self, node: int, entry: Entry) -> None:
        """Check an entry that *node* passes to its state machine."""
        known, act = self.known[node], f"applied entry {entry.index}:{entry.term}"
        if self._stage < Stage.COMMITMENT:
            return
        log = self._logs.ending_with(min(entry.index, INDEX_MAX), entry.term)
        self.commits.claim(log or ())
        skipped = enumerate(self.commits.log[known.applied : entry.index - 1], known.applied + 1)
        missed = [self.commands.get(one) for one in skipped if not self.clients.is_retry(*one)]
        has_skipped = any(missed)
        covered = _index_of(known.saved.snapshot)
        if has_skipped and known.applied < covered:
            raise Broken(
                Rule.SNAPSHOT_IS_NEWS,
                f"n{node} {act} without first passing its snapshot up to index {covered} to "
                "host.restore.",
            )
        if has_skipped and self._stage >= Stage.CLIENTS:
            raise Broken(
                Rule.APPLIES_COMMITTED,
                f"n{node} {act}, but skipped {next(filter(None, missed))!r}, which is not a retry.",
            )
        if entry.index <= known.applied or has_skipped:
            raise Broken(
                Rule.APPLIES_COMMITTED,
                f"n{node} {act}, but its state machine needs index {known.applied + 1} next.",
            )
        if log is None:
            raise Broken(Rule.APPLIES_COMMITTED, f"n{node} {act}, which no leader has sent.")
        self._check_commit(node, act, log)
        known.applied = entry.index
        if not self.clients.is_retry(entry.index, entry.term):
            self._check_command(node, "applied", entry)
        elif entry.command is not None:  # A server may turn a retry into a no-op.
            self._check_command(node, "applied", entry)
            self._on_applied_twice(node, entry)

    def _on_applied_twice(self, node: int, entry: Entry) -> None:
        first = self.clients.first_index(entry.command)
        self.applied_twice = (
            f"n{node} applied the command {entry.command!r} twice: at index {first}, and again at "
            f"index {entry.index}."
        )
        if self._stage >= Stage.CLIENTS:
            is_covered = first <= _index_of(self.known[node].saved.snapshot)
            hint = " Its snapshot covers the first. Are the sessions saved and loaded with that?"
            raise Broken(Rule.APPLIES_ONCE, self.applied_twice + hint * is_covered)

    # Disks and snapshots.

    def on_save(self, node: int, saved: Saved) -> None:
        """Check what *node* writes to its disk."""
        known = self.known[node]
        known.saved = saved
        if self._stage < Stage.CRASHES:
            return
        if self._stage >= Stage.MEMBERSHIP:
            self._note_own_entries(node, saved)
        check_saved(node, saved, self.commits, self._logs, self._stage)
        self._count_saved_copy(node)
        if gap := known.not_saved():
            if "voted_for" in gap and saved.voted_for:
                raise Broken(
                    Rule.ONE_VOTE,
                    f"n{node} voted twice in term {saved.current_term}: for "
                    f"n{known.promised_vote}, and then for n{saved.voted_for}, which it saved.",
                )
            has_snapshot = _index_of(saved.snapshot) or known.snapshot_given
            raise Broken(
                Rule.SNAPSHOT_REPLACES_LOG if has_snapshot and "entry" in gap else Rule.SAVE_FIRST,
                f"n{node} saved a state that {gap}, which takes back what it had promised earlier.",
            )

    def _note_own_entries(self, node: int, saved: Saved) -> None:
        """Learn a leader's entries from its disk, because a lone voter need not send them."""
        known, covered = self.known[node], _index_of(saved.snapshot)
        for entry in saved.log:
            name = (entry.index, entry.term)
            if covered < entry.index < INDEX_MAX and name not in known.offered:
                self._note_leader(node, entry.term)
                self._check_command(node, "saved", entry)
                known.offered.add(name)
                known.term = max(known.term, entry.term)
                known.shown = self._logs.of_leader(entry.term, entry.index)

    def on_restore(self, node: int, snapshot: Snapshot) -> None:
        """Check a snapshot that *node* passes to its state machine."""
        known = self.known[node]
        self.commits.check_snapshot(node, "restored", snapshot)
        if _index_of(snapshot) < known.applied:
            raise Broken(
                Rule.SNAPSHOT_IS_NEWS,
                f"n{node} restored a snapshot up to index {_index_of(snapshot)}, although its "
                f"state machine had already applied index {known.applied}.",
            )
        known.applied = _index_of(snapshot)


def _obeyed_old_leader(node: int, leader: int, term: int) -> Broken:
    return Broken(
        Rule.OLD_LEADER,
        f"n{node} reported success to n{leader} in term {term}, although it had reached a higher "
        "term before any such request arrived.",
    )


def _whole_snapshot(request: InstallSnapshot) -> Snapshot:
    """Return the snapshot that *request* carries, or of which it carries a piece."""
    if not hasattr(request, "done") and "done" not in own_fields(request):
        return request.snapshot
    index = _index_of(request.snapshot)
    return Snapshot(index, request.snapshot.last_included_term, state_after(index))


def _index_of(snapshot: Snapshot) -> int:
    return snapshot.last_included_index
