"""A run checks its history between faults, and says how to go on after a violation."""

import shlex
from itertools import pairwise
from types import SimpleNamespace

import pytest

from jepsen_lite import Verdict
from jepsen_lite.checkers.evidence import is_interim
from jepsen_lite.checkers.registry import load_history
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.report.summary import report_run
from jepsen_lite.run.features import between_faults
from jepsen_lite.run_checks.record import RunEnd, read_ending
from jepsen_lite.workload.catalogue import WORKLOADS, Set
from jepsen_lite.workload.catalogue.base import may_read_early
from tests.jepsen_lite.run.sweep.model import now
from tests.jepsen_lite.run.virtual import Client, Virtual, run_virtually


class Lagging(Virtual):
    """Shows an element only *lag* seconds after its add. A restart loses *loses* elements, once."""

    lag = loses = 0

    async def commands(self, me, nodes):
        if self.added and self.loses:
            self.lost, self.loses = self.added[-self.loses :], 0
        return await super().commands(me, nodes)

    def own_run(self, plan):
        self.lost, self.times = [], {}
        return super().own_run(plan)

    async def client(self, node):
        return LaggingClient(self, node)

    def visible(self):
        shown = (one for one in self.added if now() >= self.times[one] + self.lag)
        return [one for one in shown if one not in self.lost]


class LaggingClient(Client):
    async def add(self, element):
        await super().add(element)
        self.target.times[element] = now()

    async def elements(self):
        return self.target.visible()


@pytest.fixture
def run(tmp_path):
    def run(target=None, schedule="", *, given=(), **settings):
        target = target or Lagging()
        vars(target).update(settings)
        given = {} if schedule else {"faults": "kill-one", "time_limit": 20} | dict(given)
        results = run_virtually(target, tmp_path, schedule, **given)
        operations = load_history(tmp_path / "history.jsonl", "set").operations
        return SimpleNamespace(
            results=results,
            verdict=results.valid,
            faults=read_faults(tmp_path / "faults.jsonl"),
            operations=operations,
            interim=list(filter(is_interim, operations)),
        )

    return run


def test_a_lost_write_ends_the_run_after_one_whole_wait(run, tmp_path):
    ran = run(loses=2)

    assert (ran.results.headline, len(ran.faults)) == ("2 acknowledged writes were lost.", 1)
    first, final = ran.interim[0].invoke.time, ran.operations[-1].invoke.time
    assert 7 <= (ran.interim[-1].invoke.time - first) / 1e9 <= (final - first) / 1e9 < 9
    assert all(one.f == "read" for one in ran.operations if one.invoke.time > first)

    words = shlex.split(ran.results.search)
    assert words[words.index("--faults") + 1] == "every-message"
    assert ran.results.search.endswith("--nodes 1 --rate 10 --time-limit 20 --seed 1")
    assert f"\nfind the message at fault: {ran.results.search}\n" in report_run(tmp_path)


def test_a_replica_may_lag_for_as_long_as_at_the_end(run):
    ran = run(lag=6.5)

    assert (ran.verdict, ran.results.search) == (Verdict.TRUE, "")
    assert 0 < len({one.invoke.extra["interim"] for one in ran.interim}) < 2, "it is too costly"


def test_the_wait_begins_only_once_the_nodes_are_ready_without_load(run):
    class Lazy(Lagging):
        async def ready(self, node):
            return not self.added or now() > self.written_at + 5

        def visible(self):
            return self.added * (now() > self.written_at + 11)

    ran = run(Lazy(), given={"time_limit": 3})

    assert (ran.verdict, bool(ran.interim)) == (Verdict.TRUE, True)


def test_a_wrong_read_counts_only_after_the_nodes_have_settled(run):
    class Untidy(Lagging):
        def visible(self):
            return self.added + self.added[-1:] * (now() < self.written_at + 0.9)

    ran = run(Untidy(), given={"time_limit": 3})

    assert (ran.verdict, bool(ran.interim)) == (Verdict.TRUE, True)


def test_a_node_that_has_crashed_may_still_have_the_missing_writes(run, monkeypatch):
    unstable = []

    class Crashing(Lagging):
        def visible(self):
            if self.lost and len(unstable) < 1:
                unstable.append(now())
            return super().visible() if unstable and now() < unstable[0] + 8 else list(self.added)

    def is_unstable(_):
        return ["n1"] if unstable and now() < unstable[0] + 8 else []

    monkeypatch.setattr("jepsen_lite.machine.cluster.supervisor.Supervisor.unstable", is_unstable)
    assert (run(Crashing(), loses=2).verdict, bool(unstable)) == (Verdict.TRUE, True)


@pytest.mark.long
def test_the_checks_of_a_long_run_become_rarer_and_are_not_counted_as_load(run, tmp_path):
    ran = run(given={"time_limit": 120})

    times = [one.invoke.time for one in ran.interim]
    assert len(times) > 5
    assert all(later >= between_faults.GROWTH * time for time, later in pairwise(times))
    adds = [one for one in ran.operations if one.f == "add"]
    end = read_ending(tmp_path, RunEnd)
    late = [one for one in adds if one.completion.time >= end.faults_begin_ns]
    sent = sum(one.invoke.time <= end.healed_ns for one in late)
    assert ran.results.check("load").details["sent"] == sent


def test_a_run_that_keeps_going_cannot_pass_plainly_once_a_check_has_failed(run):
    class Healing(Lagging):
        async def commands(self, me, nodes):
            self.lost = []
            return await super().commands(me, nodes)

    ran = run(Healing(), loses=2, given={"keep_going": True})

    assert len(ran.faults) > 1
    assert ran.results.headline.endswith("it did not cover the data between faults.")


def test_a_schedule_keeps_its_timing_and_its_search_gets_the_usual_time(run):
    ran = run(schedule="kill n1 for=1; recover 1; kill n1 for=1", loses=2)

    assert (ran.verdict, len(ran.faults), ran.interim) == (Verdict.FALSE, 2, [])
    assert "--faults every-message --nodes 1 --rate 10 --time-limit 60" in ran.results.search


@pytest.mark.parametrize(
    "given", [{"faults": "none"}, {"network": "namespaces"}, {"thorough": True}]
)
def test_no_search_is_suggested_where_it_cannot_help(run, given):
    class Forgetful(Lagging):
        def visible(self):
            return self.added[1:]

    ran = run(Forgetful(), given=given | {"time_limit": 3})

    assert (ran.verdict, ran.results.search) == (Verdict.FALSE, "")


class OwnFinal(Set):
    def final(self):
        return super().final()


class Declared(OwnFinal):
    final_only_reads = True


@pytest.mark.parametrize("workload, reads_early", [(OwnFinal, False), (Declared, True)])
def test_a_final_of_your_own_is_called_early_only_if_you_allow_it(run, workload, reads_early):
    ran = run(given={"workload": workload, "time_limit": 3})

    assert (ran.verdict, bool(ran.interim)) == (Verdict.TRUE, reads_early)


@pytest.mark.parametrize("name", ["final", "again", "perform", "generator", "reader", "model"])
def test_the_declaration_does_not_cover_other_hooks(name):
    mixin, replaced = type("Mixin", (), {name: object()}), Set()
    setattr(replaced, name, object())

    assert not type("Direct", (Set,), {name: object()}).final_only_reads
    assert not type("Mixed", (mixin, Declared), {}).final_only_reads
    assert not may_read_early(replaced)
    assert type("Renamed", (Declared,), {"name": "mine"}).final_only_reads


def test_only_the_workloads_whose_final_requests_write_are_spared():
    spared = {name for name, kind in WORKLOADS.items() if not kind.final_only_reads}
    assert spared == {"queue", "lock", "unique-ids"}
