"""A failure that can be harmless is a finding only if a new cluster breaks in the same way."""

from math import inf
from types import SimpleNamespace

import pytest

from jepsen_lite import Role
from tests.jepsen_lite.run.recovery.service import WAIT, outcome
from tests.jepsen_lite.run.virtual import Client, Virtual, now, run_virtually

long = pytest.mark.long


def unreadable(key, condition=lambda _: True):
    return lambda call: (
        (call.f, call.key) == ("read", key) and condition(call) and OSError("locked")
    )


@pytest.mark.parametrize("key", ["cold/1", pytest.param("hot/2", marks=long)])
def test_a_key_that_stays_unreadable_on_two_clusters_is_named(tmp_path, key):
    run = outcome(tmp_path, unreadable(key))
    assert (run.word, run.target.clusters) == ("false", 3)  # with the control
    assert f'"{key}"' in run.results.headline
    assert run.target.printed[-1].startswith("suspicion: ")


@long
@pytest.mark.parametrize(
    "condition, settings, clusters",
    [
        (lambda call: call.cluster == 1, {}, 3),
        (lambda call: call.age < 2 * WAIT, {}, 1),
        (lambda _: True, {"thorough": False}, 1),
        (lambda _: True, {"expected_failures": ("no-rejoin",)}, 1),
        (lambda _: True, {"before": unreadable("hot/2")}, 1),
    ],
)
def test_any_other_unreadable_key_stays_unknown(tmp_path, condition, settings, clusters):
    run = outcome(tmp_path, unreadable("cold/1", condition), **settings)
    assert (run.word, run.target.clusters) == ("unknown", clusters)


class Electing(Virtual):
    """*delay* gives the length of a failover, from their number and the time since a start."""

    nodes, failover_seconds = 3, 6

    def __init__(self, delay):
        self.delay = delay

    async def version(self):
        self.added, self.leading, self.failovers, self.due = [], "n1", 0, None

    async def leader(self, nodes):
        names = [node.name for node in nodes]
        if self.leading in names:
            self.due = None
        elif self.due is None:
            self.due = now() + self.delay(self.failovers, now() - self.started_at)
        elif now() >= self.due:
            self.leading, self.failovers = names[0], self.failovers + 1
        return next((node for node in nodes if node.name == self.leading), None)

    async def client(self, node):
        return Client(self, SimpleNamespace(name=self.leading))


@pytest.mark.parametrize(
    "delay, is_finding",
    [
        pytest.param(lambda count, _: inf if count else 1, True, id="only once"),
        pytest.param(lambda count, _: 9 if count else 1, False, id="slower", marks=long),
        pytest.param(lambda *_: inf, False, id="never", marks=long),
        pytest.param(lambda n, up: inf if n and up < 5 else 1, False, id="lagging", marks=long),
    ],
)
def test_a_cluster_that_can_no_longer_fail_over_is_a_finding(tmp_path, delay, is_finding):
    kills = "kill leader until=failover; recover 1; kill leader until=failover"
    results = run_virtually(Electing(delay), tmp_path, kills, thorough=True)
    assert ["took over" in one.message for one in results.findings] == [True] * is_finding


class Sharing(Virtual):
    """After the broker's restart, the second worker takes no job for *pause* seconds."""

    roles = (Role("broker", failover=False), Role("worker", nodes=2, clients=False))
    workload, start_seconds = "jobs", 1

    def __init__(self, pause):
        self.pause = pause

    async def version(self):
        self.done, self.began = {"n2": [], "n3": []}, now()

    async def client(self, node):
        return self

    async def submit(self, job):
        is_idle = self.started_at > self.began + 1 and now() < self.started_at + self.pause
        self.done["n2" if is_idle or job % 2 else "n3"].append(job)

    async def finished(self):
        return self.done


@long
@pytest.mark.parametrize("pause, verdict", [(inf, "false"), (10, "unknown"), (3, "true")])
def test_a_worker_that_leaves_all_jobs_to_the_others_is_a_finding(tmp_path, pause, verdict):
    results = run_virtually(Sharing(pause), tmp_path, "kill broker for=1", thorough=True)
    assert results.valid.value == verdict, results.headline


class Jamming(Virtual):
    """Refuses its lock to every client for *pause* seconds after a restart."""

    workload = "lock"

    def __init__(self, pause):
        self.pause = pause

    async def version(self):
        self.owner, self.began = None, now()

    async def client(self, node):
        return self

    async def acquire(self, owner):
        if not (self.started_at > self.began and now() < self.started_at + self.pause):
            self.owner = self.owner or owner
        return self.owner == owner

    async def release(self, owner):
        was_held = self.owner == owner
        self.owner = None if was_held else self.owner
        return was_held


@long
@pytest.mark.parametrize("pause, verdict", [(inf, "false"), (13, "unknown")])
def test_a_lock_that_is_never_granted_again_is_a_finding(tmp_path, pause, verdict):
    results = run_virtually(Jamming(pause), tmp_path, "kill n1 for=8", thorough=True)
    assert results.valid.value == verdict, results.headline


@long
def test_a_failover_counts_as_earlier_even_if_no_fault_waited_for_it(tmp_path):
    target = Electing(lambda count, _: inf if count else 1)
    kills = "kill leader for=3; recover 1; kill leader until=failover"
    assert "took over" in run_virtually(target, tmp_path, kills, thorough=True).findings[0].message
