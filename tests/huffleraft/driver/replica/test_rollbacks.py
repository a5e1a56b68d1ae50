"""A member that meets a history without its committed entries keeps them, and reports that. O6"""

from pathlib import Path

import pytest

from huffleraft.core import HaltCause
from huffleraft.driver import DecodeError, Replica, decode_journal, encode_image, history_keeper
from huffleraft.driver.history import History, Leadership
from huffleraft.driver.replica.frames import PACKET_FORMAT, frame
from tests.huffleraft.driver.replica.rollbacks import WENT_BACK, roll_back_any
from tests.huffleraft.driver.replica.scenes import (
    assert_serves,
    commands_in,
    grown,
    led_by,
    restart,
    split,
    working,
    write,
)


def history_of(cluster, name):
    return decode_journal(cluster.journals[name]).history


def hand_over(cluster, side, times=1):
    for _ in range(times):
        led_by(cluster, min(set(side) - set(cluster.leaders())))


def went_back(*, reuses_term, idle=1.2):
    """Return a cluster in which a and b run on older copies, while c is down and has ``paid``."""
    cluster = working()
    older = dict(cluster.journals)
    if reuses_term:
        restart(cluster, "abc")
    write(cluster, "abc", command=b"paid")
    cluster.run(idle)
    cluster.stop("c")
    restart(cluster, "ab", older)
    terms = {history_of(cluster, name).leaderships[-1].term for name in "abc"}
    assert (len(terms) == 1) == reuses_term
    return cluster


def assert_keeps_the_last_copy(cluster):
    assert cluster.causes == {"c": HaltCause.CONTRADICTION}
    assert commands_in(cluster.journals["c"]) == [b"first", b"paid"]


@pytest.mark.parametrize("reuses_term", [True, False])
def test_a_snapshot_of_older_copies_does_not_overwrite_a_member_that_was_down(reuses_term):
    cluster = went_back(reuses_term=reuses_term)
    write(cluster, "ab", 10)
    cluster.compact()
    restart(cluster, "ab")
    restart(cluster, "c")
    assert_keeps_the_last_copy(cluster)


def test_entries_of_a_reused_term_are_not_spliced_even_if_none_is_known_to_be_committed():
    cluster = went_back(reuses_term=True, idle=0)
    write(cluster, "ab", command=b"other")
    hand_over(cluster, "ab")
    restart(cluster, "c")
    assert_keeps_the_last_copy(cluster)


def test_a_member_that_joins_gets_the_table_with_a_snapshot():
    cluster = working()
    hand_over(cluster, "ab")
    cluster.compact()
    cluster.start("d")
    cluster.add_learner("d")
    assert cluster.hosts["d"].restores
    assert history_of(cluster, "d") == history_of(cluster, "a")


def test_a_leader_that_has_the_same_token_is_exposed_by_its_entries(monkeypatch):
    """That is a leader which was resumed from a snapshot of its memory."""
    create = history_keeper.HistoryKeeper.__init__
    monkeypatch.setattr(
        history_keeper.HistoryKeeper, "__init__", lambda *given: create(*given[:-1], lambda: 7)
    )
    cluster = went_back(reuses_term=True)
    write(cluster, "ab", command=b"other")
    restart(cluster, "c")
    assert_keeps_the_last_copy(cluster)


def test_a_learner_reports_voters_that_have_forgotten_it():
    cluster = working()
    older = dict(cluster.journals)
    cluster.start("d")
    cluster.add_learner("d")
    restart(cluster, "abcd", older | {"d": cluster.journals["d"]})
    assert cluster.causes == {"d": HaltCause.CONTRADICTION}


# Members that have lost nothing.


def test_a_lagging_witness_takes_a_snapshot_from_its_own_side_although_the_term_was_reused():
    cluster, older = grown("abc", "abcde", reuses_term=True)
    witness = "c"  # The older copies know no later member, and so would send it nothing.
    split(cluster, witness)
    write(cluster, "abcde", 30)
    cluster.compact()
    cluster.stop(*set("abcde") - {witness})
    current = dict(cluster.journals)
    restart(cluster, "ab", older)
    assert cluster.up["a"].server.current_term == cluster.up[witness].server.current_term
    write(cluster, "ab", 10)
    split(cluster, "")
    cluster.run(2)
    assert decode_journal(cluster.journals[witness]).dispute.rivals

    restart(cluster, "abcde".replace(witness, ""), current)
    assert_serves(cluster, "abcde")


def test_a_member_with_an_uncommitted_tail_takes_a_snapshot():
    cluster = led_by(working(), "c")
    split(cluster, "c")
    cluster.up["c"].propose_batch([b"lost"] * 20, cluster.now)
    cluster.run(3)
    write(cluster, "ab", command=b"paid")
    cluster.compact()
    split(cluster, "")
    restart(cluster, "abc")
    assert_serves(cluster, "abc")


@pytest.mark.parametrize("compacts", [True, False])
def test_a_member_that_is_older_than_the_table_catches_up(monkeypatch, compacts):
    monkeypatch.setattr(history_keeper, "LEADERSHIPS_MAX", 2)
    cluster = led_by(working(), "a")
    cluster.stop("c")
    write(cluster, "ab", command=b"paid")
    hand_over(cluster, "ab", times=3)
    if compacts:
        cluster.compact()
    restart(cluster, "c")
    assert_serves(cluster, "abc")
    assert history_of(cluster, "c").leaderships == history_of(cluster, "a").leaderships


# The journal.


def test_the_commit_index_is_stored_with_the_next_write_or_else_after_a_second():
    cluster = led_by(working(), "a")
    cluster.run(2)
    write(cluster, "abc")
    first = cluster.up["a"].server.commit_index
    assert [history_of(cluster, name).committed for name in "abc"] == [first - 1] * 3
    write(cluster, "abc")
    assert [history_of(cluster, name).committed for name in "abc"] == [first] * 3
    cluster.run(1)
    assert [history_of(cluster, name).committed for name in "abc"] == [first + 1] * 3
    journals = dict(cluster.journals)
    cluster.run(3)
    assert cluster.journals == journals


def test_a_member_that_joins_stores_its_history_although_another_is_down():
    cluster = led_by(working(), "a")
    cluster.stop("c")
    cluster.start("d")
    cluster.add_learner("d")
    assert history_of(cluster, "d") == history_of(cluster, "a")


def test_a_journal_of_format_6_keeps_its_history():
    journal = Path(__file__).with_name("history.journal").read_bytes()
    image = decode_journal(journal)
    rows = ((1, 1, 0), (2, 2, 2532514605801220652), (3, 6, 949996392141379192))
    assert image.history == History(7, tuple(Leadership(*row) for row in rows))
    assert decode_journal(encode_image(image)) == image
    assert decode_journal(Replica("c", journal, 0.0).next_write().data).history == image.history
    assert commands_in(journal) == [b"first", b"paid"]


def test_a_packet_from_before_the_previous_release_is_refused_with_a_remedy():
    with pytest.raises(DecodeError, match=r"before 0\.13\.0; stop all members"):
        Replica("b", b"", 0.0).receive(frame(b"", PACKET_FORMAT - 1), 0.0)


# Any subset of the members.


@pytest.mark.long
def test_no_member_is_overwritten_or_spliced_whichever_members_go_back():
    assert sum(roll_back_any(seed)[WENT_BACK] for seed in range(6))
