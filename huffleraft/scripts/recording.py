"""A cluster that records what is done to it, as the commands of a script.

Only calls from outside are recorded. For example, `stabilize` is one record, however many messages
it delivers. A failed property test uses the records to print a script and a diagram.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Self

from huffleraft.core import (
    ClientRequested,
    ConfigurationRequested,
    Effect,
    Event,
    Limits,
    LogIndex,
    NodeId,
    PreCandidate,
    PreVoteRequest,
    PreVoteResponse,
    ReadRequested,
    Received,
    Server,
    StorageFailed,
    TimeoutNow,
    Timer,
    TransferRequested,
)
from huffleraft.scripts.cluster import MAX_ROUNDS, ONE_AT_A_TIME, CoreCluster
from huffleraft.scripts.options import ClusterOptions
from huffleraft.scripts.packets import Packet, append_after, on_link


@dataclass(slots=True)
class Record:
    """One command, and the state of the cluster after it.

    - ``packet``: the message that the command delivered or dropped.
    - ``effects``: the effects of the steps that the command caused.
    - ``packets``: the total number of messages sent so far.
    """

    command: str
    packet: Packet | None = None
    servers: dict[NodeId, Server | None] = field(default_factory=dict)
    effects: list[tuple[NodeId, tuple[Effect, ...]]] = field(default_factory=list)
    packets: int = 0


class RecordingCluster(CoreCluster):
    """A cluster that keeps a `Record` of each command.

    - ``gone``: the messages that were delivered or dropped, except for snapshots.
    - ``slow``: the servers whose disks `flush_fast_disks` leaves alone.
    - ``cuts``: the links on which a script's ``deliver`` drops messages, as (sender, recipient).
    - ``has_begun``: whether any command has been recorded.
    """

    def __init__(
        self,
        size: int,
        *,
        spares: int = 0,
        limits: Limits = ONE_AT_A_TIME,
        check_steps: bool = True,
    ) -> None:
        """Create the cluster, with no records yet."""
        self.records: list[Record] = []
        self.gone: list[Packet] = []
        self.slow: set[NodeId] = set()
        self.cuts: set[tuple[NodeId, NodeId]] = set()
        self.has_begun = False
        self._inside = False
        super().__init__(size, spares=spares, limits=limits, check_steps=check_steps)
        self.options = ClusterOptions(size, spares, limits, sticky=True)
        self.start = self._finish(Record(""), 0)

    def copy(self) -> Self:
        """Return an independent copy."""
        other = super().copy()
        other.gone, other.slow, other.cuts = list(self.gone), set(self.slow), set(self.cuts)
        # Only the latest record can still change.
        other.start = replace(self.start)
        other.records = [*self.records[:-1], *(replace(last) for last in self.records[-1:])]
        return other

    def script(self, title: str) -> str:
        """Return a script that repeats the recorded calls, with *title* as its opening comment."""
        disks = f"slow {' '.join(self.nodes)}"
        commands = [record.command for record in self.records]
        return "\n".join([f"# {title}", "", str(self.options), disks, "", *commands, ""])

    @contextmanager
    def record_as(self, command: str, packet: Packet | None = None) -> Iterator[None]:
        """Record everything inside the block as the single *command*."""
        if self._inside:
            yield
            return
        record, before = Record(command, packet), len(self.effects)
        self.records.append(record)
        self._inside = self.has_begun = True
        try:
            yield
        finally:
            self._inside = False
            self._finish(record, before)

    @contextmanager
    def extend_last_record(self) -> Iterator[None]:
        """Add everything inside the block to the latest record."""
        if self._inside:
            yield
            return
        before, self._inside = len(self.effects), True
        try:
            yield
        finally:
            self._inside = False
            self._finish(self.records[-1] if self.records else self.start, before)

    def _finish(self, record: Record, before: int) -> Record:
        record.servers = {node: one.server for node, one in self.nodes.items()}
        record.effects = record.effects + self.effects[before:]
        record.packets = self._packets
        return record

    # Events and faults.

    def event(self, node: NodeId, event: Event, *, crash_after: int | None = None) -> None:
        """Pass *event* to *node*."""
        if self._inside:
            return super().event(node, event, crash_after=crash_after)
        with self.record_as(_command_for(node, event) + crash_suffix(crash_after)):
            return super().event(node, event, crash_after=crash_after)

    def expire(self, node: NodeId, timer: Timer, *, crash_after: int | None = None) -> None:
        """Expire a timer of *node*."""
        with self.record_as(f"expire {node} {timer.value}{crash_suffix(crash_after)}"):
            super().expire(node, timer, crash_after=crash_after)

    def campaign(self, node: NodeId, *, crash_after: int | None = None) -> None:
        """Expire the stickiness and election timers of *node*."""
        with self.record_as(f"campaign {node}{crash_suffix(crash_after)}"):
            super().campaign(node, crash_after=crash_after)

    def campaign_at_once(self, node: NodeId) -> None:
        """Make *node* campaign without a pre-vote, by giving it a made-up TimeoutNow."""
        leader = next(one for one in self.nodes if one != node)
        with self.record_as(f"campaign {node} at once"):
            self.event(node, Received(TimeoutNow(leader, self[node].current_term)))

    def campaign_with_pre_votes(self, node: NodeId) -> None:
        """Make *node* campaign, and answer its pre-vote requests with made-up grants."""
        with self.record_as(f"campaign {node} promised"):
            self.campaign(node)
            for request in [one for one in self.network if isinstance(one.message, PreVoteRequest)]:
                if request.source == node and isinstance(self[node].role, PreCandidate):
                    grant = PreVoteResponse(request.to, self[node].current_term, vote_granted=True)
                    self.event(node, Received(grant))
                    self.lose(request)

    def append(self, node: NodeId, to: NodeId, prev: LogIndex, count: int) -> None:
        """Make the leader *node* send up to *count* entries after the index *prev*."""
        with self.record_as(f"append {node} -> {to} {prev} {count}"):
            self._carry_out(node, append_after(self[node], to, prev, count))

    def flush(self, node: NodeId, writes: int | None = None) -> None:
        """Make writes of *node* durable."""
        if not self.nodes[node].unfinished:
            return
        with self.record_as(f"flush {node}{_count(writes)}"):
            super().flush(node, writes)

    def flush_fast_disks(self) -> None:
        """Finish the writes of every server whose disk is not slow, as part of the last record."""
        with self.extend_last_record():
            while fast := [
                name
                for name, node in self.nodes.items()
                if node.unfinished and name not in self.slow
            ]:
                for node in fast:
                    self.flush(node)

    def crash(self, node: NodeId, survive: int = 0) -> None:
        """Crash *node*."""
        with self.record_as(f"crash {node}{_count(survive or None)}"):
            super().crash(node, survive)

    def restart(self, node: NodeId) -> None:
        """Start *node*."""
        with self.record_as(f"restart {node}"):
            super().restart(node)

    def deliver(
        self, packet: Packet, *, keep: bool = False, crash_after: int | None = None
    ) -> None:
        """Deliver *packet*."""
        if not keep and not packet.snapshot_entries:
            self.gone.append(packet)
        if self._inside:
            return super().deliver(packet, keep=keep, crash_after=crash_after)
        copy = " copy" if keep else ""
        with self.record_as(
            f"deliver {self.locate(packet, self.network)}{copy}{crash_suffix(crash_after)}", packet
        ):
            return super().deliver(packet, keep=keep, crash_after=crash_after)

    def lose(self, packet: Packet) -> None:
        """Drop *packet*."""
        if not packet.snapshot_entries:
            self.gone.append(packet)
        if self._inside:
            return super().lose(packet)
        with self.record_as(f"drop {self.locate(packet, self.network)}", packet):
            return super().lose(packet)

    def repeat(self, packet: Packet) -> None:
        """Deliver a duplicate of *packet*, which was delivered or dropped earlier."""
        with self.record_as(f"repeat {self.locate(packet, self.gone)}", packet):
            super().repeat(packet)

    def save_machine(self, node: NodeId) -> None:
        """Make the state machine of *node* durable."""
        with self.record_as(f"save {node}"):
            super().save_machine(node)

    def take_snapshot(self, node: NodeId, index: LogIndex | None = None) -> None:
        """Take a snapshot on *node*."""
        with self.record_as(f"snapshot {node}{_count(index)}"):
            super().take_snapshot(node, index)

    def stabilize(self, side: Iterable[NodeId] | None = None, *, rounds: int = MAX_ROUNDS) -> None:
        """Finish writes and deliver messages within *side*, until no message is left."""
        inside = self.running if side is None else sorted(set(side))
        with self.record_as(f"stabilize {' '.join(inside)}"):
            super().stabilize(inside, rounds=rounds)

    def locate(self, packet: Packet, packets: list[Packet]) -> str:
        """Return the words that identify *packet* among *packets*: its link and its position."""
        position = on_link(packets, packet.source, packet.to).index(packet) + 1
        return f"{packet.source} -> {packet.to} {position}"


def _command_for(node: NodeId, event: Event) -> str:
    match event:
        case ClientRequested(requests):
            return f"propose {node} {len(requests)}"
        case ReadRequested(refs, lease):
            return f"read {node} {len(refs)}{' by lease' if lease else ''}"
        case ConfigurationRequested(voters=voters, learners=learners, force=force):
            wanted = f"configure {node} {_names(voters)}"
            wanted += f" learners {_names(learners)}" if learners else ""
            return wanted + (" by force" if force else "")
        case TransferRequested(to=to):
            return f"transfer {node} {to or ''}".rstrip()
        case StorageFailed(reason):
            return f"fail {node} {reason}"
        case _:
            message = f"scripts have no command for {event}"
            raise AssertionError(message)


def _names(members: tuple[tuple[NodeId, str], ...]) -> str:
    return ",".join(node for node, _ in members) or "nobody"


def _count(number: int | None) -> str:
    return "" if number is None else f" {number}"


def crash_suffix(after: int | None) -> str:
    """Return the words that make a command crash its server after that many effects."""
    return "" if after is None else f" crash {after}"
