"""Runs of the protocol on Python values, which show that the proof is not vacuous.

A proof would be worthless if its axioms were contradictory, or if no action could ever happen.
In these runs a server is one letter, and a string such as ``"ab"`` is a set of servers.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from itertools import combinations, product
from typing import Any

from spec.proof import protocol
from spec.proof.axioms import AXIOMS
from spec.proof.concrete import RefusedError, TreeEntry, initial_state
from spec.proof.logic import (
    Commit,
    Entry,
    Read,
    Round,
    Server,
    Servers,
    Statement,
    Term,
    parameters,
)
from spec.proof.state import State
from spec.proof.theorems import THEOREMS

SERVERS = "abcde"


class Run:
    """A run from the initial state. Each method takes one or more actions of the protocol."""

    def __init__(self, voters: str = "abc", without: str | None = None) -> None:
        self.s = initial_state(voters, without)
        self.root = self.s.logic.root
        self.entries = [self.root]
        self.actions: list[Callable[..., None]] = []

    def do(self, action: Callable[..., None], *arguments: Any) -> None:
        """Take one action. Raises `concrete.RefusedError` if the protocol does not allow it."""
        action(self.s, *arguments)
        self.actions.append(action)

    def sync(self, server: str) -> int:
        """Make all of the server's writes durable, and return the number of the last one."""
        write: int = self.s.issued[server]
        if write > self.s.durable[server]:
            self.do(protocol.persist, server, write)
        return write

    def enter(self, server: str, term: int) -> None:
        """Move the server to *term*, unless it is already there."""
        if self.s.term(server) != term:
            self.do(protocol.update_term, server, term)

    def campaign(self, server: str, term: int) -> None:
        """Campaign in *term*, and send the request."""
        self.enter(server, term - 1)
        self.do(protocol.campaign, server)
        self.do(protocol.send_vote, server, self.sync(server))

    def vote(self, server: str, candidate: str) -> None:
        """Grant a vote in the candidate's term, and send it."""
        self.enter(server, self.s.term(candidate))
        self.do(protocol.grant_vote, server, candidate)
        self.do(protocol.send_vote, server, self.sync(server))

    def elect(self, server: str, term: int, voters: str) -> None:
        """Make the server leader of *term*, with its own vote and those of the *voters*."""
        self.campaign(server, term)
        for voter in voters:
            self.vote(voter, server)
        self.do(protocol.become_leader, server, server + voters)

    def entry(self, parent: Entry, term: int, voters: str | None = None, old: str = "") -> Entry:
        """Create a command, or a configuration if there are *voters*. It is in no log yet."""
        assert isinstance(parent, TreeEntry)
        self.entries.append(parent.child(term, len(self.entries), voters, old))
        return self.entries[-1]

    def append(self, leader: str, voters: str | None = None, old_voters: str = "") -> Entry:
        """Append a new command, or a configuration if there are *voters*. It is not durable yet."""
        entry = self.entry(self.s.log(leader), self.s.term(leader), voters, old_voters)
        self.do(protocol.append, leader, entry)
        return entry

    def accept(self, server: str, leader: str, entry: Entry) -> None:
        """Have the server take the leader's log up to *entry*. It is not durable yet."""
        self.enter(server, self.s.term(leader))
        if not self.s.log(server).contains(entry):
            self.do(protocol.accept, server, self.s.term(leader), entry)

    def replicate(self, leader: str, entry: Entry, servers: str) -> None:
        """Have the *servers* store and acknowledge the leader's log up to *entry*."""
        for server in servers:
            self.accept(server, leader, entry)
            self.do(protocol.acknowledge, server, self.sync(server), entry)

    def commit(self, leader: str, quorum: str, entry: Entry | None = None) -> Entry:
        """Replicate *entry*, or else a new command, to the *quorum*, and commit it."""
        entry = entry or self.append(leader)
        self.replicate(leader, entry, quorum)
        self.do(protocol.commit, leader, entry, quorum)
        return entry

    def apply(self, server: str, entry: Entry) -> None:
        """Have the server learn that *entry* is committed, unless it knows that, and apply it."""
        if not self.s.committed[server].contains(entry):
            self.do(protocol.learn_commit, server, entry)
        self.do(protocol.apply, server, entry)

    def confirm(self, leader: str, read_index: Entry, quorum: str) -> None:
        """Start a round of heartbeats, and confirm it with responses from the *quorum*."""
        self.do(protocol.start_round, leader, read_index)
        for server in quorum:
            self.do(protocol.respond, server)
        self.do(protocol.confirm_round, leader, self.s.rounds, quorum)

    def promise(self, servers: str) -> None:
        """Have the *servers* promise not to vote for one unit of time."""
        for server in servers:
            self.do(protocol.promise, server, self.s.now + 1)

    def read_by_lease(self, leader: str, quorum: str) -> None:
        """Begin a read, and serve it at the leader's commit index without heartbeats."""
        self.do(protocol.begin_read)
        self.do(protocol.use_lease, leader, self.s.committed[leader], quorum)
        self.do(protocol.confirm_by_lease, self.s.rounds)
        self.apply(leader, self.s.committed[leader])
        self.serve(leader)

    def serve(self, server: str) -> None:
        """Serve the last read with the last round."""
        self.do(protocol.serve_read, server, self.s.reads, self.s.rounds)

    def violated(self) -> list[Statement]:
        """Return the theorems that are false in the current state."""
        values = {
            Server: SERVERS,
            Entry: self.entries,
            Term: range(max(map(self.s.term, SERVERS)) + 1),
            Commit: range(self.s.commits + 1),
            Read: range(self.s.reads + 1),
            Round: range(self.s.rounds + 1),
        }
        return _false(THEOREMS, self.s, values)


Script = Callable[[Run], None]


@dataclass(frozen=True)
class Counterexample:
    """A script whose run violates the *theorem*, and which only the *rule* forbids."""

    rule: str
    theorem: Statement
    voters: str
    script: Script

    def problem(self) -> str | None:
        """Return a message if this is not a counterexample."""
        run = Run(self.voters, without=self.rule)
        try:
            self.script(run)
        except RefusedError as error:
            return f"the run also breaks '{error.rule}'"
        if self.theorem not in run.violated():
            return f"the run does not violate {self.theorem.__name__}"
        try:
            self.script(Run(self.voters))
        except RefusedError:
            return None
        return "the rule does not forbid the run"


def unrefuted(theorems: Iterable[Statement], examples: Iterable[Counterexample]) -> list[Statement]:
    """Return the *theorems* that are false in none of the *examples*.

    The axioms hold in every run, whichever rule it breaks. A theorem that is false in a run
    therefore does not follow from them, and says something about the protocol.
    """
    examples = list(examples)
    return [
        theorem
        for theorem in theorems
        if not any(one.theorem is theorem and one.problem() is None for one in examples)
    ]


def _false(
    statements: Iterable[Statement], s: State, values: Mapping[Any, Iterable[Any]]
) -> list[Statement]:
    """Return the *statements* that are false for some of the *values* of each sort."""

    def holds(statement: Statement) -> bool:
        cases = product(*(values[sort] for sort in parameters(statement).values()))
        return all(statement(s, *case) for case in cases)

    return [statement for statement in statements if not holds(statement)]


def run_with_every_action() -> Run:
    """Return a run in which the leader replaces itself, and its successor confirms two reads."""
    run = Run("abc")
    run.elect("a", 2, "b")
    run.commit("a", "abd", run.append("a", "bcd", old_voters="abc"))
    run.commit("a", "bd", run.append("a", "bcd"))
    run.promise("d")
    run.do(protocol.hand_over, "a")
    run.do(protocol.restart, "a", run.root)
    run.elect("d", 3, "c")
    entry = run.commit("d", "cd")
    run.do(protocol.begin_read)
    run.confirm("d", entry, "cd")
    run.apply("c", entry)
    run.serve("c")
    run.do(protocol.learn_of_leader, "c", 3)
    run.promise("c")
    run.read_by_lease("d", "cd")
    run.do(protocol.wait)
    run.elect("c", 4, "b")
    return run


def false_axioms(axioms: Iterable[Statement] = AXIOMS) -> list[Statement]:
    """Return the *axioms* that are false for a tree of 40 entries and the sets of four servers."""
    s = initial_state("abc")
    assert isinstance(s.logic.root, TreeEntry)
    entries = [s.logic.root]
    for log in entries:
        if log.index < 4:
            term = log.term
            entries += log.child(term), log.child(term + 1), log.child(term, voters="ab")
    sets = [frozenset(some) for size in range(5) for some in combinations("abcd", size)]
    return _false(axioms, s, {Entry: entries, Servers: sets})
