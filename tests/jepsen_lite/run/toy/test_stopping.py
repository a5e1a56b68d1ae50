"""Stopping a run does not turn a replica that is only late into a finding."""

import asyncio

import pytest

from jepsen_lite import Verdict
from jepsen_lite.run.launch import new_run
from jepsen_lite.run.progress import Progress
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.record import RunEnd, read_ending, write_ending
from tests.jepsen_lite.run.toy.targets import LateReplica

pytestmark = pytest.mark.long


def stopped_run(folder, monkeypatch, target, workload="set"):
    """Perform a run that is stopped, as by Ctrl-C, once it has acknowledged writes."""
    monkeypatch.setattr("jepsen_lite.run.target_load.WARM_UP_SECONDS", 0)
    run = new_run(target, workload=workload, faults="none", time_limit=3600)

    async def perform():
        progress = Progress()
        performing = asyncio.create_task(run.perform(folder, progress))
        while len(target.added) < 5 and not performing.done():
            await asyncio.wait([performing], timeout=0.01)
        progress.stop.set()
        await performing

    asyncio.run(perform())


def test_a_stopped_run_still_waits_for_the_replicas(tmp_path, monkeypatch):
    stopped_run(tmp_path, monkeypatch, LateReplica(stale_reads=3))

    results = check_run(tmp_path)

    assert (results.valid, results.check("set").valid) == (Verdict.UNKNOWN, Verdict.TRUE)


@pytest.mark.parametrize(
    "workload, verdict", [("set", Verdict.UNKNOWN), ("set-full", Verdict.FALSE)]
)
def test_an_aborted_run_accuses_only_replicas_that_may_never_lag(
    tmp_path, monkeypatch, workload, verdict
):
    target = LateReplica(stale_reads=10**9)
    target.recovery_seconds = 1
    stopped_run(tmp_path, monkeypatch, target, workload)
    assert check_run(tmp_path).valid is Verdict.FALSE

    write_ending(tmp_path, read_ending(tmp_path, RunEnd).adding(healed_ns=None))

    assert check_run(tmp_path).valid is verdict
