"""Run the workloads for jobs against slow, stuck and careless workers, in virtual time."""

import asyncio
from collections import Counter
from itertools import product
from random import Random

import pytest

from jepsen_lite import TargetError
from jepsen_lite.checkers.registry import check_history
from jepsen_lite.outcome.gaps import GapCode
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.catalogue.job_ledger import JobLedger
from jepsen_lite.workload.catalogue.jobs import Jobs, JobsAtMostOnce
from jepsen_lite.workload.choice import workloads_for
from jepsen_lite.workload.clients.request import Request
from tests.jepsen_lite.workload.catalogue.virtual_runs import RELIABLE, InMemory, history_of_run
from tests.support.virtual_time import InstantLoop

METHODS = ("submit", "finished", "pending")


class Workers:
    """Finishes a job every *seconds*, but *drops* some, *keeps* some and *repeats* some later."""

    def __init__(self, seconds=0.02, drops=(), keeps=(), repeats=()):
        self.seconds, self.drops, self.keeps, self.repeats = seconds, drops, keeps, repeats
        self.runs, self.busy_until = [], 0

    def handle(self, now, method, arguments):
        if method == "finished":
            return {"n3": [job for job, end in self.runs if end <= now]}
        if method == "pending":
            return [job for job, end in self.runs if end > now]
        [job] = arguments
        self.busy_until = max(now, self.busy_until) + self.seconds
        if job not in self.drops:
            self.runs.append((job, float("inf") if job in self.keeps else self.busy_until))
        if job in self.repeats:
            self.runs.append((job, now + 20))
        return None

    def restart(self):
        pass


def check_run(workers, kind=Jobs, methods=METHODS, outages=0):
    return check_history(history_of_run(kind, workers, RELIABLE, 0, methods, outages), kind.model)


def test_lost_and_stuck_jobs_are_distinguished_only_with_a_list_of_pending_ones():
    details = check_run(Workers(drops={3}, keeps={5, 6})).details
    assert (details["lost"], details["stuck"], details["unfinished"]) == ([3], [5, 6], [])

    check = check_run(Workers(drops={3}, keeps={5, 6}), methods=METHODS[:2])
    assert check.message == "3 accepted jobs were not finished within 31 s."


def test_a_pass_claims_nothing_about_repeats_that_the_model_allows():
    assert check_run(Workers()).message.endswith("and none was lost.")


def test_a_backlog_that_is_still_shrinking_is_not_a_finding():
    check = check_run(Workers(seconds=5))

    assert check.valid is Verdict.UNKNOWN
    assert [gap.code for gap in check.gaps] == [GapCode.STILL_CONVERGING]
    assert "still queued after 30 s" in check.message


def test_the_final_reads_wait_for_a_finished_job_that_is_still_pending():
    assert check_run(Workers(repeats={3}), JobsAtMostOnce).details["duplicated"] == [3]


@pytest.mark.long
@pytest.mark.parametrize("seconds", [0.05, 1])
def test_slow_workers_stay_busy_and_can_finish_their_backlog(seconds):
    check = check_run(Workers(seconds), outages=12)

    assert check.valid is Verdict.TRUE, check.message
    assert check.details["finished_count"] * seconds > 18


@pytest.mark.long
def test_lost_jobs_do_not_slow_the_clients_forever():
    check = check_run(Workers(drops=range(16)), JobsAtMostOnce, outages=8)

    assert check.details["finished_count"] > 100


@pytest.mark.parametrize("kind", [Jobs, JobsAtMostOnce])
@pytest.mark.parametrize("ticks_per_job", [2, 5])
def test_the_clients_do_not_starve_the_jobs_that_a_gate_waits_for(kind, ticks_per_job):
    """The worker is slower than the client, and always takes the newest job."""
    workload, stack, finished = kind(METHODS), [], []
    submits = workload.generator(Random(0), 0)

    async def call(method, *arguments):
        stack.extend(arguments)
        return finished if method == "finished" else stack

    async def work_for_a_second():
        for tick in range(10):
            await asyncio.sleep(0.1)
            if submits.take_turn():
                await workload.perform(call, submits.next(0))
            if stack and tick % ticks_per_job == 0:
                finished.append(stack.pop())
            await workload.perform(call, Request("poll"))

    async def main():
        for _ in range(3):
            await work_for_a_second()
        awaited = (await workload.backlog(call)).outstanding
        assert awaited
        for _ in range(30):
            await work_for_a_second()
            awaited &= (await workload.backlog(call)).outstanding
        return awaited

    with asyncio.Runner(loop_factory=InstantLoop) as runner:
        assert runner.run(main()) == set()


def test_a_job_that_finishes_during_a_read_is_in_one_of_its_lists():
    workers, times = Workers(seconds=1), iter([0, 2])
    workers.handle(0, "submit", [7])

    async def call(method):
        return workers.handle(next(times), method, ())

    outcome = asyncio.run(Jobs(METHODS).perform(call, Request("read")))

    assert outcome.value == {"finished": {"n3": [7]}, "pending": [7]}


@pytest.mark.parametrize("kind, outstanding", [(Jobs, {1, 2}), (JobsAtMostOnce, {2})])
def test_a_dropped_job_is_outstanding_only_if_the_model_forbids_that(kind, outstanding):
    workload, workers = kind(METHODS), Workers(seconds=0, drops={1}, keeps={2})

    async def call(method, *arguments):
        return workers.handle(0, method, arguments)

    async def submit_and_list():
        for job in range(3):
            await workload.perform(call, Request("submit", None, job))
        return await workload.backlog(call)

    assert asyncio.run(submit_and_list()) == Backlog(frozenset(outstanding), 1, {"n3": 1})


@pytest.mark.parametrize("result", [None, "12", ["1"], {1: "n2"}, {"n2": 1}, {"n2": {1: 2}}])
def test_a_list_of_the_wrong_form_is_a_mistake_of_the_client(result):
    async def call(_):
        return result

    with pytest.raises(TargetError, match=r"finished\(\) returned"):
        asyncio.run(Jobs().perform(call, Request("read")))


def test_a_thorough_test_does_not_guess_what_a_queue_promises():
    target = InMemory(Workers(), RELIABLE, METHODS, 0)
    assert workloads_for({*METHODS, "add", "elements"}, target) == ("set",)


def test_each_listing_yields_all_runs_of_the_jobs_that_have_a_new_one():
    listings = [[], [1], [2], [1, 1], [1, 2], [1, 2, 2]]
    for sequence in product(listings, repeat=3):
        ledger, known = JobLedger(), Counter()
        for jobs in sequence:
            news = ledger.note_finished({"n1": jobs}, 0).get("n1", [])
            assert news == [job for job in jobs if jobs.count(job) > known[job]]
            known |= Counter(jobs)
