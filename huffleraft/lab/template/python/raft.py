"""My Raft. `huffleraft lab run` tests it, and `huffleraft lab book labs` describes the stages.

The names are those of Figure 2 in the Raft paper. Only `Server`, its constructor and its
public `on_` methods are required, so change everything else as you like.

The server does no I/O. It tells `self.host` what to do, which happens in the same order:

    host.send(peer, message)             may be lost, delayed, reordered or duplicated
    host.set_timer(name, milliseconds)   calls on_timeout(name) once; replaces a timer of that name
    host.cancel_timer(name)
    host.apply(entry)                    stage 3: each committed entry, once and in order
    host.save(Saved(...))                stage 4: replaces what is on the disk
    host.restore(snapshot)               stage 5: replaces the state machine's state
    host.reply(command)                  stage 6: tells the client that the command has taken effect
    host.serve_read(read)                stage 6: answers a read from the state machine
    host.use_voters(voters, old_voters)  stage 7: reports whose majority this server now needs

`host.id` and `host.peers` are the servers' numbers. Take random numbers from `host.random`.
"""

from enum import Enum, auto

from huffleraft.lab import (
    AppendEntries,  # term, leader_id, prev_log_index, prev_log_term, entries, leader_commit
    AppendEntriesResponse,  # term, success, match_index
    Entry,  # index, term, command
    Host,
    InstallSnapshot,  # term, leader_id, snapshot
    RequestVote,  # term, candidate_id, last_log_index, last_log_term
    RequestVoteResponse,  # term, vote_granted
    Saved,  # current_term, voted_for, log, snapshot
    Snapshot,  # last_included_index, last_included_term, data
)

ELECTION_MS = (150, 300)
HEARTBEAT_MS = 50


class Role(Enum):
    """What a server is in its current term."""

    FOLLOWER = auto()
    CANDIDATE = auto()
    LEADER = auto()


class Server:
    """One server. After a crash, the host creates a new one from what the old one last saved."""

    membership = False  # Set this to True when you begin stage 7.

    def __init__(self, host: Host, saved: Saved) -> None:
        self.host = host
        self.role = Role.FOLLOWER

        # Persistent state. From stage 4 on, save it before you promise anything that depends on it.
        self.current_term: int = saved.current_term
        self.voted_for: int | None = saved.voted_for
        self.log: list[Entry] = list(saved.log)  # The first entry has the index 1.
        self.snapshot: Snapshot = saved.snapshot  # It is empty until stage 5.

        # Volatile state.
        self.commit_index = 0
        self.last_applied = 0

        # Volatile state of a leader, for each peer.
        self.next_index: dict[int, int] = {}
        self.match_index: dict[int, int] = {}

        self.reset_election_timer()

    def on_timeout(self, timer: str) -> None:
        """Stage 1: the *timer* that you set has expired. Start an election, or send heartbeats."""
        raise NotImplementedError

    def on_message(self, sender: int, message: object) -> None:
        """Handle a message from the peer *sender*. Stage 1: what if it has a higher term?"""
        match message:
            case RequestVote():
                self.handle_request_vote(sender, message)
            case RequestVoteResponse():
                self.handle_vote(sender, message)
            case AppendEntries():
                self.handle_append_entries(sender, message)
            case AppendEntriesResponse():
                self.handle_append_response(sender, message)
            case InstallSnapshot():
                self.handle_install_snapshot(sender, message)

    def on_command(self, command: str) -> bool:
        """Stage 2: a leader appends a client's *command* and returns True. Others return False."""
        raise NotImplementedError

    def on_snapshot(self, snapshot: Snapshot) -> None:
        """Stage 5: the state machine took *snapshot*. Save it in place of the entries it covers."""
        raise NotImplementedError

    def on_read(self, read: int) -> bool:
        """Stage 6: a leader returns True, and serves *read* once that cannot be stale."""
        return False

    def on_change(self, voters: tuple[int, ...]) -> bool:
        """Stage 7: a leader takes a step towards *voters* if it safely can, and returns True.

        The cluster begins with `host.initial_voters`.
        """
        raise NotImplementedError

    def reset_election_timer(self) -> None:
        """Stage 1: set a timer, after which we stop waiting for a leader."""
        raise NotImplementedError

    def handle_request_vote(self, sender: int, request: RequestVote) -> None:
        """Stage 1: grant or refuse a vote. Stage 3: compare the candidate's log with ours."""
        raise NotImplementedError

    def handle_vote(self, sender: int, response: RequestVoteResponse) -> None:
        """Stage 1: count a vote, and become the leader once there is a majority."""
        raise NotImplementedError

    def handle_append_entries(self, sender: int, request: AppendEntries) -> None:
        """Stage 1: follow the leader. Stage 2: store its entries. Stage 3: apply committed ones."""
        raise NotImplementedError

    def handle_append_response(self, sender: int, response: AppendEntriesResponse) -> None:
        """Stage 2: note what the follower has, or back up and retry. Stage 3: commit entries."""

    def handle_install_snapshot(self, sender: int, request: InstallSnapshot) -> None:
        """Stage 5: install the leader's snapshot, and respond with `AppendEntriesResponse`."""
        raise NotImplementedError
