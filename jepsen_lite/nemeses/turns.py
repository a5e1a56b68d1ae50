"""`TargetPolicy`: which faults come first, and how they are spread over a target's nodes."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from random import Random
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.nemeses import catalogue
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.clock_jumps import RESTART_IN_THE_PAST, has_jumped_forwards
from jepsen_lite.nemeses.journal import FaultRecord, Journal
from jepsen_lite.nemeses.kinds import Aim, AimedFault, Kind, Stage, View
from jepsen_lite.nemeses.policy import Policy
from jepsen_lite.nemeses.precedents import CATCH_UP_SECONDS
from jepsen_lite.nemeses.rounds import PlannedFault
from jepsen_lite.nemeses.series import churn_without_elections
from jepsen_lite.nemeses.stages import stages_of
from jepsen_lite.nemeses.table import USUAL_RANK, Spread

LATE_RETURN_BRIEF: Final = 1 / 3
"""The `Row.brief` of the stages in which some nodes return late, which have no row."""

OPENING_SHARE: Final = 2 / 3
"""The length of an opening fault whose kind will hit each node later, as a share of a fault."""

OPENING: Final = (
    (catalogue.KILL_LEADER, catalogue.KILL_IN_TURN, catalogue.KILL_ONE),
    (catalogue.ISOLATE_LEADER, catalogue.ISOLATE_IN_TURN, catalogue.ISOLATE_ONE),
    (catalogue.PAUSE_LEADER, catalogue.PAUSE_ONE),
)
"""The first three faults of a run with long series. Of each row, it takes the first that it has."""


class TargetPolicy(Policy):
    """The policy for the *kinds* of a run. *fails_over* is false if no node replaces another."""

    def __init__(
        self, cluster: BaseCluster, journal: Journal, kinds: Sequence[Kind], *, fails_over: bool
    ) -> None:
        super().__init__(cluster)
        self._journal = journal
        self._without_successor: dict[str, FaultRecord] = {}
        """The latest fault of each kind after which nobody took over."""
        self._repeated: set[str] = set()
        """The kinds that have had a second turn for that reason."""
        self._is_crowded = all(row.kind in kinds for row in BUILT_IN if row.crowds)
        self._spreads = {row.kind: row.spread for row in BUILT_IN if row.spread}
        self._ranks = {row.name: row.rank_for(has_leader=cluster.names_leader) for row in BUILT_IN}
        # Without `leader()`, only the nodes of a role that can form a majority may hold elections.
        sizes = Counter(role for role in cluster.roles.values() if role.failover)
        has_voters = not cluster.roles or max(sizes.values(), default=0) > 2
        self.may_elect = fails_over and (cluster.names_leader or has_voters)

    def opening(self, kinds: Sequence[Kind]) -> list[Kind]:
        """Begin with a kill, an isolation and a pause, each of a single node."""
        if not any(kind.series for kind in kinds):
            return []
        chosen = (next((kind for kind in row if kind in kinds), None) for row in OPENING)
        return [
            kind
            if kind is row[0] or self.size == 1
            else replace(kind, stages=partial(_at_nth, kind, at))
            for at, (row, kind) in enumerate(zip(OPENING, chosen, strict=True))
            if kind is not None
        ]

    def rank(self, kind: Kind) -> int:
        """Return the position of *kind* in the first round."""
        return self._ranks.get(kind.name, USUAL_RANK)

    def adapted(self, planned: PlannedFault, *, is_first: bool) -> PlannedFault:
        """Spread the fault over the nodes, and leave out what earlier faults have done."""
        kind, is_brief = planned.kind, is_first and self._is_crowded
        if kind is catalogue.CHURN and not self.may_elect:
            kind = replace(kind, series=churn_without_elections)
        elif kind.series is None:
            kind = replace(kind, stages=partial(self._stages, kind, is_brief=is_brief))
        return replace(planned, kind=kind, calm=planned.calm / (3 if is_brief else 1))

    def is_satisfied(self, kind: Kind, records: Sequence[FaultRecord]) -> bool:
        """Note the faults that waited for a failover in vain, and return True."""
        for one in records:
            if one.bit.failover is False:
                self._without_successor[kind.name] = one
        return True

    def is_spent(self, kind: Kind) -> bool:
        """Stop the restarts in the past once a node may rightly wait hours for its clock."""
        return kind is RESTART_IN_THE_PAST and has_jumped_forwards(self._journal.closed)

    def is_owed(self, kind: Kind, *, had_effect: bool, attempts: int, is_overdue: bool) -> bool:
        """Also give a kind a second turn if it saw no failover, although other faults did.

        A target's own fault may work on only one node, so it is tried on all of them.
        """
        if isinstance(kind.aim, catalogue.OwnAim) and not had_effect and attempts < self.size:
            return True
        return self._needs_second_turn(kind) or super().is_owed(
            kind, had_effect=had_effect, attempts=attempts, is_overdue=is_overdue
        )

    async def prepare(self, kind: Kind) -> bool:
        """Before such a turn, let the nodes catch up."""
        if self._needs_second_turn(kind):
            self._repeated.add(kind.name)
            await asyncio.sleep(CATCH_UP_SECONDS)
        return True

    def _needs_second_turn(self, kind: Kind) -> bool:
        missed = self._without_successor.get(kind.name)
        if missed is None or kind.name in self._repeated:
            return False
        faults = self._journal.closed
        proofs = [one for one in faults if one.bit.failover and one.target == (one.leader,)]
        since_ns = missed.begin_ns if missed.bit.kept_failing else 0
        return bool(proofs) and not any(
            one.kind == missed.kind and one.begin_ns > since_ns for one in proofs
        )

    def _stages(self, kind: Kind, view: View, rng: Random, *, is_brief: bool) -> Sequence[Stage]:
        stages: Sequence[Stage]
        if kind in {catalogue.KILL_ALL, catalogue.LATE_RETURN}:
            stages = catalogue.late_return(view, rng, kind.name, self._elections_needed())
        elif kind is catalogue.MEMBERS or isinstance(kind.aim, catalogue.OwnAim):
            stages = [Stage(kind.name, partial(self._in_turn, kind))]
        elif kind not in self._spreads:
            stages = stages_of(kind, view, rng)
        elif kind is catalogue.ONE_WAY_IN and view.leader and not self.cluster.roles:
            stages = _at_follower_and_leader(kind, view, rng)
        elif self.cluster.names_leader and not self.cluster.roles:
            deposes = self._spreads[kind] is Spread.UNTIL_FAILOVER
            stages = [Stage(kind.name, partial(self._at_least_hit, kind), deposes=deposes)]
        else:
            stages = self._at_each(kind, view, rng)
        return list(map(_shortened, stages)) if is_brief else stages

    def _at_each(self, kind: Kind, view: View, rng: Random) -> list[Stage]:
        """Plan a stage for each node. A random one gets the full length."""
        deposes = self._spreads[kind] is Spread.UNTIL_FAILOVER
        others = 1 / 4 if self._spreads[kind] is Spread.BRIEFLY else min(2 / 3, 2 / self.size)
        return [
            Stage(kind.name, _at(node, kind), others if at else 1, deposes=deposes, optional=True)
            for at, node in enumerate(rng.sample(view.nodes, len(view.nodes)))
        ]

    def _at_least_hit(self, kind: Kind, view: View, rng: Random) -> AimedFault | None:
        """Choose among the nodes that *kind*, and then the kinds like it, have hit least often."""
        hits = Counter((one.kind, *one.target) for one in self._journal.closed)
        counts = {
            node: (hits[kind.name, node], sum(hits[one.name, node] for one in self._spreads))
            for node in view.running
            if kind is not catalogue.ISOLATE_ONE or node != view.leader
        }
        fewest = tuple(node for node, count in counts.items() if count == min(counts.values()))
        return kind.aim(replace(view, running=fewest), rng)

    def _in_turn(self, kind: Kind, view: View, rng: Random) -> AimedFault | None:
        """Choose among the nodes that *kind* has hit least, or a leader that it can affect."""
        earlier = [one for one in self._journal.closed if one.kind == kind.name]
        hits = Counter(node for one in earlier for node in one.target)
        least = min((hits[node] for node in view.running), default=0)
        later = {node for node in view.running if hits[node] > least}
        is_immune = {one.did_bite for one in earlier if view.leader in one.target} == {False}
        due = View(
            nodes=tuple(node for node in view.nodes if node not in later),
            running=tuple(node for node in view.running if node not in later),
            leader=None if is_immune else view.leader,
        )
        return kind.aim(due, rng)

    def _elections_needed(self) -> int:
        """Return how many elections `kill-all` lacks. Those since all nodes were down count."""
        if not self.may_elect:
            return 0
        led, deposed = 0, Counter[str]()
        for one in self._journal.closed:
            if len(one.nodes) == self.size:
                led, deposed = 0, Counter()
            elif one.bit.failover is not None and one.leader in {None, *one.target}:
                led += one.bit.new_leader is not None
                deposed.update(one.target)
        voters = set(self.cluster.nodes) - self.cluster.essential()
        return max(0, catalogue.ELECTIONS - max(led, min(deposed[node] for node in voters)))


def _shortened(stage: Stage) -> Stage:
    share = next((row.brief for row in BUILT_IN if row.name == stage.name), 1)
    return replace(stage, length=stage.length * (LATE_RETURN_BRIEF if stage.serves else share))


def _at_follower_and_leader(kind: Kind, view: View, rng: Random) -> list[Stage]:
    """Plan a stage for each. Each can then pass on writes, but never learns that they succeed."""
    leader = str(view.leader)
    follower = rng.choice([node for node in view.nodes if node != leader])
    return [Stage(kind.name, _at(node, kind)) for node in (follower, leader)]


def _at_nth(kind: Kind, place: int, view: View, _rng: Random) -> list[Stage]:
    """Plan a single stage of *kind*, which is aimed as if its node were the leader."""
    node = view.nodes[place % len(view.nodes)]

    def aim(view: View, rng: Random) -> AimedFault | None:
        leader = None if kind is catalogue.ISOLATE_ONE else node
        return kind.aim(replace(view, running=(node,), leader=leader), rng)

    return [Stage(kind.name, aim, length=OPENING_SHARE, deposes=True)]


def _at(node: str, kind: Kind) -> Aim:
    def aim(view: View, rng: Random) -> AimedFault | None:
        only = tuple(one for one in view.running if one == node)
        return kind.aim(replace(view, running=only, leader=None), rng)

    return aim
