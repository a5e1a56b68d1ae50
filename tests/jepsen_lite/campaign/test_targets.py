"""Campaigns of any target count their runs correctly. These tests start no node."""

import asyncio
import json
import os
import shlex
import sys
import zlib
from collections import Counter
from concurrent.futures import BrokenExecutor
from importlib import import_module
from random import Random

import pytest

from jepsen_lite.campaign import Campaign, CampaignStopped, archive, coordinator, plan_for_seed
from jepsen_lite.campaign.supervisor import OUTPUT, TIMED_OUT
from jepsen_lite.campaign.target_campaign import TargetBroken, TargetCampaign
from jepsen_lite.campaign.target_plans import TargetPlan, plans_for
from jepsen_lite.campaign.target_summary import target_summary
from jepsen_lite.campaign.target_worker import read_result
from jepsen_lite.cli import app, main
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding, Verdict, check_with_gaps
from jepsen_lite.run_checks.results import Results
from jepsen_lite.support.folders import START_ERROR
from tests.jepsen_lite.campaign.test_coordinator import VERSION, Scripted, only_the_request

NOT_STARTED = "jepsen-lite: error in the target: the cluster did not start: n1 exited\nits log"


def plan(seed, arguments=("--target", "etcd"), **fields):
    return TargetPlan(seed=seed, arguments=arguments, seconds_max=60, **fields)


def checks_of(kind, seed):
    findings = tuple(Finding(one, f"{seed} writes were {one}.", ()) for one in kind.split("+"))
    if kind == "pass":
        return (Check("set", Verdict.TRUE, "fine"),)
    load = Check("load", Verdict.UNKNOWN, f"only {seed} requests")
    if kind == "unknown":
        return load, check_with_gaps(
            "alive", [Gap(GapCode.NODE_EXITED, "nodes", f"n{seed} exited")]
        )
    return Check("set", Verdict.FALSE, "wrong", findings=findings), load


@pytest.fixture
def result(tmp_path):
    """Return a function that reads the result of a run that ended in a certain way."""

    def read(seed, kind, code=None, output="", gaps=()):
        file = tmp_path / "results.json"
        file.unlink(missing_ok=True)
        (tmp_path / START_ERROR).unlink(missing_ok=True)
        if output == NOT_STARTED:
            (tmp_path / START_ERROR).touch()
        if kind == "error":
            return read_result(plan(seed), 253 if code is None else code, tmp_path, output)
        results = Results(checks_of(kind, seed), None, gaps=gaps)
        file.write_text(json.dumps(results.to_json()))
        code = results.valid.exit_code if code is None else code
        return read_result(plan(seed), code, tmp_path, output)

    return read


@pytest.fixture
def folder(tmp_path):
    return tmp_path / "campaign"


@pytest.fixture
def run(folder, result, monkeypatch):
    """Return a function that runs a campaign whose seed N ends as *kinds[N - 1]* says."""
    monkeypatch.setattr(coordinator, "read_version", lambda _: VERSION)
    monkeypatch.setattr(coordinator, "run_on_worker", only_the_request)

    async def campaign(kinds, jobs, make_plan):
        def respond(seed):
            if seed is None:
                return None
            if (kind := kinds[seed - 1]) == "death":
                raise BrokenExecutor
            finished = result(seed, kind, output=NOT_STARTED * (kind == "error"))
            return {"run": finished, "files": {OUTPUT: zlib.compress(b"%d" % seed)}}

        async with TargetCampaign(folder, 1, jobs, make_plan, Scripted(respond)) as series:
            await series.run_for(60, seeds=len(kinds))
        return target_summary(series.runs, folder)

    return lambda *kinds, jobs=1, make_plan=plan: asyncio.run(campaign(kinds, jobs, make_plan))


@pytest.mark.long
def test_hundreds_of_runs_are_counted_by_kind_and_every_failure_is_kept(run, folder):
    choices = ["pass", "lost", "lost+stale", "lost+lost", "unknown", "error"]
    kinds = ["pass", *Random(1).choices(choices, k=199)]
    counts = Counter(kinds)
    lost = [seed for seed, kind in enumerate(kinds, 1) if "lost" in kind]

    summary = run(*kinds, jobs=3)

    assert summary.valid is Verdict.FALSE
    assert summary.lines[1].startswith(
        f"200 runs: {counts['pass']} passed, {len(lost)} failed, {counts['unknown']} unknown, "
        f"{counts['error']} without a verdict"
    )
    assert [line for line in summary.lines[2:-3] if not line.startswith(" ")] == [
        f"failed in {len(lost)} of 200 runs: set/lost",
        f"failed in {counts['lost+stale']} of 200 runs: set/stale",
        f"unknown in {counts['unknown']} of 200 runs: alive",
        f"no verdict in {counts['error']} of 200 runs: start",
    ]
    assert summary.lines[3:7] == (
        f"    seed {lost[0]}: {lost[0]} writes were lost.",
        f"    seeds: {', '.join(map(str, lost[:10]))}, and {len(lost) - 10} more",
        f"    folder: {folder / str(lost[0])}",
        f"    repeat: jepsen-lite run --target etcd --seed {lost[0]}",
    )
    named = {line.split()[-1] for line in summary.lines if line.startswith("    folder: ")}
    kept = {str(path) for path in folder.iterdir() if path.is_dir()}
    assert kept == named | {str(folder / str(seed)) for seed in lost}


@pytest.mark.parametrize(
    "kinds, verdict",
    [
        (["pass", "pass"], Verdict.TRUE),
        (["pass", "unknown"], Verdict.UNKNOWN),
        (["pass", "error"], Verdict.UNKNOWN),
        (["pass", "death"], Verdict.UNKNOWN),
        (["unknown"], Verdict.UNKNOWN),
        ([], Verdict.UNKNOWN),
        (["unknown", "error", "lost"], Verdict.FALSE),
    ],
)
def test_a_campaign_passes_only_if_every_run_passes(run, kinds, verdict):
    assert run(*kinds).valid is verdict


def test_a_mistake_stops_the_campaign_and_leaves_no_trace_once_it_is_fixed(run, folder):
    with pytest.raises(TargetBroken, match=r"n1 exited\nits log\n.* files are in .*1\n") as raised:
        run("error", "error", "pass", jobs=2)

    assert raised.value.exit_code == 253
    assert run("pass", "pass", "pass").valid is Verdict.TRUE
    assert not (folder / "1").exists()


def test_a_first_run_that_cannot_start_is_counted_if_another_one_can(run):
    summary = run("error", "pass", "pass", jobs=2)

    assert summary.lines[1].startswith("3 runs: 2 passed, 0 failed, 0 unknown, 1 without a verdict")


def test_a_target_that_breaks_later_stops_the_campaign(run, folder):
    with pytest.raises(TargetBroken):
        run("pass", *["error"] * 9, "pass", *["error"] * 20)

    assert len((folder / coordinator.FILE).read_text().splitlines()) == 21


def strict_plan(seed):
    return plan(seed, ("--target", "etcd", "--fail-on-gaps"))


def test_the_runs_of_a_campaign_get_fail_on_gaps(monkeypatch):
    given = {}
    monkeypatch.setattr(
        import_module("jepsen_lite.cli.campaign"),
        "_run_target",
        lambda *all_: given.update(all_[-1]),
    )
    with pytest.raises(SystemExit):
        main(["campaign", "--target", "huffleraft", "--fail-on-gaps"])

    assert "--fail-on-gaps" in plans_for("huffleraft", {}, given)(1).arguments


def test_a_run_that_fails_only_on_a_gap_counts_as_passed(result, tmp_path):
    lenient = result(1, "pass", gaps=(Gap(GapCode.NOT_REACHED, "crash"),))
    strict = read_result(strict_plan(1), 2, tmp_path, "")

    assert (strict.outcome, strict.gaps) == (lenient.outcome, lenient.gaps)


def test_a_campaign_can_be_resumed_with_fail_on_gaps(run):
    run("lost")

    assert "failed in 1 of 2 runs: set/lost" in run("pass", "pass", make_plan=strict_plan).lines


def test_a_campaign_that_runs_no_seed_does_not_pass(run, folder, monkeypatch, capsys):
    monkeypatch.setattr("jepsen_lite.campaign.target_plans.plans_for", lambda *_: plan)
    run("pass")
    (folder / "summary.json").write_text("stored")

    with pytest.raises(SystemExit, match=r"^2$"):
        main(["campaign", "--target=etcd", "--seeds=1", f"--folder={folder}"])

    assert "it ran no seed" in capsys.readouterr().out
    assert (folder / "summary.json").read_text() == "stored"


def test_a_campaign_resumes_only_the_same_test(run, folder):
    run("lost")

    assert "failed in 2 of 3 runs: set/lost" in run("pass", "pass", "lost").lines
    with pytest.raises(ValueError, match=r"other options, such as: .* --target etcd --seed 1"):
        run("pass", make_plan=lambda seed: plan(seed, ("--target", "redis")))
    with pytest.raises(ValueError, match=r"mine\.py has changed"):
        run("pass", make_plan=lambda seed: plan(seed, files={"mine.py": "1"}))
    with pytest.raises(ValueError, match="holds runs of real processes"):
        Campaign(folder, 1, 1, plan_for_seed)


@pytest.mark.usefixtures("run")
def test_a_worker_with_another_file_is_refused(folder):
    async def campaign():
        executor = Scripted(lambda _: {"difference": "its mine.py differs"})
        async with TargetCampaign(folder, 1, 1, plan, executor) as series:
            await series.run_for(60)

    with pytest.raises(CampaignStopped, match=r"refused a worker on far: its mine\.py differs"):
        asyncio.run(campaign())


@pytest.mark.parametrize(
    "kind, code, output, problem",
    [
        ("error", 2, NOT_STARTED, "no verdict: start"),
        ("error", 253, "jepsen-lite: a hook said: the cluster did not start", "no verdict: target"),
        ("error", 253, "jepsen-lite: error in the target: a typo", "no verdict: target"),
        ("error", 0, "a hook called exit", "no verdict: harness"),
        ("error", 1, "a hook called exit", "no verdict: harness"),
        ("error", TIMED_OUT, "", "no verdict: timeout"),
        ("pass", 255, "jepsen-lite: internal error", "no verdict: harness"),
        ("lost", 255, "jepsen-lite: internal error", "set/lost"),
    ],
)
def test_an_exit_code_alone_is_not_a_verdict(result, kind, code, output, problem):
    assert result(1, kind, code, output).kinds == {problem}


def test_gaps_come_from_the_results_and_are_counted_whatever_their_wording(result, folder):
    gaps = [(Gap(GapCode.NOT_APPLICABLE, "reads", f"n{node} refused"),) for node in (1, 2)]
    runs = [result(seed, "pass", gaps=own) for seed, own in enumerate(gaps)]
    runs.append(result(2, "pass", output="not tested: a node printed this\nwarning: \x1b[2J"))

    assert target_summary(runs, folder).lines[2:-1] == (
        "warning in 1 of 3 runs: \\x1b[2J",
        "not tested in 2 of 3 runs: reads: n1 refused.",
    )


def test_a_campaign_that_was_stopped_has_not_passed(result, folder):
    summary = target_summary([result(1, "pass")], folder, was_stopped=True)

    assert summary.lines[-1].startswith("verdict: unknown")


def test_a_gap_can_make_a_run_unknown_although_its_checks_passed(result):
    assert result(1, "pass", gaps=(Gap(GapCode.BYPASSED, "n1"),)).kinds == {"unknown: bypassed"}


@pytest.mark.parametrize("name", ["lib/campaign_target.py:Mine", "lib.campaign_target:Mine"])
def test_a_worker_notices_a_missing_or_changed_file(tmp_path, monkeypatch, name):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", sys.path.copy())
    helper = tmp_path / f"campaign_helper_{'.py' in name}.py"
    helper.write_text("from tests.jepsen_lite.run.toy.targets import Toy")
    target = tmp_path / "lib" / "campaign_target.py"
    target.parent.mkdir()
    target.write_text(f"from {helper.stem} import Toy\nclass Mine(Toy): pass")
    made = plans_for(name, {"durable": "no"}, {"nodes": None, "time_limit": 2.0})(7)
    for module in ("lib", "lib.campaign_target"):
        sys.modules.pop(module, None)

    assert shlex.split(made.command)[3:] == [
        *(name, "--option", "durable=no", "--time-limit", "2", "--seed", "7")
    ]
    assert made.difference() == ""
    target.write_text("")
    assert made.difference().startswith("its lib/campaign_target.py differs")
    helper.unlink()
    assert made.difference().startswith(f"it cannot read {helper.name}")


@pytest.mark.parametrize(
    "arguments, message",
    [
        ("--target nothing", "there is no target 'nothing'"),
        ("--target huffleraft --faults earthquake", "earthquake"),
        ("--target huffleraft --option colour=red", "its options are"),
        ("--target huffleraft --values", "--values requires --simulated"),
        ("--target maelstrom", "needs the node's program"),
        ("--simulated --target etcd", "cannot use --target"),
        ("--simulated --faults kill", "cannot use --faults"),
        ("--simulated --tls", "cannot use --tls"),
    ],
)
def test_a_wrong_option_is_one_line(tmp_path, monkeypatch, capsys, arguments, message):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("gc.set_threshold", lambda _: None)

    with pytest.raises(SystemExit, match="254"):
        main(["campaign", *arguments.split()])

    [line] = capsys.readouterr().err.splitlines()
    assert message in line
    assert not list(tmp_path.iterdir())


def test_a_campaign_has_every_option_of_a_run_that_applies():
    commands = (app.get_command(None, name) for name in ("run", "campaign"))
    run, campaign = ({one.name for one in command.params} for command in commands)

    # A seed is a single run, and a campaign has its own summary.
    assert run - campaign == {"keep", "twice", "runs", "thorough", "verbose"}


def test_a_large_folder_keeps_its_history_and_names_what_is_left_out(tmp_path, monkeypatch):
    monkeypatch.setattr(archive, "PACKED_BYTES_MAX", 5000)
    monkeypatch.setattr(archive, "_CHUNK_BYTES", 512)
    sent, kept, random = tmp_path / "sent", tmp_path / "kept", Random(1)
    (sent / "data" / "empty").mkdir(parents=True)
    files = {"history": random.randbytes(3000), "data/wal": b"start" + bytes(20_000)}
    for name, content in (files | {"data/large": random.randbytes(3000)}).items():
        (sent / name).write_bytes(content)
    if sys.platform == "linux":
        (sent / os.fsdecode(b"\xff")).touch()

    archive.unpack(packed := archive.pack(sent), kept)

    assert {name: (kept / name).read_bytes() for name in files} == files
    assert (kept / "data" / "empty").is_dir()
    assert (kept / archive.LEFT_OUT).read_text().startswith("data/large: it does not fit")
    assert "".join(packed).encode()
    with pytest.raises(ValueError, match="corrupt"):
        archive.unpack({"history": packed["history"][:-1]}, kept)
