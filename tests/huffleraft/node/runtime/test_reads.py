"""The results of reads, and the errors when they cannot be served."""

from __future__ import annotations

import pytest

from huffleraft.core import Entry, Reason, Rejected, Reply, Server
from huffleraft.errors import HuffleraftError, NoLeader, NotLeader, ReadTimedOut, TooStale
from huffleraft.node.codec.peer_messages import Kind
from huffleraft.node.consistency import Staleness
from huffleraft.node.kv.queries import Get, encode_query
from huffleraft.node.runtime.requests.answers import Answers
from huffleraft.node.runtime.requests.batches import Batches
from huffleraft.node.runtime.requests.forwarding import Forwarding
from huffleraft.node.runtime.requests.member_changes import MemberChanges
from huffleraft.node.runtime.requests.pending import LocalRequest, PendingRequests, given_up
from huffleraft.node.runtime.requests.reads import Freshness, Reads
from tests.huffleraft.core.building import append, follower, receive
from tests.huffleraft.node.runtime.harness import FAST, ManualClock, context

pytestmark = pytest.mark.anyio


def committed(index: int) -> Server:
    """Return a follower whose commit index is *index*."""
    entries = [f"{number}:1" for number in range(1, index + 1)]
    server, _ = receive(follower(*entries), append(entries[-1], term=1, commit=index))
    return server


async def test_a_stale_read_reports_the_entries_that_are_committed_but_not_applied() -> None:
    server, clock = committed(3), ManualClock()
    reading = Reads(context(server, clock=clock))
    reading.contact.heard(append("3:1", term=1), server, clock.now())
    clock.time += 0.25

    answer = await reading.stale(encode_query(Get("k")), clock.now() + 1)

    assert answer.index == 0
    assert answer.staleness == Staleness(0.25, 3)


async def test_a_stale_read_is_refused_if_the_state_could_be_older_than_allowed() -> None:
    server, clock = committed(1), ManualClock()
    shared = context(server, clock=clock)
    reading, query = Reads(shared), encode_query(Get("k"))
    with pytest.raises(TooStale, match="unknown age"):
        await reading.stale(query, clock.now() + 1, 10)

    clock.time += 1 / 64  # too short to count as a pause
    reading.heard(append("1:1", term=1, commit=1), clock.now())
    clock.time += 0.25
    with pytest.raises(TooStale, match="unknown age"):  # the entry is committed, but not applied
        await reading.stale(query, clock.now() + 1, 10)

    await shared.machine.apply((Entry(1, 1, None),))
    assert (await reading.stale(query, clock.now() + 1, 0.25)).index == 1
    with pytest.raises(TooStale) as refused:
        await reading.stale(query, clock.now() + 1, 0.2)
    assert (refused.value.allowed, refused.value.staleness) == (0.2, 0.25)


def test_a_follower_is_as_fresh_as_the_last_commit_index_that_it_has_applied() -> None:
    freshness, server = Freshness(started=0.0), committed(3)
    freshness.heard(append("3:1", term=1, commit=2), server, 0, 1.0)
    freshness.heard(append("3:1", term=1, commit=3), server, 1, 2.0)
    assert freshness.moment(1) is None
    assert freshness.moment(2) == 1.0
    freshness.heard(append("3:1", term=1, commit=3), server, 2, 3.0)
    assert freshness.moment(2) == 1.0
    assert freshness.moment(3) == 3.0


def test_messages_that_were_queued_while_a_node_was_paused_do_not_make_its_state_fresh() -> None:
    freshness, server = Freshness(started=0.9, silence=0.5), committed(3)
    for now, moment in ((1.0, 1.0), (1.1, 1.1), (61.0, 1.1), (61.1, 1.1), (61.6, 61.6)):
        freshness.heard(append("3:1", term=1, commit=3), server, 3, now)
        assert freshness.moment(3) == moment


def test_a_pause_before_the_first_message_does_not_make_a_state_fresh() -> None:
    freshness, server = Freshness(started=1.0, silence=0.5), committed(3)
    for now, moment in ((61.0, 1.0), (61.1, 1.0), (61.6, 61.6)):
        freshness.heard(append("3:1", term=1, commit=3), server, 3, now)
        assert freshness.moment(3) == moment


def test_a_leader_without_a_commit_in_its_own_term_does_not_make_a_state_fresh() -> None:
    server, _ = receive(committed(2), append("2:1", term=2, commit=2))
    freshness = Freshness(started=0.0)
    freshness.heard(append("2:1", term=2, commit=2), server, 2, 1.0)
    assert freshness.moment(2) is None


async def test_reads_are_counted_by_their_requested_consistency() -> None:
    server, clock = committed(1), ManualClock()
    reading, query = Reads(context(server, clock=clock)), encode_query(Get("k"))
    await reading.stale(query, clock.now() + 1)
    for _ in range(2):
        await reading.query(query, clock.now() + 1, "lease")
    assert reading.served == {"linearizable": 0, "lease": 2, "stale": 1}


@pytest.mark.parametrize("kind, expected", [(Kind.READ, NoLeader), (Kind.LEASE_READ, NotLeader)])
async def test_only_a_lease_read_is_redirected_to_the_leader(
    kind: Kind, expected: type[HuffleraftError]
) -> None:
    shared = context(committed(1))
    requests = PendingRequests(FAST, shared.space)
    forwarding, batches = Forwarding(shared, requests), Batches(shared, requests, lambda _: True)
    answers = Answers(shared, requests, forwarding, MemberChanges(shared), lambda _: (), batches)
    request = LocalRequest(b"", kind, deadline=1.0)
    assert requests.admit(request)

    answers.give(Reply(request.ref, Rejected(Reason.NOT_LEADER, "n2")), b"")

    assert isinstance(await request.outcome, expected)


@pytest.mark.parametrize("kind", [Kind.READ, Kind.LEASE_READ])
def test_an_abandoned_read_times_out_even_if_the_core_had_received_it(kind: Kind) -> None:
    request = LocalRequest(b"", kind, deadline=1.0)
    request.handed = True
    assert isinstance(given_up(request, FAST, "it was late"), ReadTimedOut)
