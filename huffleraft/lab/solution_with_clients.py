"""The solution to stage 6 of the labs: sessions and reads, on top of the basic Raft.

It follows section 8 of the Raft paper. Reads are confirmed with messages of their own, so that the
basic Raft stays as it is. A real server would put a round number into its heartbeats instead.
"""

from dataclasses import dataclass, field

from huffleraft.lab import Entry, Host, InstallSnapshot, Saved, Snapshot, solution, stamp_of
from huffleraft.lab.solution import Role


@dataclass(frozen=True)
class SnapshotWithSessions(Snapshot):
    """The sessions are built from the log, so they must outlive the entries that are discarded."""

    sessions: tuple[tuple[str, int], ...] = ()


@dataclass(frozen=True)
class Confirm:
    """A leader asks whether its term is still the latest."""

    term: int
    read: int


@dataclass(frozen=True)
class ConfirmResponse:
    """The follower's term. It names the *read*, which proves that it was sent after that began."""

    term: int
    read: int


@dataclass
class Read:
    """A read that waits for confirmations, and for the entry at *index* to be applied."""

    index: int
    confirmed_by: set[int] = field(default_factory=set)


class Server(solution.Server):
    """A server that applies a retried command once, and never serves a stale read."""

    def __init__(self, host: Host, saved: Saved) -> None:
        super().__init__(host, saved)
        self.sessions = self.sessions_in_snapshot()  # the last number of each client
        self.reads: dict[int, Read] = {}

    # Sessions.

    def commit(self, index: int) -> None:
        """Apply what is new, except for retries. Every server skips the same entries."""
        self.commit_index = max(self.commit_index, index)
        while self.last_applied < self.commit_index:
            self.last_applied += 1
            entry = self.entry_at(self.last_applied)
            if not (stamp := stamp_of(entry.command)):
                self.host.apply(entry)
            elif stamp.number > self.sessions.get(stamp.client, 0):
                self.sessions[stamp.client] = stamp.number
                self.host.apply(entry)
            if entry.command and self.role is Role.LEADER:
                self.host.reply(entry.command)  # A retry needs a reply too.

    def on_snapshot(self, snapshot: Snapshot) -> None:
        """Save the sessions together with the state that they belong to."""
        super().on_snapshot(self.complete(snapshot))

    def complete(self, snapshot: Snapshot) -> Snapshot:
        """Return the state machine's *snapshot* with a copy of the sessions."""
        index, term = snapshot.last_included_index, snapshot.last_included_term
        sessions = tuple(self.sessions.items())
        return SnapshotWithSessions(index, term, snapshot.data, sessions)

    def on_install_snapshot(self, request: InstallSnapshot) -> None:
        """Take the leader's sessions if we take its snapshot."""
        before = self.last_applied
        super().on_install_snapshot(request)
        if self.last_applied > before:
            self.sessions = self.sessions_in_snapshot()

    def sessions_in_snapshot(self) -> dict[str, int]:
        """Return the sessions in our snapshot. The empty one that we start with has none."""
        return dict(getattr(self.snapshot, "sessions", ()))

    # Reads.

    def on_read(self, read: int) -> bool:
        """Note what the read must see, and ask the peers whether we still lead."""
        if self.role is not Role.LEADER:
            return False
        # Our commit index may be behind until we have committed an entry of our own term.
        if self.term_at(self.last_index()) != self.current_term:
            self.log.append(Entry(self.last_index() + 1, self.current_term, None))
            self.persist()
        is_current = self.term_at(self.commit_index) == self.current_term
        self.reads[read] = Read(self.commit_index if is_current else self.last_index())
        for peer in self.host.peers:  # If these are lost, the client will try again.
            self.host.send(peer, Confirm(self.current_term, read))
        return True

    def on_message(self, sender: int, message: object) -> None:
        """Handle confirmations, and serve the reads that this message has made ready."""
        super().on_message(sender, message)
        match message:
            case Confirm():
                self.host.send(sender, ConfirmResponse(self.current_term, message.read))
            case ConfirmResponse() if message.read in self.reads:
                self.reads[message.read].confirmed_by.add(sender)
        self.serve_reads()

    def is_confirmed(self, read: Read) -> bool:
        """Return whether a majority, of which we are one, has confirmed *read*."""
        return len(read.confirmed_by) + 1 >= self.majority

    def serve_reads(self) -> None:
        """Serve the reads that have nothing more to wait for."""
        for number, read in list(self.reads.items()):
            if self.is_confirmed(read) and self.last_applied >= read.index:
                self.host.serve_read(number)
                del self.reads[number]

    def step_down(self, term: int) -> None:
        """Drop the waiting reads, so that a response from a later term confirms nothing."""
        super().step_down(term)
        self.reads.clear()
