"""`Problem`: something that a wait found missing, and how serious that is."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, IntEnum, auto
from typing import Final

from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.nemeses.gate import RequestsFail, WorkUnfinished, WritesStopped
from jepsen_lite.run_checks.record import Symptom


class State(IntEnum):
    """In order, these lead to a pass, a pass in part, an unknown verdict and a finding."""

    WORKS = auto()
    UNCLEAR = auto()
    LATE = auto()
    BROKEN = auto()


class Lack(Enum):
    """The kind of evidence that is missing."""

    WRITES = auto()
    """No write has succeeded."""
    NODES = auto()
    """Some nodes are not ready, do not listen, or serve no probe."""
    WORK = auto()
    """A job or a worker makes no progress."""
    REQUESTS = auto()
    """Some of the clients' requests succeed, but fewer than before the faults."""


_ERRORS: Final = {
    Lack.WRITES: WritesStopped,
    Lack.NODES: ClusterNotReady,
    Lack.WORK: WorkUnfinished,
    Lack.REQUESTS: RequestsFail,
}


@dataclass(frozen=True, slots=True)
class Problem:
    """A problem starts with the worst *state* that it can imply. `judgement` may lower that."""

    state: State
    text: str = ""
    lack: Lack = Lack.REQUESTS
    nodes: tuple[str, ...] = ()
    """The nodes at which the problem still shows."""
    are_to_blame: bool = False
    """False if the cause may be at another node than `nodes`."""
    symptom: Symptom | None = None
    """The symptom that a repetition must show too, if the problem can have harmless causes."""
    has_ended: bool = False
    """Whether the problem ended during the second wait."""

    def as_error(self) -> ClusterNotReady:
        """Return the exception with which this problem ends the faults."""
        return _ERRORS[self.lack](self.text)


NO_PROBLEM: Final = Problem(State.WORKS)
