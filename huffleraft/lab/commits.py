"""Work out which entries are really committed, from the copies that servers have vouched for."""

from __future__ import annotations

from collections import defaultdict

from huffleraft.lab.interface import Snapshot
from huffleraft.lab.logs import Log, Logs, last_of, state_after
from huffleraft.lab.rules import Broken, Rule


class Commits:
    """The committed entries of a cluster of *size* servers, whose leaders' logs are in *logs*."""

    def __init__(self, size: int, logs: Logs) -> None:
        self.log: Log = ()
        self.majority = size // 2 + 1
        self.size, self._logs = size, logs
        self._copies: dict[int, dict[int, int]] = defaultdict(dict)

    def copied(self, term: int, node: int) -> int:
        """Return how many entries of the leader of *term* the server *node* has vouched for."""
        return self._copies[term].get(node, 0)

    def add_copy(self, term: int, node: int, length: int) -> None:
        """Note that in *term*, *node* has the first *length* entries of the leader's log."""
        if length > self.copied(term, node):
            self._copies[term][node] = length
            self.log = max(self.log, self._committed(term, self._copies[term]), key=len)

    def _committed(self, term: int, copies: dict[int, int]) -> Log:
        lengths = sorted([*copies.values(), *[0] * (self.size - len(copies))], reverse=True)
        log = self._logs.of_leader(term, lengths[self.majority - 1])
        # An entry of an earlier term is safe only if no server lacks it.
        return log if log[-1:] == (term,) else log[: lengths[-1]]

    def needs_only_leader(self, term: int, leader: int, log: Log) -> bool:
        """Return whether *log* would be committed if the leader's own copy counted."""
        copies = self._copies[term]
        return len(
            self._committed(term, copies | {leader: max(copies.values(), default=0)})
        ) >= len(log)

    def explain(self, term: int, leader: int, act: str, log: Log) -> Broken:
        """Explain why the *leader* of *term* was wrong to commit *log* with *act*."""
        who, entry = f"n{leader}, the leader of term {term}, {act}", last_of(log)
        holders = {
            leader,
            *(one for one, length in self._copies[term].items() if length >= len(log)),
        }
        names = ", ".join(f"n{one}" for one in sorted(holders))
        if len(holders) < self.majority:
            return Broken(
                Rule.MAJORITY_OF_COPIES,
                f"{who}, but in this term only {names} of {self.size} servers vouched for "
                f"entry {entry}.",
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
        # The learner may have added fields.
        plain = Snapshot(snapshot.last_included_index, snapshot.last_included_term, snapshot.data)
        if plain != self.snapshot_at(snapshot.last_included_index):
            sentence = f"n{node} {verb} {snapshot}, which no state machine has taken."
            raise Broken(Rule.SNAPSHOT_IS_NEWS, sentence)
