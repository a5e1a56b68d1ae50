"""The parts of a thorough test, with those first that find the most in `benchmarks/detection`."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.catalogue import CHURN
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import fault_names
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.stages import AnyRun
from jepsen_lite.target import Target, defines
from jepsen_lite.user_code.added_names import added
from jepsen_lite.user_code.roles import node_count

SHORT_SHARE: Final = 1 / 3
"""The share of the time limit that most parts get."""

SWEEP_SHARE: Final = 0.8
"""The share for `EVERY_MESSAGE` with the first workload, whose trials may take five times that."""

ROUND_SECONDS: Final = 10.0
"""The time limit of a part that should try each of its faults about once."""

FULL_SECONDS: Final = 30.0
"""Below this time limit, a test has no first look, and no fault at every message."""

LOOK_RANK: Final = 70
"""The last `Row.rank` of the first look. It ends soon, since many bugs show only in final reads."""

REELECTION: Final = "reelection"
"""The group that is added if a target names its leader, and promises to survive `churn`."""


@dataclass(frozen=True, slots=True)
class Part:
    """One run of a thorough test."""

    workload: Any
    label: str
    time_limit: float
    added_fault: str = ""
    """The fault that takes the place of the usual ones. It may turn out to be impossible."""
    kinds: frozenset[str] = frozenset()
    """If there are any, each group of faults is reduced to these."""
    is_look: bool = False
    """Whether a later part repeats this one, which therefore counts only against the system."""
    is_whole_sweep: bool = False
    """Whether it is meant to perform every trial of `EVERY_MESSAGE`, and not only a sample."""

    @property
    def workload_name(self) -> str:
        """The name of `workload`, which may be a class."""
        return str(getattr(self.workload, "name", self.workload))

    @property
    def name(self) -> str:
        """The name in the output, such as "set, power-loss"."""
        return f"{self.workload_name}, {self.label}"


def _first_kinds(*, has_leader: bool) -> frozenset[str]:
    rows = (row for row in BUILT_IN if row.rank_for(has_leader=has_leader) <= LOOK_RANK)
    return frozenset(row.name for row in rows)


def _followers(kinds: Collection[str], extra: Collection[str]) -> list[str]:
    """Return the kinds that follow one of the usual *kinds*, given the *extra* parts so far."""
    return [
        row.name
        for row in BUILT_IN
        if row.follows and any(one.name in kinds for one in BUILT_IN.names()[row.follows])
        if row.name not in {*kinds, *extra} and row.variant_of in {None, *extra}
    ]


class Agenda:
    """Plans the test of *target*. *new_run* has the user's arguments, and has returned *usual*."""

    def __init__(self, target: Target, new_run: partial[AnyRun], usual: AnyRun) -> None:
        self._new_run, self._usual, given = new_run, usual, new_run.keywords
        self._limit: float = given["time_limit"]
        self._short = max(SHORT_SHARE * self._limit, min(1, self._limit))
        self._workload = given["workload"] or target.workload
        self._faults = fault_names(target.faults if given["faults"] is None else given["faults"])
        # A default fault that was skipped for lack of FUSE is traced in a part of its own.
        skipped = {gap.subject for gap in usual.gaps if gap.code is GapCode.MACHINE_CANNOT}
        covered = set(self._faults) - skipped
        self._added = [name for name in added(target).thorough_faults if name not in covered]
        self._added += _followers(usual.kind_names(), self._added)
        if isinstance(usual, PlannedRun):  # The target may have chosen others for these arguments.
            self._faults = usual.plan.faults
            self._workload = usual.plan.workload_class or usual.plan.workload
        self._has_proxy = (given["network"] or target.network) == "proxy"
        self._names_sweep = EVERY_MESSAGE in usual.kind_names()
        nodes = node_count(target, given["nodes"])
        has_elections = defines(target, "leader") and nodes >= BUILT_IN[CHURN.name].least_nodes
        self._first = _first_kinds(has_leader=False)
        self._elections = (
            _first_kinds(has_leader=has_elections) - self._first
        ) & usual.kind_names()
        self._main = self._first | {row.name for row in BUILT_IN if row.is_main}
        self._is_full = self._limit >= FULL_SECONDS

    def parts(self, others: Sequence[str] = ()) -> list[Part]:
        """Return the parts in order, for a client that also supports the workloads *others*."""
        others = () if self._new_run.keywords["workload"] else others
        first, short = self._workload, self._short
        usual = Part(first, f"faults {','.join(self._faults)}", self._limit)
        further = [self._further(workload, usual) for workload in others]
        extra = [Part(first, fault, short, fault) for fault in self._added]
        extra += [
            Part(workload, fault, min(short, ROUND_SECONDS), fault, self._main)
            for fault in self._added
            for workload in others
        ]
        if not self._is_full:
            return [usual, *further, *extra]
        sweeps = [
            self._sweep(workload)
            for workload in (first, *others)
            if not (self._names_sweep or self._why_no_sweep(workload))
        ]
        early = [one for one in extra if one.added_fault == self._added[0]]
        last = [one for one in extra if one not in early]
        return [*self._look(), *further, *early, usual, *self._reelection(), *sweeps, *last]

    def run_of(self, part: Part, faults_seconds_max: float) -> AnyRun:
        """Return a new run for *part*. Raise `InvalidPlan` or `TargetError` if there is none."""
        changes: dict[str, object] = {"seed": self._usual.seed, "time_limit": part.time_limit}
        if part.added_fault:
            changes["faults"] = part.added_fault
        if part.added_fault or part.workload != self._workload:
            changes["workload"] = part.workload
        if part.added_fault == EVERY_MESSAGE:
            changes["fail_on_gaps"] = False  # The tally decides which of its gaps count.
        if part.workload != self._workload:
            changes["invariants"] = ()  # They are about the operations of the first workload.
        return self._new_run(
            is_optional=bool(part.added_fault),
            only_kinds=part.kinds,
            faults_seconds_max=faults_seconds_max,
            **changes,
        )

    def gaps(self, others: Sequence[str]) -> Iterator[Gap]:
        """Yield what the parts for the workloads *others* leave out on purpose."""
        for part in self.parts(others):
            if part.kinds and not part.is_look:
                reason = "only the first workload gets every kind of fault"
                yield Gap(GapCode.SAMPLED, part.workload_name, reason, "choose it with --workload")
            if part.added_fault or self._names_sweep:
                continue
            if why := self._why_no_sweep(part.workload):
                yield Gap(GapCode.NOT_SELECTED, f"{EVERY_MESSAGE} with {part.workload_name}", *why)

    def _look(self) -> Iterator[Part]:
        kinds = self._usual.kind_names()
        if kinds & self._first and kinds - self._main and not self._new_run.keywords["keep_going"]:
            chosen = self._first | self._elections
            yield Part(self._workload, "first look", ROUND_SECONDS, kinds=chosen, is_look=True)

    def _reelection(self) -> Iterator[Part]:
        if CHURN.name in self._elections and REELECTION not in {*self._faults, *self._added}:
            yield Part(self._workload, REELECTION, ROUND_SECONDS, REELECTION)

    def _sweep(self, workload: Any) -> Part:
        is_whole = workload == self._workload
        limit = SWEEP_SHARE * self._limit if is_whole else self._short
        return Part(workload, EVERY_MESSAGE, limit, EVERY_MESSAGE, is_whole_sweep=is_whole)

    def _further(self, workload: str, usual: Part) -> Part:
        if self._new_run.keywords["faults"] is not None:
            return Part(workload, usual.label, usual.time_limit)
        return Part(workload, "main faults", self._short, kinds=self._main)

    def _why_no_sweep(self, workload: Any) -> tuple[str, str] | None:
        """Return why *workload* gets no fault at every message and the remedy, or None."""
        if not self._has_proxy:
            return "this network cannot hold single messages", "use --network proxy"
        if not self._is_full:
            return "the time limit is too short", f"use --time-limit {FULL_SECONDS:g} or more"
        run = self._usual if workload == self._workload else self._new_run(workload=workload)
        needed = {row.name for row in BUILT_IN if row.before_messages}
        if not run.kind_names() >= needed:
            reason = f"its faults do not include both {' and '.join(sorted(needed))}"
            return reason, f"use --faults {EVERY_MESSAGE}"
        return None
