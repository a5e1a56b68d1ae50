"""The workload `mixed` takes its faults from the catalogue, and a run uses every argument."""

import json
import shlex
from dataclasses import asdict

import pytest

from jepsen_lite import run_target
from jepsen_lite.cli import main
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import InvalidPlan
from jepsen_lite.replay import recorded_plan
from jepsen_lite.run.launch import new_run
from jepsen_lite.targets.huffleraft.nemeses.choice import choose_faults
from jepsen_lite.targets.huffleraft.nemeses.kinds import DEFAULT_KINDS
from jepsen_lite.targets.huffleraft.nemeses.member_changes import can_cut_during_removal
from jepsen_lite.targets.huffleraft.nemeses.table import MIXED
from jepsen_lite.targets.huffleraft.plan import Plan, command
from jepsen_lite.targets.huffleraft.simulation.rare_events import EXPIRED_TRANSFER
from jepsen_lite.targets.huffleraft.target import Huffleraft


@pytest.fixture
def cli(tmp_path, monkeypatch, capsys):
    """Run `jepsen-lite` in an empty directory. Return its exit code and all that it printed."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("gc.set_threshold", lambda _: None)

    def run(arguments):
        with pytest.raises(SystemExit) as exited:
            main(shlex.split(arguments))
        return exited.value.code, "".join(capsys.readouterr())

    return run


def kinds_of(faults, **more):
    return Plan(seed=1, faults=faults.split(","), **more).fault_choice().kinds


@pytest.mark.long
@pytest.mark.parametrize("base", ["", "all,", "kill,"])
def test_every_fault_that_mixed_accepts_keeps_its_checks_without_naming_it(base, monkeypatch):
    monkeypatch.setattr(f"{choose_faults.__module__}.beyond_the_machine", lambda *_: {})

    for name in {*MIXED.names()} - {"none", "loss", "break-disk", "forget-connections"}:
        assert new_run("huffleraft", faults=base + name).plan.workload == "mixed", name


@pytest.mark.parametrize(
    "arguments",
    [
        {"network": "namespaces"},
        {"faults": "kill,loss"},
        {"faults": "every-message"},
        {"faults": "kill", "rate": 50},
    ],
)
def test_a_command_that_only_register_accepts_gets_it_and_passes_only_in_part(arguments):
    run = new_run("huffleraft", **arguments)

    assert run.plan.workload == "register"
    assert [gap.code for gap in run.gaps] == [GapCode.PARTLY_CHECKED]
    assert new_run("huffleraft", workload="register", **arguments).gaps == []
    with pytest.raises(InvalidPlan):
        new_run("huffleraft", workload="mixed", **arguments)


@pytest.mark.parametrize("workload", ["mixed", "set"])
def test_a_planted_bug_is_a_gap_until_it_is_caught(workload):
    run = new_run("huffleraft", workload=workload, faults="kill", options={"plant": "lost-write"})

    assert run.gaps == [Gap(GapCode.PLANT_MISSED, "lost-write")]


@pytest.mark.parametrize(
    "arguments",
    [
        {"faults": "all"},
        {"faults": "kill", "workload": "mixed"},
        {"faults": "none", "workload": "mixed"},
        {"faults": "bridge,transfer-leader"},
        {"faults": "members"},
        {"faults": "kill", "simulated": True},
        {"faults": "kill", "options": {"trace": True}},
    ],
)
def test_mixed_is_kept_if_it_is_named_or_needed(arguments):
    run = new_run("huffleraft", **arguments)

    assert run.plan.workload == "mixed"
    assert ",".join(run.plan.faults) == arguments["faults"]


def test_groups_include_the_kinds_that_huffleraft_adds():
    assert kinds_of("all") == DEFAULT_KINDS
    assert {kind.name for kind in kinds_of("members")} == {
        "replace-member",
        "join",
        "remove-leader",
    }
    assert "kill-minority" in {kind.name for kind in kinds_of("kill")}
    assert [kind.name for kind in kinds_of("isolate") if kind.unseats] == ["isolate-leader"]


def test_delay_is_another_name_for_slow():
    assert kinds_of("delay") == kinds_of("slow") == kinds_named(["delay"], Huffleraft())


def test_a_kind_that_is_left_out_of_a_group_is_reported():
    choice = Plan(seed=1, nodes=2, faults=("kill",)).fault_choice()

    reasons = {gap.subject: gap.reason for gap in choice.gaps({"kill-one"})}
    assert reasons["kill-leader"] == "that needs at least 3 nodes"
    assert "kill-one" not in reasons


def test_a_removal_waits_for_a_partition_only_if_one_can_come():
    assert can_cut_during_removal(DEFAULT_KINDS, 3)
    assert not can_cut_during_removal(kinds_of("members,slow,cut-clients"), 5)
    assert not can_cut_during_removal(kinds_of("members,isolate-leader"), 3)


def test_the_faults_survive_json_and_are_in_the_repeat_command():
    plan = Plan(seed=1, faults=("bridge", "kill"))

    assert Plan(**json.loads(json.dumps(asdict(plan)))) == plan
    assert command(plan).endswith("--workload mixed --faults bridge,kill")


@pytest.mark.long
@pytest.mark.parametrize(
    "arguments, message",
    [
        ("-w mixed --network namespaces", "cannot use --network namespaces"),
        ("--consistency serializable", "mixed has no isolation level"),
        ("-w list-append --consistency ''", "the isolation level is empty"),
        ("--network ''", "proxy or namespaces"),
        ("--faults ''", "unknown fault ''"),
        ("--faults none,kill", "none cannot be combined"),
        ("--faults none --faults kill", "none cannot be combined"),
        ("-w mixed --faults flood", "transfer-leader"),
        ("-w mixed --faults kill,loss", "cannot inject the fault loss"),
        ("--faults break-disk", "needs --simulated"),
        ("-w mixed --faults bridge --nodes 2", "needs at least 3 nodes"),
        ("-w bank --faults transfer-leader", "it needs the workload mixed"),
        ("-w bank --simulated", "it needs the workload mixed"),
        ("--trace --option trace=false", "given twice"),
        ("--option trace=true --option trace=false", "given twice"),
        ("--rate 5", "--rate requires --simulated"),
    ],
)
def test_an_argument_that_a_run_cannot_use_is_refused(cli, tmp_path, arguments, message):
    code, output = cli(f"run {arguments}")

    assert (code, message in output) == (254, True), output
    assert not (tmp_path / "runs").exists()


@pytest.mark.parametrize(
    "arguments", [{"rate": 5}, {"network": ""}, {"nodes": 2.5}, {"faults": ["none", "kill"]}]
)
def test_python_refuses_such_arguments_too(tmp_path, arguments):
    with pytest.raises(ValueError, match=r"rate|network|nodes|none"):
        run_target("huffleraft", runs=tmp_path, **arguments)


SMALL = "run --simulated --values --seed 1 --nodes 3 --rate 20"


@pytest.mark.full
@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    "faults", ["bridge,transfer-leader", "replace-member", "kill-all-together", "fall-behind"]
)
def test_a_run_injects_only_the_chosen_faults_and_has_all_checks(cli, tmp_path, faults):
    code, output = cli(f"{SMALL} --time-limit 12 --workload mixed --faults {faults} --verbose")

    assert code == 0, output
    assert "All 12 checks passed" in output
    assert " pause, " in output.partition("not tested:")[2]
    folder = tmp_path / "runs" / "latest"
    assert {one.name for one in read_faults(folder / "faults.jsonl")} == set(faults.split(","))
    if "transfer-leader" in faults:
        assert EXPIRED_TRANSFER in (folder / "simulation.json").read_text()
    assert recorded_plan(folder).faults == tuple(faults.split(","))


@pytest.mark.long
@pytest.mark.timeout(300)
def test_a_chosen_kind_that_the_run_had_no_time_for_makes_it_unknown(cli):
    code, output = cli(f"{SMALL} --time-limit 1 --faults partition --twice")

    assert code == 2, output
    assert "faults never had an effect" in output
    assert "the second run was identical" in output


@pytest.mark.long
@pytest.mark.timeout(300)
def test_a_run_that_diverges_does_not_claim_to_have_passed(cli, monkeypatch):
    monkeypatch.setattr("jepsen_lite.cli.simulated.first_difference", lambda *_: "line 1")

    code, output = cli(f"{SMALL} --time-limit 2 --faults none --twice")

    assert code == 2, output
    assert "The run is inconclusive: the second run diverged." in output


@pytest.mark.long
@pytest.mark.timeout(300)
def test_a_planted_bug_is_caught_under_chosen_faults(cli):
    code, output = cli(f"{SMALL} --time-limit 20 --faults isolate-leader --plant stale-reads")

    assert code == 1, output
