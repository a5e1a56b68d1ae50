"""Estimate how long the parts of a thorough test take. No verdict or timeout depends on this."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.duration import Traits, turn_seconds
from jepsen_lite.nemeses.kinds import View
from jepsen_lite.nemeses.messages.budget import expected_seconds
from jepsen_lite.nemeses.rounds import Pace, usual_turn
from jepsen_lite.nemeses.table import ALL, Need, Row
from jepsen_lite.run.thorough.part import Part, Trials
from jepsen_lite.target import Target, defines
from jepsen_lite.user_code.roles import node_roles

OVERHEAD_SECONDS: Final = 10.0
"""How long it takes to start, stop and check a cluster."""

RESTART_SECONDS: Final = 0.7

PRIOR_SECONDS: Final = 30.0
"""The weight of the first estimate against the measured times. One short part says little."""

OVERDUE_SHARE: Final = 0.2
"""A running part is expected to need at least this share of its time so far."""

_RARELY_MET: Final = frozenset({Need.PACKET_LOSS, Need.MEMBER_HOOKS})


class Estimate:
    """The estimate for *size* nodes of *target*, whose usual faults have the names *kinds*."""

    def __init__(self, target: Target, size: int, kinds: frozenset[str]) -> None:
        self._target, self._size, self._kinds = target, size, kinds
        has_leader, has_roles = defines(target, "leader"), bool(node_roles(target))
        self._table = BUILT_IN if has_leader else BUILT_IN.without_leader()
        self._hits_each = size > 1 and (has_roles or not has_leader)
        nodes = tuple(f"n{number}" for number in range(size))
        view = View(nodes, nodes, nodes[0] if has_leader else None)
        elects = size > 1 and (has_leader or not has_roles)
        self._system = Traits(view, elects, RESTART_SECONDS, target.recovery_seconds)
        self._expected = self._measured = PRIOR_SECONDS
        self._left_out: set[str] = set()
        self._turns: dict[Part, float] = {}
        self._revised: dict[Part, float] = {}

    def revise(self, part: Part, seconds: float) -> None:
        """Note that the running *part* now expects to take *seconds* in all."""
        self._revised[part] = seconds

    def note(self, part: Part, seconds: float, parts: Sequence[Part], *, is_left_out: bool) -> None:
        """Note that *part*, which is one of *parts*, took *seconds*."""
        if is_left_out:
            self._left_out.add(part.added_fault)
        elif part.trials is not Trials.HELPING:
            self._expected += self._seconds(part, parts)
            self._measured += seconds

    def seconds_left(self, spent: Mapping[Part, float], parts: Sequence[Part], jobs: int) -> float:
        """Return the time left, given the time *spent* on each of *parts* that has not ended."""
        pace = self._measured / self._expected
        is_sweeping = any(part.trials is Trials.ALL for part in spent)

        def left_of(part: Part, seconds: float) -> float:
            expected = self._revised.get(part) or pace * self._seconds(part, parts)
            # A part that is overdue by some time is expected to need as long again.
            return max(abs(expected - seconds), OVERDUE_SHARE * seconds)

        left = [
            left_of(part, seconds)
            for part, seconds in spent.items()
            if is_sweeping or part.trials is not Trials.HELPING
        ]
        return max([sum(left) / jobs, *left])

    def _seconds(self, part: Part, parts: Sequence[Part]) -> float:
        if part.trials:
            trials = [one.trials for one in parts if one.workload == part.workload]
            is_brief = part.trials is Trials.BRIEF
            return OVERHEAD_SECONDS + expected_seconds(
                self._target,
                part.time_limit,
                brief=is_brief or Trials.BRIEF not in trials,
                slow=not is_brief,
                shares=1 + trials.count(Trials.HELPING),
            )
        if part.added_fault in self._left_out:
            return OVERHEAD_SECONDS
        if part not in self._turns:
            self._turns[part] = sum(map(self._turn_seconds, self._rows(part)))
        return OVERHEAD_SECONDS + max(part.time_limit, self._turns[part])

    def _rows(self, part: Part) -> list[Row]:
        """Return the built-in kinds of *part* that are likely to get a turn."""
        names = self._table.names()
        rows = [row for name in part.added_faults for row in names.get(name, ())]
        rows = rows or [row for row in self._table if row.name in self._kinds] or [*names[ALL]]
        return [
            row
            for row in [row for row in rows if row.name in part.kinds] or rows
            if self._size >= row.least_nodes and _RARELY_MET.isdisjoint(row.needs)
            if self._system.holds_elections or not row.for_elections
        ]

    def _turn_seconds(self, row: Row) -> float:
        turn = usual_turn(row.kind, self._size, Pace.lasting(self._target.fault_seconds))
        repeats = 2 if row.spread and self._hits_each else 1
        return repeats * row.brief * turn_seconds(turn, self._system)
