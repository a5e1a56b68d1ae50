"""The evidence that proves that a fault had an effect."""

from __future__ import annotations

from signal import SIGABRT, SIGKILL

import pytest
from msgspec.structs import replace

from jepsen_lite.machine.proxy.links import Link, LinkReport, ProxyReport
from jepsen_lite.nemeses.effects import FaultEffect, bytes_held
from jepsen_lite.nemeses.faults import (
    Cut,
    Delay,
    Fault,
    Join,
    Kill,
    MemberChange,
    Pause,
    RemoveLeader,
    Replace,
)
from jepsen_lite.targets.huffleraft.cluster.status import StatusSample
from jepsen_lite.targets.huffleraft.nemeses.effects import (
    RaftWitness,
    is_behind,
    leader_change,
)
from tests.jepsen_lite.targets.huffleraft.polls import polled

LINK = Link("n1", "n2")
MS = 1_000_000
REPLACED = FaultEffect(
    gone={"n1": -SIGKILL},
    removed="n1",
    joined="n6",
    voters=("n2", "n6"),
    meanwhile=("halves",),
)


@pytest.mark.parametrize(
    "fault,effect,proved",
    [
        (Kill(("n1",)), FaultEffect(gone={"n1": -SIGKILL}), True),
        (Kill(("n1",)), FaultEffect(gone={"n1": -SIGABRT}), False),
        (Kill(("n1", "n2")), FaultEffect(gone={"n1": -SIGKILL}), False),
        (Kill(("n1",)), FaultEffect(), False),
        (Pause(("n1",)), FaultEffect(stood_still=("n1",)), True),
        (Pause(("n1", "n2")), FaultEffect(stood_still=("n1",)), False),
        (Cut((LINK,)), FaultEffect(bytes_held=1), True),
        (Cut((LINK,)), FaultEffect(bytes_held=0), False),
        (Cut((LINK,)), FaultEffect(), False),
        (Delay(((LINK, 0.1),)), FaultEffect(bytes_delayed=1), True),
        (Delay(((LINK, 0.1),)), FaultEffect(bytes_delayed=0), False),
    ],
)
def test_a_fault_had_an_effect_only_if_it_affected_all_its_targets(
    fault: Fault, effect: FaultEffect, proved: bool
) -> None:
    assert fault.had_effect(effect) is proved


def test_a_fault_aimed_at_the_leader_needs_a_new_leader() -> None:
    effect = FaultEffect(bytes_held=1, new_leader="n2", new_term=3, old_term=2)
    witness = RaftWitness(None, unseats=True)
    assert witness.confirms(effect, ("n1",))
    assert not witness.confirms(replace(effect, new_leader=None), ("n1",))


LEFT = FaultEffect(
    gone={"n1": 19}, removed="n1", voters=("n2",), new_leader="n2", new_term=3, old_term=2
)


@pytest.mark.parametrize(
    "change,effect,proved",
    [
        (Replace("n1"), REPLACED, True),
        (Replace("n1"), replace(REPLACED, gone={"n1": 19}), False),
        (Replace("n1"), replace(REPLACED, voters=("n1", "n2", "n6")), False),
        (Replace("n1"), replace(REPLACED, voters=("n2",)), False),
        (Replace("n1"), replace(REPLACED, joined=None), False),
        (Replace("n1"), replace(REPLACED, meanwhile=None), False),
        (Join(), FaultEffect(joined="n6", voters=("n1", "n6")), True),
        (Join(), FaultEffect(joined="n6", voters=("n1",)), False),
        (Join(), FaultEffect(voters=("n1",)), False),
        (RemoveLeader("n1"), LEFT, True),
        (RemoveLeader("n1"), replace(LEFT, gone={"n1": -9}), False),
        (RemoveLeader("n1"), replace(LEFT, new_leader=None), False),
        (RemoveLeader("n1"), replace(LEFT, removed=None), False),
    ],
)
def test_a_membership_change_is_complete_once_the_new_voters_show_it(
    change: MemberChange, effect: FaultEffect, proved: bool
) -> None:
    assert change.was_carried_out(effect) is proved


def test_a_follower_is_behind_once_the_entries_that_it_needs_are_compacted() -> None:
    held, witness = FaultEffect(bytes_held=1), RaftWitness(None, outdates=True)
    assert not witness.confirms(held, ("n2",))
    assert witness.confirms(replace(held, behind=("n2",)), ("n2",))
    assert not is_behind(log_of("n2", 1, 9), log_of("n1", 10, 30))
    assert is_behind(log_of("n2", 1, 9), log_of("n1", 11, 30))
    assert not is_behind(log_of("n2", 1, 20), log_of("n1", 11, 30))
    silent = StatusSample(node="n3", begin_ns=1, end_ns=2, error="no answer")
    assert not is_behind(None, log_of("n1", 11, 30))
    assert not is_behind(log_of("n2", 1, 9), silent)


def log_of(node: str, first: int, last: int) -> StatusSample:
    return polled(node, 1, first_index=first, last_index=last)


def sample(node: str, term: int, role: str, begin_ms: int) -> StatusSample:
    return polled(node, begin_ms * MS, term=term, role=role)


def test_a_leader_change_needs_another_leader_in_a_higher_term_after_the_fault_began() -> None:
    samples = [
        sample("n2", 9, "leader", 1),
        sample("n1", 6, "leader", 10),
        sample("n3", 6, "follower", 11),
        sample("n2", 5, "leader", 12),
        StatusSample(node="n4", begin_ns=13 * MS, end_ns=14 * MS, error="no answer"),
        sample("n3", 6, "leader", 15),
        sample("n4", 7, "leader", 16),
    ]
    change = leader_change(samples, since_ns=5 * MS, old_term=5, targets=("n1",))
    assert change == FaultEffect(new_leader="n3", new_term=6, old_term=5, after_ms=10)
    none = leader_change(samples[:5], since_ns=5 * MS, old_term=5, targets=("n1",))
    assert none == FaultEffect()


def test_only_bytes_on_the_faults_links_during_the_fault_are_counted() -> None:
    def report(here: int, there: int) -> ProxyReport:
        links = (
            LinkReport(LINK, 0, 0, 0, here, 0),
            LinkReport(Link("n2", "n1"), 0, 0, 0, there, 0),
        )
        return ProxyReport(links, (), 0)

    assert bytes_held((LINK,), report(5, 0), report(7, 100)) == 2
