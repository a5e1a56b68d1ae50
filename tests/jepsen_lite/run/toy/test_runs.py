"""Whole runs of the toy service, from Python and from the command line."""

import asyncio
import json
import re
import shlex
import shutil
import signal
import subprocess
import sys
import textwrap
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from jepsen_lite import TargetError, Verdict, run_target
from jepsen_lite.machine.cluster.leftovers import left_behind
from jepsen_lite.replay import recorded_plan
from jepsen_lite.run_checks.checks import check_run
from tests.jepsen_lite.run.toy import targets

pytestmark = pytest.mark.long

SECONDS = 0.1
"""The time limit. A run continues beyond it until it has enough load and has tried its faults."""

MAIN = """
import sys
from jepsen_lite.run import target_load
from jepsen_lite.cli import main
target_load.WARM_UP_SECONDS = 0
try:
    main()
finally:
    print("loaded:", [name for name in sys.modules if "huffleraft" in name])
"""


@pytest.fixture(autouse=True)
def no_warm_up(monkeypatch):
    monkeypatch.setattr("jepsen_lite.run.target_load.WARM_UP_SECONDS", 0)


@pytest.fixture
def patient(monkeypatch):
    """Give a slow machine two minutes to reach the minimum load."""
    monkeypatch.setattr("jepsen_lite.run.chaos.OVERTIME_FACTOR_MAX", 120 / SECONDS)


@contextmanager
def started(runs, name, *arguments):
    command = [
        "run",
        "--target",
        f"{targets.__file__}:{name}",
        "--runs",
        runs,
        "--seed=1",
        *arguments,
    ]
    with subprocess.Popen(
        [sys.executable, "-c", MAIN, *command],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        try:
            yield process
        finally:
            process.send_signal(signal.SIGHUP)
    assert not left_behind(runs / "latest")


def await_load(process, runs, file="history.jsonl"):
    path = runs / "latest" / file
    while not (path.exists() and path.stat().st_size):
        assert process.poll() is None, process.stdout.read()
        time.sleep(0.05)


def test_runs_with_one_seed_can_share_a_folder_from_any_thread(tmp_path, patient):
    async def inside_an_event_loop(target):
        return run_target(target, time_limit=SECONDS, seed=7, runs=tmp_path)

    with ThreadPoolExecutor() as pool:
        runs = map(inside_an_event_loop, (targets.Toy(), targets.Toy(durable=False)))
        correct, forgetful = pool.map(asyncio.run, runs)

    assert correct.passed, correct
    assert forgetful.verdict is Verdict.FALSE
    assert not forgetful
    assert forgetful.headline == forgetful.findings[0].message
    assert "durable=False" in shlex.split(forgetful.repeat)
    assert check_run(forgetful.folder).headline == forgetful.headline
    assert (forgetful.folder / "report.html").exists()


def test_a_foreign_run_finds_lost_writes_and_loads_nothing_of_huffleraft(tmp_path):
    arguments = ("--option=durable=no", "--nodes=1", "--faults=kill", "--time-limit=1")
    with started(tmp_path, "Toy", *arguments, "--keep-going") as process:
        output, _ = process.communicate()

    assert process.returncode == 1, output
    assert "lost" in output
    assert "loaded: []" in output
    assert check_run(tmp_path / "latest").check("faults").valid is Verdict.TRUE
    with pytest.raises(ValueError, match="only a run of huffleraft"):
        recorded_plan(tmp_path / "latest")


@pytest.mark.parametrize("name", ["Blocking", "Stubborn"])
def test_the_process_exits_although_calls_never_return(tmp_path, name):
    with started(tmp_path, name, "--time-limit=1") as process:
        output, _ = process.communicate()

    assert process.returncode in {0, 2}, output
    assert "no response within 0.3 s" in (tmp_path / "latest" / "history.jsonl").read_text()


def test_a_lock_that_stays_stuck_is_inconclusive(tmp_path):
    result = run_target(targets.JammedLock(denials=10**9), time_limit=SECONDS, runs=tmp_path)

    assert result.verdict is Verdict.UNKNOWN
    assert "the lock was not granted after the healing" in result.check("final").message


def test_a_run_waits_for_a_lock_that_is_only_slow(tmp_path, patient):
    target = targets.JammedLock(denials=600)
    target.recovery_seconds = 120.0

    result = run_target(target, time_limit=SECONDS, rate=300, runs=tmp_path)

    assert result.passed, result


def test_a_standby_that_refuses_clients_is_listed_as_untested(tmp_path, monkeypatch):
    monkeypatch.setattr("jepsen_lite.workload.on_target.REFUSALS_MAX", 2)
    result = run_target(targets.Standby, time_limit=SECONDS, runs=tmp_path)

    assert result.check("final").valid is Verdict.TRUE, result
    untested = json.loads((result.folder / "results.json").read_text())["untested"]
    assert any("final state of n2" in sentence for sentence in untested)


def test_final_reads_are_repeated_until_the_replicas_agree(tmp_path, patient):
    result = run_target(targets.LateReplica(stale_reads=3), time_limit=SECONDS, runs=tmp_path)

    assert result.passed, result


@pytest.mark.parametrize("workload, stale_reads", [("set", 10**9), ("set-full", 3)])
def test_replicas_that_may_not_differ_for_so_long_are_accused(tmp_path, workload, stale_reads):
    target = targets.LateReplica(stale_reads)
    target.recovery_seconds = 1

    result = run_target(target, workload=workload, time_limit=1, runs=tmp_path)

    assert result.verdict is Verdict.FALSE, result
    assert ("raise the target's recovery_seconds" in str(result)) == (workload == "set")


def test_a_loss_is_inconclusive_if_a_node_that_may_have_the_writes_cannot_be_read(tmp_path):
    class Unreadable(targets.Client):
        def elements(self):
            if any('"final"' in path.read_text() for path in tmp_path.glob("*/history.jsonl")):
                raise ConnectionResetError
            return super().elements()

    class Split(targets.Toy):
        def client(self, node):
            return Unreadable(node) if node.name == "n2" else super().client(node)

    result = run_target(Split(durable=False), time_limit=SECONDS, runs=tmp_path)

    assert (result.verdict, result.findings) == (Verdict.UNKNOWN, ()), result
    assert "n2 did not work at the end" in result.check("set").message


@pytest.mark.full
@pytest.mark.parametrize(
    "refused, reason",
    [
        ("add elements", "2 nodes served requests at the start"),
        ("add", "only n1 accepted writes"),
    ],
)
def test_a_node_that_never_serves_again_is_not_a_standby(tmp_path, monkeypatch, refused, reason):
    monkeypatch.setattr("jepsen_lite.run.target_load.WARM_UP_SECONDS", 3)

    result = run_target(targets.NeverReturns(refused), time_limit=SECONDS, runs=tmp_path)

    assert result.verdict is Verdict.UNKNOWN
    assert reason in result.check("recovery").message


@pytest.mark.full
def test_clients_that_turn_to_another_node_do_not_hide_one_that_never_listens_again(tmp_path):
    target = targets.NeverListensAgain()
    target.recovery_seconds = 5

    result = run_target(target, time_limit=SECONDS, runs=tmp_path)

    assert result.verdict is Verdict.UNKNOWN
    assert "n2 no longer listens on its client port" in result.headline


def test_an_own_model_sees_a_result_of_none_and_the_client_gets_the_key(tmp_path):
    result = run_target(
        targets.Empty, workload=targets.LookUp, nodes=1, time_limit=SECONDS, runs=tmp_path
    )

    # Look-ups succeeded and the model rejected none, but it has only one state.
    assert "no operation changed the model's state" in result.check("linearizable").message, result


def test_a_cluster_that_never_recovers_is_unknown(tmp_path):
    result = run_target(targets.Unrecoverable, nodes=1, time_limit=SECONDS, runs=tmp_path)

    assert result.verdict is Verdict.UNKNOWN
    assert "n1 never rejoined" in result.headline
    assert result.check("final").valid is Verdict.UNKNOWN
    healed = json.loads((result.folder / "ending.json").read_text())["healed_ns"]
    events = map(json.loads, (result.folder / "history.jsonl").read_text().splitlines())
    first_final = next(event["time"] for event in events if event.get("final"))
    assert first_final - healed > 0.99e9  # the other nodes still get their time to catch up


def test_replicas_catch_up_with_the_setup_before_the_load(tmp_path):
    result = run_target(targets.LaggingBank, nodes=1, time_limit=1, runs=tmp_path)

    assert not result.findings, result


@pytest.mark.parametrize(
    "target, workload, message",
    [
        (targets.Typo, "set", r"(?s)targets.py.*self.sned\(element\).*AttributeError"),
        (targets.WrongType, "set", r"elements\(\) returned \['0'\]"),
        (targets.Toy, "counter", r"lacks increment\(\) and count\(\)"),
        (targets.Toy, targets.NotJson, "not JSON"),
        (targets.Toy, targets.WrongOperation, "does not fit its model"),
        (targets.Toy, targets.Misspelled, r"(?s)targets.py.*rolls.choise"),
        (targets.HangingHook, "set", r"prepare\(\) did not return"),
        (targets.Exiting, "set", r"(?s)did not start.*nodes/n1/log.*\\x1b\[2Junknown flag.*100"),
        (targets.Silent, "set", r"(?s)did not start.*waiting for a licence"),
    ],
)
def test_a_mistake_is_raised_and_leaves_no_process(tmp_path, target, workload, message):
    with pytest.raises(TargetError, match=message):
        run_target(target, workload=workload, nodes=1, time_limit=SECONDS, runs=tmp_path)

    assert not left_behind(tmp_path / "latest")


def test_the_run_folder_says_why_the_cluster_did_not_start(tmp_path):
    with started(tmp_path, "Exiting", "--nodes=1") as process:
        process.communicate()

    assert process.returncode == 253
    assert "unknown flag" in (tmp_path / "latest" / "start-error").read_text()


@pytest.mark.parametrize("signals", [[signal.SIGINT], [signal.SIGTERM, signal.SIGTERM]])
def test_one_interrupt_stops_the_faults_and_checks_the_history(tmp_path, signals):
    with started(tmp_path, "Toy", "--time-limit=3600", "--faults=pause") as process:
        await_load(process, tmp_path)
        for number in signals:  # `timeout` sends its signal twice.
            process.send_signal(number)
        output, _ = process.communicate()

    assert process.returncode == 2, output
    assert "the run was stopped" in output
    assert re.search("^inconclusive checks: .*load, faults", output, re.MULTILINE)


def test_the_nodes_do_not_outlive_a_killed_run(tmp_path):
    with started(tmp_path, "Toy", "--time-limit=3600", "--faults=pause", "--nodes=1") as process:
        await_load(process, tmp_path)
        process.kill()
        deadline = time.monotonic() + 60
        while left_behind(tmp_path / "latest") and time.monotonic() < deadline:
            time.sleep(0.05)


def test_a_long_first_round_is_announced(tmp_path):
    with started(tmp_path, "SlowFaults", "--time-limit=1", "--nodes=1") as process:
        await_load(process, tmp_path, "faults.jsonl")
        process.send_signal(signal.SIGHUP)
        output, _ = process.communicate()

    # The fault and its gap take 1,372 s, and the checks get a tenth of that.
    assert re.search(r"this run should take about 15\d\d s, because its faults do not", output)


def test_the_example_in_the_docs_loses_writes(tmp_path):
    pytest.importorskip("redis")
    if shutil.which("redis-server") is None:
        pytest.skip("redis-server is not installed")
    page = (Path(__file__).parents[4] / "docs" / "jepsen-lite" / "targets.md").read_text()
    example = page[page.index("    import redis") : page.index("Save it as")]
    quick = "    fault_seconds, settle_seconds, operation_seconds = 0.5, 0, 30\n"
    quick += "    recovery_seconds = 3\n"
    (tmp_path / "one_redis.py").write_text(textwrap.dedent(example) + quick)

    target = f"{tmp_path / 'one_redis.py'}:OneRedis"
    result = run_target(target, faults="kill,pause", time_limit=1, runs=tmp_path / "runs")

    assert result.verdict is Verdict.FALSE, result
    assert "lost" in result.headline


@pytest.mark.parametrize("signals", [[signal.SIGINT, signal.SIGINT], [signal.SIGHUP]])
def test_a_second_interrupt_or_sighup_aborts_the_run(tmp_path, signals):
    with started(tmp_path, "SlowToSettle", "--time-limit=3600") as process:
        await_load(process, tmp_path)
        for signum in signals[:-1]:
            process.send_signal(signum)
            assert any("stopping" in line for line in process.stdout)
        process.send_signal(signals[-1])
        output = process.stdout.read()
        process.wait()

    assert process.returncode == 130, output
    assert check_run(tmp_path / "latest").valid is Verdict.UNKNOWN


def test_a_fault_that_was_asked_for_but_cannot_have_an_effect_makes_the_run_unknown(tmp_path):
    result = run_target(targets.Toy, faults="isolate", time_limit=SECONDS, runs=tmp_path)

    assert result.verdict is Verdict.UNKNOWN  # the toy's nodes never talk to each other
    assert {gap.code for gap in result.check("faults").gaps} == {"no-peer-traffic"}
