"""Replicas distinguish their own cluster and members from others with the same names. O6"""

from itertools import count, product

import pytest

from huffleraft import core
from huffleraft.core import identities
from huffleraft.core.identities import ClusterIdentity
from huffleraft.driver import Replica, Timing, decode_journal
from huffleraft.driver.identity import Mismatch, Passport, check_passport
from tests.huffleraft.driver.replica.earlier_release import EarlierRelease
from tests.huffleraft.driver.replica.scenes import Scene, addresses, ask, led_by, split, working

LOST = core.HaltCause.ENTRIES_LOST


def wipe(cluster, names, members=None):
    for name in names:
        del cluster.journals[name]
        cluster.start(name, members)


# Recording.


def test_every_member_stores_the_identities_of_the_cluster_and_of_all_storages():
    cluster = working()
    cluster.start("d")
    cluster.add_learner("d")
    cluster.compact()
    disks = {name: decode_journal(journal) for name, journal in cluster.journals.items()}
    (known,) = {disk.snapshot.configuration.identities for disk in disks.values()}
    assert known.cluster.is_final
    assert dict(known.storages) == {name: disk.storage for name, disk in disks.items()}
    assert len({0, known.cluster.number, *dict(known.storages).values()}) == 6
    assert working().up["a"].server.configuration.identities.cluster != known.cluster


def stalled_at(index):
    """Return a new cluster and its leader, whose entry at *index* has reached no peer."""
    cluster = Scene()
    cluster.passes = lambda *seen: all(one.index < index for one in getattr(seen[2], "entries", ()))
    for name in "abc":
        cluster.start(name, "abc")
    while not cluster.leaders():
        cluster.run(0.05)
    return cluster, *cluster.leaders()


def test_the_first_commands_follow_the_identity_in_their_order():
    cluster, name = stalled_at(2)
    for command in (b"1", b"2"):
        cluster.up[name].propose(command, cluster.now)
    split(cluster, "")
    cluster.run(0.3)
    entries = cluster.up[name].server.log.between(4, 6)
    assert entries[0].payload.identities.cluster.is_final
    assert [entry.payload for entry in entries[1:]] == [b"1", b"2"]
    assert set(cluster.outcomes) == {(name, 1), (name, 2)}


@pytest.mark.parametrize("index", [3, 4])
@pytest.mark.parametrize(
    "request_", [("transfer_leadership", None), ("change_to", addresses("ab"))]
)
def test_a_request_waits_for_an_entry_with_identities(index, request_):
    cluster, name = stalled_at(index)
    assert ask(cluster, name, *request_) is None
    split(cluster, "")
    cluster.run(0.3)
    assert isinstance(cluster.outcomes[name, 1], core.Committed | core.HandedOver)


@pytest.mark.long
@pytest.mark.parametrize("reason", [core.Reason.HALTED, core.Reason.NOT_LEADER])
@pytest.mark.parametrize(
    "index, request_", [(2, ("propose", b"")), (3, ("transfer_leadership", None))]
)
def test_a_waiting_request_is_rejected_when_the_leader_ends(index, request_, reason):
    cluster, name = stalled_at(index)
    ask(cluster, name, *request_)
    split(cluster, name)
    if reason is core.Reason.HALTED:
        cluster.up[name].stop(cluster.now)
    cluster.run(3)
    assert cluster.outcomes == {(name, 1): core.Rejected(reason, None)}


def test_a_leader_whose_proposed_identity_was_lost_adopts_the_next_one():
    cluster, name = stalled_at(3)
    lost = cluster.up[name].server.configuration.identities.cluster
    for side in (name, ""):
        split(cluster, side)
        cluster.run(3)
    (final,) = {one.server.configuration.identities.cluster for one in cluster.up.values()}
    assert final.number != lost.number
    assert (cluster.halts, cluster.refusals) == ({}, {})


def test_only_an_earlier_proposal_that_is_not_final_can_have_been_replaced():
    for index, later, is_final in product([3, 4], [-1, 0, 1], [False, True]):
        cluster, name = stalled_at(index)
        server = cluster.up[name].server
        known = server.configuration.identities
        theirs = Passport(ClusterIdentity(1, known.cluster.term + later, is_final), 2, 3, 0, 0)
        is_accepted = (later, is_final) == (-1, False) or (later, index) == (1, 3)
        found = check_passport(server, known.storage_of(name), "z", theirs)
        assert found is (None if is_accepted else Mismatch.OTHER_CLUSTER)


# Lost storage.


@pytest.mark.long
@pytest.mark.parametrize("members", [None, "abc"])
@pytest.mark.parametrize("is_compacted", [False, True])
def test_a_wiped_member_halts_at_every_start_even_if_all_peers_have_restarted(
    members, is_compacted
):
    cluster = working()
    if is_compacted:
        cluster.compact()
    journal = cluster.journals.pop("c")
    for _ in range(2):
        for name in "abc":
            cluster.start(name, members)
        cluster.serve("c")  # or it would halt before it has written or sent anything
        cluster.run(2)
        assert (sorted(cluster.up), cluster.causes) == (["a", "b"], {"c": LOST})
        assert decode_journal(cluster.journals["c"]).vote.current_term <= 1
    assert any("c does not have the storage" in one for one in cluster.refusals.values())

    cluster.journals["c"] = journal
    cluster.start("c")
    cluster.run(13)
    assert cluster.states["c"] == [b"first"]
    assert not any(one.refused_peers for one in cluster.up.values())


def test_a_members_own_log_shows_which_storage_is_wrong():
    server = working().up["a"].server
    own = server.configuration.identities.storage_of("a")
    assert check_passport(server, own, "b", Passport(None, 1, 2, 0, 0)) is Mismatch.PEER_REPLACED
    assert check_passport(server, 1, "z", Passport(None, 1, 2, 0, 0)) is Mismatch.SELF_REPLACED


@pytest.mark.long
@pytest.mark.parametrize("has_twin", [False, True])
@pytest.mark.parametrize("leader", ["b", "d"])
def test_a_survivor_refuses_a_second_bootstrap_and_keeps_running(leader, has_twin):
    cluster = working()
    cluster.stop("a")
    journal = cluster.journals["a"]
    cluster.stop("b", "c")
    wipe(cluster, "abc", "abc")
    if not has_twin:
        cluster.run(0.01)
        cluster.stop("a")
    cluster.start("d")
    cluster.run(3)
    cluster.add_learner("d")
    ask(cluster, *cluster.leaders(), "change_to", addresses("abcd"))
    assert led_by(cluster, leader).commits(leader, b"foreign")

    cluster.journals["a"] = journal
    cluster.start("a")
    cluster.run(2)
    assert cluster.halts == {}
    assert cluster.up["a"].server.log == decode_journal(journal).log
    assert "founded separately" in cluster.up["a"].refused_peers[leader]
    assert "founded separately" in cluster.up[leader].refused_peers["a"]


def test_a_second_bootstrap_cannot_halt_a_member_whose_data_has_no_identity():
    cluster = working()
    cluster.journals["a"] = working(kind=EarlierRelease).journals["a"]
    cluster.start("a")
    cluster.run(2)
    assert cluster.halts == {}
    assert set(cluster.up["a"].refused_peers) == {"b", "c"}


# Removed members.


@pytest.mark.long
@pytest.mark.parametrize("kind", [Replica, EarlierRelease])
def test_a_removed_member_cannot_be_added_again(kind):
    cluster = led_by(working(kind=kind), "b")
    ask(cluster, "b", "change_to", addresses("bc"))
    cluster.stop("a")
    for _ in range(2):
        for name in "bc":
            cluster.start(name)
        cluster.run(3)
        cluster.compact()
    outcome = ask(cluster, *cluster.leaders(), "change_to", addresses("bc"), learners={"a": "a"})
    assert outcome == core.Rejected(core.Reason.CONFIGURATION_INVALID, *cluster.leaders())


def test_the_earliest_removal_is_forgotten_first(monkeypatch):
    monkeypatch.setattr(identities, "REMOVED_MAX", 2)
    cluster = working("a")
    for learners in ("wxyz", "wxy", "xy", "x", ""):
        ask(cluster, "a", "change_to", addresses("a"), learners=addresses(learners))
    assert cluster.up["a"].server.configuration.identities.removed("a") == ["w", "y", "x"]


# Promises.

SLOW = Timing(election_min=3, election_max=4)


def lease_read_when_cut_off(cluster):
    assert ask(cluster, "a", "read", lease=True) == [b"first"]
    split(cluster, "a")
    return ask(cluster, "a", "read", lease=True)


@pytest.mark.long
@pytest.mark.parametrize(
    "peer, has_lease",
    [
        ({"timing": SLOW, "lease": True}, True),
        ({"timing": SLOW}, False),
        ({"lease": True}, False),
    ],
)
def test_a_lease_needs_a_quorum_of_promises_that_are_long_enough(peer, has_lease):
    cluster = Scene()
    for name, options in {"a": {"timing": SLOW, "lease": True}, "b": peer, "c": {}}.items():
        cluster.start(name, "abc", **options)
    cluster.run(5)
    assert led_by(cluster, "a").commits("a", b"first")
    assert lease_read_when_cut_off(cluster) == ([b"first"] if has_lease else None)


@pytest.mark.parametrize("lease", [False, True])
def test_a_promise_is_kept_across_restarts_and_then_dropped(lease):
    cluster = Scene()
    for name in "abc":
        cluster.start(name, "abc", timing=SLOW, lease=True)
    cluster.run(5)
    assert led_by(cluster, "a").commits("a", b"first")
    assert lease_read_when_cut_off(cluster)
    for name in "bcbc":
        cluster.start(name, lease=lease)
        cluster.run(0.05)
    cluster.run(2.5)
    assert cluster.leaders() == ["a"]
    cluster.run(2)
    assert cluster.commits(max(cluster.leaders()))
    assert decode_journal(cluster.journals["b"]).promise == (0.6 if lease else 0)


@pytest.mark.long
@pytest.mark.parametrize("lost", range(3))
def test_another_cluster_stays_refused_after_restarts_and_a_lost_packet(lost):
    cluster = Scene()
    for name in "abc":
        cluster.start(name, "abc")
    cluster.run(0.01)
    split(cluster, "ab")
    wipe(cluster, "c", "cd")
    cluster.start("d", "cd")
    cluster.run(3)
    for name in "ab":  # their term is then the higher one
        cluster.start(name)
    cluster.run(3)
    assert cluster.commits(min(cluster.leaders()), b"foreign")
    cluster.start("c")
    arrivals = count()
    cluster.passes = lambda source, to, _: source == "d" or to != "c" or next(arrivals) != lost
    cluster.run(2)
    assert (cluster.states["c"], cluster.halts) == ([], {})
    assert min(cluster.leaders()) in cluster.up["c"].refused_peers
