"""The checks derive the members from the polls, in runs in which members join and leave."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from jepsen_lite.history import History
from jepsen_lite.history.models import KV
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.verdict import Check, Verdict
from jepsen_lite.targets.huffleraft.cluster.status import Configuration, StatusSample
from jepsen_lite.targets.huffleraft.run_checks.agreement import check_agreement
from jepsen_lite.targets.huffleraft.run_checks.demands import Demands
from jepsen_lite.targets.huffleraft.run_checks.load import check_load, figures_of
from jepsen_lite.targets.huffleraft.run_checks.members import check_members
from jepsen_lite.targets.huffleraft.run_checks.run_data import Ending, RunData
from tests.jepsen_lite.targets.huffleraft.polls import polled

SECOND = 1_000_000_000
FIRST, WITHOUT_N3, LAST = ("n1", "n2", "n3"), ("n1", "n2"), ("n1", "n2", "n4")


def polls_at(at: float, voters: tuple[str, ...], **status: Any) -> tuple[StatusSample, ...]:
    """Return a poll of each of the *voters* at the time *at*, in seconds."""
    members = Configuration(voters=voters)
    return tuple(polled(node, int(at * SECOND), configuration=members, **status) for node in voters)


REPLACED = (*polls_at(1, FIRST), *polls_at(4, WITHOUT_N3), *polls_at(6, LAST))


def run_data(
    samples: tuple[StatusSample, ...] = REPLACED,
    nodes: tuple[str, ...] = LAST,
    faults: tuple[FaultRecord, ...] = (),
    demands: Demands | None = None,
    **ending: Any,
) -> RunData:
    return RunData(
        folder=Path("nowhere"),
        ending=Ending(
            seed=1,
            nodes=nodes,
            founders=FIRST,
            election_timeout=0.8,
            faults_seconds=10,
            faults_begin_ns=0,
            healed_ns=10 * SECOND,
            demands=demands,
            **ending,
        ),
        history=History(KV, (), ()),
        faults=faults,
        samples=samples,
        processes=(),
        proxy=None,
    )


def test_a_member_that_was_replaced_is_reported() -> None:
    check = check_members(run_data(completed="let n4 join, since one was missing"))

    assert check.valid is Verdict.TRUE
    assert check.message == (
        "3 voters at the start and 3 at the end; joined: n4; left: n3; after healing: let n4 join, "
        "since one was missing"
    )


@pytest.mark.parametrize(
    "run,wrong",
    [
        (run_data(nodes=FIRST), "the final voters are n1, n2, n4, but should be n1, n2, n3"),
        (
            run_data((*REPLACED, *polls_at(8, FIRST)), FIRST),
            "n3 became a voter after its removal",
        ),
        (run_data(unfinished="after 30 s"), "a membership change was never completed: after 30 s"),
    ],
    ids=["the wrong voters", "a removed ID votes again", "an unfinished change"],
)
def test_members_fails_on_an_impossible_configuration(run: RunData, wrong: str) -> None:
    check = check_members(run)

    assert check.valid is Verdict.FALSE
    assert wrong in check.message


def test_members_is_unknown_if_no_status_has_a_configuration() -> None:
    assert check_members(run_data(())).valid is Verdict.UNKNOWN


def killed(node: str, begin: float) -> FaultRecord:
    """Return a fault that kills *node* at *begin*, and lasts until the end."""
    return FaultRecord(
        id=1,
        kind="replace-member",
        track="members",
        target=(node,),
        nodes=(node,),
        links=(),
        begin_ns=int(begin * SECOND),
        end_ns=10 * SECOND,
        undo="",
    )


def test_a_quorum_is_counted_among_the_members_at_that_time() -> None:
    faults = (killed("n1", 5.0), killed("n3", 2.0))  # n2 is no quorum of n1 and n2.

    figures = figures_of(run_data(faults=faults))

    assert figures["quorate_seconds"] == 9.0  # There is no quorum from 5 s until n4 joins at 6 s.


def test_the_initial_members_are_counted_if_no_status_has_a_configuration() -> None:
    figures = figures_of(run_data((), faults=(killed("n1", 5.0), killed("n3", 2.0))))

    assert figures["quorate_seconds"] == 5.0


def test_a_whole_run_is_unknown_if_a_node_never_installed_a_snapshot() -> None:
    wanted = Demands(
        ok_a_second=0,
        ok_operations=0,
        acknowledged_changes=0,
        fault_seconds=0,
        leader_changes=0,
        follower_reads=0,
        lease_reads=0,
    )
    initial, end = polls_at(2, FIRST, installs=1), polls_at(7, LAST, installs=1)
    for samples, lacking in (
        ((*initial, *REPLACED, *end), None),
        ((*initial, *REPLACED, *end[:-1]), "n4"),
        ((*initial[:-1], *REPLACED, *end), "n3"),  # which was removed
    ):
        message = check_load(run_data(samples, demands=wanted)).message
        if lacking is None:
            assert "snapshot" not in message
        else:
            assert f"never installed a snapshot: {lacking}" in message


def agreement(*nodes: str, of: tuple[str, ...]) -> Check:
    """Check a run whose final members are *of*, and in which *nodes* report the same hash."""
    polls = polls_at(8, nodes, hash="aa", hash_index=5)
    return check_agreement(run_data((*REPLACED, *polls), of))


def test_agreement_compares_the_final_members_and_not_the_initial_ones() -> None:
    assert agreement("n1", "n2", "n4", of=LAST).valid is Verdict.TRUE
    assert agreement("n1", "n2", "n3", of=LAST).valid is Verdict.UNKNOWN
