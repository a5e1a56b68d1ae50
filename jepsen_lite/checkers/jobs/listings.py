"""Parse the lists of finished and pending jobs."""

from collections import Counter
from collections.abc import Hashable
from dataclasses import dataclass
from typing import Final

from jepsen_lite.checkers.evidence import identity, reject_result, result_of
from jepsen_lite.history import Operation

ANY_WORKER: Final = ""
"""The worker of a job in a list that does not name workers."""

_FORM: Final = (
    'a map with "finished", which is a list of jobs or a map from workers to such lists, and '
    'optionally the list "pending"'
)


@dataclass(frozen=True, slots=True)
class Listing:
    """The result of a read, which lists all jobs, or of a poll, which may leave some out."""

    operation: Operation
    runs: dict[str, Counter[Hashable]]
    """How often each worker has finished each job."""
    pending: frozenset[Hashable] | None

    def has_finished(self, job: Hashable) -> bool:
        """Return whether some worker has finished *job*."""
        return any(job in jobs for jobs in self.runs.values())

    def is_pending(self, job: Hashable) -> bool:
        """Return whether the queue listed *job* as waiting or running."""
        return job in (self.pending or ())


def parse_listing(operation: Operation) -> Listing:
    """Return the listing of a successful *operation*. Raise `MalformedHistory` if it has none."""
    result = result_of(operation)
    if not isinstance(result, dict) or not result.keys() <= {"finished", "pending"}:
        reject_result(operation, _FORM)

    def jobs(values: object) -> list[Hashable]:
        if not isinstance(values, list | tuple):
            reject_result(operation, _FORM)
        return list(map(identity, values))

    finished, pending = result.get("finished"), result.get("pending")
    by_worker = finished if isinstance(finished, dict) else {ANY_WORKER: finished}
    runs = {str(worker): Counter(jobs(values)) for worker, values in by_worker.items()}
    return Listing(operation, runs, None if pending is None else frozenset(jobs(pending)))
