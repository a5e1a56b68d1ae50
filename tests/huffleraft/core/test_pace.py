"""Tests of how large a leader makes its appends (§10.2.2)."""

from dataclasses import replace

import pytest

from huffleraft.core import ClientRequested, Entry, Probe, Progress, Replicate, Timer, TimerExpired
from huffleraft.core.batches import next_batch
from huffleraft.core.identities import REMOVED_MAX, ClusterIdentity, Identities
from huffleraft.core.policies.batching import REPEATED_BYTES, budget
from huffleraft.core.policies.pace import Pace
from huffleraft.core.state import Membership
from huffleraft.driver import DATAGRAM_LIMITS
from huffleraft.driver.replica.values import encode
from tests.huffleraft.core.building import appended, durable, leader, receive, sent, take


class Link:
    """A leader, and its appends to n2 that are in flight. n3 keeps up."""

    def __init__(self, count, size=1024):
        self.server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
        self.appends = []
        self.propose(count, size)

    def note(self, server, effects):
        self.appends += [one.entries for one in sent(effects, "n2") if one.entries]
        response = appended("1:1", server.log.last_index, term=2, source="n3")
        self.server, _ = receive(durable(server), response)

    def propose(self, count, size=1024):
        self.note(*take(self.server, ClientRequested(tuple(enumerate([bytes(size)] * count)))))

    def acknowledge(self, count):
        for _ in range(count):
            last = self.appends.pop(0)[-1]
            self.note(*receive(self.server, appended("1:1", last.index, term=2)))

    def expire(self, timer):
        self.note(*take(self.server, TimerExpired(timer)))

    def sizes(self):
        return [len(entries) for entries in self.appends]


def test_10_2_2_appends_start_small_and_the_remainder_does_not_wait():
    assert Link(9).sizes() == [4, 4, 1]
    assert Link(70, size=0).sizes() == [32, 32, 6]


def test_10_2_2_a_partly_filled_append_waits_behind_any_number_of_appends():
    for full in range(4):
        link = Link(32 * full + 1, size=0)
        link.propose(1, size=0)

        assert link.sizes() == [32] * full + [1]


@pytest.mark.parametrize("size, count", [(REPEATED_BYTES, 1), (REPEATED_BYTES + 1, 0)])
def test_10_2_2_a_repeated_probe_carries_entries_only_up_to_its_limit(size, count):
    server, progress = Link(1, size).server, Progress(3, 2, Probe(repeats=True))

    assert len(next_batch(server, progress, budget(server, "n2", progress))) == count


def test_10_2_2_appends_grow_to_what_arrived_between_two_heartbeats():
    link = Link(200)
    link.acknowledge(8)

    assert link.sizes() == [4, 8, 12, 16, 20, 24, 28, 32]


def test_10_2_2_appends_stay_small_if_each_takes_a_heartbeat_interval():
    link = Link(100)
    for _ in range(8):
        link.acknowledge(1)
        link.expire(Timer.HEARTBEAT)

    assert link.sizes() == [4] * 8


def test_10_2_2_appends_shrink_when_a_backlog_moves_slowly():
    link = Link(400)
    link.acknowledge(8)
    link.expire(Timer.CHECK_QUORUM)
    link.acknowledge(1)
    link.expire(Timer.CHECK_QUORUM)
    link.acknowledge(1)

    assert link.sizes()[-1] == 4


@pytest.mark.parametrize("responds, sizes", [(True, [8]), (False, [4, 4])])
def test_10_2_2_an_idle_peer_keeps_its_pace_unless_it_is_silent(responds, sizes):
    link = Link(32)
    link.acknowledge(8)
    for _ in range(3):
        if responds:
            link.note(*receive(link.server, appended("1:1", 34, term=2)))
        link.expire(Timer.CHECK_QUORUM)
    link.propose(8)

    assert link.sizes() == sizes


def test_10_2_2_configurations_with_many_past_members_fit_a_datagram():
    for mode in (Replicate(), Probe(), Probe(repeats=True)):
        for width in (3, 64):
            check_configurations(mode, width)


def check_configurations(mode, width):
    server = leader(term=1, limits=DATAGRAM_LIMITS)
    past = tuple((f"{number:0{width}}", 1 << 62) for number in range(REMOVED_MAX))
    large = replace(server.configuration, identities=Identities(ClusterIdentity(1, 1), past))
    log = server.log.append(tuple(Entry(2, index, large) for index in range(3, 300)))
    server = replace(server, log=log, membership=Membership(large, log.last_index))

    progress = Progress(3, 2, mode, pace=Pace(1 << 30))
    entries = next_batch(server, progress, budget(server, "n2", progress))

    assert entries or mode.repeats
    assert sum(len(encode(Entry, one, 2)) for one in entries) <= DATAGRAM_LIMITS.bytes_per_append
