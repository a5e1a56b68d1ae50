"""Under faults, a replicated class must return the same results as a single instance."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path

import pytest

from jepsen_lite.outcome.verdict import Check, Verdict
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.replicated_class.checker import check_calls
from jepsen_lite.targets.huffleraft.replicated_class.observed import FILE
from jepsen_lite.targets.huffleraft.simulation.subprocesses import simulate_in_subprocess
from tests.jepsen_lite.targets.huffleraft.simulation.test_runs import run


def simulate_and_check(
    folder: Path, kind: str, *, seed: int, seconds: float, faults: str = "all"
) -> Check:
    plan = Plan(
        seed=seed,
        nodes=3,
        faults_seconds=seconds,
        faults=(faults,),
        simulated=True,
        replicated_class=f"tests.huffleraft.node.machine.classes:{kind}",
    )
    asyncio.run(simulate_in_subprocess(plan, folder, print))
    (check,) = check_calls(folder)
    return check


@pytest.mark.deep
@pytest.mark.timeout(300)
def test_a_wrong_or_stale_result_is_found(tmp_path: Path) -> None:
    check = simulate_and_check(tmp_path, "Counter", seed=4, seconds=1)
    assert check.valid is Verdict.TRUE, check.message
    assert "raised an exception" in check.message

    kind, *lines = (tmp_path / FILE).read_text().splitlines()
    calls = [json.loads(line) for line in lines]
    reads = [number for number, one in enumerate(calls) if one["method"] == "read"]

    def check_with_response(number: int, **response: object) -> Check:
        changed = [*calls]
        changed[number] = {**calls[number], "told": {**calls[number]["told"], **response}}
        written = "\n".join([kind, *map(json.dumps, changed)]) + "\n"
        (tmp_path / FILE).write_text(written)
        return check_calls(tmp_path)[0]

    wrong = check_with_response(reads[-1], result="-99")
    assert wrong.valid is Verdict.FALSE
    assert "returned -99 at" in wrong.message
    old = check_with_response(reads[-1], index=calls[reads[0]]["told"]["index"])
    assert old.valid is Verdict.FALSE
    assert "was invoked after a client had seen index" in old.message


@pytest.mark.deep
@pytest.mark.timeout(300)
def test_a_class_that_saves_too_little_is_found(tmp_path: Path) -> None:
    """A restarted node must lead and respond, which a few random faults do not ensure."""
    check = simulate_and_check(tmp_path, "Forgetful", seed=3, seconds=5, faults="crash")

    assert check.valid is Verdict.FALSE
    assert check.message.startswith("count() at ")


@pytest.mark.deep
def test_a_name_that_is_not_a_replicable_class_is_refused(tmp_path: Path) -> None:
    for name, expected in (
        ("nowhere:Class", "there is no class"),
        ("json:JSONDecoder", "no method"),
    ):
        result = run("--machine", name, runs=tmp_path)
        assert result.returncode == 254
        assert expected in result.stderr


@pytest.mark.deep
def test_a_module_that_starts_a_node_is_refused_before_the_node_opens(tmp_path, monkeypatch):
    data = tmp_path / "data"
    (tmp_path / "eager.py").write_text(
        "from huffleraft import RaftMachine\n"
        "from tests.huffleraft.node.machine.classes import Forgetful\n"
        f"with RaftMachine.open(Forgetful, {str(data)!r}): pass\n"
    )
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))

    result = run("--machine", "eager:Forgetful", runs=tmp_path)

    assert result.returncode == 254
    assert "starts a node when it is imported" in result.stderr
    assert not data.exists()
