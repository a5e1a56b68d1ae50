"""The targets for other systems, and the program behind `make targets`."""

import json
import socket
import sys
from contextlib import closing
from pathlib import Path

import pytest

from jepsen_lite import Node, Refused, TargetError, run_target
from jepsen_lite.run.doctor import try_target
from jepsen_lite.run.launch import load_target, new_run
from jepsen_lite.targets import pysyncobj
from jepsen_lite.targets.installed import version_of
from tests.end_to_end.targets import __main__ as program
from tests.end_to_end.targets import install
from tests.end_to_end.targets.cases import CASES, QUICK, Case, Release


@pytest.mark.long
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
    with pytest.raises(TargetError, match=f"install it: .*pip .* '?{library}"):
        load_target(name, {})


def test_a_server_that_cannot_print_its_version_is_reported():
    with pytest.raises(TargetError, match="--version failed"):
        version_of("false")


def write_program(path, script):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


@pytest.mark.parametrize(
    "name, server",
    [
        ("etcd", "etcd"),
        ("redis", "redis-server"),
        pytest.param("postgres", "postgres", marks=pytest.mark.long),
    ],
)
def test_a_server_comes_from_the_given_folder_or_not_at_all(name, server, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path / "path"))
    write_program(tmp_path / "path" / server, "echo 9.9")
    target = load_target(name, {"folder": "old"})[1]
    with pytest.raises(TargetError, match=f"old, which has no {server}"):
        target.version()
    write_program(tmp_path / "old/bin" / server, "echo 1.2")
    assert target.version() == load_target(name, {"folder": "old/bin"})[1].version() == "1.2"
    ports = dict.fromkeys(target.ports, 1)
    node = Node(name="n1", index=0, dir=Path(), host="127.0.0.1", listen=ports, public=ports)
    assert all(str(tmp_path / "old/bin" / server) in one for one in target.commands(node, [node]))


@pytest.mark.parametrize(
    "name, option",
    [
        ("redis", "appendfsync"),
        pytest.param("postgres", "synchronous_commit", marks=pytest.mark.long),
    ],
)
def test_an_unknown_durability_setting_is_refused(name, option):
    with pytest.raises(ValueError, match=f"{option} must be"):
        load_target(name, {option: "sometimes"})


def test_pysyncobj_comes_from_the_given_folder_or_not_at_all(tmp_path):
    target = load_target("pysyncobj", {"folder": str(tmp_path)})[1]
    with pytest.raises(TargetError, match=f"install .*--target {tmp_path}"):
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


@pytest.mark.long
def test_postgres_is_checked_against_what_its_manual_promises():
    run = new_run("postgres", workload="list-append", options={"isolation": "REPEATABLE READ"})
    assert run.load.model_options["consistency"] == "snapshot-isolation"
    with pytest.raises(ValueError, match="read-committed, repeatable-read, serializable"):
        new_run("postgres", options={"isolation": "strict"})


def results(valid, *kinds):
    return {"valid": valid, "checks": {"set": {"findings": [{"kind": one} for one in kinds]}}}


def test_an_inconclusive_run_is_neither_clean_nor_caught():
    clean, caught = Case("a", "redis", ""), Case("b", "redis", "", ("lost",))
    outcomes = results(True), results("unknown"), results(False, "lost"), results(False, "stale")
    assert [clean.is_expected(one) for one in outcomes] == [True, False, False, False]
    assert [caught.is_expected(one) for one in outcomes] == [False, False, True, False]


def test_a_power_loss_case_needs_a_power_loss_that_had_an_effect():
    clean = Case("a", "redis", "--faults power-loss")
    assert [clean.is_expected(results(True), outages) for outages in (0, 1)] == [False, True]


def test_a_whole_name_selects_one_case_and_a_pattern_selects_several():
    for cases in (CASES, QUICK):
        assert all(program.select(cases, [case.name]) == [case] for case in cases)
    chosen = program.select(CASES, ["*power-loss", "redis"])
    assert chosen == [case for case in CASES if case.cuts_power or case.target == "redis"]
    with pytest.raises(ValueError, match="--only mongodb matches none"):
        program.select(CASES, ["redis", "mongodb"])


@pytest.mark.parametrize(
    "micromamba, reason",
    [
        (None, "micromamba is not on the PATH"),
        ("echo offline >&2; exit 1", "micromamba cannot install etcd=3.4.3:\noffline"),
        ("/bin/cp -r other build/etcd-3.4.3", "build/etcd-3.4.3 has version 3.5.0 instead of"),
    ],
)
def test_cases_that_cannot_run_are_named_and_do_not_pass(
    micromamba, reason, monkeypatch, tmp_path, capsys
):
    cases = (
        Case("old", "etcd", "", release=Release("etcd", "3.4.3")),
        Case("plug", "etcd", "--faults power-loss"),
        Case("usual", "etcd", ""),
    )
    write_program(tmp_path / "other/etcd", "echo 3.5.0")
    (tmp_path / "build").mkdir()
    if micromamba:
        write_program(tmp_path / "other/micromamba", micromamba)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path / "other"))
    monkeypatch.setattr(install, "why_no_power_loss", lambda: "no FUSE")
    monkeypatch.setattr(program, "CASES", cases)
    monkeypatch.setattr(program, "run", lambda _case, _seed, _runs: (True, "a summary"))
    assert program.main([]) == 2
    output = capsys.readouterr().out
    assert f"NOT SHOWN: old, because {reason}" in output
    assert "NOT SHOWN: plug, because power loss is unavailable: no FUSE" in output
    assert "usual  ok" in output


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


@pytest.mark.full
@pytest.mark.parametrize(
    "name, workload",
    [("etcd", "register"), ("pysyncobj", "register"), ("redis", "set"), ("postgres", "register")],
)
def test_one_node_of_each_system_serves_a_valid_history(name, workload, tmp_path):
    is_installed, message = try_target(name)
    if not is_installed:
        pytest.skip(message)
    target = load_target(name, {})[1]
    target.start_seconds = target.recovery_seconds = 120
    target.operation_seconds, target.settle_seconds = 20, 0
    result = run_target(
        target, workload=workload, nodes=1, faults="none", time_limit=0.2, seed=1, runs=tmp_path
    )
    assert not result.findings, result
    assert result.check("final").valid.value == "true", result
