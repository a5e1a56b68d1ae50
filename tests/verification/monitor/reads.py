"""Translates ReadIndex reads and lease reads into actions of the protocol."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from huffleraft.core import (
    AppendEntriesResponse,
    Effect,
    InstallSnapshotResponse,
    Leader,
    NodeId,
    ReadReady,
    ReadRequested,
    Ref,
    Reply,
    Send,
)
from spec.proof import protocol
from spec.proof.concrete import TreeEntry
from spec.proof.state import State
from tests.verification.monitor.comparison import entry_at
from tests.verification.monitor.steps import Step
from tests.verification.monitor.violation import ProtocolViolation, perform


@dataclass(slots=True)
class Reads:
    """Maps pending reads, and each leader's latest heartbeat round, to their abstract numbers.

    ``leased`` holds the abstract round of each read that skips the heartbeats.
    """

    pending: dict[tuple[NodeId, Ref], int] = field(default_factory=dict)
    rounds: dict[NodeId, int] = field(default_factory=dict)
    leased: dict[int, int] = field(default_factory=dict)

    def copy(self) -> Reads:
        """Return an independent copy."""
        return Reads(dict(self.pending), dict(self.rounds), dict(self.leased))

    def begin(self, s: State, step: Step) -> None:
        """Start an abstract read for each read that a client requests in *step*."""
        if isinstance(step.event, ReadRequested):
            perform(protocol.begin_read, s)
            for ref in step.event.refs:
                self.pending[step.new.id, ref] = s.reads

    def follow_rounds(self, s: State, step: Step, servers: Sequence[NodeId]) -> None:
        """Perform the abstract actions for the heartbeat rounds that end or start in *step*."""
        node, role = step.new.id, step.new.role
        before = step.old.role.reads if step.was_leader else None
        was_open = before is not None and before.open is not None
        if not isinstance(role, Leader):
            # A leader can end a round and step down in one step, and its role then does not show
            # whether it did. If it serves a read from an unconfirmed round, that is refused.
            if was_open:
                with suppress(ProtocolViolation):
                    self._confirm(s, node, servers)
            return
        begun = before.begun if before else 0
        still_open = role.reads.open.number if role.reads.open else None
        if was_open and still_open != begun:
            self._confirm(s, node, servers)
        for number in range(begun + 1, role.reads.begun + 1):
            perform(protocol.start_round, s, node, _read_index(s, node, role))
            self.rounds[node] = s.rounds
            if number != still_open:
                self._confirm(s, node, servers)

    def follow_lease(self, s: State, step: Step, servers: Sequence[NodeId]) -> None:
        """Use the abstract lease if a leader accepts a lease read, and plans no round for it."""
        node, role, event = step.new.id, step.new.role, step.event
        if not (isinstance(event, ReadRequested) and event.lease and isinstance(role, Leader)):
            return
        before, after = step.old.role.reads, role.reads
        if event.refs and (after.begun, after.waiting) == (before.begun, before.waiting):
            bound = (one for one in servers if s.promised[one, s.term(node)] > s.now)
            quorum = frozenset({node, *bound})
            perform(protocol.use_lease, s, node, _read_index(s, node, role), quorum)
            self.leased[self.pending[node, event.refs[0]]] = s.rounds

    def follow_effect(self, s: State, node: NodeId, effect: Effect) -> None:
        """Perform the abstract action for a heartbeat response, or for a read that is served."""
        match effect:
            case Send(message=AppendEntriesResponse() | InstallSnapshotResponse()):
                perform(protocol.respond, s, node)
            case ReadReady(ref) if (node, ref) in self.pending:
                read = self.pending.pop((node, ref))
                if leased := self.leased.get(read):
                    perform(protocol.confirm_by_lease, s, leased)
                perform(protocol.serve_read, s, node, read, leased or _best_round(s, read))
            case Reply(ref):
                self.pending.pop((node, ref), None)

    def _confirm(self, s: State, node: NodeId, servers: Sequence[NodeId]) -> None:
        round_, term = self.rounds[node], s.term(node)
        perform(protocol.respond, s, node)
        reads = s.reads_before_round[round_]
        quorum = frozenset(one for one in servers if s.responded[one, term] >= reads)
        perform(protocol.confirm_round, s, node, round_, quorum)


def _read_index(s: State, node: NodeId, role: Leader) -> TreeEntry:
    return entry_at(s.log(node), max(s.committed[node].index, role.term_start), "read index")


def _best_round(s: State, read: int) -> int:
    """Return the heartbeat round most likely to confirm *read*, or else one that is refused.

    Rounds under a lease do not count, because this read must not depend on clocks.
    """
    first = s.rounds + 1
    while first > 1 and s.reads_before_round[first - 1] >= read:
        first -= 1
    later = [one for one in range(first, s.rounds + 1) if not s.leased[one]]
    confirmed = (one for one in later if s.confirmed[one])
    refused = max(later, default=first - 1)
    return min(confirmed, key=lambda one: s.read_index[one].index, default=refused)
