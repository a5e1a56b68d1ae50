"""The monitor, which mirrors each step of the real servers in the abstract protocol.

A step of the core becomes several actions. Those that change the server's term, vote or log each
issue an abstract write, and the step's one real write corresponds to the last of them.

A server that is the only voter becomes leader before its vote is durable, which the protocol does
not allow. No message leaves the server until then, and a crash erases the whole term. The monitor
therefore postpones that server's steps until the vote is durable, and drops them at a crash.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence
from typing import NamedTuple

from huffleraft.core import Effect, Event, LogIndex, NodeId, Persist, Restore, Send, Server
from huffleraft.core.invariants import Image
from huffleraft.notation import render_effect
from spec.proof import protocol
from spec.proof.concrete import copy_state, initial_state
from tests.verification.monitor.comparison import (
    compare_disk,
    compare_entries,
    compare_server,
    entry_at,
)
from tests.verification.monitor.promises import follow_expiry, follow_promises
from tests.verification.monitor.reads import Reads
from tests.verification.monitor.steps import (
    Step,
    follow_election,
    follow_log,
    follow_message,
    follow_state_machine,
)
from tests.verification.monitor.violation import ProtocolViolation, perform


class _Write(NamedTuple):
    """A real write in flight: its abstract number, and the messages that wait for it.

    Each message is paired with its sender's last abstract write at the time it was created.
    """

    number: int
    held: tuple[tuple[Send, int], ...] = ()


class Monitor:
    """A `huffleraft.scripts.observer.Observer` that raises `ProtocolViolation`.

    It must observe a cluster from its start, and the first server must be an initial member.
    """

    def __init__(self) -> None:
        self.state = initial_state(())
        self._servers: tuple[NodeId, ...] = ()
        self._writes: dict[NodeId, tuple[_Write, ...]] = {}
        self._postponed: dict[NodeId, tuple[Step, ...]] = {}
        self._reads = Reads()

    def copy(self) -> Monitor:
        """Return a monitor that can follow a different continuation of the run."""
        other = copy.copy(self)
        other.state, other._reads = copy_state(self.state), self._reads.copy()
        other._writes, other._postponed = dict(self._writes), dict(self._postponed)
        return other

    def started(
        self, server: Server, effects: Sequence[Effect], disk: Image, applied: LogIndex
    ) -> None:
        """Restart the abstract server, and compare every entry that the real one has loaded."""
        node = server.id
        if not self._servers:
            self.state = initial_state(disk.log[1].payload.voters)
        if node not in self._servers:
            self._servers += (node,)
        self._writes[node] = ()
        self._postponed.pop(node, None)
        s = self.state
        restored = [one.snapshot.id.index for one in effects if isinstance(one, Restore)]
        try:
            compare_disk(s, node, disk)
            log = s.written_log[node, s.durable[node]]
            entry = entry_at(log, max([applied, *restored]), "last applied index")
            # The protocol has not seen a restore that the crash prevented.
            if entry.index > s.applied[node].index:
                perform(protocol.apply, s, node, entry)
            perform(protocol.restart, s, node, entry)
            compare_server(s, server)
            compare_entries("entry", server.log.between(1, server.log.last_index), log)
        except ProtocolViolation as violation:
            violation.step = f"Start of {node}"
            raise

    def stepped(self, old: Server, event: Event, new: Server, effects: Sequence[Effect]) -> None:
        """Perform the abstract actions that correspond to a real step, now or later."""
        step = Step(old, event, new, effects)
        self._reads.begin(self.state, step)
        if new.id in self._postponed or (step.campaigns and step.wins):
            self._postponed[new.id] = (*self._postponed.get(new.id, ()), step)
        else:
            self._follow(step)

    def written(self, node: NodeId, disk: Image) -> None:
        """Make an abstract write durable, and send the messages that waited for it."""
        if not self._writes[node]:  # so this is the write of the first postponed step
            for step in self._postponed.pop(node):
                self._follow(step)
        s, write = self.state, self._writes[node][0]
        self._writes[node] = self._writes[node][1:]
        try:
            if write.number > s.durable[node]:  # compaction issues no abstract write
                perform(protocol.persist, s, node, write.number)
            compare_disk(s, node, disk)
        except ProtocolViolation as violation:
            violation.step = f"Completed write of {node}"
            raise
        for send, issued in write.held:
            self._send(send, issued)

    def _follow(self, step: Step) -> None:
        s, node = self.state, step.new.id
        try:
            follow_expiry(s, step)
            follow_election(s, step, self._servers)
            follow_log(s, step, self._servers)
            self._reads.follow_rounds(s, step, self._servers)
            self._reads.follow_lease(s, step, self._servers)
            follow_promises(s, step)
            for effect in step.effects:
                follow_state_machine(s, node, effect)
                self._reads.follow_effect(s, node, effect)
                if isinstance(effect, Persist):
                    compare_entries("entry", effect.entries, s.log(node))
                    self._writes[node] += (_Write(s.issued[node]),)
            compare_server(s, step.new)
        except ProtocolViolation as violation:
            violation.step = str(step)
            raise
        for effect in step.effects:
            if isinstance(effect, Send):
                self._hold_or_send(step.new, effect)

    def _hold_or_send(self, server: Server, send: Send) -> None:
        """Send a message as soon as the disk write that it depends on is durable (rule O3)."""
        writes, issued = list(self._writes[server.id]), self.state.issued[server.id]
        # Count from the latest write, because the state explorer renumbers writes.
        position = len(writes) - 1 - (server.disk.issued - (send.after or 0))
        if position < 0:
            self._send(send, issued)
        else:
            number, held = writes[position]
            writes[position] = _Write(number, (*held, (send, issued)))
            self._writes[server.id] = tuple(writes)

    def _send(self, send: Send, issued: int) -> None:
        try:
            follow_message(self.state, send, issued)
        except ProtocolViolation as violation:
            violation.step = f"Message {render_effect(send)}"
            raise
