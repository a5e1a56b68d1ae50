"""How every workload meets its faults: random or replayed, and stopped early after a violation."""

from __future__ import annotations

from abc import abstractmethod
from contextlib import AbstractAsyncContextManager
from typing import Final, Protocol

from jepsen_lite.machine.cluster import ClusterNotReady
from jepsen_lite.nemeses import Nemesis, NemesisOutcome
from jepsen_lite.nemeses.clock_jumps import unnoticed_jumps
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.schedules import SCHEDULE
from jepsen_lite.nemeses.schedules.playing import Replay
from jepsen_lite.nemeses.schedules.writing import schedule_of
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import REPLAY_ONCE, TIME_LIMIT
from jepsen_lite.run.early_stop import EarlyStop
from jepsen_lite.run.stages import ClusterT, Run, unless_stopped
from jepsen_lite.run_checks.record import STOPPED

WARM_UP_SECONDS: Final = 1.0

OVERTIME_FACTOR_MAX: Final = 5.0
"""The longest that faults may be injected, as a multiple of the time limit.

A run exceeds its time limit only if it needs more operations, or more faults that had an effect.
"""


class Clients(Protocol):
    """The client processes of a workload."""

    def at_work(self) -> AbstractAsyncContextManager[object]:
        """Send requests during the block."""


class ChaosRun(Run[ClusterT]):
    """A run in which a nemesis injects *faults* while the clients of *workload* send requests.

    A subclass supplies the cluster, the clients and the nemesis.
    """

    def __init__(
        self,
        *,
        target: str,
        workload: str,
        faults: tuple[str, ...],
        seed: int,
        nodes: int,
        time_limit: float,
        replay: Replay | None,
        keep_going: bool,
        fail_on_gaps: bool,
    ) -> None:
        length = "once" if replay and time_limit <= REPLAY_ONCE else f"{time_limit:g} s"
        super().__init__(
            seed,
            f"{target}, workload {workload}, faults {','.join(faults)}, "
            f"seed {seed}, {nodes} node{'s' * (nodes > 1)}, {length}",
        )
        self.workload, self.fault_names, self.replay = workload, faults, replay
        self.fail_on_gaps, self._keep_going = fail_on_gaps, keep_going
        needed = (replay.seconds + TIME_LIMIT) / time_limit if replay else 0
        self.overtime_factor = max(OVERTIME_FACTOR_MAX, needed)
        self.wants_faults = faults != ("none",)
        self.faults_begin_ns = 0
        self.waits_again = False
        """Whether a system that has not recovered from a fault gets more time under load."""
        self.without_effect: tuple[str, ...] = ()
        """The kinds of fault that never had an effect, although the faults ran to their end."""

    async def inject_under_load(self) -> None:
        """Inject faults until the time limit, or longer if the run has not tested enough."""
        clients = await self.new_clients()
        async with clients.at_work():
            self.progress.phase = "load"
            await self.warm_up()
            if self.cut_short:
                return
            self.progress.phase = "faults" if self.wants_faults else "load"
            self.faults_begin_ns = self.cluster.now()
            nemesis = self.new_nemesis()
            early = EarlyStop(self.cluster, self.journal, self.seconds_after_crash())
            try:
                await self._inject_until_stopped(nemesis, early)
            except ClusterNotReady as failure:
                self.cut_short = str(failure)
                self.note_no_recovery(failure)
            finally:
                self._write_schedule()
            self.note_outcome(nemesis.outcome())
            if not self.cut_short or early.has_only_timed_out or self.waits_again:
                await self.heal_under_load()

    @abstractmethod
    async def new_clients(self) -> Clients:
        """Return the client processes, which start right after this call."""

    @abstractmethod
    async def warm_up(self) -> None:
        """Wait until the system has data to lose. Set `cut_short` if faults would be pointless."""

    @abstractmethod
    def new_nemesis(self) -> Nemesis:
        """Return the nemesis, which plays `replay` if there is one."""

    @abstractmethod
    def names(self) -> Names:
        """Return the names that a schedule has for the initial nodes."""

    @abstractmethod
    def replay_command(self, file: str) -> str:
        """Return the command line that plays the schedule in *file* once."""

    def seconds_after_crash(self) -> float:
        """Return how long the faults continue after a node has crashed."""
        return 0

    def checks_by_itself(self) -> bool:
        """Return whether the current fault checks the history, and stops after a violation."""
        return False

    async def inject(self, nemesis: Nemesis) -> NemesisOutcome | None:
        """Run *nemesis*. A subclass may stop it, set `cut_short` and return None."""
        return await nemesis.run()

    def note_no_recovery(self, failure: ClusterNotReady) -> None:
        """Record that the faults ended because the system did not recover from one of them."""
        self.gaps.append(Gap(GapCode.NO_RECOVERY, "recovery", str(failure), "read the nodes' logs"))

    def note_outcome(self, outcome: NemesisOutcome) -> None:
        """Record which faults were not tested, and which had no effect."""
        self.gaps += outcome.gaps
        if self.replay:
            reason = "the run injected only those of its schedule"
            remedy = "leave out --replay to inject random ones"
            self.gaps.append(Gap(GapCode.NOT_SELECTED, "other faults", reason, remedy))
        if self.cut_short:  # Some faults were interrupted, or never started.
            return
        self.gaps += filter(None, [unnoticed_jumps(outcome.faults)])
        self.without_effect = outcome.unbitten
        if self.replay:
            self.without_effect = self.replay.without_effect(outcome.faults)

    async def heal_under_load(self) -> None:
        """Do the part of the healing that needs the clients, if there is one."""

    async def _inject_until_stopped(self, nemesis: Nemesis, early: EarlyStop) -> None:
        early.deadline_ns = self.cluster.now() + self.faults_seconds_max * 1e9
        early.is_simulated, early.is_checked = self.is_simulated, self.checks_by_itself
        injecting = self.inject(nemesis)
        if not self._keep_going:
            injecting = early.guard(injecting)
        if await unless_stopped(injecting, self.progress.stop) is None:
            self.cut_short = self.cut_short or early.reason or STOPPED

    def _write_schedule(self) -> None:
        journal, command = self.journal, self.replay_command("FILE")
        text = schedule_of(journal.closed, self.names(), command, journal.members)
        (self.folder / SCHEDULE).write_text(text, encoding="utf-8", errors="replace")
