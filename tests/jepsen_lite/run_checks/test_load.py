"""The check `load` names each demand that a run misses. The runs are ten seconds of fixed data."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from jepsen_lite.history import Event, EventType, History, Operation
from jepsen_lite.history.models import KV
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.targets.huffleraft.run_checks.demands import Demands
from jepsen_lite.targets.huffleraft.run_checks.load import check_load
from jepsen_lite.targets.huffleraft.run_checks.run_data import Ending, RunData
from tests.jepsen_lite.targets.huffleraft.polls import polled

SECOND = 1_000_000_000

MET = Demands(
    ok_a_second=10.0,
    ok_operations=80,
    acknowledged_changes=40,
    fault_seconds=6.0,
    leader_changes=3,
    follower_reads=20,
    lease_reads=13,
)
"""Demands that the default run of `run_data` meets, most of them narrowly."""


def operation(number: int, at: float, kind: EventType = EventType.OK) -> Operation:
    """Odd numbers are writes. n1 and n2 take turns to serve the reads, some under a lease."""
    f = "write" if number % 2 else "read"
    extra: dict[str, object] = {"served_by": "n1" if number % 4 else "n2", "term": 1}
    if f == "read" and number % 6 == 0:
        extra["consistency"] = "lease"
    ends = (
        Event(
            process=number,
            type=type_,
            f=f,
            key="k",
            value="v",
            time=int(at * SECOND),
            extra=extra,
        )
        for type_ in (EventType.INVOKE, kind)
    )
    invoke, completion = ends
    return Operation(invoke=invoke, invoked_at=1, completion=completion, completed_at=2)


def fault(
    number: int, kind: str, begin: float, *, term: int | None, had_effect: bool = True
) -> FaultRecord:
    """Return a fault of two seconds, during which a node became the leader of *term*."""
    return FaultRecord(
        id=number,
        kind=kind,
        track="network",
        target=("n1",),
        nodes=(),
        links=(),
        begin_ns=int(begin * SECOND),
        end_ns=int((begin + 2) * SECOND),
        undo="",
        bit=FaultEffect(new_leader="n2", new_term=term) if term else FaultEffect(),
        did_bite=had_effect,
    )


FAULTS = (
    fault(1, "isolate-leader", 0.5, term=2),
    fault(2, "kill-leader", 3.0, term=3),
    fault(3, "pause-leader", 6.0, term=4),
)
OPERATIONS = tuple(operation(number, number / 10) for number in range(100))


INSTALLED = tuple(
    polled(node, SECOND, role="leader" if node == "n1" else "follower", installs=1)
    for node in ("n1", "n2", "n3")
)


def run_data(
    demands: Demands | None = MET,
    operations: tuple[Operation, ...] = OPERATIONS,
    faults: tuple[FaultRecord, ...] = FAULTS,
    **ending: Any,
) -> RunData:
    return RunData(
        folder=Path("nowhere"),
        ending=Ending(
            seed=1,
            nodes=("n1", "n2", "n3"),
            election_timeout=0.8,
            faults_seconds=10,
            faults_begin_ns=0,
            healed_ns=10 * SECOND,
            demands=demands,
            **ending,
        ),
        history=History(KV, (), operations),
        faults=faults,
        samples=INSTALLED,
        processes=(),
        proxy=None,
    )


def why_unknown(run: RunData) -> str:
    check = check_load(run)
    assert check.valid is Verdict.UNKNOWN, check.message
    return check.message


def test_a_run_that_meets_its_demands_passes() -> None:
    check = check_load(run_data())

    assert check.valid is Verdict.TRUE, check.message
    assert check.details["leader_changes"] == 3
    assert check.details["fault_seconds"] == 6.0


@pytest.mark.parametrize(
    "demand,more",
    [
        ("ok_a_second", 10.1),
        ("ok_operations", 101),
        ("acknowledged_changes", 51),
        ("fault_seconds", 6.1),
        ("leader_changes", 4),
        ("follower_reads", 26),
        ("lease_reads", 18),
    ],
)
def test_each_demand_that_is_not_met_is_named(demand: str, more: float) -> None:
    message = why_unknown(run_data(msgspec.structs.replace(MET, **{demand: more})))

    assert message.startswith("only ")
    assert f"(minimum {more:g})" in message


@pytest.mark.parametrize(
    "kind,cause",
    [("isolate-leader", "a partition"), ("kill-leader", "a kill"), ("pause-leader", "a pause")],
)
def test_a_partition_a_kill_and_a_pause_must_each_change_the_leader(kind: str, cause: str) -> None:
    others = tuple(each for each in FAULTS if each.kind != kind)
    unrelated = fault(9, "one-way-in", 8.0, term=9)  # another kind that changes the leader

    assert why_unknown(run_data(faults=(*others, unrelated))).endswith(
        f"{cause} never changed the leader"
    )


def test_one_change_of_leader_under_two_faults_counts_once() -> None:
    twice = (*FAULTS[:2], fault(3, "pause-leader", 3.5, term=3))

    assert "only 2 leader changes were caused by faults" in why_unknown(run_data(faults=twice))


def test_a_transfer_of_leadership_does_not_count_as_a_failover() -> None:
    transferred = (*FAULTS[:2], fault(3, "transfer-leader", 6.0, term=4))

    assert "only 2 leader changes were caused by faults" in why_unknown(
        run_data(faults=transferred)
    )


def test_a_fault_without_effect_does_not_count_as_changing_the_leader() -> None:
    ineffective = (*FAULTS[:2], fault(3, "pause-leader", 6.0, term=4, had_effect=False))

    message = why_unknown(run_data(faults=ineffective))
    assert "only 2 leader changes were caused by faults" in message
    assert "a pause never changed the leader" in message


def test_a_kind_without_effect_is_named() -> None:
    assert (
        why_unknown(run_data(unbitten=("kill-all",)))
        == "these faults never had an effect: kill-all"
    )


@pytest.mark.parametrize("demands", [None, Demands(**dict.fromkeys(MET.__struct_fields__, 0))])
def test_every_chosen_kind_must_have_an_effect(demands: Demands | None) -> None:
    ineffective = (FAULTS[0], fault(2, "bridge", 3.0, term=None, had_effect=False))
    run = run_data(demands, faults=ineffective, chosen=("isolate-leader", "bridge", "slow"))

    assert why_unknown(run) == "these faults never had an effect: bridge, slow"


def test_snapshots_and_leader_changes_are_demanded_only_of_the_kinds_that_cause_them() -> None:
    def run_with_only(kind: str) -> RunData:
        run = run_data(None, faults=(fault(1, kind, 0.5, term=None),), chosen=(kind,))
        return replace(run, samples=())

    assert check_load(run_with_only("bridge")).valid is Verdict.TRUE
    assert why_unknown(run_with_only("fall-behind")) == "never installed a snapshot: n1, n2, n3"
    assert why_unknown(run_with_only("kill-leader")) == "a kill never changed the leader"


def test_unacknowledged_operations_do_not_count_as_load() -> None:
    unknown = tuple(operation(number, number / 10, EventType.INFO) for number in range(100))

    assert "only 0 operations succeeded" in why_unknown(run_data(operations=unknown))


def test_the_rate_counts_only_the_time_in_which_a_quorum_was_connected() -> None:
    all_paused = msgspec.structs.replace(FAULTS[2], nodes=("n1", "n2", "n3"))
    silent = tuple(one for one in OPERATIONS if not 6 <= one.completion.time / SECOND < 8)  # type: ignore[union-attr]

    check = check_load(run_data(operations=silent, faults=(*FAULTS[:2], all_paused)))

    assert check.valid is Verdict.TRUE, check.message
    assert check.details["quorate_seconds"] == 8.0


def test_operations_without_a_connected_quorum_do_not_raise_the_rate() -> None:
    all_paused = msgspec.structs.replace(FAULTS[2], nodes=("n1", "n2", "n3"))

    assert check_load(run_data(faults=(*FAULTS[:2], all_paused))).details["ok_a_second"] == 10.0


def test_a_schedule_that_was_cut_short_is_unknown_even_without_demands() -> None:
    message = why_unknown(run_data(None, cut_short="after 10 s n3 is down"))

    assert message == "after 10 s n3 is down"


def test_a_short_run_must_achieve_its_share_and_need_not_inject_every_kind() -> None:
    half = Demands.of(30.0)

    assert (half.ok_operations, half.acknowledged_changes, half.fault_seconds) == (1000, 250, 22.5)
    assert (half.leader_changes, half.every_kind) == (0, False)
    assert Demands.of(60.0) == Demands() == Demands.of(90.0)
