"""The benchmark scores runs as documented, and its target keeps the defaults."""

from pathlib import Path
from pkgutil import resolve_name

import pytest

from benchmarks.detection.__main__ import main, plan
from benchmarks.detection.cases import CASES, CORRECT
from benchmarks.detection.ordinary.__main__ import SERVERS
from benchmarks.detection.runner import ROOT, Result
from benchmarks.detection.table import meets_aim, report
from benchmarks.detection.target import AppendingClient, Service, ThreeWorkloads
from jepsen_lite.workload.choice import workloads_for
from tests.bugs.detection.ordinary.test_scenes import SCENES

pytestmark = pytest.mark.full

BY_NAME = {case.name: case for case in CASES}


def results(case, *exit_codes):
    return [Result(case, seed, code, 60, Path()) for seed, code in enumerate(exit_codes)]


@pytest.mark.parametrize(
    "name, exit_codes, is_met",
    [
        ("buffered-log", (1, 1, 0), True),
        ("buffered-log", (1, 2, 2), False),
        ("buffered-log", (1, 253, 255), False),
        ("restart-fails", (2, 2, 0), True),
        ("no-fsync", (1, 0, 1), True),
        ("torn-record", (1, 2, 2), False),
    ],
)
def test_a_bug_must_be_caught_in_two_of_three_seeds(name, exit_codes, is_met):
    assert meets_aim(results(BY_NAME[name], *exit_codes)) == is_met


def test_one_unknown_verdict_on_the_correct_service_misses_the_aim():
    runs = results(CORRECT, 0, 2, 0)

    assert not meets_aim(runs)
    assert "passed 2 of 3 runs" in report(runs)


def test_unknown_has_its_own_column():
    assert "| 1 of 3 | 2 | 60 s |" in report(results(BY_NAME["buffered-log"], 1, 2, 2))


def test_three_of_twenty_correct_runs_have_slow_failover():
    assert [case.slow_failover for case, _ in plan([], 3, 20, 1)] == [True] * 3 + [False] * 17


def test_the_correct_service_gets_the_faults_that_the_chosen_bugs_need():
    runs = [Result(case, 1, 0, 60, Path()) for case, _ in plan([BY_NAME["torn-record"]], 1, 1, 1)]

    assert [" ".join(run.case.arguments) for run in runs] == [
        "",
        "--faults power-loss",
        "--faults power-loss --crash-model strict",
        "--option bug=torn-record --faults power-loss",
    ]
    assert len({run.case.name for run in runs}) == 4
    assert "passed 1 of 1 runs with `--faults power-loss`." in report(runs)


def test_a_thorough_run_is_not_told_which_fault_a_bug_needs():
    planned = plan([BY_NAME["torn-record"]], 1, 1, 1, thorough=True)

    assert [" ".join(case.arguments) for case, _ in planned] == [
        "--thorough",
        "--option bug=torn-record --thorough",
    ]


@pytest.mark.parametrize(
    "name, exit_code, seconds, is_met",
    [
        ("fill-race", 1, 44, True),
        ("fill-race", 1, 45, False),
        ("fill-race", 0, 44, False),
        ("restart-fails", 2, 44, False),
    ],
)
def test_a_thorough_run_must_be_false_and_quick(name, exit_code, seconds, is_met):
    assert meets_aim([Result(BY_NAME[name].thoroughly(), 1, exit_code, seconds, Path())]) == is_met


@pytest.mark.parametrize("missed, is_met", [(1, True), (2, False)])
def test_thorough_runs_may_miss_one_bug_in_twenty(missed, is_met):
    runs = [Result(CASES[n].thoroughly(), 1, int(n >= missed), 10, Path()) for n in range(20)]
    assert meets_aim(runs) == is_met


def test_misses_and_false_alarms_do_not_count_towards_the_time_to_a_finding():
    found = Result(BY_NAME["fill-race"], 1, 1, 10, Path())
    text = report([found, *results(BY_NAME["buffered-log"], 0), *results(CORRECT, 1, 2, 2)])

    assert "All bugs: 1 of 2 caught (50 %). The median time to a finding was 10 s." in text
    assert "False alarms: 1. Unknown: 2." in text


def test_the_services_share_the_correct_runs():
    planned = plan(CASES, 0, 20, 1)

    assert len({(case.name, seed) for case, seed in planned}) == 20
    assert {case.service for case, _ in planned} == {case.service for case in CASES}


def test_a_resumed_measurement_makes_only_the_missing_runs(tmp_path, monkeypatch, capsys):
    made = []

    def run_all(command, planned, *_):
        made.append([seed for _, seed in planned])
        return [Result(case, seed, 1, 10, tmp_path) for case, seed in planned]

    monkeypatch.setattr("benchmarks.detection.__main__.run_all", run_all)
    monkeypatch.setattr("signal.signal", lambda *_: None)
    options = ["--only=fill-race", "--correct=0"]
    main([*options, "--seeds=1", f"--runs={tmp_path}"])
    [folder] = tmp_path.iterdir()
    main([*options, f"--resume={folder}"])
    assert "| 3 of 3 |" in capsys.readouterr().out
    main([*options, f"--resume={folder}", "--thorough"])
    assert made == [[1], [2, 3], [1, 2, 3]]

    (folder / "results.jsonl").write_text('{"name": ')
    assert main([*options, f"--resume={folder}"]) == 2
    assert "line 1 of results.jsonl is not a result" in capsys.readouterr().err


def test_each_bug_runs_in_the_service_of_its_scene():
    services = {case.bug: case.service for case in CASES if case.service != "raft"}

    assert services == {bug: service for bug, (service, *_) in SCENES.items()}


def test_each_ordinary_target_accepts_its_bugs_and_has_the_roles_of_its_service():
    for bug, (service, *_) in SCENES.items():
        target = resolve_name(BY_NAME[bug].target)(bug)

        assert [role.name for role in target.roles] == list(SERVERS[service])


def test_the_target_changes_no_setting():
    names = {name for name in vars(Service) | vars(Service()) if not name.startswith("_")}

    assert names == {"ports", "commands", "environment", "client", "leader"}


def test_the_raft_service_can_run_three_workloads():
    assert workloads_for(dir(AppendingClient), ThreeWorkloads()) == ("register", "set", "counter")


def test_the_page_lists_every_bug():
    page = (ROOT / "benchmarks" / "detection" / "README.md").read_text("utf-8")

    assert [case.bug for case in CASES if f"`{case.bug}`" not in page] == []
