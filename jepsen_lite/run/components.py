"""What a run consists of: a system, a load, faults, and any number of features.

Each component keeps its own state, and adds its own fields to the ending, so the order of the
features does not matter to the verdict. If it needs another one, its constructor takes that one.

Five features also change another component while the run is in progress. `OwnClocks` gives the
system its clocks, `Sweeping` gives the faults their trials, `Elections` tells the nemesis to skip
elections, `BetweenFaults` gives its gate a checkpoint, and `Recovery` gives `Sweeping` the result
of its repetition.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Sequence
from contextlib import AbstractAsyncContextManager, ExitStack, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, TypeAlias

from jepsen_lite.history import HistoryWriter
from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.nemesis import Nemesis, NemesisOutcome
from jepsen_lite.nemeses.schedules.playing import Replay
from jepsen_lite.outcome.gaps import Gap
from jepsen_lite.plan import REPLAY_ONCE, CrashModel, RunPlan
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.stop import Stop
from jepsen_lite.run_checks.record import RunEnd
from jepsen_lite.workload.recorder import Recorder

Perform: TypeAlias = Callable[[], Coroutine[Any, Any, None]]
Inject: TypeAlias = Callable[[], Coroutine[Any, Any, NemesisOutcome]]
Save: TypeAlias = Callable[[], RunEnd]
"""Writes the ending again, and returns it."""


@dataclass(frozen=True, slots=True)
class Live:
    """A cluster that has started, and the places where a run records what happens to it."""

    cluster: BaseCluster
    recorder: Recorder
    journal: Journal
    progress: Progress


class Component:
    """Takes part in the stages of a run that it overrides. They are listed in order of time.

    Each stage goes through the system, the load, the faults and then the features.
    """

    async def around_run(self, folder: Path, progress: Progress, proceed: Perform) -> None:
        """Perform the run by calling *proceed*. Its nodes run only during that call."""
        await proceed()

    def settings(self) -> dict[str, object]:
        """Return entries for `run.toml`, which is written before and after the start."""
        return {}

    def while_up(self, live: Live) -> AbstractAsyncContextManager[object]:
        """Return a block that starts before the clients, and ends after the final reads."""
        return nullcontext()

    async def before_faults(self, live: Live) -> None:
        """Prepare the faults under load, or raise `Stop` if they would be pointless."""

    async def around_faults(self, live: Live, nemesis: Nemesis, proceed: Inject) -> NemesisOutcome:
        """Inject the faults by calling *proceed*, or raise `Stop`."""
        return await proceed()

    async def after_faults(self, live: Live, nemesis: Nemesis, stop: Stop | None) -> None:
        """Do what still needs the load. *stop* is None if the faults ran to their end."""

    async def recover(self, live: Live) -> None:
        """Wait for the healed cluster. The clients have stopped."""

    async def read_finally(self, live: Live) -> None:
        """Record the final state of the nodes."""

    async def after_stop(self, live: Live) -> None:
        """Do what needs the nodes to be stopped."""

    async def follow_up(self, live: Live, ending: RunEnd, save: Save) -> None:
        """Perform further runs, after the *ending* of this one is saved. *save* their results."""

    def report(self, ending: RunEnd) -> RunEnd:
        """Return *ending* with what this component has found so far."""
        return ending

    def obstacle(self, live: Live, ending: RunEnd) -> Gap | None:
        """Return why the system did not allow this component's faults to be tested, if so."""
        return None


class System(Component, ABC):
    """The nodes under test."""

    is_simulated = False
    crash_model: CrashModel | None = None
    """The model of the nodes' disks, or None if no fault needs them."""

    @abstractmethod
    def start(self, folder: Path, progress: Progress) -> AbstractAsyncContextManager[BaseCluster]:
        """Start the nodes, yield the cluster, and stop it on exit."""

    @abstractmethod
    def names(self) -> Names:
        """Return the names that a schedule has for the initial nodes."""

    def command(self, plan: RunPlan) -> str:
        """Return the command line that runs *plan*."""
        return plan.command()

    def replay_command(self, plan: RunPlan) -> str:
        """Return the command line that plays a schedule of *plan* once."""
        return self.command(replace(plan, replay="FILE", time_limit=REPLAY_ONCE))


class Load(Component, ABC):
    """The clients of a workload."""

    async def set_up(self) -> Sequence[str]:
        """Prepare the started system for the clients, and return warnings about them."""
        return ()

    @abstractmethod
    def new_recorder(self, history: HistoryWriter, files: ExitStack) -> Recorder:
        """Return the recorder that writes to *history*. Register any other file with *files*."""

    @abstractmethod
    def at_work(self, live: Live) -> AbstractAsyncContextManager[object]:
        """Send requests during the block."""

    def other_workloads(self) -> tuple[str, ...]:
        """After the run, return the names of the other workloads that the client supports."""
        return ()


class Faults(Component, ABC):
    """What happens to the system while it is under load."""

    replay: Replay | None = None
    begin_ns = 0
    stop: Stop | None = None

    @abstractmethod
    async def inject(self, live: Live, components: Sequence[Component]) -> None:
        """Inject and undo the faults, and set `begin_ns` and `stop`."""

    def kind_names(self) -> frozenset[str]:
        """Return the names of the kinds of fault, if `RunPlan.only_kinds` can choose among them."""
        return frozenset()

    def report(self, ending: RunEnd) -> RunEnd:
        """Add when the faults began, and why they stopped."""
        if self.stop:
            ending = ending.adding(stop=self.stop.code, cut_short=self.stop.reason)
        return ending.adding(faults_begin_ns=self.begin_ns)
