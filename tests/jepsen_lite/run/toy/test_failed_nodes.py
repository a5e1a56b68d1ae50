"""Whole runs that stop early, need an operator, or have nodes that fail by themselves."""

import threading
import time
from math import inf

import pytest

from jepsen_lite import Refused, Role, TargetError, Verdict, run_target
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.run.stop import Stop
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.record import StopCode
from tests.jepsen_lite.run.toy.targets import Client, Toy

pytestmark = pytest.mark.long


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.setattr("jepsen_lite.run.target_load.WARM_UP_SECONDS", 0)
    monkeypatch.setattr("jepsen_lite.run.chaos.OVERTIME_FACTOR_MAX", 1200)
    monkeypatch.setattr("jepsen_lite.run.features.early_stop.FIRST_CHECK_SECONDS", 0)
    monkeypatch.setattr("jepsen_lite.machine.cluster.supervisor.STABLE_SECONDS", 0)

    def run(target, **arguments):
        return run_target(target, seed=1, runs=tmp_path, **({"time_limit": 0.1} | arguments))

    return run


class Fragile(Toy):
    """The node's second start runs *instead*. All other starts work."""

    nodes = 1
    faults = ("kill-all",)
    thorough_faults = ()
    intervene_seconds = 0.5

    def __init__(self, instead, *, is_hopeless=False):
        super().__init__()
        self.instead, self.is_hopeless, self.starts = instead, is_hopeless, 0
        if is_hopeless:
            self.recovery_seconds = 3.0

    def commands(self, me, nodes):
        self.starts += 1
        if self.starts == 2 or (self.starts > 2 and self.is_hopeless):
            return [["sh", "-c", self.instead]]
        return super().commands(me, nodes)


HANG, CRASH = "exec sleep 1000", "echo the index is corrupt; seq 40; exit 3"


def test_a_certain_violation_stops_the_faults_and_the_final_reads_follow(run):
    result = run(Toy(durable=False), workload="set-full", time_limit=3600)
    assert result.verdict is Verdict.FALSE
    assert "--keep-going" in result.check("load").message
    assert result.check("final").valid is Verdict.TRUE


def test_keep_going_runs_to_the_end(run, monkeypatch):
    monkeypatch.setattr(
        "jepsen_lite.run.features.early_stop.EarlyStop._cause",
        lambda *_: Stop(StopCode.VIOLATION, "a violation"),
    )
    assert run(Toy()).verdict is Verdict.UNKNOWN
    assert run(Toy(), keep_going=True).passed


def test_no_fault_is_injected_if_no_write_ever_succeeds(run):
    class ReadOnly(Toy):
        operation_seconds = recovery_seconds = 1.0

        class client_class(Client):  # noqa: N801
            def add(self, element):
                raise Refused("read-only")

    result = run(ReadOnly(), faults="kill", time_limit=3600)
    assert "even without faults" in result.check("load").message
    assert not read_faults(result.folder / "faults.jsonl")


@pytest.mark.full
@pytest.mark.parametrize(
    "instead, thorough, kinds",
    [
        (HANG, False, []),
        (HANG, True, ["no-rejoin"]),
        (CRASH, True, ["crash", "no-rejoin"]),
        ("echo Address already in use; exit 1", True, []),
    ],
)
def test_a_failed_node_is_named_and_is_a_finding_only_if_thorough(run, instead, thorough, kinds):
    result = run(Fragile(instead, is_hopeless=True), thorough=thorough)
    assert [one.kind for one in result.findings] == kinds, result
    assert result.verdict is (Verdict.FALSE if kinds else Verdict.UNKNOWN)
    assert "n1 never rejoined" in result.check("recovery").message
    assert "_seconds" not in " ".join(one.message for one in result.checks)
    assert instead != CRASH or "the index is corrupt" in result.findings[0].explanation
    assert check_run(result.folder).valid is result.verdict


@pytest.mark.full
@pytest.mark.parametrize(
    "thorough, expected, refusals, verdict",
    [
        (True, (), inf, Verdict.FALSE),
        (True, (), 1.5, Verdict.UNKNOWN),
        (True, ("no-rejoin",), inf, Verdict.UNKNOWN),
        (False, (), inf, Verdict.UNKNOWN),
    ],
)
def test_a_system_that_stays_read_only_through_two_waits_is_a_finding_if_thorough(
    run, thorough, expected, refusals, verdict
):
    """After its restart, the system refuses writes for *refusals* times `recovery_seconds`."""

    class ReadOnlyAfterRestart(Toy):
        nodes = 1
        faults = ("kill-one",)
        thorough_faults, expected_failures = (), expected
        recovery_seconds = 2.0

        def commands(self, me, nodes):
            starts.append(time.monotonic())
            return super().commands(me, nodes)

        class client_class(Client):  # noqa: N801
            def add(self, element):
                if starts[1:] and time.monotonic() < starts[1] + 2.0 * refusals:
                    raise Refused("read-only")
                return super().add(element)

    starts = []
    result = run(ReadOnlyAfterRestart(), thorough=thorough)
    assert result.verdict is result.check("recovery").valid is verdict, result
    assert ("stopped accepting writes" in result.headline) == (verdict is Verdict.FALSE)
    assert check_run(result.folder).valid is verdict


def test_an_expected_crash_is_followed_by_a_restart(run):
    target = Fragile(CRASH)
    target.expected_failures = ("crash",)
    result = run(target, thorough=True)
    assert result.passed, result
    assert "code 3" in result.check("alive").message


def test_an_expected_crash_at_the_start_is_followed_by_a_restart(run):
    target = Fragile(CRASH)
    target.expected_failures, target.starts = ("crash",), 1
    result = run(target, faults="none")
    assert result.passed, result
    assert "code 3" in result.check("alive").message


def test_a_crash_loop_does_not_pass_although_every_request_succeeds(run, monkeypatch):
    class WithWorker(Toy):
        roles = (Role("worker", clients=False), Role("db"))
        expected_failures = ("crash",)
        recovery_seconds = 2.0

        def commands(self, me, nodes):
            return super().commands(me, nodes) if me.index else [["sleep", "0.1"]]

    monkeypatch.setattr("jepsen_lite.machine.cluster.supervisor.STABLE_SECONDS", 1000)
    monkeypatch.setattr("jepsen_lite.machine.cluster.supervisor.BACKOFF_SECONDS", (0.2,))
    result = run(WithWorker())
    assert result.verdict is Verdict.UNKNOWN, result
    assert result.check("recovery").valid is Verdict.UNKNOWN


def test_an_operator_brings_a_cluster_back(run):
    target = Fragile(HANG)
    target.intervene = lambda nodes: list(nodes) if target.starts == 2 else None
    result = run(target)
    assert result.passed, result
    assert "operator" in result.check("recovery").message


def test_an_operator_must_return_nodes(run):
    target = Fragile(HANG)
    target.intervene = lambda _: True
    with pytest.raises(TargetError, match="a list of the nodes"):
        run(target)


@pytest.mark.full
def test_a_node_that_accepts_writes_but_reads_slowly_has_rejoined(run):
    class Slow(Toy):
        nodes = 1
        thorough_faults = ()
        recovery_seconds = final_read_seconds = 3.0

        class client_class(Client):  # noqa: N801
            def elements(self):
                return super().elements() and threading.Event().wait()

    result = run(Slow(), thorough=True)
    assert result.verdict is Verdict.UNKNOWN, result
    assert "final_read_seconds" in result.check("final").message


def test_a_thorough_test_finds_a_bug_that_only_another_workload_sees(run):
    class WithIds(Toy):
        thorough_faults = ()

        def invariants(self):
            return [lambda history: history.operations[0].f == "add"]

        class client_class(Client):  # noqa: N801
            def generate_id(self):
                return 7

    result = run(WithIds(), thorough=True)
    assert [one.verdict for one in result.parts] == [Verdict.TRUE, Verdict.FALSE], result
    assert [one.kind for one in result.findings] == ["duplicated"]
    assert "--workload unique-ids" in result.repeat
    assert str(result).count("\nverdict: ") == 1
