"""A new cluster of replicas waits for all initial members, so empty ones cannot replace it."""

import pytest

from huffleraft import core
from huffleraft.driver import journal_from_state
from tests.huffleraft.driver.replica.earlier_release import EarlierRelease
from tests.huffleraft.driver.replica.scenes import Scene, addresses, working


def started(names, members):
    cluster = Scene()
    for name in names:
        cluster.start(name, members)
    cluster.run(3)
    return cluster


def test_a_new_cluster_elects_no_leader_until_each_initial_member_was_heard():
    cluster = started("ab", "abc")
    assert cluster.leaders() == []
    assert [one.unheard for one in cluster.up.values()] == [("c",), ("c",)]

    cluster.start("c", "abc")
    cluster.run(0.01)
    cluster.stop("c")
    cluster.run(3)
    assert [one.unheard for one in cluster.up.values()] == [(), ()]
    assert cluster.commits(*cluster.leaders())


def test_a_member_that_was_only_heard_counts_towards_a_later_quorum():
    cluster = started("ab", "abc")
    cluster.start("c", "abc")
    cluster.run(0.01)
    cluster.stop("c")
    cluster.run(3)
    assert cluster.commits(*cluster.leaders(), b"first")

    cluster.stop("b")
    cluster.start("a")
    cluster.start("c")
    cluster.run(3)
    assert cluster.states["c"] == [b"first"]


@pytest.mark.parametrize("index", [2, 3, 4])
def test_founding_goes_on_if_all_restart_before_the_identity_is_recorded(index):
    cluster = Scene()
    cluster.passes = lambda *seen: all(one.index < index for one in getattr(seen[2], "entries", ()))
    for name in "abc":
        cluster.start(name, "abc")
    cluster.run(3, until=cluster.leaders)
    cluster.run(0.05)

    cluster.passes = lambda *_: True
    for name in "abc":
        cluster.start(name)
    cluster.run(3)
    assert cluster.commits(*cluster.leaders())


@pytest.mark.parametrize("wiped", ["ab", "ac", "bc"])
def test_a_wiped_majority_serves_nothing_and_halts_when_the_survivor_returns(wiped):
    cluster = working()
    (survivor,) = set("abc") - set(wiped)
    cluster.stop(*"abc")
    for name in wiped:
        del cluster.journals[name]
        cluster.start(name, "abc")
    cluster.run(3)
    assert cluster.leaders() == []

    cluster.start(survivor)
    cluster.run(3)
    assert cluster.causes == dict.fromkeys(wiped, core.HaltCause.ENTRIES_LOST)


def test_a_survivor_from_before_identities_also_keeps_a_wiped_majority_waiting():
    cluster = working(kind=EarlierRelease)
    cluster.stop(*"abc")
    del cluster.journals["b"], cluster.journals["c"]
    for name in "abc":
        cluster.start(name, "abc")
    cluster.run(3)
    assert cluster.leaders() == []
    assert cluster.up["b"].unheard == cluster.up["c"].unheard == ("a",)


def test_members_that_have_served_need_only_a_quorum():
    cluster = working()
    cluster.stop(*"abc")
    for name in "ab":
        cluster.start(name, "abc")
    cluster.run(3)
    assert cluster.commits(*cluster.leaders())


def test_members_with_imported_data_need_only_a_quorum():
    cluster = Scene()
    for name in "ab":
        cluster.journals[name] = journal_from_state(name, addresses("abc"), b"old", cluster="")
        cluster.start(name)
    cluster.run(3)
    assert cluster.commits(*cluster.leaders())
