"""A trial is checked before new load can repair its damage."""

import asyncio

import pytest

from jepsen_lite import Refused, Request
from jepsen_lite.workload.catalogue import Set
from jepsen_lite.workload.catalogue.base import Repeat
from jepsen_lite.workload.catalogue.jobs import Jobs
from tests.jepsen_lite.run.sweep.model import APP, STORES, Service, sweep

pytestmark = pytest.mark.long


class RetriesWithNextWrite(Service):
    waiting = ()

    async def write(self, apply):
        self.waiting = (*self.waiting, apply)
        try:
            await self.proxy.send(APP, STORES[0], "notify")
        except OSError:
            self.on_loss()
        else:
            self.flush()

    def flush(self):
        for apply in self.waiting:
            apply()
        self.waiting = ()

    def on_loss(self): ...


class RetriesInTime(RetriesWithNextWrite):
    def on_loss(self):
        asyncio.get_running_loop().call_later(3, self.flush)


class RefusesStaleReads(RetriesWithNextWrite):
    async def call(self, method, *arguments):
        if method == "elements" and self.waiting:
            raise Refused
        return await super().call(method, *arguments)


class MissesAnInvalidation(Service):
    cache = None

    async def call(self, method, *arguments):
        if method != "elements":
            return await super().call(method, *arguments)
        self.cache = self.cache or await super().call(method)
        return self.cache

    async def write(self, apply):
        apply()
        try:
            await self.proxy.send(APP, STORES[0], "notify")
        except OSError:
            return
        self.cache = None


class JobsWithoutBacklog(Jobs):
    async def backlog(self, call): ...


class SetWithoutBacklog(Set):
    async def backlog(self, call): ...


class ReadsFirst(Set):
    """No client begins with an add, although an add is not a follow-up."""

    def generator(self, rolls, client):
        first = iter("raar")
        return Repeat(lambda: Request("read") if next(first, "") == "r" else self.request(rolls))


def lose_one_message(folder, service, workload, during, **options):
    path = folder / "trial.txt"
    path.write_text(f"message entry>store:notify:1 during={during} entry=app do=reset others=idle")
    return sweep(folder, service, workload, replay=path, time_limit=1, **options)


WORKLOADS = [
    ("jobs", "submit"),
    (JobsWithoutBacklog, "submit"),
    ("set", "add"),
    (ReadsFirst, "add"),
]


@pytest.mark.parametrize("workload, during", WORKLOADS)
def test_work_that_only_new_load_would_finish_is_a_finding(tmp_path, workload, during):
    thorough = during == "submit"  # The client has no pending().
    run = lose_one_message(tmp_path, RetriesWithNextWrite, workload, during, thorough=thorough)
    assert (run.verdict, run.record.trials) == ("false", [run.record.culprit]), run.headline


@pytest.mark.parametrize("workload, during", WORKLOADS)
def test_work_that_is_only_late_is_not_a_finding(tmp_path, workload, during):
    run = lose_one_message(tmp_path, RetriesInTime, workload, during)
    assert (run.verdict, run.gaps) == ("true", set()), run.headline


def test_caches_are_full_when_the_fault_comes(tmp_path):
    run = lose_one_message(tmp_path, MissesAnInvalidation, SetWithoutBacklog, "add")
    assert (run.verdict, run.record.trials) == ("false", [run.record.culprit]), run.headline


def test_a_system_that_serves_reads_only_after_a_write_passes_in_part(tmp_path):
    run = lose_one_message(tmp_path, RefusesStaleReads, "set", "add")
    assert (run.verdict, run.gaps) == ("true", {"partly-checked"}), run.headline
