"""`Problem`: something that a wait found missing, and how serious that is."""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntEnum, auto
from typing import Final

from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.nemeses.gate import RequestsFail
from jepsen_lite.run_checks.record import Symptom


class State(IntEnum):
    """In order, these lead to a pass, a pass in part, an unknown verdict and a finding."""

    WORKS = auto()
    UNCLEAR = auto()
    LATE = auto()
    BROKEN = auto()


@dataclass(frozen=True, slots=True)
class Problem:
    """A wait gives each problem the worst *state* that it can imply. `judgement` may lower that."""

    state: State
    text: str = ""
    error: type[ClusterNotReady] = RequestsFail
    """The kind of problem, and the exception with which it ends the faults."""
    nodes: tuple[str, ...] = ()
    """The nodes at which the problem still shows."""
    are_to_blame: bool = False
    """False if the cause may be at another node than `nodes`."""
    symptom: Symptom | None = None
    """The symptom that a repetition must show too, if the problem can have harmless causes."""
    has_ended: bool = False
    """Whether the problem ended during the second wait."""


NO_PROBLEM: Final = Problem(State.WORKS)
