"""A stage says what it did not reach."""

import pytest
from click.testing import CliRunner

from huffleraft.cli.lab import app
from huffleraft.lab import check_stage, solution
from huffleraft.lab.reached import Situation, find_gaps
from huffleraft.lab.rules import Stage
from huffleraft.lab.stages import STEPS, check_run
from tests.lab.designs import own_compaction
from tests.lab.edits import SOURCE, edited, mistaken, server_from
from tests.lab.mistakes import MISTAKES


def test_a_run_without_faults_reaches_nothing():
    assert check_run(solution.Server, Stage.SNAPSHOTS, 0).reached == ()


def test_a_stage_needs_its_own_situations_often_enough():
    reached = (Situation.TAKEOVER,) * 20 + (Situation.RETURN,) * 4
    assert find_gaps(Stage.ELECTIONS, reached) == [(Situation.RETURN, 4)]
    assert find_gaps(Stage.REPLICATION, reached * 2) == [(Situation.TRUNCATION, 0)]


@pytest.mark.long
@pytest.mark.parametrize("limit, is_cut", [(1, True), (256, True), (1000, False)])
def test_a_backlog_exceeds_the_batch_or_leaves_a_gap(limit, is_cut, tmp_path):
    server = server_from(edited(("BATCH_MAX = 4", f"BATCH_MAX = {limit}")), tmp_path)
    outcome = check_run(server, Stage.COMMITMENT, 13)
    assert outcome.explanation is None
    assert (Situation.CUT_BATCH in outcome.reached) == is_cut


@pytest.mark.long
def test_a_policy_that_never_compacts_leaves_a_gap_only_if_it_is_declared(tmp_path, monkeypatch):
    monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 0)
    server = server_from(mistaken(MISTAKES["ignores-its-snapshots"]), tmp_path)
    assert "does not have that snapshot" in check_stage(server, 5, range(10))
    said = check_stage(own_compaction(server), 5, range(10), fail_on_gaps=True)
    assert "installed a leader's snapshot: 0," in said


def test_a_gap_is_a_warning_unless_it_is_meant_to_fail(monkeypatch):
    monkeypatch.setitem(STEPS, Stage.ELECTIONS, 1)
    advice = []
    assert check_stage(solution.Server, 1, advise=advice.append) is None
    assert advice == [check_stage(solution.Server, 1, fail_on_gaps=True)]
    assert advice[0].startswith("Stage 1 passed in part.\nToo few runs in which one leader")


def test_the_command_can_fail_on_gaps(tmp_path, monkeypatch):
    monkeypatch.setattr("huffleraft.cli.lab.signal.getsignal", lambda _: None)  # Set no handlers.
    (tmp_path / "raft.py").write_text(SOURCE)
    done = CliRunner().invoke(
        app, ["run", str(tmp_path), "--stage=1", "--runs=1", "--fail-on-gaps"]
    )
    assert (done.stdout.splitlines()[0], done.exit_code) == (
        "stage 1, elections: passed in part",
        2,
    )
