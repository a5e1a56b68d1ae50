"""Work out which entries are really committed, from the copies that servers have vouched for."""

from __future__ import annotations

from collections import defaultdict

from huffleraft.lab.interface import Snapshot
from huffleraft.lab.logs import (
    INDEX_MAX,
    Log,
    Logs,
    last_of,
    shared_length,
    starts_with,
    state_after,
)
from huffleraft.lab.rules import Broken, Rule, Stage
from huffleraft.lab.voters import Voters, names_of


class Commits:
    """The committed entries of a cluster whose leaders' logs are in *logs*.

    While the *voters* are fixed, an entry is committed as soon as a majority has it. In stage 7,
    the leader may have other voters by the time that it hears of those copies. So they only allow
    a commit, which counts once a server acts on it.
    """

    def __init__(self, voters: Voters, logs: Logs, stage: Stage) -> None:
        self.log: Log = ()
        self.allowed: dict[int, Log] = {}
        """What the leader of each term may commit."""
        self._voters, self._logs, self._stage = voters, logs, stage
        self._by_term: dict[int, Log] = {}
        self._copies: dict[int, dict[int, int]] = defaultdict(dict)

    def copied(self, term: int, node: int) -> int:
        """Return how many entries of the leader of *term* the server *node* has vouched for."""
        return self._copies[term].get(node, 0)

    def add_copy(self, term: int, node: int, length: int) -> None:
        """Note that in *term*, *node* has the first *length* entries of the leader's log."""
        if length > self.copied(term, node):
            self._copies[term][node] = length
            self.count(term)

    def count(self, term: int) -> None:
        """Count the copies in *term* with the voters that its leader has now."""
        log = self._committed(term, self._copies[term])
        if len(log) > len(self.allowed.get(term, ())):
            self.allowed[term] = log
            if self._stage < Stage.MEMBERSHIP:
                self._commit(term, log)

    def claim(self, log: Log) -> bool:
        """Note that a server takes *log* for committed, and return whether it may."""
        if starts_with(self.log, log):
            return True
        if terms := [term for term, one in self.allowed.items() if starts_with(one, log)]:
            self._commit(max(terms), log)
        return bool(terms)

    def _commit(self, term: int, log: Log) -> None:
        self._by_term[term], self.log = log, max(self.log, log, key=len)
        for later in self._logs.leaders:
            if later > term:
                self.check_leader(later)

    def check_leader(self, term: int) -> None:
        """Raise `Broken` if the leader of *term* lacks what an earlier term has committed."""
        leaders, first = self._logs.leaders, self._logs.at_election[term]
        for earlier, log in self._by_term.items():
            if earlier < term and not starts_with(first, log) and self._stage >= Stage.COMMITMENT:
                raise Broken(
                    Rule.QUORUMS_OVERLAP if self._stage >= Stage.MEMBERSHIP else Rule.OLD_LEADER,
                    f"n{leaders[term]} won term {term} without entry "
                    f"{last_of(log[: shared_length(first, log) + 1])}, which is committed under "
                    f"n{leaders[earlier]} in term {earlier}, so a committed entry can be lost.",
                )

    def _committed(self, term: int, copies: dict[int, int]) -> Log:
        longest: Log = ()
        for configuration in self._voters.recent[self._logs.leaders[term]]:
            log = self._logs.of_leader(term, configuration.reached(copies))
            if log and log[-1] != term:  # An earlier term's entry is safe if no voter lacks it.
                log = log[: min(copies.get(one, 0) for one in configuration.members)]
            longest = max(longest, log, key=len)
        return longest

    def needs_only_leader(self, term: int, leader: int, log: Log) -> bool:
        """Return whether *log* would be committed if the leader's own copy counted."""
        copies = self._copies[term]
        return len(
            self._committed(term, copies | {leader: max([len(log), *copies.values()])})
        ) >= len(log)

    def explain(self, term: int, leader: int, act: str, log: Log) -> Broken:
        """Explain why the *leader* of *term* was wrong to commit *log* with *act*."""
        who, entry = f"n{leader}, the leader of term {term}, {act}", last_of(log)
        holders = {
            leader,
            *(one for one, length in self._copies[term].items() if length >= len(log)),
        }
        names, own = names_of(holders), self._voters.of(leader)
        if not self._voters.is_quorum(leader, holders):
            is_fixed = self._stage < Stage.MEMBERSHIP
            among = f" of {len(own.voters)} servers" if is_fixed else ""
            why = "" if is_fixed else f", which is not a quorum of its voters {own}"
            return Broken(
                Rule.MAJORITY_OF_COPIES,
                f"{who}, but in this term only {names}{among} vouched for entry {entry}{why}.",
            )
        return Broken(
            Rule.OWN_TERM,
            f"{who} because {names} have entry {entry}, but no majority has an entry of term "
            f"{term}, so a later leader could still overwrite it.",
        )

    def snapshot_at(self, index: int) -> Snapshot:
        """Return the snapshot that a state machine takes after the committed entry *index*."""
        log = self.log[:index]
        return Snapshot(len(log), log[-1] if log else 0, state_after(len(log)))

    def check_snapshot(self, node: int, verb: str, snapshot: Snapshot) -> None:
        """Raise `Broken` unless a state machine can have taken *snapshot*."""
        index, term = snapshot.last_included_index, snapshot.last_included_term
        if len(self.log) < index < INDEX_MAX:
            self.claim(self._logs.ending_with(index, term) or ())
        # The learner may have added fields.
        if Snapshot(index, term, snapshot.data) != self.snapshot_at(index):
            sentence = f"n{node} {verb} {snapshot}, which no state machine has taken."
            raise Broken(Rule.SNAPSHOT_IS_NEWS, sentence)
