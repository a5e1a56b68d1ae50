"""Records which members' states differ, according to the comparisons that this node has seen.

Every node keeps its own findings, so they survive a change of leader. Differences are recorded per
pair of members. A difference is forgotten when either member is removed from the cluster, or when a
complete comparison finds that their states are equal.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Mapping
from itertools import combinations, islice
from typing import Final

from huffleraft.codec.peer_messages import Difference, HashesCompared, HashRequest
from huffleraft.core.types import LogIndex, NodeId

_log = logging.getLogger("huffleraft.node")

_DIFFERENCES_MAX: Final = 4_096
"""The maximum number of differing member pairs in one result, so that it fits in a frame.

This is enough for all pairs of 90 members.
"""


def compare(request: HashRequest, hashes: Mapping[NodeId, Mapping[str, bytes]]) -> HashesCompared:
    """Compare the *hashes* of each pair of members.

    A part of the state is compared only if both members sent a hash for it.
    """
    members = tuple(sorted(hashes))
    differences = (
        Difference((one, other), min(parts))
        for one, other in combinations(members, 2)
        if (parts := _differing_parts(hashes[one], hashes[other]))
    )
    return HashesCompared(request, members, tuple(islice(differences, _DIFFERENCES_MAX)))


def _differing_parts(one: Mapping[str, bytes], other: Mapping[str, bytes]) -> list[str]:
    return [part for part in one.keys() & other.keys() if one[part] != other[part]]


class Findings:
    """The results of the state comparisons that node *me* has seen.

    *has_left* returns whether a given node was removed from the cluster.
    """

    def __init__(self, me: NodeId, has_left: Callable[[NodeId], bool]) -> None:
        self._me = me
        self._has_left = has_left
        self._pairs: set[tuple[NodeId, NodeId]] = set()
        self._logged: tuple[NodeId, ...] = ()
        # For the current pass: the members that took part in every slice, and the differing pairs.
        self._pass_members: set[NodeId] = set()
        self._pass_pairs: set[tuple[NodeId, NodeId]] = set()
        self.next_key = b""
        """The first key of the next slice (range of keys) to compare."""
        self.began: LogIndex | None = None
        """The log index at which the latest pass began, or None if that is not known."""
        self.compared: tuple[NodeId, ...] = ()
        """The members that took part in all slices of the last complete state comparison."""
        self.index: LogIndex | None = None
        """The log index at which the last complete comparison ended, or None if there was none."""
        self.passes = 0
        """The number of complete comparisons of the state in which this node took part."""

    @property
    def diverged(self) -> tuple[NodeId, ...]:
        """The members whose state is presumed to be wrong.

        For each pair of members whose states differ, count how many members each of the two differs
        from. The one with the higher count is presumed to be wrong. In a tie, both are.
        """
        pairs = [pair for pair in self._pairs if not any(map(self._has_left, pair))]
        count = Counter(member for pair in pairs for member in pair)
        blamed = {
            one for pair in pairs for one in pair if count[one] == max(count[n] for n in pair)
        }
        return tuple(sorted(blamed))

    def record(self, result: HashesCompared) -> None:
        """Record the *result* of comparing one slice of keys, and log any new divergence."""
        request = result.request
        if request.first == b"":
            self._pass_members, self._pass_pairs = set(result.members), set()
            self.began = request.index
        elif request.first == self.next_key:
            self._pass_members.intersection_update(result.members)
        else:  # a result was lost, so this pass does not cover everything
            self._pass_members.clear()
        pairs = {difference.members for difference in result.differences}
        self._pass_pairs |= pairs
        self._pairs |= pairs
        self.next_key = request.end or b""
        if request.end is None and len(self._pass_members) > 1:
            self._end_pass(request.index)
        if pairs and self.diverged not in (self._logged, ()):
            self._log_alarm(result)
        self.log_if_resolved()

    def _end_pass(self, index: LogIndex) -> None:
        self._pairs = self._pass_pairs | {
            pair for pair in self._pairs if not self._pass_members.issuperset(pair)
        }
        self.compared, self.index = tuple(sorted(self._pass_members)), index
        self.passes += self._me in self._pass_members

    def _log_alarm(self, result: HashesCompared) -> None:
        self._logged = self.diverged
        _log.error(
            "the replicas have diverged: at index %d the state of %s differs from that of other "
            'members (in: %s); see "When a node\'s state differs" in docs/operate/recovery.md',
            result.request.index,
            ", ".join(self._logged),
            "; ".join(sorted({difference.part for difference in result.differences})),
        )

    def log_if_resolved(self) -> None:
        """Log a message, once, when a previously reported divergence has been resolved."""
        if self._logged and not self.diverged:
            self._logged = ()
            _log.info("no differences between the members' states are known now")
