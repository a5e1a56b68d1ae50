"""A replicated job queue that hands a job out again if its worker disappears.

python examples/job_queue.py
"""

import time
from itertools import islice

from huffleraft import At, MemoryDisk, RaftMachine, Table, command, query

SECONDS = 0.2
"""How long a worker has to finish a job before the job is given to another worker."""

PAGE_SIZE = 20


class Jobs:
    """A queue of named jobs. Each is either waiting, or taken until a deadline, but never both.

    Tables are sorted by key, so a call reads only the first row of each, however many there are.
    """

    waiting: Table[str]
    """The waiting jobs, in the order of their arrival."""
    taken: Table[str]
    """The jobs in progress, in the order of their deadlines."""
    places: Table[str]
    """The key of each job in one of the other two tables."""

    @command
    def put(self, job: str, at: At = At.FILLED_IN) -> None:
        """Add *job* to the queue, unless it is already waiting or in progress."""
        if job not in self.places:
            self.places[job] = key = f"{at.index:020}"  # With the zeros, keys sort like numbers.
            self.waiting[key] = job

    @command
    def take(self, at: At = At.FILLED_IN) -> str | None:
        """Hand out the next job, or return None if there is none. Overdue jobs come first."""
        if self.taken and (first := next(iter(self.taken))) < _deadline(at.time, at.index):
            job = self.taken.pop(first)
        elif self.waiting:
            job = self.waiting.pop(next(iter(self.waiting)))
        else:
            return None
        self.places[job] = key = _deadline(at.time + SECONDS, at.index)
        self.taken[key] = job
        return job

    @command
    def done(self, job: str) -> bool:
        """Mark *job* as finished. Return whether it was in progress."""
        if self.taken.pop(self.places.get(job, ""), None) is None:
            return False
        del self.places[job]
        return True

    @query
    def page(self, after: str | None = None) -> dict[str, str]:
        """Return some waiting jobs by their keys. For the next page, pass the last key."""
        keys = islice(self.waiting.keys_from("", after=after), PAGE_SIZE)
        return {key: self.waiting[key] for key in keys}


def _deadline(seconds: float, index: int) -> str:
    """Return a unique key that sorts by *seconds*."""
    return f"{seconds:020.6f} {index:020}"


def main() -> None:
    """Let one worker abandon a job, and another finish one."""
    with RaftMachine.open(Jobs, MemoryDisk()) as jobs:
        for job in ("sweep", "cook"):
            jobs.call(Jobs.put, job)
        print("worker 1 takes", jobs.call(Jobs.take), "and crashes")
        print("worker 2 takes", jobs.call(Jobs.take), "and finishes:", jobs.call(Jobs.done, "cook"))
        print("no other job is available:", jobs.call(Jobs.take))
        time.sleep(2 * SECONDS)
        print("after the timeout, the abandoned job is available again:", jobs.call(Jobs.take))


if __name__ == "__main__":
    main()
