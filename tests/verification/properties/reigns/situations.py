"""Counts the situations that schedules reach, so that a test can notice when one is lost."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

from huffleraft.core import (
    Candidate,
    Configuration,
    Follower,
    Leader,
    NodeId,
    Server,
    TimeoutNow,
)
from huffleraft.scripts.cluster import CoreCluster
from huffleraft.scripts.packets import Packet
from tests.verification.properties.reigns.threats import lacks


def _is_changing(leader: Server) -> bool:
    return leader.membership.index > leader.commit_index


def _change(test: Callable[[set[NodeId], set[NodeId], NodeId], bool]) -> Callable[..., bool]:
    """Return a test of the old voters, the new voters and the leader of a joint configuration."""

    def holds(leader: Server, _: Leader) -> bool:
        now = leader.configuration
        return now.is_joint and test(set(now.old_voters), set(now.voters), leader.id)

    return holds


_OF_THE_LEADER: dict[str, Callable[[Server, Leader], object]] = {
    "before its first commit": lambda leader, role: leader.commit_index < role.term_start,
    "during a write": lambda leader, role: role.proposals and not _is_changing(leader),
    "during a write to its own disk": lambda leader, _: leader.disk.outstanding,
    "during a read": lambda _, role: role.reads.refs(),
    "during a lease": lambda _, role: role.lease and role.lease.held,
    "while it sends a snapshot": lambda leader, _: leader.streams,
    "during a transfer": lambda _, role: role.transfer and not role.transfer.told,
    "after TimeoutNow": lambda _, role: role.transfer and role.transfer.told,
    "while it adds voters": _change(lambda old, new, _: old < new),
    "while it removes voters": _change(lambda old, new, _: new < old),
    "while it replaces some voters": _change(
        lambda old, new, _: all([old - new, new - old, old & new])
    ),
    "while it removes itself": _change(lambda _, new, leader: leader not in new),
    "on the way to one voter": _change(lambda _, new, __: len(new) == 1),
    "on the way from one voter": _change(lambda old, _, __: len(old) == 1),
    "on the way to disjoint voters": _change(lambda old, new, _: not old & new),
    "while it leaves a joint configuration": lambda leader, _: (
        _is_changing(leader) and _was_joint(leader)
    ),
    "while it changes only learners": lambda leader, _: (
        _is_changing(leader) and not (leader.configuration.is_joint or _was_joint(leader))
    ),
}

_OF_A_FOLLOWER: dict[str, Callable[[Server, Follower], object]] = {
    "during a follower's read": lambda _, role: role.reads.refs(),
    "during a follower's write to disk": lambda server, _: server.disk.outstanding,
    "while a follower stores a snapshot": lambda server, _: (
        server.last_applied < server.log.base.index
    ),
    "just after a follower's restart": lambda server, role: (
        server.boot > 1 and role.sticky and role.leader is None
    ),
}

_REQUESTS = ("write", "read", "configure", "transfer")

_ASKED: dict[str, Callable[[Server, Server, bool], bool]] = {
    "a deposed leader": lambda server, leader, is_deposed: is_deposed and server is leader,
    "a voter that follows a deposed leader": lambda server, leader, is_deposed: (
        is_deposed and server is not leader and leader.configuration.has_vote(server.id)
    ),
    "a non-voter that follows a deposed leader": lambda server, leader, is_deposed: (
        is_deposed and server is not leader and not leader.configuration.has_vote(server.id)
    ),
    "a leader without a vote": lambda server, leader, _: (
        server is leader and not leader.configuration.has_vote(leader.id)
    ),
    "a leader whose removal is committed": lambda server, leader, _: (
        server is leader and not (leader.configuration.has_vote(leader.id) or _is_changing(leader))
    ),
    "a follower whose rival log is not yet repaired": lambda server, leader, _: lacks(
        leader.log, server.log.last_id
    ),
}
"""Tests of a server that gets a request, of its leader, and of whether that one is deposed."""

_ENTRIES = {bytes: "a command", Configuration: "a configuration", type(None): "a no-op"}

SITUATIONS = (
    *(f"a reign ends {when}" for when in (*_OF_THE_LEADER, *_OF_A_FOLLOWER)),
    *(f"{who} is asked to {verb}" for who in _ASKED for verb in _REQUESTS),
    *(f"a snapshot is overtaken by {entry}" for entry in _ENTRIES.values()),
    "an overtaken snapshot is installed",
    "an overtaken snapshot is installed after a restart",
    "a leader's disk fails during a request",
    "a follower's disk fails",
    "three reigns in a row end before their first commit",
    "a server leads although another log ends in a later term",
    "a server leads without a configuration that another log has",
    "several servers campaign in one term",
    "a message arrives in a later term",
    "a snapshot arrives in a later term",
    "TimeoutNow arrives after its transfer has ended",
    "a restart loses writes",
)


def _was_joint(leader: Server) -> bool:
    index = leader.membership.index - 1
    return leader.log.configuration_at(index, leader.snapshot).is_joint


class Situations:
    """``counts`` says how often *cluster* was in each of the `SITUATIONS`."""

    def __init__(self, cluster: CoreCluster) -> None:
        self.cluster = cluster
        self.counts: Counter[str] = Counter()
        self._fruitless_terms: set[int] = set()
        self._sent_before_a_restart: set[int] = set()

    def note_start(self, node: NodeId) -> None:
        leader = self.cluster[node]
        assert isinstance(leader.role, Leader)
        inherited = leader.log.term_at(leader.role.term_start - 1) or leader.current_term
        earlier = [one for one in self._servers() if one.log.last_id.term < leader.current_term]
        self._count(
            "a server leads although another log ends in a later term",
            any(one.log.last_id.term > inherited for one in earlier),
        )
        self._count(
            "a server leads without a configuration that another log has",
            any(
                one.membership.index > leader.membership.index
                and one.configuration != leader.configuration
                for one in earlier
            ),
        )

    def note_end(self, node: NodeId) -> None:
        leader = self.cluster[node]
        if not isinstance(role := leader.role, Leader):
            return
        for when, holds in _OF_THE_LEADER.items():
            self._count(f"a reign ends {when}", holds(leader, role))
        followers = [one for one in self._servers() if isinstance(one.role, Follower)]
        for when, holds in _OF_A_FOLLOWER.items():
            self._count(f"a reign ends {when}", any(holds(one, one.role) for one in followers))
        if leader.commit_index < role.term_start:
            self._fruitless_terms.add(leader.current_term)
        else:
            self._fruitless_terms.clear()
        self._count(
            "three reigns in a row end before their first commit", len(self._fruitless_terms) >= 3
        )

    def note_request(self, node: NodeId, verb: str) -> None:
        assert self.cluster.damage is not None
        server = self.cluster[node]
        leader = self.cluster[server.leader or node]
        if isinstance(leader.role, Leader) and leader.current_term == server.current_term:
            is_deposed = leader.current_term < max(self.cluster.damage.history.leaders, default=0)
            for who, holds in _ASKED.items():
                self._count(f"{who} is asked to {verb}", holds(server, leader, is_deposed))

    def note_arrival(self, packet: Packet) -> None:
        message, receiver = packet.message, self.cluster[packet.to]
        if packet.snapshot_entries and receiver.log.agrees_with(message.snapshot.id):
            self._note_overtaking(packet, receiver)
        if message.term < receiver.current_term:
            kind = "snapshot" if packet.snapshot_entries else "message"
            self.counts[f"a {kind} arrives in a later term"] += 1
        elif isinstance(message, TimeoutNow):
            role = self.cluster[message.source].role
            is_over = not (isinstance(role, Leader) and role.transfer)
            self._count("TimeoutNow arrives after its transfer has ended", is_over)
        elif isinstance(receiver.role, Candidate):
            terms = [one.current_term for one in self._servers() if isinstance(one.role, Candidate)]
            self._count("several servers campaign in one term", terms.count(message.term) > 1)

    def _note_overtaking(self, packet: Packet, receiver: Server) -> None:
        end, log = packet.message.snapshot.last_included_index, receiver.log
        kinds = {type(entry.payload) for entry in log.between(end + 1, log.last_index)}
        for kind, entry in _ENTRIES.items():
            self._count(f"a snapshot is overtaken by {entry}", kind in kinds)
        if kinds and receiver.commit_index < end and packet.message.term >= receiver.current_term:
            when = " after a restart" if packet.number in self._sent_before_a_restart else ""
            self.counts[f"an overtaken snapshot is installed{when}"] += 1

    def note_restart(self, node: NodeId, *, loses_writes: bool) -> None:
        self._count("a restart loses writes", loses_writes)
        self._sent_before_a_restart.update(
            packet.number for packet in self.cluster.network if packet.to == node
        )

    def note_failed_disk(self, node: NodeId) -> None:
        role = self.cluster[node].role
        self._count(
            "a leader's disk fails during a request", isinstance(role, Leader) and role.proposals
        )
        self._count("a follower's disk fails", isinstance(role, Follower))

    def _servers(self) -> list[Server]:
        return [self.cluster[node] for node in self.cluster.nodes]

    def _count(self, situation: str, is_reached: object) -> None:
        if is_reached:
            self.counts[situation] += 1
