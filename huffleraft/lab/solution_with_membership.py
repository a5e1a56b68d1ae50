"""The solution to stage 7 of the labs: joint consensus, on top of the solution with clients.

It follows section 6 of the Raft paper. A leader sends its log to every peer, so each server that
does not vote is a learner. A real server would contact only the members of its cluster.
"""

from collections.abc import Collection
from dataclasses import dataclass
from typing import NamedTuple

from huffleraft.lab import Entry, Host, Saved, Snapshot, solution_with_clients
from huffleraft.lab.solution import Role
from huffleraft.lab.solution_with_clients import Read, SnapshotWithSessions


class Configuration(NamedTuple):
    """The voters. While the configuration is joint, it also has the *old* ones."""

    voters: tuple[int, ...]
    old: tuple[int, ...] = ()

    def is_quorum(self, servers: Collection[int]) -> bool:
        """Return whether *servers* are a majority of the voters, and of any old ones too."""
        return all(2 * sum(one in servers for one in half) > len(half) for half in self if half)


@dataclass(frozen=True)
class Change(Entry):
    """An entry with a configuration. To the state machine, it is a no-op."""

    configuration: Configuration


@dataclass(frozen=True)
class SnapshotWithVoters(SnapshotWithSessions):
    """The configuration comes from the log, so it must outlive the entries that are discarded."""

    configuration: Configuration | None = None


class Server(solution_with_clients.Server):
    """A server whose voters can change."""

    membership = True

    def __init__(self, host: Host, saved: Saved) -> None:
        super().__init__(host, saved)
        self.adopt_configuration()  # A crash does not undo a change.

    # The configuration in use.

    def configuration_at(self, index: int) -> tuple[int, Configuration]:
        """Return the last configuration up to *index*, after its own index or 0 if that is gone."""
        for entry in reversed(self.log):
            if isinstance(entry, Change) and entry.index <= index:
                return entry.index, entry.configuration
        covered = getattr(self.snapshot, "configuration", None)
        return 0, covered or Configuration(self.host.initial_voters)

    def adopt_configuration(self) -> None:
        """Use the last configuration in the log, whether or not it is committed."""
        self.changed_at, self.configuration = self.configuration_at(self.last_index())
        self.host.use_voters(*self.configuration)

    def persist(self) -> None:
        """Follow every change of the log. A truncation can bring an earlier configuration back."""
        self.adopt_configuration()
        super().persist()

    def complete(self, snapshot: Snapshot) -> Snapshot:
        """Add the configuration at the snapshot's end. A later one may still be overwritten."""
        _, configuration = self.configuration_at(snapshot.last_included_index)
        return SnapshotWithVoters(**vars(super().complete(snapshot)), configuration=configuration)

    # Changes.

    def on_change(self, voters: tuple[int, ...]) -> bool:
        """Enter a joint configuration, unless an earlier change is unfinished."""
        if self.role is not Role.LEADER or self.is_changing():
            return False
        self.append_change(Configuration(voters, old=self.configuration.voters))
        return True

    def is_changing(self) -> bool:
        """Return whether our configuration is joint, or is not known to be committed."""
        return bool(self.configuration.old) or self.changed_at > self.commit_index

    def append_change(self, configuration: Configuration) -> None:
        """Add *configuration* to the log, and use it at once."""
        self.log.append(Change(self.last_index() + 1, self.current_term, None, configuration))
        self.persist()
        self.send_to_all()
        self.advance_commit_index()

    def continue_change(self) -> None:
        """Take the next step once a configuration is committed, whichever leader added it."""
        if self.changed_at > self.commit_index:
            return
        if self.configuration.old:
            self.append_change(Configuration(self.configuration.voters))
        elif self.host.id not in self.configuration.voters:
            self.role = Role.FOLLOWER
            self.reset_election_timer()

    # Quorums. Our own vote and our own copy count only if we are a voter.

    def start_election(self) -> None:
        """Campaign as a voter, or during a change: no other server may have our removal yet."""
        if self.host.id in self.configuration.voters or self.is_changing():
            super().start_election()
        else:
            self.reset_election_timer()

    def count_votes(self) -> None:
        """Become the leader with a quorum. A no-op commits any change that we have inherited."""
        if not self.configuration.is_quorum(self.votes):
            return
        self.role = Role.LEADER
        self.log.append(Entry(self.last_index() + 1, self.current_term, None))
        self.persist()
        self.next_index = dict.fromkeys(self.host.peers, self.last_index())
        self.match_index = dict.fromkeys(self.host.peers, 0)
        self.send_to_all()
        self.advance_commit_index()

    def advance_commit_index(self) -> None:
        """Commit the last entry of our term that a quorum has."""
        copies = self.match_index | {self.host.id: self.last_index()}
        for index in sorted(set(copies.values()), reverse=True):
            if index <= self.commit_index or self.term_at(index) != self.current_term:
                return
            holders = {one for one in copies if copies[one] >= index}
            if self.configuration.is_quorum(holders):
                self.commit(index)
                self.continue_change()

    def is_confirmed(self, read: Read) -> bool:
        """Return whether a quorum has confirmed *read*."""
        return self.configuration.is_quorum({self.host.id, *read.confirmed_by})

    def on_read(self, read: int) -> bool:
        """Accept a read as before."""
        is_accepted = super().on_read(read)
        self.serve_reads()  # A lone voter may never get a message.
        return is_accepted
