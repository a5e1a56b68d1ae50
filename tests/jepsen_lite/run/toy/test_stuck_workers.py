"""Whole runs with a worker that stops working, until it is restarted."""

from types import SimpleNamespace

import pytest

from jepsen_lite import Role, Verdict, run_target
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.run_checks.record import RunEnd, read_ending
from tests.jepsen_lite.run.toy.targets import Toy


class Hanging(Toy):
    """The jobs are in memory. If *admits_it* is false, a stuck worker claims to be ready."""

    roles = (Role("broker", failover=False), Role("worker", clients=False))
    recovery_seconds = 3

    def __init__(self, admits_it):
        super().__init__()
        self.admits_it, self.jobs, self.stuck_at = admits_it, [], None

    def commands(self, me, nodes):
        self.stuck_at = None
        return [["sleep", "1000"]]

    def extra_faults(self):
        return {"hang": self.hang}

    def hang(self, node, nodes):
        self.stuck_at = len(self.jobs)
        return True

    def ready(self, node):
        return node.role == "broker" or self.stuck_at is None or not self.admits_it

    def client(self, node):
        return SimpleNamespace(add=self.jobs.append, elements=lambda: self.jobs[: self.stuck_at])


@pytest.mark.full
@pytest.mark.parametrize("admits_it", [True, False])
def test_a_stuck_worker_is_named_and_its_jobs_are_not_called_lost(tmp_path, admits_it):
    schedule = tmp_path / "mine.txt"
    schedule.write_text("custom worker name=hang\nrecover 0\nkill worker\n")

    result = run_target(Hanging(admits_it), replay=schedule, runs=tmp_path / "runs")

    assert result.verdict is Verdict.UNKNOWN, result
    assert read_ending(result.folder, RunEnd).stuck_workers == ("n2",)
    assert "n2 is a stuck worker" in result.check("recovery").message
    assert [fault.kind for fault in read_faults(result.folder / "faults.jsonl")] == ["hang"]
