"""Checks a run for damage, which is harm that no change of Raft's rules can justify.

Most invariants restate a rule, or warn that damage has become possible. These do neither, so they
also judge a core whose rules were changed. docs/learn/changing-a-rule.md lists them.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence
from dataclasses import dataclass, field, fields

from huffleraft.core import (
    ClientRequested,
    Committed,
    Effect,
    Entry,
    Event,
    Leader,
    LogIndex,
    NodeId,
    ReadRequested,
    Ref,
    Rejected,
    Reply,
    Server,
)
from huffleraft.core.invariants import Cluster, History, require
from huffleraft.core.invariants.cluster import check_damage
from huffleraft.core.invariants.logs import check_committed_stays


@dataclass(slots=True)
class DamageCheck:
    """Follows every step, so it also sees damage that is gone by the end of a command.

    - ``leaders``: the running servers that consider themselves leader.
    - ``reads``: for each open read, how many entries were committed when it was requested.
    - ``writes``: the command of each open write.
    - ``allowed``: for each command, how many of its requests were not refused.
    """

    history: History = field(default_factory=History)
    leaders: dict[NodeId, Server] = field(default_factory=dict)
    reads: dict[Ref, LogIndex] = field(default_factory=dict)
    writes: dict[Ref, bytes] = field(default_factory=dict)
    allowed: dict[bytes, int] = field(default_factory=dict)

    def copy(self) -> DamageCheck:
        """Return an independent copy."""
        parts = {one.name: copy.copy(getattr(self, one.name)) for one in fields(self)}
        return DamageCheck(**{**parts, "history": self.history.copy()})

    def stepped(self, old: Server, event: Event, new: Server, effects: tuple[Effect, ...]) -> None:
        """Check a step, whose *effects* have not been carried out yet."""
        if isinstance(event, ReadRequested):
            self.reads.update(dict.fromkeys(event.refs, len(self.history.committed)))
        elif isinstance(event, ClientRequested):
            for ref, command in event.requests:
                self.writes[ref] = command
                self.allowed[command] = self.allowed.get(command, 0) + 1
        if new.log is not old.log:
            check_committed_stays(old, effects)
        elif _standing(new) == _standing(old):
            return
        self.changed(new)

    def changed(self, server: Server) -> None:
        """Compare *server*, which has started or taken a step, with the leaders and the past."""
        self.leaders.pop(server.id, None)
        if isinstance(server.role, Leader):
            self.leaders[server.id] = server
        check_damage(Cluster({**self.leaders, server.id: server}, {}), self.history)

    def crashed(self, node: NodeId) -> None:
        """Forget that *node* leads."""
        self.leaders.pop(node, None)

    def applied(self, server: Server, entries: Sequence[Entry], after: LogIndex) -> None:
        """Check the *entries* that a state machine receives when it already holds *after*."""
        committed = self.history.committed
        for index, entry in enumerate(entries, after + 1):
            if index == entry.index == len(committed) + 1:
                committed.append((entry, server.current_term))
            require(
                index <= len(committed) and committed[index - 1][0] == entry,
                "StateMachineSafety",
                "{} applies {} as entry {}, but the cluster has committed {}",
                server.id,
                entry,
                index,
                [other for other, _ in committed[index - 1 : index]],
            )
            require(
                not isinstance(entry.payload, bytes) or self.allowed.get(entry.payload) != 0,
                "TrueReplies",
                "{} applies {}, although that write was refused",
                server.id,
                entry,
            )

    def served(self, node: NodeId, ref: Ref, applied: LogIndex) -> None:
        """Check a read that is served from a state machine with *applied* entries."""
        committed = self.reads.pop(ref, 0)
        require(
            applied >= committed,
            "ReadsAreCurrent",
            "{} serves read {} at index {}, but index {} was committed before the read began",
            node,
            ref,
            applied,
            committed,
        )

    def replied(self, server: Server, reply: Reply) -> None:
        """Check the reply to a write. An entry counts as committed once a client is told so."""
        self.reads.pop(reply.ref, None)
        command, outcome = self.writes.pop(reply.ref, None), reply.outcome
        if command is None:
            return
        committed = self.history.committed
        if isinstance(outcome, Committed):
            self.history.learn(server, outcome.index)
            there = [entry.payload for entry, _ in committed[outcome.index - 1 : outcome.index]]
            seen = "{} acknowledges write {} at index {}, where the cluster has committed {}"
            require(
                there == [command], "TrueReplies", seen, server.id, reply.ref, outcome.index, there
            )
        elif isinstance(outcome, Rejected):
            self.allowed[command] -= 1
            require(
                self.allowed[command] > 0 or all(one.payload != command for one, _ in committed),
                "TrueReplies",
                "{} refuses write {}, which is committed",
                server.id,
                reply.ref,
            )


def _standing(server: Server) -> tuple[object, ...]:
    """Return all that `check_damage` uses of *server*, apart from its log."""
    role = server.role
    office = (server.vote.current_term, role.lease) if isinstance(role, Leader) else None
    return server.commit_index, server.disk.vote.current_term, office
