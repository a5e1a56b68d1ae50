"""Hold each kind of partition or pause once for long enough that the system has reacted to it.

An ordinary fault ends before a slow failure detector fires. The long ones come after all others,
when the run has measured how slow the system is. A long pause counts as a long cut here.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from math import ceil
from random import Random
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.nemeses import catalogue
from jepsen_lite.nemeses.calls import Calls
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults import Cut, halves, isolation
from jepsen_lite.nemeses.inject import ActiveFault
from jepsen_lite.nemeses.journal import Journal, longest_holds
from jepsen_lite.nemeses.kinds import AimedFault, Kind, Stage, View
from jepsen_lite.nemeses.observer import Observer
from jepsen_lite.nemeses.series import Lengthen
from jepsen_lite.outcome.gaps import LONG_CUTS, Gap, GapCode

FACTOR: Final = 2
"""A long cut lasts this multiple of the slowest failover."""

NEARLY: Final = 3 / 4
"""This share of a time is as good as all of it, because no two failovers take equally long."""

TURNS: Final = 2
"""A kind gets another turn if its long cut had no effect, or a much slower failover followed."""

_ONE_WAY: Final = (catalogue.ONE_WAY_IN, catalogue.ONE_WAY_OUT)


@dataclass
class LongCuts:
    """The long cuts of *kinds*. If no failover is measured, only one lasts *blind_seconds*."""

    cluster: BaseCluster
    journal: Journal
    observer: Observer
    kinds: Sequence[Kind]
    blind_seconds: float
    turns: Counter[Kind] = field(default_factory=Counter)

    async def stretch(self, active: ActiveFault, seconds: float) -> float:
        """Make a long cut of an ordinary one that lasts about as long as a failover anyway."""
        record, slowest = active.record, self.observer.slowest_failover
        if not self.kinds and record.links and record.leader is None and active.successor.failover:
            # Even a run without long cuts lets an isolated follower's election timeout pass.
            return max(seconds, 1.25 * slowest)
        kind = next((one for one in self._owed() if one.name == record.name), None)
        misses_leader = kind in _ONE_WAY and record.leader not in {None, *record.target}
        is_short = not 0 < NEARLY * slowest <= seconds
        if kind is None or is_short or misses_leader or _needs_own_turn(kind):
            return seconds
        return await self._hold(active, seconds)

    def stages(
        self, view: Callable[[], View], rng: Random
    ) -> Iterator[tuple[Kind, Stage, Lengthen]]:
        """Yield the stages that are still due. Each must be injected before the next is planned."""
        self.kinds = [kind for kind in self.kinds if kind.name in self._held()]
        while kind := next(iter(self._owed()), None):
            self.turns[kind] += 1
            nodes = self._nodes(kind, rng)
            if _is_halves(kind):
                yield from self._halves(kind, nodes)
            elif kind is catalogue.BRIDGE:
                for stage in catalogue.bridges(view(), rng):
                    yield kind, replace(stage, fallback=False), self._hold
            else:  # Of two nodes, one is likely to be a follower.
                for node in nodes[: 2 if kind is catalogue.ISOLATE_IN_TURN else 1]:
                    yield kind, Stage(kind.name, partial(_at, kind, node)), self._hold

    def seconds_left(self, usual: float, gap: float, *, may_elect: bool) -> float:
        """Estimate the long cuts that are due, given the *usual* length of a fault and a *gap*."""
        owed, seconds = self._owed(), self._seconds()
        may_measure = may_elect and set(self.kinds) - {catalogue.BRIDGE, *_ONE_WAY}
        if may_measure and not (self.turns or self.observer.slowest_failover):
            owed, seconds = list(filter(_needs_own_turn, self.kinds)), 0
        if self.observer.slowest_failover and not self.cluster.names_leader:  # These hit twice.
            owed += [one for one in owed if _needs_own_turn(one) or one is catalogue.BRIDGE]
        return len(owed) * (max(seconds, usual) + gap)

    def gaps(self) -> Iterator[Gap]:
        """Yield what the long cuts have not shown, once they have ended."""
        held, due = self._held(), self._seconds()
        if held and not due:
            reason = "without a failover to go by, only one fault lasted for failover_seconds"
            remedy = "raise that setting if the system takes longer to notice a silent node"
            yield Gap(GapCode.METHOD_LIMIT, LONG_CUTS, reason, remedy)
        for name, seconds in held.items():
            if seconds < NEARLY * due:
                reason = f"it had an effect for only {seconds:.1f} s, which may go unnoticed"
                remedy = f"raise the target's fault_seconds to {ceil(due)}"
                yield Gap(GapCode.NOT_REACHED, f"a long {name}", reason, remedy)

    def _held(self) -> dict[str, float]:
        names = {kind.name for kind in self.kinds}
        return longest_holds(one for one in self.journal.closed if one.name in names)

    def _seconds(self) -> float:
        """Return how long a long cut must last, or 0 if no further one is due."""
        is_done = max(self._held().values(), default=0) >= self.blind_seconds
        return FACTOR * self.observer.slowest_failover or (0 if is_done else self.blind_seconds)

    def _owed(self) -> list[Kind]:
        """Return the kinds that are due. `halves` is first, because it measures a failover."""
        held, least = self._held(), NEARLY * self._seconds()
        kinds = sorted(self.kinds, key=lambda one: (not _is_halves(one), one.track.value))
        if not self.observer.slowest_failover:
            return [k for k in kinds[:1] if self.turns[k] < (TURNS if least else _is_halves(k))]
        return [
            one
            for one in kinds
            if self.turns[one] < (TURNS if held.get(one.name, 0) < least else _needs_own_turn(one))
        ]

    def _nodes(self, kind: Kind, rng: Random) -> list[str]:
        """Return all nodes. Those that *kind* can affect come first, and of those, the replicas."""
        effective = (one for one in self.journal.closed if one.name == kind.name and one.did_bite)
        hit = {node for one in effective for node in one.target}
        nodes = rng.sample(self.cluster.targets(), len(self.cluster.targets()))
        return sorted(nodes, key=lambda one: (one not in hit, not self.observer.can_spare((one,))))

    def _halves(self, kind: Kind, nodes: Sequence[str]) -> Iterator[tuple[Kind, Stage, Lengthen]]:
        """Put the leader on the smaller side, or each node until one turns out to be the leader.

        Then put a follower there, unless `isolate-one` does about the same.
        """
        for node in nodes:
            yield kind, Stage("halves", partial(_split, node, with_leader=True)), self._try_side
            tried = self.journal.closed[-1]
            if tried.leader or not _was_spared(tried.bit):
                break
        last = self.journal.closed[-1]
        if last.bit.doubt or (last.bit.failover_ms and catalogue.ISOLATE_ONE in self.kinds):
            return
        other = next(node for node in nodes if node not in last.target)
        has_reacted = bool(self.observer.slowest_failover)
        aim = partial(_split, other, with_leader=not has_reacted)
        yield kind, Stage("halves", aim), self._hold_side

    async def _try_side(self, active: ActiveFault, seconds: float) -> float:
        """Like `_hold_side`, but end soon if the other side did not need a failover."""
        long = await self._hold_side(active, seconds)
        return 0 if _was_spared(active.successor) else long

    async def _hold_side(self, active: ActiveFault, seconds: float) -> float:
        """Like `_hold`, but first wait for a failover if a majority of each role is left."""
        cluster, side = self.cluster, active.record.target
        sizes, lost = (Counter(map(cluster.roles.get, nodes)) for nodes in (cluster.nodes, side))
        has_majority = all(2 * number < sizes[role] for role, number in lost.items())
        if has_majority and all(self.observer.can_spare((node,)) for node in side):
            await self.observer.failover(active, seconds, must_serve=True, is_promised=False)
        return await self._hold(active, seconds)

    async def _hold(self, active: ActiveFault, seconds: float) -> float:
        """Return the length of a long cut. As in an outage, a role that calls another may exit."""
        cluster, record = self.cluster, active.record
        if cluster.roles:
            links = (link for node in record.target for link in isolation(node, cluster.nodes))
            cluster.supervisor.excuse((await Calls.of(cluster)).users_of(set(links)))
        return max(seconds, self._seconds())


def _was_spared(effect: FaultEffect) -> bool:
    """Return whether the other nodes went on at once, without a failover."""
    return bool(effect.failover and not effect.failover_ms)


def _is_halves(kind: Kind) -> bool:
    return kind.aim is catalogue.HALVES.aim


def _needs_own_turn(kind: Kind) -> bool:
    """Return whether *kind* must hit both a leader and a follower, and may not have."""
    return _is_halves(kind) or kind is catalogue.ISOLATE_IN_TURN


def _at(kind: Kind, node: str, view: View, rng: Random) -> AimedFault | None:
    """Aim *kind* at *node* if the leader is unknown. A one-way cut matters most at the leader."""
    if view.leader and kind not in _ONE_WAY:
        followers = tuple(one for one in view.running if one != view.leader)
        return kind.aim(replace(view, running=followers), rng)
    node = view.leader or node
    leader = None if kind is catalogue.ISOLATE_ONE else node
    return kind.aim(replace(view, running=(node,), leader=leader), rng)


def _split(node: str, view: View, rng: Random, *, with_leader: bool) -> AimedFault:
    """Choose a smaller side with or without the leader. If that is unknown, it includes *node*."""
    first = view.leader or node
    others = rng.sample([one for one in view.nodes if one != first], len(view.nodes) - 1)
    order = [first, *others] if with_leader or not view.leader else others
    side = tuple(sorted(order[: len(view.nodes) // 2]))
    return AimedFault(Cut(halves(side, view.nodes)), side)
