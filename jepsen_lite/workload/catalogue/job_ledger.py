"""What the clients know about their jobs, and how fast they may therefore submit more."""

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Mapping
from math import inf
from typing import Final

BACKLOG_MIN: Final = 10
BACKLOG_SECONDS: Final = 1.0
"""The backlog may hold `BACKLOG_MIN` jobs more than the workers have finished in this time."""

PAUSE_PER_JOB: Final = 0.25
PAUSE_MAX: Final = 2.0
"""The seconds between submits for each job beyond that, and at most. Submits never stop, because
only new jobs show that a queue has recovered."""

PASSED_OVER_SECONDS: Final = 5.0
"""A job of this age leaves the backlog once a later one has finished, since it may be lost."""


class JobLedger:
    """The acknowledged and the finished jobs of a run. Times are in seconds."""

    def __init__(self) -> None:
        self.unfinished: dict[int, float] = {}
        """When each job that no listing has shown yet was acknowledged."""
        self.runs: defaultdict[str, Counter[int]] = defaultdict(Counter)
        """How often each worker has finished each job."""
        self._listed: dict[str, list[int]] = {}
        """The latest listing of each worker."""
        self._yields_until = -inf
        """Until when submits are as rare as they can be. See `note_awaited`."""
        self._finish_times: deque[float] = deque()
        """When each job of the last `BACKLOG_SECONDS` was first seen to be finished."""
        self._reached = -inf
        """When the newest of the finished jobs was acknowledged."""

    def note_accepted(self, job: int, now: float) -> None:
        """Note that the queue has acknowledged *job*, which may have finished already."""
        if any(job in jobs for jobs in self.runs.values()):
            self._reached = now
        else:
            self.unfinished[job] = now

    def note_finished(
        self, finished: Mapping[str, Iterable[int]], now: float
    ) -> dict[str, list[int]]:
        """Note a listing by worker. Return the part of it about the jobs that have a new run."""
        news: dict[str, list[int]] = {}
        for worker, jobs in finished.items():
            known = self.runs[worker]
            for job, times in Counter(self._unseen(worker, list(jobs))).items():
                if times > known.get(job, 0):
                    known[job] = times
                    news.setdefault(worker, []).extend([job] * times)
                    self._finish_times.append(now)
                    self._reached = max(self._reached, self.unfinished.pop(job, -inf))
        while self._finish_times and self._finish_times[0] < now - BACKLOG_SECONDS:
            self._finish_times.popleft()
        return news

    def _unseen(self, worker: str, jobs: list[int]) -> list[int]:
        """Return the end of a listing, if it only adds new jobs to the last one, or else all."""
        before, self._listed[worker] = self._listed.get(worker, []), jobs
        added = jobs[len(before) :]
        is_extension = jobs[: len(before)] == before and self.runs[worker].keys().isdisjoint(added)
        return added if is_extension else jobs

    def note_awaited(self, jobs: Iterable[int], now: float) -> None:
        """Note that a gate is waiting for the unfinished *jobs*.

        A queue may prefer new jobs to old or retried ones, which a standing backlog would starve.
        If it has passed over one of these, it is allowed to run empty while the gate keeps asking.
        """
        is_starving = any(self.unfinished[job] < self._horizon(now) for job in jobs)
        self._yields_until = now + PAUSE_MAX if is_starving else -inf

    def _horizon(self, now: float) -> float:
        """Return the time before which the jobs that count as passed over were acknowledged."""
        return min(self._reached, now - PASSED_OVER_SECONDS)

    def pause(self, now: float) -> float:
        """Return how long to wait between submits, so that the workers can keep up."""
        if now < self._yields_until:
            return PAUSE_MAX
        horizon = self._horizon(now)
        backlog = sum(time >= horizon for time in self.unfinished.values())
        excess = backlog - BACKLOG_MIN - len(self._finish_times)
        return min(max(0, excess) * PAUSE_PER_JOB, PAUSE_MAX)
