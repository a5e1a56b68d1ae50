"""An older minority halts no current member, and a witness that runs on loses no entry. O6"""

from itertools import product
from pathlib import Path

import pytest

from huffleraft.core import HaltCause
from huffleraft.driver import Replica, decode_journal, encode_image
from huffleraft.driver.replica.packets import decode_packet
from tests.huffleraft.driver.members import change_to
from tests.huffleraft.driver.replica.scenes import (
    addresses,
    assert_serves,
    commands_in,
    grown,
    hide_tables,
    led_by,
    restart,
    split,
    working,
    write,
)

BOTH = (False, True)


@pytest.mark.parametrize("reuses_term", [False, pytest.param(True, marks=pytest.mark.long)])
def test_the_first_member_stops_on_a_copy_from_before_the_others_joined(reuses_term):
    cluster, older = grown("a", "abc", reuses_term=reuses_term)
    if reuses_term:  # then no entries conflict, and only a reminder shows the loss
        led_by(cluster, "b").run(2)
    restart(cluster, "a", older)
    assert cluster.causes["a"] is HaltCause["ENTRIES_LOST" if reuses_term else "CONTRADICTION"]
    assert "save its data" in cluster.halts["a"]
    assert_serves(cluster, "bc")


def test_a_peer_that_was_never_heard_is_shown_the_latest_commit(monkeypatch):
    cluster = working("abc")
    split(cluster, "c")
    restart(cluster, "ab")
    (name,) = set(cluster.leaders()) - {"c"}
    send, shown = cluster.send, []

    def record(source, target, data):
        if (source, target) == (name, "c"):
            shown.append(decode_packet(data).sender.passport.applied.index)
        send(source, target, data)

    monkeypatch.setattr(cluster, "send", record)
    for command in (b"first", b"second"):
        write(cluster, "ab", command=command)
        shown.clear()
        cluster.run(0.5)
        assert set(shown) == {cluster.up[name].server.last_applied}


@pytest.mark.full
@pytest.mark.parametrize("before, after, stale", [("a", "abc", "a"), ("abc", "abcde", "ab")])
@pytest.mark.parametrize(
    "learners, reuses, leads, writes", list(product(BOTH, BOTH, BOTH, (1, 30)))
)
def test_an_older_minority_halts_no_current_member(
    before, after, stale, learners, reuses, leads, writes
):
    cluster, older = grown(before, after, with_learners=learners, reuses_term=reuses)
    current = after.removeprefix(stale)
    cluster.passes = lambda source, target, _: (
        (source in stale) == (target in stale) and (leads or source in stale)
    )
    restart(cluster, stale, older)
    write(cluster, stale, writes)
    split(cluster, "")
    cluster.run(5)
    assert_serves(cluster, current)
    assert "a" in cluster.halts or before != "a", "an only voter must stop"

    restart(cluster, current, seconds=5)  # they forget their commit indexes
    assert_serves(cluster, current)


@pytest.mark.long
@pytest.mark.parametrize("learners, compacts", list(product(("", "bc"), BOTH)))
def test_former_voters_on_older_copies_do_not_stop_an_only_voter(learners, compacts):
    cluster = led_by(working(), "a")
    older = dict(cluster.journals)
    cluster.change("a", learners)
    write(cluster, "a", command=b"paid")
    if compacts:
        cluster.compact()
    split(cluster, "a")
    restart(cluster, "bc", older)
    write(cluster, "bc", 30)
    split(cluster, "")
    cluster.run(3)
    assert_serves(cluster, "a")
    assert cluster.up["a"].refused_peers


def test_an_only_voter_that_lost_an_unsynced_change_keeps_running():
    cluster = working("a")
    cluster.change("a", "b")
    write(cluster, "a", command=b"paid")
    change_to(cluster.up["a"], addresses("ab"), cluster.now)
    cluster.up["a"].propose_batch([bytes(2000)] * 5, cluster.now)
    for _, packet in cluster.up["a"].outgoing():
        cluster.up["b"].receive(packet, cluster.now)
    assert cluster.up["b"].server.configuration.is_joint
    assert cluster.up["b"].server.log.last_index > cluster.up["a"].server.disk.last_index + 1
    restart(cluster, "a")
    assert_serves(cluster, "ab")


def test_a_witness_that_had_a_leader_still_protects_its_entries_after_a_restart():
    cluster, older = grown("abc", "abcde")
    split(led_by(cluster, "d"), "ab")
    for journals in (older, None, None):  # their term passes that of the others
        restart(cluster, "ab", journals)
    split(cluster, "")
    cluster.run(1)
    assert not decode_journal(cluster.journals["c"]).dispute.rivals
    split(cluster, "abc")
    restart(cluster, "c")
    assert b"paid" in commands_in(cluster.journals["c"])


def witness_of_one():
    """Return a cluster in which a and b run on older copies, and c has met only a."""
    cluster = working()
    older = dict(cluster.journals)
    write(cluster, "abc", command=b"paid")
    split(cluster, "c")
    restart(cluster, "ab", older)
    cluster.passes = lambda source, target, _: {source, target} != {"b", "c"}
    cluster.run(3)
    assert (cluster.halts, list(cluster.up["c"].refused_peers)) == ({}, ["a"])
    return cluster


def test_a_witness_halts_once_its_side_cannot_have_a_quorum():
    cluster = witness_of_one()
    split(cluster, "")
    cluster.run(3)
    assert cluster.causes == {"c": HaltCause.CONTRADICTION}
    assert decode_journal(cluster.journals["c"]).dispute is None


@pytest.mark.long
@pytest.mark.parametrize("leader, compacts, has_tables", list(product("ab", BOTH, BOTH)))
def test_a_witness_keeps_the_last_copy_after_every_process_has_restarted(
    leader, compacts, has_tables, monkeypatch
):
    if not has_tables:
        hide_tables(monkeypatch)
    cluster = witness_of_one()
    cluster.stop("c")
    write(cluster, "ab", 30)
    if compacts:
        cluster.compact()
    restart(cluster, "ab")
    split(led_by(cluster, leader), "")
    restart(cluster, "c")
    assert commands_in(cluster.journals["c"]) == [b"first", b"paid"]
    is_unsure = compacts and not has_tables
    assert "only copy" in (
        cluster.up["c"].refused_peers[leader] if is_unsure else cluster.halts["c"]
    )


@pytest.mark.long
def test_a_lagging_witness_takes_a_snapshot_from_its_own_side():
    cluster, older = grown("a", "abc")
    split(led_by(cluster, "b"), "c")
    write(cluster, "ab", 5)
    cluster.compact()
    split(cluster, "b")
    restart(cluster, "a", older)
    assert "a" in cluster.up["c"].refused_peers
    split(cluster, "")
    cluster.run(4)
    assert_serves(cluster, "bc")


def test_the_right_journals_end_a_dispute():
    cluster, older = grown("abc", "abcde")
    right = dict(cluster.journals)
    cluster.passes = lambda source, target, _: {source, target} == {"a", "b"}
    restart(cluster, "ab", older)
    split(cluster, "abc")
    cluster.run(3)
    assert decode_journal(cluster.journals["c"]).dispute.rivals

    split(cluster, "")
    restart(cluster, "ab", right)
    assert_serves(cluster, "abcde")
    assert not decode_journal(cluster.journals["c"]).dispute.rivals
    cluster.compact()
    assert decode_journal(cluster.journals["c"]).dispute is None


def test_a_journal_of_format_5_keeps_its_dispute():
    journal = Path(__file__).with_name("dispute.journal").read_bytes()
    image = decode_journal(journal)
    assert encode_image(image) == journal
    assert (image.dispute.held, image.dispute.rivals[0][0]) == (image.log.last_id, "a")
    assert decode_journal(Replica("c", journal, 0.0).next_write().data).dispute == image.dispute
    assert commands_in(journal) == [b"first", b"paid"]
