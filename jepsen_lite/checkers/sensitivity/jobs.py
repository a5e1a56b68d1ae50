"""Damage to background jobs: one that never finishes, and one that finishes twice."""

from collections.abc import Hashable, Mapping, Sequence
from functools import partial
from typing import ClassVar

from jepsen_lite.checkers.evidence import identity, last_at_each_node
from jepsen_lite.checkers.sensitivity.planting import (
    Planter,
    Site,
    argument,
    around,
    result,
    returning,
)
from jepsen_lite.history import Operation
from jepsen_lite.outcome.verdict import Verdict

_NEIGHBOURS = 10


class ExactlyOnce(Planter):
    """The excerpt has a few submits, and what the last read at each node lists of their jobs."""

    writes = ("submit",)
    advice = "too few of the jobs were finished"
    alarm = Verdict.UNKNOWN  # A run would read again, and cannot pass while a job is missing.
    forbidden: ClassVar[Mapping[str, int]] = {"lost jobs": 0, "repeated jobs": 2}
    """How often the job is finished with each kind of damage."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        super().__init__(operations)
        self._submits = self.successful("submit")
        self._reads = last_at_each_node(self.successful("read"))

    def site(self, write: Operation) -> Site:
        """Remove the job from the lists of finished jobs, or repeat it there."""
        submits = around(self._submits, write.invoked_at, _NEIGHBOURS, _NEIGHBOURS)
        kept = {identity(argument(one)): 1 for one in submits}
        damage = {
            kind: partial(_multiplied, kept | {identity(argument(write)): times})
            for kind, times in self.forbidden.items()
        }
        return Site([*submits, *(_multiplied(kept, read) for read in self._reads)], damage)


class AtLeastOnce(ExactlyOnce):
    """Workers that may repeat a job."""

    forbidden: ClassVar[Mapping[str, int]] = {"lost jobs": 0}


class AtMostOnce(ExactlyOnce):
    """Workers that may drop a job."""

    alarm = Verdict.FALSE
    forbidden: ClassVar[Mapping[str, int]] = {"repeated jobs": 2}


def _multiplied(factors: Mapping[Hashable, int], operation: Operation) -> Operation:
    """Return *operation* with each finished job repeated by its factor, which is 0 by default."""
    if operation.f != "read":
        return operation

    def multiply(jobs: Sequence[object]) -> list[object]:
        return [job for job in jobs for _ in range(factors.get(identity(job), 0))]

    finished = result(operation)["finished"]
    if isinstance(finished, dict):
        finished = {worker: multiply(jobs) for worker, jobs in finished.items()}
    else:
        finished = multiply(finished)
    return returning(operation, {**result(operation), "finished": finished})
