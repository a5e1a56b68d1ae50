"""The targets for other systems, and the program behind `make targets`."""

import json
import os
import socket
import sys
from contextlib import closing
from pathlib import Path

import pytest

from jepsen_lite import Node, Refused, TargetError, run_target
from jepsen_lite.doctor import try_target
from jepsen_lite.launch import load_target, new_run
from jepsen_lite.targets import pysyncobj
from jepsen_lite.targets.installed import version_of
from tests.tools.targets import __main__ as program
from tests.tools.targets.cases import Case


@pytest.mark.parametrize("name, package", [("etcd", "etcd-server"), ("redis", "redis-server")])
def test_a_missing_server_is_reported_with_its_package(name, package, monkeypatch, tmp_path):
    target = load_target(name, {})[1]
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(TargetError, match=f"apt install {package}"):
        target.version()


@pytest.mark.parametrize("name, library", [("redis", "redis"), ("postgres", "psycopg")])
def test_a_missing_library_is_reported_with_its_package(name, library, monkeypatch):
    monkeypatch.setitem(sys.modules, library, None)
    monkeypatch.delitem(sys.modules, f"jepsen_lite.targets.{name}", raising=False)
    with pytest.raises(TargetError, match=f"pip install '{library}"):
        load_target(name, {})


def test_a_server_that_cannot_print_its_version_is_reported():
    with pytest.raises(TargetError, match="--version failed"):
        version_of("false")


def test_pysyncobj_comes_from_the_given_folder_or_not_at_all(tmp_path):
    target = load_target("pysyncobj", {"folder": str(tmp_path)})[1]
    with pytest.raises(TargetError, match=f"pip install --target {tmp_path}"):
        target.version()
    (tmp_path / "pysyncobj-0.1.dist-info").mkdir()
    (tmp_path / "pysyncobj-0.1.dist-info/METADATA").write_text("Name: pysyncobj\nVersion: 0.1\n")
    assert target.version() == "0.1"
    assert target.environment(None) == {"PYTHONPATH": str(tmp_path)}


@pytest.mark.parametrize(
    "error, raised",
    [("MISSING_LEADER", Refused), ("LEADER_CHANGED", RuntimeError), ("Timeout", RuntimeError)],
)
def test_pysyncobj_refuses_only_a_command_that_reached_no_log(error, raised):
    with socket.create_server(("127.0.0.1", 0)) as server:
        ports = {"client": server.getsockname()[1]}
        node = Node(name="n1", index=0, dir=Path(), host="127.0.0.1", listen=ports, public=ports)
        with closing(pysyncobj.Client(node)) as client, server.accept()[0] as connection:
            connection.sendall(json.dumps([error, None]).encode() + b"\n")
            with pytest.raises(raised):
                client.write("key", "value")


@pytest.mark.deep
def test_postgres_is_checked_against_what_its_manual_promises():
    run = new_run("postgres", workload="list-append", options={"isolation": "REPEATABLE READ"})
    assert run.model_options["consistency"] == "snapshot-isolation"
    with pytest.raises(ValueError, match="read-committed, repeatable-read, serializable"):
        new_run("postgres", options={"isolation": "strict"})


def results(valid, *kinds):
    return {"valid": valid, "checks": {"set": {"findings": [{"kind": one} for one in kinds]}}}


def test_an_inconclusive_run_is_neither_clean_nor_caught():
    clean, caught = Case("a", "redis", ""), Case("b", "redis", "", ("lost",))
    outcomes = results(True), results("unknown"), results(False, "lost"), results(False, "stale")
    assert [clean.is_expected(one) for one in outcomes] == [True, False, False, False]
    assert [caught.is_expected(one) for one in outcomes] == [False, False, True, False]


@pytest.mark.parametrize("once, code", [(False, 1), (True, 0)])
def test_one_run_with_another_outcome_fails_a_case(once, code, monkeypatch, capsys):
    case = Case("leaky", "redis", "", ("lost",), seeds=5, once=once)
    monkeypatch.setattr(program, "CASES", (case,))
    monkeypatch.setattr(program, "install", lambda _cases: [])
    monkeypatch.setattr(program, "run", lambda _case, seed, _runs: (seed != 12, "a summary"))
    assert program.main(["--seed", "10"]) == code
    output = capsys.readouterr().out
    assert "4 of 5 caught (lost)" in output
    assert ("make targets SEED=10 ARGS='--only leaky'" in output) == bool(code)


def test_no_case_runs_if_a_server_is_missing(monkeypatch, tmp_path, capsys):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert program.main(["--only", "etcd", "--runs", str(tmp_path / "runs")]) == 2
    assert "apt install etcd-server" in capsys.readouterr().err
    assert not (tmp_path / "runs").exists()


@pytest.mark.deep
@pytest.mark.parametrize(
    "name, workload",
    [("etcd", "register"), ("pysyncobj", "register"), ("redis", "set"), ("postgres", "register")],
)
def test_one_node_of_each_system_serves_a_valid_history(name, workload, tmp_path):
    is_installed, message = try_target(name)
    if not is_installed and "HUFFLERAFT_CI" not in os.environ:
        pytest.skip(message)
    target = load_target(name, {})[1]
    target.start_seconds = target.recovery_seconds = 120
    target.operation_seconds, target.settle_seconds = 20, 0
    result = run_target(
        target, workload=workload, nodes=1, faults="none", time_limit=0.2, seed=1, runs=tmp_path
    )
    assert not result.findings, result
    assert result.check("final").valid.value == "true", result
