"""The check `calls` finds calls that are out of order or wrong, and accuses no correct class."""

from __future__ import annotations

import asyncio
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from huffleraft import At
from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.loading import class_named
from jepsen_lite.outcome.verdict import Check, Verdict
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.replicated_class.checker import check_calls
from jepsen_lite.targets.huffleraft.replicated_class.observed import observed
from jepsen_lite.targets.huffleraft.replicated_class.records import FILE, CallRecord, Response
from jepsen_lite.targets.huffleraft.simulation.subprocesses import simulate_in_subprocess
from tests.jepsen_lite.targets.huffleraft.simulation.test_runs import run

CLASSES = "tests.jepsen_lite.targets.huffleraft.replicated_classes"


def simulate_and_check(
    folder: Path, kind: str, *, seed: int, seconds: float, faults: str = "all"
) -> Check:
    plan = Plan(
        seed=seed,
        nodes=3,
        faults_seconds=seconds,
        faults=(faults,),
        simulated=True,
        replicated_class=f"{CLASSES}:{kind}",
    )
    asyncio.run(simulate_in_subprocess(plan, folder, print))
    (check,) = check_calls(folder)
    return check


def record(kind: str, *amounts: int) -> list[CallRecord]:
    """Return the history of one object that gets these *amounts*, each followed by a read."""
    one, calls = Definition(observed(class_named(f"{CLASSES}:{kind}"))).new(), []
    for index, amount in enumerate(amounts, 3):
        for method, arguments in (("add", f'["a",{amount}]'), ("read", '["a"]')):
            number, at = len(calls) + 1, At(index, 0.0, 1.0)
            try:
                text = getattr(one, f"observed_{method}")(number, arguments, at)
            except Exception as error:  # noqa: BLE001
                text = type(error).__name__
            times, told = (2 * number, 2 * number + 1), Response.from_text(text)
            calls.append(CallRecord(method, arguments, method == "add", *times, told, number))
    return calls


def check_records(folder: Path, kind: str, calls: list[CallRecord]) -> Check:
    lines = map(msgspec.json.encode, [f"{CLASSES}:{kind}", *calls])
    (folder / FILE).write_bytes(b"\n".join(lines) + b"\n")
    return check_calls(folder)[0]


@pytest.mark.parametrize(
    "number, told, changes, complaint",
    [
        (8, {"index": 3}, {}, "was invoked after a client had seen index 6"),
        (7, {"index": 5}, {"begin_ns": 0}, "but so did another command"),
        (8, {"mark": (3, 5)}, {}, 'did not find the effect of add("a",3)'),
        (8, {"mark": (4, 99)}, {}, 'did not find the effect of add("a",3)'),
        (8, {"mark": (5, 7)}, {}, "which had failed, or ran twice"),
        (7, None, {"refused": "Overloaded"}, "which had failed, or ran twice"),
        (8, {"found": "other"}, {}, "found other attributes"),
    ],
)
def test_a_call_that_is_out_of_order_is_found(tmp_path, number, told, changes, complaint):
    calls = record("Counts", *range(9))
    call = calls[number - 1]
    calls[number - 1] = replace(call, told=told and replace(call.told, **told), **changes)

    check = check_records(tmp_path, "Counts", calls)

    assert check.valid is Verdict.FALSE
    assert complaint in check.message


def test_a_command_with_an_unknown_outcome_may_take_effect(tmp_path):
    calls = record("Counts", *range(-1, 30))
    calls[6] = replace(calls[6], told=None)
    del calls[10]  # The run ended before it could record this one.

    check = check_records(tmp_path, "Counts", calls)

    assert check.valid is Verdict.TRUE
    assert check.message.endswith("no call of today was checked")


def test_a_wrong_result_of_a_class_that_runs_on_every_node_is_found(tmp_path):
    calls = record("Everywhere", 1, -1, 2)
    calls[4] = replace(calls[4], told=replace(calls[4].told, result="-99"))

    check = check_records(tmp_path, "Everywhere", calls)

    assert check.valid is Verdict.FALSE
    assert check.message.startswith('add("a",2) at 5 returned -99 at')


def test_a_class_that_stores_chance_on_every_node_is_found(tmp_path):
    check = check_records(tmp_path, "ChancyEverywhere", record("ChancyEverywhere", 1))

    assert check.valid is Verdict.FALSE
    assert "left other attributes than in a replay" in check.message


def test_every_answer_is_compared_in_a_run_of_an_older_release(tmp_path):
    old = {"mark": None, "found": "", "left": ""}
    calls = [replace(it, told=replace(it.told, **old)) for it in record("Counts", *range(-1, 30))]
    assert check_records(tmp_path, "Counts", calls).valid is Verdict.TRUE

    calls[5] = replace(calls[5], told=replace(calls[5].told, result="-99"))
    assert check_records(tmp_path, "Counts", calls).valid is Verdict.FALSE


@pytest.mark.full
@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    "kind, claim",
    [
        ("ChancyWithTables", "results were not compared, because commands"),
        ("CachingEverywhere", "except for queries that may use a clock or chance (today)"),
        ("Chancy", "results were not compared, because commands"),
        ("OnlyTables", "results were not compared, because commands"),
        ("Pickled", "results were not compared, because commands"),
        (
            "InheritingEverywhere",
            "except for queries that may use a clock or chance (today)",
        ),
        ("OnlyTablesEverywhere", "may use a clock or chance (any_row)"),
        ("SaltedEverywhere", "because the initial values differ"),
    ],
)
def test_a_correct_class_is_not_accused(tmp_path: Path, kind: str, claim: str) -> None:
    check = simulate_and_check(tmp_path, kind, seed=3, seconds=2, faults="crash")

    assert check.valid is Verdict.TRUE, check.message
    assert claim in check.message


@pytest.mark.full
@pytest.mark.timeout(300)
def test_a_class_that_saves_too_little_is_found(tmp_path: Path) -> None:
    """A restarted node must lead and respond, which a few random faults do not ensure."""
    check = simulate_and_check(tmp_path, "ForgetfulEverywhere", seed=3, seconds=5, faults="crash")

    assert check.valid is Verdict.FALSE
    assert check.message.startswith("count() at ")


@pytest.mark.full
def test_a_name_that_is_not_a_replicable_class_is_refused(tmp_path: Path) -> None:
    for name, expected in (
        ("nowhere:Class", "there is no class"),
        ("json:JSONDecoder", "no method"),
    ):
        result = run("--machine", name, runs=tmp_path)
        assert result.returncode == 254
        assert expected in result.stderr


@pytest.mark.long
def test_a_module_that_starts_a_node_is_refused_before_the_node_opens(tmp_path, monkeypatch):
    data = tmp_path / "data"
    (tmp_path / "eager.py").write_text(
        "from huffleraft import RaftMachine\n"
        "from tests.huffleraft.node.classes.classes import Forgetful\n"
        f"with RaftMachine.open(Forgetful, {str(data)!r}): pass\n"
    )
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))

    result = run("--machine", "eager:Forgetful", runs=tmp_path)

    assert result.returncode == 254
    assert "starts a node when it is imported" in result.stderr
    assert not data.exists()
