"""A replicated job queue that hands a job out again if its worker disappears.

python examples/job_queue.py
"""

import time

from huffleraft import At, MemoryDisk, RaftMachine, command

SECONDS = 0.2
"""How long a worker has to finish a job before the job is given to another worker."""


class Jobs:
    """A queue of named jobs. Each is either waiting, or taken until a deadline, but never both."""

    waiting: list[str]
    taken: dict[str, float]

    def __init__(self) -> None:
        self.waiting = []
        self.taken = {}

    @command
    def put(self, job: str) -> None:
        """Add *job* to the queue, unless it is already waiting or in progress."""
        if job not in self.waiting and job not in self.taken:
            self.waiting.append(job)

    @command
    def take(self, at: At = At.FILLED_IN) -> str | None:
        """Hand out the next job, or return None if there is none. Overdue jobs come first."""
        if overdue := [(end, job) for job, end in self.taken.items() if end <= at.time]:
            _, job = min(overdue)
        elif self.waiting:
            job = self.waiting.pop(0)
        else:
            return None
        self.taken[job] = at.time + SECONDS
        return job

    @command
    def done(self, job: str) -> bool:
        """Mark *job* as finished. Return whether it was in progress."""
        return self.taken.pop(job, None) is not None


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
