"""Replicas distinguish a copy that runs beside a member from a member that has moved. O6"""

from collections import defaultdict
from contextlib import suppress
from itertools import product

import pytest

from huffleraft import core
from huffleraft.driver import DecodeError, Timing
from huffleraft.driver.replica.packets import decode_packet
from tests.huffleraft.driver.replica.scenes import addresses, ask, led_by, split, working


@pytest.mark.parametrize("is_behind", [False, True])
def test_a_copy_is_refused_while_the_original_runs(is_behind):
    cluster = led_by(working(), "a")
    cluster.journals["c-copy"] = cluster.journals["c"]
    assert not is_behind or cluster.commits("a")
    cluster.start("c-copy", address="c-copy")
    cluster.stop("b")
    cluster.run(4)
    assert cluster.commits("a", b"last")
    assert (cluster.states["c"][-1], cluster.states["c-copy"]) == (b"last", [])
    if is_behind:
        assert cluster.causes == {"c-copy": core.HaltCause.ENTRIES_LOST}
    else:
        assert cluster.halts.keys() <= {"c-copy"}
        assert "two processes run as c" in cluster.up["a"].refused_peers["c"]


def test_followers_refuse_a_copy_too_so_that_it_cannot_win_an_election():
    cluster = led_by(working(), "a")
    cluster.journals["c-copy"] = cluster.journals["c"]
    cluster.start("c-copy", address="c-copy", timing=Timing(election_min=0.2, election_max=0.2))
    cluster.run(3)
    cluster.stop("a")
    cluster.run(3)
    assert cluster.states["c-copy"] == []
    assert "the one at c-copy" in cluster.up["b"].refused_peers["c"]


def test_a_follower_that_joined_later_accepts_the_original_after_its_copy_has_stopped():
    cluster = led_by(working(), "a")
    cluster.change("abc", "d")
    cluster.change("abcd")
    cluster.journals["c-copy"] = cluster.journals["c"]
    cluster.start("c-copy", address="c-copy")
    cluster.run(3)
    cluster.stop("c-copy", "a")
    cluster.run(10)
    (leader,) = cluster.leaders()
    assert cluster.commits(leader)


def test_a_copy_stays_reported_when_its_original_is_checked_again():
    cluster = led_by(working(), "a")
    cluster.journals["c-copy"] = cluster.journals["c"]
    cluster.start("c-copy", address="c-copy")
    cluster.run(4)
    outcome = ask(cluster, "a", "change_members", add=addresses("d"))
    assert isinstance(outcome, core.Committed)
    assert "the one at c-copy" in cluster.up["a"].refused_peers["c"]


def move(cluster, old, new):
    cluster.stop(old)
    cluster.journals[new] = cluster.journals[old]
    cluster.start(new, address=new)


def test_a_member_that_has_moved_is_not_taken_for_a_copy():
    cluster = led_by(working(), "a")
    move(cluster, "c", "c-moved")
    cluster.run(2)
    assert (cluster.states["c-moved"], cluster.refusals) == ([b"first"], {})


def record_packets(replica):
    """Return the packets of format 2 that *replica* receives from now on, by reply address."""
    packets, receive = defaultdict(list), replica.receive

    def record(data, now):
        if (packet := decode_packet(data)).sender:
            packets[packet.reply_address].append(data)
        receive(data, now)

    replica.receive = record
    return packets


def test_a_late_packet_from_before_a_second_move_is_not_taken_for_a_copy():
    cluster = led_by(working(), "a")
    packets = record_packets(cluster.up["a"])
    move(cluster, "c", "c-moved")
    cluster.run(0.05)
    split(cluster, {"c-moved"})
    cluster.run(2)
    move(cluster, "c-moved", "c-moved-again")
    cluster.run(0.2)
    assert cluster.states["c-moved-again"] == [b"first"]

    cluster.up["a"].receive(packets["c-moved"][-1], cluster.now)

    assert cluster.up["a"].refused_peers == {}


@pytest.mark.long
@pytest.mark.parametrize("leader", "ab")
@pytest.mark.parametrize("late", [["c"], ["c1"], ["c", "c1"], ["c1", "c"]], ids="+".join)
def test_processes_that_never_overlap_are_not_reported_however_late_their_packets(leader, late):
    for pause, lifetime in product([0.1, 0.5, 1.3], [1, 15]):
        cluster = led_by(working(is_checked=False), leader)  # minutes of idle heartbeats
        packets = record_packets(cluster.up["a"])
        for old, new, pauses in ("c", "c", 1), ("c", "c1", lifetime), ("c1", "c2", 15):
            move(cluster, old, new)
            for _ in range(pauses):
                cluster.run(pause)
                for name in late:
                    for packet in dict.fromkeys(packets[name]):
                        cluster.up["a"].receive(packet, cluster.now)
        assert all(packets[name] for name in late)
        assert (cluster.refusals, cluster.halts) == ({}, {}), (pause, lifetime)


def test_a_copy_cannot_replace_an_original_that_was_not_asked():
    cluster = led_by(working(), "a")
    follower = cluster.up["b"]
    packets = record_packets(follower)
    cluster.journals["c-copy"] = cluster.journals["c"]
    cluster.start("c-copy", address="c-copy")
    cluster.run(3)
    cluster.stop("c-copy")
    packet = packets["c-copy"][-1]
    cluster.run(0.1)
    for _ in range(2):  # the second comes too soon for another greeting
        with suppress(DecodeError):
            follower.receive(packet, cluster.now)
        cluster.serve("b")
        cluster.serve("c")
    cluster.run(1)

    with pytest.raises(DecodeError, match="the one at c-copy"):
        follower.receive(packet, cluster.now)


@pytest.mark.long
def test_two_copies_do_not_hide_each_other():
    cluster = led_by(working(), "a")
    for name in "c1", "c2":
        cluster.journals[name] = cluster.journals["c"]
        cluster.start(name, address=name, timing=Timing(election_min=0.3, election_max=0.4))
    cluster.run(4)
    assert "two processes run as c" in cluster.up["a"].refused_peers["c"]


def test_the_report_ends_when_the_copy_takes_the_place_of_a_stopped_original():
    cluster = led_by(working(), "a")
    cluster.journals["c-copy"] = cluster.journals["c"]
    cluster.start("c-copy", address="c-copy")
    cluster.run(4)
    assert "c" in cluster.up["a"].refused_peers
    cluster.stop("c")
    cluster.run(4)
    assert (cluster.states["c-copy"], cluster.up["a"].refused_peers) == ([b"first"], {})
