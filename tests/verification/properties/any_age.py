"""Schedules (generated event sequences) in which old messages are delivered again.

A network may keep a duplicate for any length of time. A message from an earlier term is most
dangerous if it is the first to reach a server that campaigns or leads again. These schedules also
bring back a server whose stale log is longer than the others'.
"""

from __future__ import annotations

from hypothesis import strategies as st
from hypothesis.stateful import precondition, rule

from huffleraft.core import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    ClientRequested,
    Message,
    NodeId,
    PreVoteRequest,
    PreVoteResponse,
    ReadRequested,
    RequestVoteRequest,
    RequestVoteResponse,
    Timer,
)
from huffleraft.scripts.cluster import CoreCluster
from huffleraft.scripts.packets import Packet
from tests.verification.properties.any_schedule import NODE, SOME, AnySchedule
from tests.verification.properties.any_snapshots import AnySnapshots

_ELECTION = (PreVoteRequest, PreVoteResponse, RequestVoteRequest, RequestVoteResponse)
_ANSWERS = (AppendEntriesResponse, PreVoteResponse, RequestVoteResponse)
_RECALLED = 8
TURN = st.tuples(NODE, NODE, st.integers(2, 5), st.integers(-2, 2))
"""A candidate, its side, and its number of commands, negative if their responses are held back."""
KIND = st.sampled_from([
    AppendEntriesRequest, AppendEntriesRequest, AppendEntriesResponse, AppendEntriesResponse,
    RequestVoteResponse, RequestVoteResponse, RequestVoteRequest, PreVoteResponse,
])  # fmt: skip


class AnyAge(AnySchedule):
    """A cluster whose network can redeliver any message."""

    def past(self, kind: type[Message], *, earlier: bool) -> list[Packet]:
        """Return the earlier messages of type *kind* that can be redelivered to a running node.

        If *earlier* is true, return only messages whose term is lower than the receiver's.
        """
        running = {node: self.cluster[node].current_term for node in self.cluster.running}
        return [
            one
            for one in self.cluster.gone
            if isinstance(one.message, kind)
            and one.to in running
            and getattr(one.message, "entries", True)
            and (one.message.term < running[one.to] or not earlier)
        ]

    @precondition(lambda self: self.cluster.gone)
    @rule(kind=KIND, earlier=st.booleans(), picks=st.lists(SOME, min_size=1, max_size=4))
    def redeliver_old_messages(self, kind: type[Message], earlier: bool, picks: list[int]) -> None:
        """Some old messages are delivered again, possibly only those of earlier terms."""
        for pick in picks:
            if past := self.past(kind, earlier=earlier):
                self.cluster.repeat(past[-1 - pick % len(past)])

    @rule(pick=NODE, start=NODE, length=st.integers(2, 5), count=st.integers(1, 3))
    def work(self, pick: int, start: int, length: int, count: int) -> None:
        """A leader accepts some commands, and replicates them only to its side of a partition."""
        leader = self.some_leader(pick)
        if leader is None:
            return
        for _ in range(count):
            propose_to(self.cluster, leader)
            self.cluster.stabilize({leader, *self.side(start, length)})

    @rule(pick=NODE, count=st.integers(2, 4), lost=SOME)
    def skip(self, pick: int, count: int, lost: int) -> None:
        """A leader accepts commands, and one of its messages is lost.

        The other messages arrive, but the followers do not yet write them to disk.
        """
        leader = self.some_leader(pick)
        if leader is None:
            return
        for _ in range(count):
            propose_to(self.cluster, leader)
        sent = [one for one in self.cluster.network if one.source == leader]
        if sent:
            self.cluster.lose(sent[lost % len(sent)])
        for _ in range(2):  # there, and back
            for packet in list(self.cluster.network):
                self.cluster.deliver(packet)
        self.cluster_is_safe()

    @rule(turns=st.lists(TURN, min_size=1, max_size=4))
    def rotate_leaders(self, turns: list[tuple[int, int, int, int]]) -> None:
        """Several nodes in turn win an election on one side of a partition, and accept commands.

        During its campaign, each candidate also receives responses from earlier terms, and possibly
        a client's read.
        """
        for pick, start, length, work in turns:
            node = self.node(pick)
            side = {node, *self.side(start, length)}
            self.elect_slowly(node, side, read=work >= 0)
            for _ in range(abs(work)):
                propose_to(self.cluster, node)
                if work > 0:
                    self.cluster.stabilize(side)
                else:
                    self.pass_on(side, AppendEntriesRequest)

    def elect_slowly(self, node: NodeId, side: set[NodeId], *, read: bool) -> None:
        """Let *node* campaign among the nodes of *side*, one exchange of messages at a time."""
        for one in sorted(side):
            self.cluster.expire(one, Timer.STICKINESS)
        self.cluster.campaign(node)
        for _ in range(5):  # two exchanges for PreVote, two for the vote, and one as leader
            self.recall(node)
            if read:
                ref = self.cluster.new_ref()
                self.asked[ref] = (node, self.acknowledged())
                self.cluster.event(node, ReadRequested((ref,)))
            self.pass_on(side, *_ELECTION)

    def pass_on(self, side: set[NodeId], *kinds: type[Message]) -> None:
        """Deliver the in-flight messages among the nodes in *side* whose type is in *kinds*."""
        for one in sorted(side):
            self.cluster.flush(one)
        for packet in list(self.cluster.network):
            if {packet.source, packet.to} <= side and isinstance(packet.message, kinds):
                self.cluster.deliver(packet)
        self.cluster_is_safe()  # while responses are in flight and writes are pending

    def recall(self, node: NodeId) -> None:
        """Redeliver the most recent responses that were sent to *node* in earlier terms."""
        for kind in _ANSWERS:
            for packet in self.past(kind, earlier=True)[-_RECALLED:]:
                if packet.to == node:
                    self.cluster.repeat(packet)


class AnyOldRequests(AnyAge):
    """A cluster in which a leader gets fresh responses to its old requests, of any term."""

    @rule(pick=NODE, reads=st.integers(0, 2))
    def lead_again(self, pick: int, reads: int) -> None:
        """A leader serves some reads, restarts, and campaigns again."""
        node = self.some_leader(pick) or self.node(pick)
        for _ in range(reads):
            self.read(pick)
            self.cluster.stabilize()
        self.cluster.crash(node)
        self.cluster.restart(node)
        for one in self.cluster.running:
            self.cluster.expire(one, Timer.STICKINESS)
        self.cluster.campaign(node)
        self.cluster.stabilize()

    @rule(pick=NODE, read=st.booleans())
    def repeat_old_requests(self, pick: int, read: bool) -> None:
        """A leader's appends from past terms are delivered again. A client may also send a read."""
        leader = self.some_leader(pick)
        if leader is None:
            return
        old = [
            one
            for one in self.cluster.gone
            if isinstance(one.message, AppendEntriesRequest)
            and one.source == leader
            and one.message.term < self.cluster[leader].current_term
        ]
        for packet in old[-_RECALLED:]:
            self.cluster.repeat(packet)
        if read:
            self.read(pick)
        self.pass_on(set(self.cluster.running), AppendEntriesResponse)

    @rule(pick=NODE, count=st.integers(2, 3), late=SOME)
    def repeat_an_overtaken_append(self, pick: int, count: int, late: int) -> None:
        """A leader's appends arrive, and one of them arrives again before any is committed."""
        if self.some_leader(pick) is None:
            self.lead_again(pick, reads=0)
        for _ in range(count):
            self.propose(pick, crash=None)
        self.pass_on(set(self.cluster.running), AppendEntriesRequest)
        if recent := self.past(AppendEntriesRequest, earlier=False)[-2 * count :]:
            self.cluster.repeat(recent[late % len(recent)])


class AnyReturn(AnySnapshots):
    """A cluster in which a partitioned server reconnects with a divergent log."""

    @rule(pick=NODE, more=st.integers(1, 6), fewer=st.integers(1, 3))
    def reconnect_old_leader(self, pick: int, more: int, fewer: int) -> None:
        """An isolated leader is replaced, and reconnects after its successor has taken a snapshot.

        *more* is the number of commands that the old leader accepts, and *fewer* the number that
        its successor accepts. The snapshot may therefore be shorter than the old leader's log.
        """
        leader = self.some_leader(pick)
        if leader is None:
            return
        for _ in range(more):
            propose_to(self.cluster, leader)
        others = [node for node in self.cluster.running if node != leader]
        for node in others:
            self.cluster.expire(node, Timer.STICKINESS)
        for node in others[:1]:
            self.cluster.campaign(node)
            self.cluster.stabilize(others)
            for _ in range(fewer):
                propose_to(self.cluster, node)
                self.cluster.stabilize(others)
            if self.cluster.applied[node] and self.restored(node):
                self.cluster.take_snapshot(node)
            for packet in [one for one in self.cluster.network if one.to == leader]:
                self.cluster.lose(packet)
            self.cluster.expire(node, Timer.HEARTBEAT)
        for _ in range(5):  # an append, its rejection, the snapshot, its response, an append
            self.pass_all()

    def pass_all(self) -> None:
        """Deliver the messages now in flight. Any that are sent in response stay in flight."""
        for node in self.cluster.running:
            self.cluster.flush(node)
        for packet in list(self.cluster.network):
            self.cluster.deliver(packet)
        self.cluster_is_safe()


def propose_to(cluster: CoreCluster, node: NodeId) -> None:
    """Send a client command to *node*."""
    ref = cluster.new_ref()
    cluster.event(node, ClientRequested(((ref, b"%d" % ref),)))
