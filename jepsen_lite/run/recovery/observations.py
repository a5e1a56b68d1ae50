"""The values in which a run collects what it has seen of recovery.

Most are plain facts. The problems and shortfalls of a `GateWait` also have a `State`, which is the
worst that each can imply, and `FinalReads` may hold a suspicion. `judgement` and `decide` determine
what those count for.

Times that end in `_ns` are in nanoseconds on the run's clock.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Self, TypeAlias

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.run.recovery.problem import Problem
from jepsen_lite.run.recovery.statistics.samples import Sample
from jepsen_lite.run.recovery.statistics.shortfall import Shortfall
from jepsen_lite.run_checks.record import CatchUp, NoRecovery, Suspicion, Symptom

SamplesByNode: TypeAlias = Mapping[str, Sequence[Sample]]


@dataclass(frozen=True, slots=True)
class OtherCauses:
    """The facts that could explain a failure, at the moment when it was observed."""

    has_exits: bool = False
    """Whether any node had exited unexpectedly."""
    damaged: frozenset[str] = frozenset()
    """The nodes whose disks a fault had damaged. They may refuse to work."""

    @classmethod
    def of(cls, cluster: BaseCluster) -> Self:
        """Return the facts about *cluster* as it is now."""
        return cls(bool(cluster.unexpected_ends), frozenset(cluster.damaged))


@dataclass(frozen=True, slots=True, kw_only=True)
class Writes:
    """What the requests that were sent during one wait at a gate show about writes."""

    writers_wanted: int
    writers: frozenset[str]
    """The nodes that accepted a write."""
    all_writers: frozenset[str]
    """The nodes that have accepted a write at any time of the run."""
    has_stuck_kind: bool = False
    """Whether some kind of operation was tried several times, and never handled."""
    failed_kinds: frozenset[str] = frozenset()
    """The stuck kinds that were not merely refused. Only a full look wants every kind."""
    may_be_stale_connections: bool = False
    """Whether requests have failed since the fault, but at no node more than it has connections."""


@dataclass(frozen=True, slots=True)
class Unrecovered:
    """The *nodes* that finished no series of successes in a wait, and the *writes* of that wait."""

    nodes: tuple[str, ...]
    writes: Writes


@dataclass(frozen=True, slots=True, kw_only=True)
class GateWait:
    """The one or two waits at a gate."""

    when: str
    """Words such as "at the end", which begin the description of a problem."""
    after_only_wait: tuple[Problem, ...] = ()
    """The problems that remained after the first wait, and got no second one."""
    before_second_wait: Problem | None = None
    """The problem for which the second wait began."""
    after_second_wait: tuple[Problem, ...] = ()
    had_second_wait: bool = False
    shortfalls: tuple[Shortfall, ...] = ()
    """The ways in which the requests after the deadline were worse than usual."""
    nodes_stayed_up: bool = True


class Unseen(Enum):
    """What a node did at a gate, instead of showing that it works."""

    ONLY_STARTED = auto()
    NO_NAMED_JOBS = auto()
    """It may have finished jobs, but the client lists none under its name."""
    IDLE = auto()
    STOPPED = auto()
    """It was idle, although it had finished jobs before."""
    ONLY_ERRORS = auto()
    ABSENT = auto()
    """It did not rejoin, which the target expects."""


@dataclass(frozen=True, slots=True)
class HiddenWork:
    """What the gates left unproven about the work that no response shows."""

    unseen: Mapping[str, Unseen] = field(default_factory=dict)
    has_fallen_behind: bool = False
    """Whether a gate stopped waiting for a backlog that was still shrinking."""


@dataclass(frozen=True, slots=True, kw_only=True)
class UnderLoad:
    """The faults and their gates, up to the moment when the clients stopped."""

    gates: tuple[GateWait, ...] = ()
    """The gates at which anything was wrong, in order."""
    stop_problem: str = ""
    """The failure that ended the faults, if one did."""
    no_recovery: NoRecovery | None = None
    healed_ns: int | None = None
    """None if the faults were stopped early, so that there was no gate at the end."""
    was_stopped: bool = False
    """Whether the user stopped the run during the gate at the end."""
    failing: SamplesByNode = field(default_factory=dict)
    """The requests since the last fault, for each node at which too many of them failed."""
    hidden_work: HiddenWork = field(default_factory=HiddenWork)
    had_second_wait: bool = False
    """Whether the last gate used its second wait."""
    catch_up: CatchUp | None = None
    """The wait of a checkpoint for missing writes, if that ended the faults."""
    sweep_could_not_read: bool = False
    """Whether the faults ended because a sweep's final requests kept failing."""
    other_causes: OtherCauses = OtherCauses()


@dataclass(frozen=True, slots=True)
class Unready:
    """Why a wait for the nodes failed."""

    text: str
    nodes: tuple[str, ...] = ()
    """The nodes at which it failed, as far as they are known."""
    are_to_blame: bool = True
    """False if only their requests failed, which a node behind them may have caused."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WithoutLoad:
    """The wait for the nodes after the clients had stopped."""

    healed_ns: int
    settled_ns: int | None = None
    """How long after the healing the nodes were ready, or None if they are `unready`."""
    unready: Unready | None = None
    crash_loop: str = ""
    """A description of the nodes that were ready, but did not stay up."""
    other_causes: OtherCauses = OtherCauses()


@dataclass(frozen=True, slots=True, kw_only=True)
class FinalReads:
    """The final requests. The first five fields have the same meaning as in `RunEnd`."""

    unread_nodes: Mapping[str, str] = field(default_factory=dict)
    catch_up: CatchUp | None = None
    stuck: str = ""
    stuck_workers: tuple[str, ...] = ()
    responders: tuple[str, ...] = ()
    standbys: tuple[str, ...] = ()
    """The nodes that refused the requests by design."""
    crash_loop: str = ""
    stayed_stale: bool = False
    """Whether writes were missing for the whole wait."""
    after_second_wait: Suspicion | None = None
    """A request that had worked before the faults, and failed through two waits."""
    other_causes: OtherCauses = OtherCauses()


@dataclass(frozen=True, slots=True, kw_only=True)
class AfterStop:
    """The facts that are known only once the nodes have stopped."""

    lost_failover: str = ""
    """A description of a fault in which no node took over, although one had in an earlier fault."""
    other_causes: OtherCauses = OtherCauses()


@dataclass(frozen=True, slots=True, kw_only=True)
class Control:
    """A new cluster that was to get as many requests as the run, and no fault."""

    samples: SamplesByNode = field(default_factory=dict)
    is_complete: bool = False
    """Whether it got all of those requests, and none of its nodes exited."""
    stopped_serving: bool = False
    was_stopped: bool = False
    """Whether the user stopped the run before this cluster had finished."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Repetition:
    """A new cluster that got the same faults."""

    symptom: Symptom | None = None
    """The symptom of its suspicion, if it had one."""
    has_exits: bool = False
    lost_last_failover: bool = False
    """Whether no node took over in its last fault."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Observations:
    """Everything that a run has observed so far. A later stage is None until it has happened."""

    under_load: UnderLoad = field(default_factory=UnderLoad)
    without_load: WithoutLoad | None = None
    final_reads: FinalReads | None = None
    after_stop: AfterStop | None = None
    control: Control | None = None
    repetition: Repetition | None = None
