"""The faults that a nemesis injects into any system, at random or from a schedule."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from jepsen_lite.nemeses.clock_jumps import unnoticed_jumps
from jepsen_lite.nemeses.nemesis import Nemesis, NemesisOutcome
from jepsen_lite.nemeses.schedules import SCHEDULE
from jepsen_lite.nemeses.schedules.playing import Replay
from jepsen_lite.nemeses.schedules.writing import schedule_of
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import TIME_LIMIT, RunPlan
from jepsen_lite.run.announcement import announcement
from jepsen_lite.run.components import Component, Faults, Inject, Live, System
from jepsen_lite.run.stop import Stop, stop_of, unless_stopped
from jepsen_lite.run_checks.record import STOPPED, RunEnd, StopCode

WARM_UP_SECONDS: Final = 1.0

OVERTIME_FACTOR_MAX: Final = 5.0
"""The longest that faults may be injected, as a multiple of the time limit.

A run exceeds its time limit only if it needs more operations, or more faults that had an effect.
"""


class Chaos(Faults):
    """The faults of *plan*. A subclass supplies the nemesis that suits its system."""

    def __init__(self, plan: RunPlan, system: System, replay: Replay | None) -> None:
        self.plan, self.system, self.replay = plan, system, replay
        self.gaps: list[Gap] = []
        self.without_effect: tuple[str, ...] = ()
        """The kinds of fault that never had an effect, although the faults ran to their end."""

    @abstractmethod
    def new_nemesis(self, live: Live, most: float, is_enough: Callable[[], bool]) -> Nemesis:
        """Return the nemesis, which plays `replay` if there is one. See `Nemesis` for the rest."""

    @abstractmethod
    def watch_load(self, live: Live) -> Callable[[], bool]:
        """Return a predicate that is true once the run has had enough load, counting from now."""

    async def inject(self, live: Live, components: Sequence[Component]) -> None:
        """Inject faults until the time limit, or longer if the run has not tested enough."""
        live.progress.phase = "load"
        for component in components:
            if stop := await stop_of(component.before_faults(live)):
                self.stop = stop
                return
        live.progress.phase = "faults" if self.plan.wants_faults else "load"
        nemesis = self._begin(live)
        try:
            self.stop = await stop_of(_run(nemesis, live, components, self.replay))
        finally:
            self._write_schedule(live)
        self.note_outcome(nemesis.outcome())
        for component in components:
            await component.after_faults(live, nemesis, self.stop)

    def note_outcome(self, outcome: NemesisOutcome) -> None:
        """Record which faults were not tested, and which had no effect."""
        self.gaps += outcome.gaps
        if self.replay:
            reason = "the run injected only those of its schedule"
            remedy = "leave out --replay to inject random ones"
            self.gaps.append(Gap(GapCode.NOT_SELECTED, "other faults", reason, remedy))
        if self.stop:  # Some faults were interrupted, or never started.
            return
        self.gaps += filter(None, [unnoticed_jumps(outcome.faults)])
        self.without_effect = outcome.unbitten
        if self.replay:
            self.without_effect = self.replay.without_effect(outcome.faults)

    def report(self, ending: RunEnd) -> RunEnd:
        """Add what the faults have not reached."""
        return super().report(ending).adding(self.gaps, unbitten=self.without_effect)

    def _begin(self, live: Live) -> Nemesis:
        """Return the nemesis. Time and load count from its first fault, or else from now."""

        def count_from(time_ns: int) -> None:
            self.begin_ns, self._is_enough = time_ns, self.watch_load(live)

        def is_enough() -> bool:
            return self._is_enough()

        count_from(live.cluster.now())
        live.journal.on_first_fault = count_from
        needed = (self.replay.seconds + TIME_LIMIT) / self.plan.time_limit if self.replay else 0
        return self.new_nemesis(live, max(OVERTIME_FACTOR_MAX, needed), is_enough)

    def _write_schedule(self, live: Live) -> None:
        journal, command = live.journal, self.system.replay_command(self.plan)
        text = schedule_of(journal.closed, self.system.names(), command, journal.members)
        (live.cluster.run_folder / SCHEDULE).write_text(text, encoding="utf-8", errors="replace")


async def _run(
    nemesis: Nemesis, live: Live, components: Sequence[Component], replay: Replay | None
) -> None:
    """Run *nemesis*. Raise `Stop` if the user or one of *components* stops it."""

    async def announce_and_run() -> NemesisOutcome:
        live.progress.announce(announcement(nemesis, live.cluster, replay))
        return await nemesis.run()

    proceed: Inject = announce_and_run
    for component in reversed(components):
        proceed = partial(component.around_faults, live, nemesis, proceed)
    if await unless_stopped(proceed(), live.progress.stop) is None:
        raise Stop(StopCode.INTERRUPTED, STOPPED)
