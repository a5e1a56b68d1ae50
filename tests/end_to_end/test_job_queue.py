"""The job queue in the examples agrees with a model, on every short sequence of calls."""

from itertools import count, product

from examples.job_queue import SECONDS, Jobs
from huffleraft import At

STEPS = ("put a", "put b", "take", "wait", "done a", "done b")
_INDEXES = count(1)


class SortedRows(dict):
    """Stands for a table."""

    def __iter__(self):
        return iter(sorted(self.keys()))


def new_jobs():
    jobs = Jobs()
    jobs.waiting, jobs.taken, jobs.places = SortedRows(), SortedRows(), SortedRows()
    return jobs


def at(time):
    return At(next(_INDEXES), time)


def check(steps):
    """Run *steps*. The model holds the state of each unfinished job, oldest first."""
    jobs, model, now = new_jobs(), {}, 0.0
    for step in steps:
        match step.split():
            case ["put", job]:
                jobs.put(job, at(0))
                model.setdefault(job, "waiting")
            case ["take"]:
                overdue = [job for job in model if model[job] == "overdue"]
                waiting = [job for job in model if model[job] == "waiting"]
                job = jobs.take(at(now))
                assert job in (overdue or waiting[:1] or [None]), steps
                if job is not None:
                    model[job] = "taken"
            case ["wait"]:
                now += SECONDS
                model |= {job: "overdue" for job in model if model[job] == "taken"}
            case ["done", job]:
                in_progress = model.get(job) in {"taken", "overdue"}
                assert jobs.done(job) == in_progress, steps
                if in_progress:
                    del model[job]


def test_exactly_the_waiting_and_overdue_jobs_are_handed_out():
    drain = ("take", "take", "take", "wait", "take", "take", "take")
    for start in [("put a", "put b", "take", "take", "wait"), ()]:
        for steps in product(STEPS, repeat=4):
            check((*start, *steps, *drain))


def test_a_job_that_is_always_abandoned_does_not_starve_another_overdue_job():
    jobs = new_jobs()
    for job in "ab":
        jobs.put(job, at(0))
        jobs.take(at(0))

    assert [jobs.take(at(2 * SECONDS * n)) for n in range(1, 5)] == ["a", "b", "a", "b"]
