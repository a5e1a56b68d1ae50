"""Derive the cluster's members from status polls, which are listed in order of completion."""

from __future__ import annotations

from jepsen_lite.nemeses.quorum import Membership
from jepsen_lite.targets.huffleraft.cluster.membership import (
    agreed_voters,
    memberships,
    snapshots_installed,
)
from jepsen_lite.targets.huffleraft.cluster.status import Configuration, StatusSample
from tests.jepsen_lite.targets.huffleraft.polls import polled

FIVE = ("n1", "n2", "n3", "n4", "n5")
FOUR = ("n1", "n2", "n4", "n5")
WITH_N6 = ("n1", "n2", "n4", "n5", "n6")


def poll(
    node: str,
    at: int,
    voters: tuple[str, ...] | None,
    *,
    old: tuple[str, ...] = (),
    boot: int = 1,
    installs: int = 0,
    commit: int = 1,
) -> StatusSample:
    """Return a poll at the time *at*, in which *node* reports *voters*."""
    configuration = None if voters is None else Configuration(voters=voters, old_voters=old)
    return polled(
        node, at, boot=boot, commit_index=commit, configuration=configuration, installs=installs
    )


def test_voters_are_known_once_a_majority_of_them_reports_them() -> None:
    polls = [poll(node, 1, FIVE) for node in FIVE[:2]]
    assert agreed_voters(polls) is None
    assert agreed_voters([*polls, poll("n9", 1, FIVE)]) is None  # n9 is not one of the voters.
    assert agreed_voters([*polls, poll("n3", 1, FIVE)]) == FIVE


def test_a_joint_configuration_does_not_determine_the_voters() -> None:
    assert agreed_voters([poll(node, 1, FOUR, old=FIVE) for node in FOUR]) is None


def test_the_report_with_the_higher_commit_index_wins() -> None:
    old = [poll(node, 1, ("n1", "n2", "n3"), commit=5) for node in ("n2", "n3")]
    new = [poll(node, 2, ("n1", "n4", "n5"), commit=9) for node in ("n4", "n5")]
    assert agreed_voters([*old, *new]) == ("n1", "n4", "n5")


def test_replacing_a_member_gives_three_memberships() -> None:
    samples = [
        *(poll(node, 10, FIVE) for node in FIVE),
        poll("n1", 20, FOUR, old=FIVE),
        *(poll(node, 30, FOUR, commit=2) for node in FOUR[:3]),
        poll("n5", 31, FIVE),  # It was cut off, and missed the change.
        poll("n6", 40, None),
        *(poll(node, 50, WITH_N6, commit=3) for node in ("n1", "n6", "n2")),
        StatusSample(node="n1", begin_ns=60, end_ns=61, error="no answer"),
        poll("n5", 62, WITH_N6, commit=3),
    ]
    assert memberships(samples) == (
        Membership(11, FIVE),
        Membership(31, FOUR),
        Membership(51, WITH_N6),
    )


def test_the_last_polls_of_removed_nodes_do_not_bring_back_old_members() -> None:
    samples = [
        *(poll(node, 10, ("n3", "n4", "n5"), commit=53) for node in ("n3", "n4", "n5")),
        *(poll(node, 20, ("n4", "n5", "n7"), commit=57) for node in ("n5", "n7")),
        poll("n7", 30, ("n5", "n7"), commit=60),  # n3 and n4 last reported the first set.
        poll("n5", 40, ("n5", "n7"), commit=60),
    ]
    assert [one.voters for one in memberships(samples)] == [
        ("n3", "n4", "n5"),
        ("n4", "n5", "n7"),
        ("n5", "n7"),
    ]


def test_there_is_no_membership_if_no_status_has_a_configuration() -> None:
    assert memberships([poll("n1", 1, None)]) == ()


def test_snapshots_are_counted_over_all_boots_of_a_node() -> None:
    samples = [
        poll("n1", 1, FIVE, installs=1),
        poll("n1", 2, FIVE, installs=2),
        poll("n1", 3, FIVE, installs=0, boot=2),
        poll("n1", 4, FIVE, installs=1, boot=2),
        poll("n2", 5, FIVE),
    ]
    assert snapshots_installed(samples) == {"n1": 3, "n2": 0}
