"""The workload `mixed` has what every run has: schedules, early stopping and excerpts of logs."""

import json
import re
from functools import partial
from types import SimpleNamespace

import pytest

from jepsen_lite.cli import main
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.plan import InvalidPlan
from jepsen_lite.run.launch import new_run
from jepsen_lite.targets.huffleraft.nemeses.kinds import HALVES, KILL_ALL
from jepsen_lite.targets.huffleraft.nemeses.policy import RaftPolicy
from jepsen_lite.targets.huffleraft.simulation.figures import Figures
from jepsen_lite.targets.huffleraft.simulation.rare_events import OWN_REMOVAL

SCHEDULE = """
transfer-leader to=follower.2
recover
join
  at 0.1 pause leader for=1 until=failover
recover
break-disk follower.3 for=2
recover
remove-leader
recover
cut follower.3<>all for=1
  at 0.2 replace-member follower.2
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Return a function that simulates a run, and returns its exit code and its folder."""
    monkeypatch.setattr("gc.set_threshold", lambda _: None)

    def run(*arguments):
        usual = ["--simulated", "--values", "--nodes=3", "--seed=1", f"--runs={tmp_path / 'runs'}"]
        with pytest.raises(SystemExit) as exited:
            main(["run", *usual, *arguments])
        return exited.value.code, (tmp_path / "runs" / "latest").resolve()

    return run


@pytest.mark.full
@pytest.mark.timeout(300)
def test_a_schedule_with_membership_changes_survives_a_round_trip(run, tmp_path):
    (tmp_path / "schedule.txt").write_text(SCHEDULE)
    verbs = re.findall(r"^(?:  at \S+ )?(?!recover)([a-z-]+)", SCHEDULE, re.MULTILINE)
    folder = tmp_path

    for _ in range(2):
        code, folder = run("--replay", str(folder / "schedule.txt"), "--fail-on-gaps")

        assert code == 0
        assert len(json.loads((folder / "results.json").read_text())["checks"]) == 12
        faults = read_faults(folder / "faults.jsonl")
        assert [fault.kind for fault in faults if fault.did_bite] == verbs
        assert Figures.read(folder).rare_events[OWN_REMOVAL] == 1


@pytest.mark.full
@pytest.mark.timeout(300)
def test_a_violation_stops_the_faults_and_comes_with_logs_and_a_schedule(run):
    bug = ("--plant=stale-reads", "--faults=isolate-leader", "--time-limit=24")
    healed = []
    for more in ("--keep-going", "--twice"):
        code, folder = run(*bug, more)
        assert code == 1
        healed.append(json.loads((folder / "ending.json").read_text())["healed_ns"] / 1e9)

    assert healed[1] < 24 < healed[0]
    assert "What the nodes printed around this finding" in (folder / "report.html").read_text()
    assert run(bug[0], "--replay", str(folder / "schedule.txt"))[0] == 1


def test_partitions_continue_until_a_member_was_replaced_during_one():
    cluster = SimpleNamespace(nodes="abc", config=SimpleNamespace(size=3))
    journal = SimpleNamespace(closed=[SimpleNamespace(kind="replace-member", did_bite=False)])
    owed = {"halves", "kill-all", "replace-member"}
    policy = RaftPolicy(
        SimpleNamespace(cluster=cluster), journal, owed=owed, wants_snapshots=False, recovers=False
    )
    is_owed = partial(policy.is_owed, had_effect=True, attempts=1, is_overdue=False)

    assert is_owed(HALVES)
    assert not is_owed(KILL_ALL)
    assert not is_owed(HALVES, is_overdue=True)
    journal.closed[0].did_bite = True
    assert not is_owed(HALVES)


@pytest.mark.parametrize(
    "line, arguments, error",
    [
        ("join", {"workload": "set"}, "line 1: join needs huffleraft's workload mixed"),
        ("join\nkil n1", {}, "line 2: unknown fault"),
        ("join n6", {}, "join has no options"),
        ("transfer-leader to=leader", {}, "other than the leader"),
        ("kill follower.5", {}, "unknown node"),
        ("break-disk n1 for=1", {}, "--simulated"),
        ("power-loss all", {"simulated": True}, "real nodes"),
        ("remove-leader", {"nodes": 1}, "nodes"),
    ],
)
def test_a_schedule_that_cannot_be_played_is_refused(tmp_path, line, arguments, error):
    (tmp_path / "schedule.txt").write_text(line)

    with pytest.raises(InvalidPlan, match=error):
        new_run("huffleraft", replay=tmp_path / "schedule.txt", **arguments)
