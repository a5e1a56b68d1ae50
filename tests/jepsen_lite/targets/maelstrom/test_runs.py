"""Whole runs, with random requests and faults.

How much such a run tests depends on the speed of the machine, so these tests accept an unknown
verdict. test_examples.py has the scenarios whose verdict is true or false.
"""

import json

import pytest

from jepsen_lite import TargetError
from jepsen_lite.checkers import load_history
from jepsen_lite.checkers.evidence import is_final
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.run_checks.record import FAULTS, HISTORY
from jepsen_lite.targets.maelstrom.connection import Connection
from tests.jepsen_lite.targets.maelstrom.conftest import NEVER

pytestmark = pytest.mark.long


@pytest.mark.full
def test_raft_has_no_violation_under_network_faults_and_kills(run):
    faults = "partition,loss,kill-one"
    result = run("raft.py", "lin-kv", nodes=3, faults=faults, options={"timeout": 2})
    journal = map(json.loads, (result.folder / FAULTS).read_text().splitlines())
    kinds = {entry.get("kind") for entry in journal}

    assert result.verdict is not Verdict.FALSE, result
    assert kinds & {"halves", "bridge", "isolate-one"}
    assert "kill-one" in kinds
    assert "not tested: faults aimed at a leader" in result.verbose_summary
    assert "Add isolate to the faults" in result.verbose_summary


def test_the_kafka_example_has_no_violation_under_kills(run):
    options = {"timeout": 2, "concurrency": "2n", "key_count": 2, "max_writes_per_key": 5}
    result = run("kafka.py", "kafka", faults="kill-one", rate=200, options=options)
    history = load_history(result.folder / HISTORY, "kafka")

    assert result.verdict is not Verdict.FALSE, result
    assert result.check("kafka").details["key_count"] > 2
    assert len({one.f for one in history.operations if not is_final(one)}) == 4


def test_nodes_that_never_talk_to_each_other_are_not_tested_under_partitions(run):
    result = run("g_counter.py", "g-counter", faults="partition")

    assert result.verdict is not Verdict.FALSE, result
    assert result.check("faults").valid is Verdict.TRUE
    assert "not tested: partition: no node sent a message to another node" in result.verbose_summary
    assert "messages between servers per operation: " in result.verbose_summary
    assert "aimed at a leader" not in result.verbose_summary


@pytest.mark.parametrize(
    "bug, message",
    [
        (("#!/usr/bin/env python3", ""), "its first line must name an interpreter"),
        (("/usr/bin/env python3", "/bin/sh\r"), r"'#!/bin/sh\\r', does not exist"),
        (('= request["echo"]', "= 1 / 0"), "(?s)n0 exited .* code 1.*ZeroDivisionError"),
        (("in sys.stdin", "in [input()]"), "code 0. A node must keep reading"),
        ((", file=sys.stderr", ""), "not a valid message:\n    received {"),
    ],
)
def test_a_mistake_stops_the_run(run, bug, message):
    with pytest.raises(TargetError, match=message):
        run("echo.py", "echo", bug=bug, nodes=1, time_limit=3600)


def test_a_node_that_ignores_its_clients_stops_the_run(run, monkeypatch):
    # The short limit must not apply to a node that is only slow to start or to read.
    greet = Connection.greet
    monkeypatch.setattr(Connection, "greet", lambda self, requests, _: greet(self, requests, NEVER))
    monkeypatch.setattr(Connection, "check_reading", lambda *_: None)
    bug = ('response["echo"] = request["echo"]', "continue")

    with pytest.raises(TargetError, match=r"no node responded to a client for 0\.2 s"):
        run("echo.py", "echo", bug=bug, nodes=1, time_limit=3600, options={"hang_seconds": 0.1})


def test_an_echo_node_that_responds_with_errors_fails_two_checks(run):
    error = 'response |= {"type": "error"} if request["msg_id"] % 2 else {"echo": request["echo"]}'
    result = run("echo.py", "echo", bug=('response["echo"] = request["echo"]', error), nodes=1)

    assert result.check("echo").valid is result.check("availability").valid is Verdict.FALSE
