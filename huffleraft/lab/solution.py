"""A whole basic Raft in one file: the solution to the labs in docs/book/labs.md.

It follows Figures 2 and 13 of the Raft paper, and the comments cite the sections of that paper.
The server does no I/O. It reacts to one event at a time, and tells its host what to send, save and
apply. The host carries that out in order, so "save, then send" means what it says.
"""

from enum import Enum, auto

from huffleraft.lab import (
    AppendEntries,
    AppendEntriesResponse,
    Entry,
    Host,
    InstallSnapshot,
    RequestVote,
    RequestVoteResponse,
    Saved,
    Snapshot,
)

ELECTION_MS = (150, 300)
HEARTBEAT_MS = 50
BATCH_MAX = 4
"""The most entries in one message. It is this low so that the tests reach it."""


class Role(Enum):
    """A server's role in its current term."""

    FOLLOWER = auto()
    CANDIDATE = auto()
    LEADER = auto()


class Server:
    """One server. After a crash, the host creates a new one from what the old one last saved."""

    def __init__(self, host: Host, saved: Saved) -> None:
        self.host = host
        self.majority = (len(host.peers) + 1) // 2 + 1

        # These survive a crash. The log holds only the entries after the snapshot.
        self.current_term = saved.current_term
        self.voted_for = saved.voted_for
        self.log = list(saved.log)
        self.snapshot = saved.snapshot

        # These are rebuilt after a crash. A snapshot holds only committed entries.
        self.role = Role.FOLLOWER
        self.commit_index = self.last_applied = self.snapshot.last_included_index
        host.restore(self.snapshot)

        # These are reset for each election.
        self.votes: set[int] = set()
        self.next_index: dict[int, int] = {}  # the next entry to send to each peer: a guess
        self.match_index: dict[int, int] = {}  # the last entry that each peer has: a fact

        self.reset_election_timer()

    # The four events.

    def on_timeout(self, timer: str) -> None:
        """Start an election, or send heartbeats. A timer may be left from an earlier role."""
        if timer == "election" and self.role is not Role.LEADER:
            self.start_election()
        elif timer == "heartbeat" and self.role is Role.LEADER:
            self.send_to_all()

    def on_message(self, sender: int, message: object) -> None:
        """Handle a message from a peer. Any message with a higher term ends ours (section 5.1)."""
        term: int = getattr(message, "term", 0)
        if term > self.current_term:
            self.step_down(term)
        match message:
            case RequestVote():
                self.on_request_vote(message)
            case RequestVoteResponse():
                self.on_vote(sender, message)
            case AppendEntries():
                self.on_append_entries(message)
            case InstallSnapshot():
                self.on_install_snapshot(message)
            case AppendEntriesResponse():
                self.on_append_response(sender, message)

    def on_command(self, command: str) -> bool:
        """Add a client's command to the log. Only the leader may, and it may still be lost."""
        if self.role is not Role.LEADER:
            return False
        self.log.append(Entry(self.last_index() + 1, self.current_term, command))
        self.persist()  # The leader counts its own copy, so that must be on its disk.
        self.send_to_all()
        self.advance_commit_index()
        return True

    def on_snapshot(self, snapshot: Snapshot) -> None:
        """Replace the entries that the state machine's *snapshot* covers (section 7)."""
        self.log = self.entries_after(snapshot.last_included_index)
        self.snapshot = snapshot
        self.persist()

    # Elections (section 5.2).

    def reset_election_timer(self) -> None:
        """Draw a new timeout every time, so that a split vote is unlikely to repeat."""
        self.host.set_timer("election", self.host.random.uniform(*ELECTION_MS))

    def step_down(self, term: int) -> None:
        """Become a follower in the higher *term*, in which we have not voted yet."""
        if self.role is Role.LEADER:
            self.reset_election_timer()  # A leader lets that timer run out.
        self.role, self.current_term, self.voted_for = Role.FOLLOWER, term, None
        self.persist()

    def start_election(self) -> None:
        """Start a new term, vote for ourselves, and ask the others to do the same."""
        self.role = Role.CANDIDATE
        self.current_term += 1
        self.voted_for = self.host.id
        self.votes = {self.host.id}
        self.persist()
        self.reset_election_timer()  # If nobody wins, we try again.
        last = self.last_index()
        request = RequestVote(self.current_term, self.host.id, last, self.term_at(last))
        for peer in self.host.peers:
            self.host.send(peer, request)
        self.count_votes()

    def on_request_vote(self, request: RequestVote) -> None:
        """Vote at most once in a term, and only for a log that is as up-to-date as ours.

        A committed entry is on a majority, and a winner needs a majority. So one of its voters has
        the entry. The winner's log ends in the same term as that voter's and is as long, or comes
        from a later leader, which had the entry for the same reason (sections 5.4.1 and 5.4.3).
        """
        theirs = (request.last_log_term, request.last_log_index)
        ours = (self.term_at(self.last_index()), self.last_index())
        is_free = self.voted_for in (None, request.candidate_id)
        granted = request.term == self.current_term and is_free and theirs >= ours
        if granted:
            self.voted_for = request.candidate_id
            self.persist()  # Otherwise, we could vote again after a crash.
            self.reset_election_timer()
        self.host.send(request.candidate_id, RequestVoteResponse(self.current_term, granted))

    def on_vote(self, sender: int, response: RequestVoteResponse) -> None:
        """Count a vote, unless it is from an earlier election. A set ignores duplicates."""
        is_current = self.role is Role.CANDIDATE and response.term == self.current_term
        if is_current and response.vote_granted:
            self.votes.add(sender)
            self.count_votes()

    def count_votes(self) -> None:
        """Become the leader if a majority has voted for us."""
        if len(self.votes) < self.majority:
            return
        self.role = Role.LEADER
        self.next_index = dict.fromkeys(self.host.peers, self.last_index() + 1)
        self.match_index = dict.fromkeys(self.host.peers, 0)
        self.send_to_all()

    # Replication: the leader's side (section 5.3).

    def send_to_all(self) -> None:
        """Send each peer what it lacks. This is also the heartbeat, and the retry after a loss."""
        for peer in self.host.peers:
            self.send_to(peer)
        self.host.set_timer("heartbeat", HEARTBEAT_MS)

    def send_to(self, peer: int) -> None:
        """Send *peer* its next entries, or the snapshot if those are gone."""
        term, me, previous = self.current_term, self.host.id, self.next_index[peer] - 1
        if previous < self.snapshot.last_included_index:
            self.host.send(peer, InstallSnapshot(term, me, self.snapshot))
            return
        entries = self.entries_after(previous)[:BATCH_MAX]
        self.host.send(
            peer,
            AppendEntries(term, me, previous, self.term_at(previous), entries, self.commit_index),
        )

    def on_append_response(self, peer: int, response: AppendEntriesResponse) -> None:
        """Move forward after a success, and back after a failure.

        Responses can be late or duplicated, so neither may undo what we know about the peer.
        """
        if self.role is not Role.LEADER or response.term != self.current_term:
            return
        before = self.next_index[peer]
        if response.success:
            self.match_index[peer] = max(self.match_index[peer], response.match_index)
            self.next_index[peer] = max(before, self.match_index[peer] + 1)
            self.advance_commit_index()
        else:
            guess = min(before, response.match_index + 1)
            self.next_index[peer] = max(guess, self.match_index[peer] + 1)
        if self.next_index[peer] != before and self.next_index[peer] <= self.last_index():
            self.send_to(peer)

    # Replication: the follower's side (sections 5.3 and 7).

    def accepts_leader(self, request: AppendEntries | InstallSnapshot) -> bool:
        """Follow the sender of *request*, or tell it that its term is over."""
        if request.term < self.current_term:
            self.respond(request, success=False, index=self.last_index())
            return False
        self.role = Role.FOLLOWER  # A candidate of this term has lost.
        self.reset_election_timer()
        return True

    def on_append_entries(self, request: AppendEntries) -> None:
        """Store the leader's entries, if our log matches the leader's just before them.

        Equal entries have equal predecessors, so this one comparison checks the whole log.
        """
        if not self.accepts_leader(request):
            return
        previous = request.prev_log_index
        if not self.has(previous, request.prev_log_term):
            self.respond(request, success=False, index=min(previous - 1, self.last_index()))
            return
        # The request may be late. Entries that we already have must not cut off those after them.
        new = [entry for entry in request.entries if not self.has(entry.index, entry.term)]
        if new:
            self.log = [entry for entry in self.log if entry.index < new[0].index] + new
            self.persist()  # The leader will count this copy.
        # Our log may go on beyond the request, with entries that the leader does not have.
        matched = previous + len(request.entries)
        self.commit(min(request.leader_commit, matched))
        self.respond(request, success=True, index=matched)

    def on_install_snapshot(self, request: InstallSnapshot) -> None:
        """Replace our state with the leader's snapshot, unless we are already past it."""
        if not self.accepts_leader(request):
            return
        snapshot, index = request.snapshot, request.snapshot.last_included_index
        if index > self.commit_index:
            # If our log has the snapshot's last entry, we may have acknowledged the later ones.
            is_prefix = self.has(index, snapshot.last_included_term)
            self.log = self.entries_after(index) if is_prefix else []
            self.snapshot = snapshot
            self.persist()
            self.host.restore(snapshot)
            self.commit_index = self.last_applied = index
        self.respond(request, success=True, index=index)

    def respond(self, request: AppendEntries | InstallSnapshot, success: bool, index: int) -> None:
        """Tell the leader that we match it up to *index*, or that we match no further than that."""
        self.host.send(request.leader_id, AppendEntriesResponse(self.current_term, success, index))

    # Commitment (sections 5.3 and 5.4.2).

    def advance_commit_index(self) -> None:
        """Commit the last entry that a majority has, but only if it is from our own term.

        An older entry can be on a majority and still be overwritten, as in the paper's Figure 8.
        It is committed together with the first entry of ours that follows it.
        """
        copies = sorted([self.last_index(), *self.match_index.values()], reverse=True)
        index = copies[self.majority - 1]
        if index > self.commit_index and self.term_at(index) == self.current_term:
            self.commit(index)

    def commit(self, index: int) -> None:
        """Note that the log is committed up to *index*, and apply what is new, in order."""
        self.commit_index = max(self.commit_index, index)
        while self.last_applied < self.commit_index:
            self.last_applied += 1
            self.host.apply(self.entry_at(self.last_applied))

    # The log and the disk. Only these methods know that the snapshot shifts the log's positions.

    def last_index(self) -> int:
        """Return the index of the last entry, which is 0 if there never was one."""
        return self.snapshot.last_included_index + len(self.log)

    def entry_at(self, index: int) -> Entry:
        """Return the entry at *index*, which must be after the snapshot."""
        return self.log[index - self.snapshot.last_included_index - 1]

    def entries_after(self, index: int) -> list[Entry]:
        """Return the entries after *index*, which must not be before the snapshot's last one."""
        return self.log[index - self.snapshot.last_included_index :]

    def term_at(self, index: int) -> int:
        """Return the term of the entry at *index*. The snapshot remembers that of its last one."""
        if index == self.snapshot.last_included_index:
            return self.snapshot.last_included_term
        return self.entry_at(index).term

    def has(self, index: int, term: int) -> bool:
        """Return whether we have the entry that the current leader has at *index*.

        We no longer know the terms inside our snapshot. But those entries are committed, and a
        leader has every committed entry, so they match.
        """
        if index < self.snapshot.last_included_index:
            return True
        return index <= self.last_index() and self.term_at(index) == term

    def persist(self) -> None:
        """Save everything that must survive a crash, in one atomic write."""
        self.host.save(Saved(self.current_term, self.voted_for, self.log, self.snapshot))
