"""Damage that no failed request shows: a broken backend, a waiting job, and diverged replicas."""

import re
from collections import Counter
from math import inf

import pytest
from msgspec.structs import replace

from jepsen_lite import Role
from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.record import RunEnd, read_ending, write_ending
from tests.jepsen_lite.run.virtual import Client, Virtual, now, run_virtually

long = pytest.mark.long


def codes(results):
    return [(gap.code, gap.subject) for gap in results.gaps if gap.effect != "informs"]


class Restarted(Virtual):
    async def version(self):
        self.began = now()

    def is_within(self, seconds):
        """Return whether a node has been restarted in the last *seconds*."""
        return self.began < self.started_at > now() - seconds


class Balanced(Restarted):
    """The balancer n1 hides the errors of n3, which *fails* decides."""

    roles = (Role("balancer", failover=False), Role("app", nodes=2, clients=False))

    def __init__(self, fails):
        self.fails = fails

    async def client(self, node):
        return self

    async def add(self, element):
        counts = self.cluster.proxy.counts
        for node in {"n2", "n3"}.intersection(self.cluster.running()):
            counts.setdefault(Link("n1", node), Counter())["dials"] += 1
            link = counts.setdefault(Link(node, "n1"), Counter())
            link["bytes_passed"] += 1
            link["errors"] = link["errors"] + 1 if node == "n3" and self.fails(self) else 0
        self.added.append(element)

    async def elements(self):
        return list(self.added)


class ReadyBalanced(Balanced):
    async def ready(self, node):
        return True


@pytest.mark.parametrize(
    "kind, fails, is_plain",
    [
        (Balanced, lambda target: target.is_within(inf), False),
        pytest.param(ReadyBalanced, lambda target: target.is_within(inf), False, marks=long),
        pytest.param(Balanced, lambda _: True, False, marks=long),
        pytest.param(Balanced, lambda target: target.is_within(5), True, marks=long),
        pytest.param(ReadyBalanced, lambda _: True, True, marks=long),
    ],
    ids=["broken", "ready", "always broken", "warming up", "a standby"],
)
def test_a_backend_that_only_returns_errors_is_no_plain_pass(tmp_path, kind, fails, is_plain):
    results = run_virtually(kind(fails), tmp_path, "kill app.2 for=1; recover 1")
    assert codes(results) == ([] if is_plain else [("work-unseen", "n3")])


class Unlisted(Restarted):
    """Holds the first job after its restart for *delay* seconds, and cannot list its queue."""

    workload = "jobs"

    def __init__(self, delay):
        self.delay, self.due = delay, {}

    async def client(self, node):
        return self

    async def submit(self, job):
        is_held = self.is_within(inf) and not any(self.due.values())
        self.due[job] = now() + self.delay if is_held else 0

    async def finished(self):
        return [job for job, due in self.due.items() if due <= now()]


class Holding(Unlisted):
    async def pending(self):
        return [job for job, due in self.due.items() if due > now()]


@pytest.mark.parametrize(
    "delay, thorough, verdict",
    [
        (inf, False, "unknown"),
        pytest.param(inf, True, "false", marks=long),
        pytest.param(55, True, "unknown", marks=long),
    ],
)
def test_a_pending_job_is_a_finding_only_after_two_thorough_waits(
    tmp_path, delay, thorough, verdict
):
    target = Holding(delay)
    target.recovery_seconds = 30 if thorough else 6
    results = run_virtually(target, tmp_path, "kill n1 for=1; recover 1", thorough=thorough)
    assert results.valid.value == verdict, results.headline


@pytest.mark.parametrize("thorough", [False, True])
def test_without_pending_an_unfinished_job_is_a_finding_only_in_a_thorough_run(tmp_path, thorough):
    target = Unlisted(inf)
    target.recovery_seconds = 6
    results = run_virtually(target, tmp_path, "kill n1 for=1; recover 1", thorough=thorough)

    check, job = results.check("jobs"), max(target.due, key=target.due.get)
    assert results.valid.value == ("false" if thorough else "unknown")
    assert int(re.search(r"within (\d+) s", check.message)[1]) >= 2 * target.recovery_seconds
    assert thorough or f"(job {job})" in check.gaps[0].reason
    assert thorough or "pending()" in check.gaps[0].remedy


@pytest.mark.parametrize(
    "kind, field, found", [(Holding, "pending", "stuck"), (Unlisted, "unlisted", "unfinished")]
)
@long
def test_a_stored_run_keeps_its_finding_of_a_late_job(tmp_path, kind, field, found):
    target = kind(inf)
    target.recovery_seconds = 6
    run_virtually(target, tmp_path, "kill n1 for=1; recover 1")
    text = (path := tmp_path / "ending.json").read_text()
    path.write_text(text.replace(f',"{field}_may_be_late":true', ""))
    assert [one.kind for one in check_run(tmp_path).findings] == [found]


class Replica(Client):
    async def add(self, element):
        await super().add(element)
        if element == 3:
            raise OSError("the response was lost")

    async def elements(self):
        is_late = self.node == "n2" and now() < self.target.written_at + self.target.lag
        return [one for one in self.target.added if not (is_late and one == 3)]


class Diverging(Virtual):
    nodes = 2

    async def client(self, node):
        return Replica(self, node)


@long
@pytest.mark.parametrize("lag, gaps", [(4, []), (inf, [("diverged", "the final state")])])
def test_a_run_waits_for_its_replicas_to_agree(tmp_path, lag, gaps):
    target = Diverging()
    target.lag = lag
    assert codes(run_virtually(target, tmp_path, faults="none", time_limit=2)) == gaps

    write_ending(tmp_path, replace(read_ending(tmp_path, RunEnd), needs_agreement=False))
    assert not codes(check_run(tmp_path)), "a run of an earlier release keeps its verdict"
