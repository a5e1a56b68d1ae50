"""The messages in flight. An *envelope* is a message together with its receiver.

Delivery does not remove an envelope, so each may arrive at any time, repeatedly, or never. That
models loss, duplication and reordering at once. An envelope is removed only when it is *dead*,
which means that it can never affect its receiver again.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from huffleraft.core import (
    AppendEntriesResponse,
    Candidate,
    InstallSnapshotResponse,
    Leader,
    NodeId,
    PreVoteResponse,
    RequestVoteResponse,
)
from huffleraft.core.invariants import Cluster, InvariantViolation
from huffleraft.core.invariants.cluster import _ack_truth
from tests.verification.state_explorer.node import Envelope, Node
from tests.verification.state_explorer.numbering import Numbering

_ACKNOWLEDGEMENTS = (AppendEntriesResponse, InstallSnapshotResponse)
_ANSWERS = (*_ACKNOWLEDGEMENTS, RequestVoteResponse, PreVoteResponse)


class Network:
    """Represents sets of messages as bit masks, and caches the results for each message."""

    def __init__(self, ids: Sequence[NodeId], nodes: Numbering[Node], *, forget: bool) -> None:
        """Connect the nodes in *ids*. If *forget* is true, obsolete messages are dropped."""
        self.letters: Numbering[Envelope] = Numbering()
        self.inbox = dict.fromkeys(ids, 0)
        self._nodes = nodes
        self._forget = forget
        self._known = 0
        self._masks: dict[tuple[int, ...], tuple[int, int, int]] = {}
        self._dead: dict[int, tuple[int, int]] = {}
        self._lies: dict[tuple[int, int], tuple[int, int]] = {}

    def posted(self, letters: Iterable[Envelope]) -> int:
        """Return the bit mask that represents the messages in *letters*."""
        bits = 0
        for letter in letters:
            number = self.letters.number(letter)
            if number == self._known:
                self._known += 1
                self.inbox[letter.to] |= 1 << number
            bits |= 1 << number
        return bits

    def dead(self, k: int) -> int:
        """Return a bit mask of the messages that can never again affect a given node.

        *k* is the id of that node's state.
        """
        dead, looked_at = self._dead.get(k, (0, 0))
        if looked_at < self._known and self._forget:
            node = self._nodes[k]
            for number in range(looked_at, self._known):
                letter = self.letters[number]
                if letter.to == node.server.id and is_dead(node, letter):
                    dead |= 1 << number
            self._dead[k] = dead, self._known
        return dead

    def checked(self, ks: tuple[int, ...], letters: int) -> int:
        """Return *letters* without the dead ones, given the ids *ks* of all nodes' states.

        Check that no follower acknowledges entries that are not on its disk.
        """
        dead, lies, looked_at = self._masks.get(ks, (0, 0, 0))
        if letters >> looked_at:
            for k in ks:
                dead |= self.dead(k)
            for leader, source in self._pairs(ks):
                lies |= self._lies_of(leader, source)
            self._masks[ks] = dead, lies, self._known
        letters &= ~dead
        if letters & lies:
            for leader, source in self._pairs(ks):
                if wrong := letters & self._lies_of(leader, source):
                    _ack_truth(self._between(leader, source, wrong.bit_length() - 1))
        return letters

    def _pairs(self, ks: Sequence[int]) -> list[tuple[int, int]]:
        """Return each leader with each other node."""
        leaders = [k for k in ks if isinstance(self._nodes[k].server.role, Leader)]
        return [(leader, source) for leader in leaders for source in ks if source != leader]

    def _lies_of(self, leader: int, source: int) -> int:
        lies, looked_at = self._lies.get((leader, source), (0, 0))
        if looked_at < self._known:
            ids = self._nodes[leader].server.id, self._nodes[source].server.id
            for number in range(looked_at, self._known):
                letter = self.letters[number]
                acknowledges = isinstance(letter.message, _ACKNOWLEDGEMENTS)
                if acknowledges and (letter.to, letter.message.source) == ids:
                    try:
                        _ack_truth(self._between(leader, source, number))
                    except InvariantViolation:
                        lies |= 1 << number
            self._lies[leader, source] = lies, self._known
        return lies

    def _between(self, leader: int, source: int, letter: int) -> Cluster:
        one, other = self._nodes[leader], self._nodes[source]
        disks = {node.server.id: node.disk for node in (one, other)}
        return Cluster({one.server.id: one.server}, disks, (self.letters[letter].message,))


def is_dead(node: Node, letter: Envelope) -> bool:
    """Whether the message *letter* is dead, meaning that it can never affect *node* again.

    Only responses can be dead. A response is dead if its term is lower than the term on the node's
    disk. If the terms are equal, a vote is dead unless the node is a candidate, and an
    acknowledgement is dead unless the node is a candidate or the leader. (A crash can only turn the
    node into a follower.) To test this reasoning, compare with a search that has ``forget=False``.
    """
    message, server = letter.message, node.server
    term = node.disk.vote.current_term
    if not isinstance(message, _ANSWERS):
        return False
    if message.term != term:
        return message.term < term
    role = server.role if server.current_term == term else None
    if isinstance(message, RequestVoteResponse):
        return not (
            isinstance(role, Candidate)
            and message.vote_granted
            and message.source not in role.votes_granted
        )
    if isinstance(message, PreVoteResponse):
        return not message.vote_granted
    return not isinstance(role, Candidate | Leader)
