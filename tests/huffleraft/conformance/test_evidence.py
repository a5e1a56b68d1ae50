"""A pass needs results that were carried out, and recordings that agree about what was sent."""

import os

import pytest

from huffleraft.conformance import RecordingError, assert_conforms, check
from tests.huffleraft.conformance.lockstep import Lockstep

pytestmark = pytest.mark.long


def only_reason(directory):
    report = check(directory)
    assert report.verdict == "too little to judge", str(report)
    (reason,) = report.missing
    return reason


@pytest.mark.parametrize("node, seconds", [("c", 2.5), ("a", 2.5), ("c", 0.9)])
def test_an_applier_that_has_died_is_named(tmp_path, node, seconds):
    with Lockstep(tmp_path) as cluster:
        cluster.run(2)
        cluster.results_per_turn[node] = 0
        cluster.run(seconds)
    assert f"node {node} never carried out its last" in only_reason(tmp_path)


def test_a_read_counts_only_if_it_was_served(tmp_path):
    with Lockstep(tmp_path) as cluster:
        cluster.run(2)
        cluster.commands_per_turn = 0
        cluster.run(0.5)
        cluster.results_per_turn["a"] = 0
        cluster.replicas["a"].read(cluster.now)
        cluster.run(2)
    assert "node a never carried out" in only_reason(tmp_path)
    assert "reads" in check(tmp_path).not_covered


def test_a_restart_does_not_hide_an_applier_that_had_died(tmp_path):
    with Lockstep(tmp_path) as cluster:
        cluster.run(2)
        cluster.results_per_turn["c"] = 0
        cluster.run(2.5)
        cluster.start("c")
        cluster.results_per_turn["c"] = 1000
        cluster.run(1)
    assert "node c had stopped carrying out its results before a restart" in only_reason(tmp_path)


@pytest.mark.parametrize("ending", ["behind", "catches up", "restarts"])
def test_a_slow_applier_must_catch_up(tmp_path, ending):
    with Lockstep(tmp_path) as cluster:
        cluster.commands_per_turn, cluster.results_per_turn["c"] = 4, 1
        cluster.run(5)
        if ending == "restarts":
            cluster.start("c")
        if ending != "behind":
            cluster.results_per_turn["c"] = 1000
            cluster.run(1)
    assert check(tmp_path).verdict == ("too little to judge" if ending == "behind" else "conforms")


def test_a_node_may_be_stopped_with_a_few_results_due(tmp_path):
    with Lockstep(tmp_path) as cluster:
        cluster.run(2)
        cluster.results_per_turn["c"] = 0
        cluster.run(0.3)
    assert cluster.results["c"]
    assert_conforms(tmp_path)


@pytest.mark.parametrize("node, share", [("a", 0.5), ("c", 0.9)])
def test_a_file_that_is_cut_short_is_named(tmp_path, node, share):
    with Lockstep(tmp_path) as cluster:
        cluster.run(3)
    file = tmp_path / f"{node}.0001.rec"
    os.truncate(file, int(file.stat().st_size * share))
    assert f"the recording of node {node} lacks messages" in only_reason(tmp_path)


def test_a_host_that_reports_only_some_messages_is_named(tmp_path):
    with Lockstep(tmp_path) as cluster:
        cluster.run(2)
        cluster.unreported.add("b")
        cluster.run(0.5)
    assert "the recording of node b lacks messages" in only_reason(tmp_path)


def test_every_file_of_a_node_that_restarted_must_be_whole(tmp_path):
    with Lockstep(tmp_path) as cluster:
        cluster.run(2)
        cluster.start("c")
        cluster.run(1)
    first, last = sorted(tmp_path.glob("c.*"))
    last.rename(kept := tmp_path / "elsewhere")
    assert "the recording of node c lacks messages" in only_reason(tmp_path)

    kept.rename(last)
    os.truncate(first, first.stat().st_size - 1)
    with pytest.raises(RecordingError, match=r"c\.0001\.rec is shorter"):
        check(tmp_path)
