"""Records which members' states differ, according to the comparisons that this node has seen.

Every node keeps its own findings, and saves them, so they survive a change of leader and a restart.
Differences are recorded per pair of members. A difference is forgotten when either member is
removed from the cluster, or when a complete comparison finds that their states are equal.

Of a pair that differs, the member that differs from more of the others is *outvoted*. In a tie,
both are *undecided*. An outvoted member stays outvoted for as long as the pair differs, and has no
vote meanwhile. The blame therefore does not move to the correct member if its supporters leave, or
if the wrong state spreads.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from itertools import combinations, islice
from typing import Final, TypeAlias

import anyio
import msgspec

from huffleraft.core.types import LogIndex, NodeId
from huffleraft.errors.cluster import divergence_advice
from huffleraft.node.codec.peer_messages import Difference, HashesCompared, HashRequest

_log = logging.getLogger("huffleraft.node")

_DIFFERENCES_MAX: Final = 4_096
"""The maximum number of differing member pairs in one result, so that it fits in a frame.

This is enough for all pairs of 90 members.
"""

_Pair: TypeAlias = tuple[NodeId, NodeId]


class KnownDifference(msgspec.Struct, frozen=True):
    """Two members whose states differ, and the one that was outvoted, or None in a tie."""

    members: tuple[NodeId, NodeId]
    outvoted: NodeId | None

    def __post_init__(self) -> None:
        if self.members[0] >= self.members[1] or self.outvoted not in (None, *self.members):
            raise ValueError("expected two members in sorted order, and one of them or null")

    @property
    def suspects(self) -> tuple[NodeId, ...]:
        """The members of the pair whose state may be wrong."""
        return self.members if self.outvoted is None else (self.outvoted,)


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

    *has_left* returns whether a given node was removed from the cluster. *known* holds the
    differences that the node knew of before it restarted.
    """

    def __init__(
        self,
        me: NodeId,
        has_left: Callable[[NodeId], bool],
        known: Iterable[KnownDifference] = (),
    ) -> None:
        self._me = me
        self._has_left = has_left
        self._known = {one.members: one for one in known}
        self._changed: anyio.Event | None = None
        self._logged: tuple[tuple[NodeId, ...], ...] = ()
        # For the current pass: the members that took part in every slice, and the differing pairs.
        self._pass_members: set[NodeId] = set()
        self._pass_pairs: set[_Pair] = set()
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
    def differences(self) -> tuple[KnownDifference, ...]:
        """The known differences between current members."""
        known = sorted(self._known.items())
        return tuple(one for pair, one in known if not any(map(self._has_left, pair)))

    @property
    def diverged(self) -> tuple[NodeId, ...]:
        """The members whose state may be wrong: those that are outvoted or undecided."""
        return tuple(sorted({member for one in self.differences for member in one.suspects}))

    @property
    def outvoted(self) -> tuple[NodeId, ...]:
        """The members whose state was found to be in a minority."""
        return tuple(sorted({one.outvoted for one in self.differences if one.outvoted}))

    @property
    def undecided(self) -> tuple[NodeId, ...]:
        """The members that differ from another, with no majority to show which of them is wrong."""
        return tuple(sorted(set(self.diverged).difference(self.outvoted)))

    def suspects(self, member: NodeId, among: Collection[NodeId] | None = None) -> bool:
        """Return whether the state of *member* may be wrong, and so must not be copied.

        If *among* is given, only differences between those members count.
        """
        return bool(self._known) and any(
            member in one.suspects and (among is None or all(n in among for n in one.members))
            for one in self.differences
        )

    async def changed(self) -> None:
        """Wait until `differences` may have changed."""
        if self._changed is None:
            self._changed = anyio.Event()
        await self._changed.wait()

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
        self._vote(pairs)
        self.next_key = request.end or b""
        if request.end is None and len(self._pass_members) > 1:
            self._end_pass(request.index)
        if pairs and self.diverged and (self.diverged, self.undecided) != self._logged:
            self._log_alarm(result)
        self.refresh()

    def _vote(self, pairs: set[_Pair]) -> None:
        """Record the *pairs* that differ in one slice, and decide those that are not decided."""
        outvoted = self.outvoted
        against = Counter(
            one for pair in pairs for one, other in (pair, pair[::-1]) if other not in outvoted
        )
        for pair in pairs:
            if pair not in self._known or self._known[pair].outvoted is None:
                first, second = ((one in outvoted, against[one]) for one in pair)
                loser = None if first == second else pair[first < second]
                self._known[pair] = KnownDifference(pair, loser)

    def _end_pass(self, index: LogIndex) -> None:
        self._known = {
            pair: one
            for pair, one in self._known.items()
            if pair in self._pass_pairs or not self._pass_members.issuperset(pair)
        }
        self.compared, self.index = tuple(sorted(self._pass_members)), index
        self.passes += self._me in self._pass_members

    def _log_alarm(self, result: HashesCompared) -> None:
        self._logged = self.diverged, self.undecided
        _log.error(
            "the replicas have diverged: at index %d the state of %s differs from that of other "
            "members (in: %s); %s",
            result.request.index,
            ", ".join(self.diverged),
            "; ".join(sorted({difference.part for difference in result.differences})),
            divergence_advice(self.undecided),
        )

    def refresh(self) -> None:
        """Wake the tasks that wait in `changed`, and log it once if the last difference is gone."""
        if self._changed is not None:
            self._changed.set()
            self._changed = None
        if self._logged and not self.diverged:
            self._logged = ()
            _log.info("no differences between the members' states are known now")
