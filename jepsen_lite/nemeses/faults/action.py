"""`Action`: all that the nemesis, schedules, checks and reports know about one sort of fault.

Reports load every action, even on Windows. An action's module therefore imports no code that runs
processes, and reaches the nodes only through `Injection.cluster`.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Collection, Iterable, Mapping, Sequence
from random import Random
from typing import ClassVar, Self

import msgspec

from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line, Subject
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.target import Target


class Action(msgspec.Struct, frozen=True, tag=True):
    """One thing that is done to a cluster. Journals store the name of its class, and its fields."""

    # Injection

    track: ClassVar[Track] = Track.PROCESSES
    has_known_reach: ClassVar[bool] = True
    """False if it may take more out of service than its `stopped_nodes` and `cut_links`."""
    is_observed: ClassVar[bool] = True
    """False if its node may rightly go on serving, so that what clients see is no evidence."""

    @property
    def stopped_nodes(self) -> tuple[str, ...]:
        """The nodes whose processes are unavailable meanwhile."""
        return ()

    @property
    def affected_links(self) -> tuple[Link, ...]:
        """The links whose traffic it changes."""
        return ()

    @property
    def cut_links(self) -> tuple[Link, ...]:
        """The links over which nothing arrives meanwhile."""
        return ()

    def decided(self, rng: Random) -> Self:
        """Return the action with its random choices made, so that the journal has them."""
        return self

    async def needs_lull(self, injection: Injection) -> bool:
        """Return whether it must begin while the clients rest and the workers are idle."""
        return False

    async def waiting_nodes(self, injection: Injection) -> set[str]:
        """Return the nodes in which extra requests should queue up meanwhile."""
        return set()

    @abstractmethod
    async def apply(self, injection: Injection) -> None:
        """Inject the fault."""

    @abstractmethod
    async def undo(self, injection: Injection) -> None:
        """End the fault and note its effect. This is also called if `apply` did not finish."""

    @abstractmethod
    def describe_undo(self) -> str:
        """Return what a person must do if the harness dies before `undo`."""

    @abstractmethod
    def had_effect(self, effect: FaultEffect) -> bool:
        """Return whether *effect* proves that the fault did what it is meant to do."""

    def unsupported(self) -> ValueError:
        """Return the error for a cluster that lacks the mechanism."""
        return ValueError(f"this cluster does not support {self}")

    # Schedules

    verbs: ClassVar[tuple[str, ...]]
    similar_kinds: ClassVar[Mapping[str, str]] = {}
    """For a verb that is not a kind's name, a kind whose row says what the line needs."""
    subject: ClassVar[Subject] = Subject.NODES
    options: ClassVar[tuple[str, ...]] = ()
    """The options of its line, besides those that every fault has."""
    needs_length: ClassVar[bool] = True
    """False if it tests something even if it ends at once."""
    lasts: ClassVar[bool] = True
    """False if it takes as long as it takes, so that the measured length is not replayed."""
    needs_mixed: ClassVar[bool] = False
    """True if only huffleraft's workload `mixed` can inject it."""

    @classmethod
    @abstractmethod
    def parse(cls, line: Line) -> Self:
        """Return the action that *line* describes, or raise `ValueError`."""

    @abstractmethod
    def format(self, names: Names, target: Sequence[str]) -> str:
        """Return the line that `parse` reads. *target* lists the nodes that were aimed at."""

    def check(self, target: Target) -> None:
        """Raise `ValueError` if the parsed action makes no sense for *target*."""

    @property
    def named_nodes(self) -> tuple[str, ...]:
        """The nodes that it involves. A target that stays untouched may be missing."""
        ends = (end for link in self.affected_links for end in (link.source, link.target))
        return (*self.stopped_nodes, *(end for end in ends if end != CLIENTS))

    # Shrinking

    def in_simulation(self) -> Action | None:
        """Return the nearest action that works on simulated nodes, or None to leave it out."""
        return self

    def simplified(self, nodes: Collection[str]) -> Self:
        """Return a simpler form for a cluster that started with *nodes*, if there is one."""
        return self

    # Checks and reports

    uses_disks: ClassVar[bool] = False
    """True if it depends on the model of `jepsen_lite.machine.disks`."""
    excuses_failures: ClassVar[bool] = False
    """True if it lasts so long that the requests that fail meanwhile are no sign of a low load."""
    state: ClassVar[str | None] = None
    """The style in `report.lanes` for its nodes, unless they are just down, paused or cut off."""

    @property
    def damages_data(self) -> bool:
        """Whether it can destroy data that no power loss lists."""
        return False

    @property
    def clock_offsets(self) -> dict[str, float]:
        """The seconds by which it moves the clock of each node."""
        return {}

    def describe(self, effect: FaultEffect) -> Iterable[str]:
        """Return clauses for the parts of *effect* that only the action can explain."""
        return ()

    def describe_exit(self, status: int) -> str | None:
        """Return how a node ended with *status*, if the usual words would mislead."""
        return None
