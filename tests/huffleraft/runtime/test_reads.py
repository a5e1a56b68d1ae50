"""What a read is answered with, and what it is told when it is not."""

from __future__ import annotations

import pytest

from huffleraft.codec.peer_messages import Kind
from huffleraft.consistency import Staleness
from huffleraft.core import Entry, Reason, Rejected, Reply, Server
from huffleraft.errors import HuffleraftError, NoLeader, NotLeader, ReadTimedOut, TooStale
from huffleraft.kv.queries import Get, encode_query
from huffleraft.runtime.requests.answers import Answers
from huffleraft.runtime.requests.forwarding import Forwarding
from huffleraft.runtime.requests.member_changes import MemberChanges
from huffleraft.runtime.requests.pending import LocalRequest, PendingRequests, given_up
from huffleraft.runtime.requests.reads import Freshness, Reads
from tests.huffleraft.core.building import append, follower, receive
from tests.huffleraft.runtime.parts import SWIFT, HandClock, context

pytestmark = pytest.mark.anyio


def committed(index: int) -> Server:
    """A follower that knows so much to be committed."""
    entries = [f"{number}:1" for number in range(1, index + 1)]
    server, _ = receive(follower(*entries), append(entries[-1], term=1, commit=index))
    return server


async def test_a_stale_answer_lags_by_what_is_committed_and_not_applied() -> None:
    server, clock = committed(3), HandClock()
    reading = Reads(context(server, clock=clock))
    reading.contact.heard(append("3:1", term=1), server, clock.now())
    clock.time += 0.25

    answer = await reading.stale(encode_query(Get("k")), clock.now() + 1)

    assert answer.index == 0
    assert answer.staleness == Staleness(0.25, 3)


async def test_an_answer_is_refused_where_it_could_be_older_than_allowed() -> None:
    server, clock = committed(1), HandClock()
    around = context(server, clock=clock)
    reading, query = Reads(around), encode_query(Get("k"))
    with pytest.raises(TooStale, match="unknown age"):
        await reading.stale(query, clock.now() + 1, 10)

    clock.time += 1
    reading.heard(append("1:1", term=1, commit=1), clock.now())
    clock.time += 0.25
    with pytest.raises(TooStale, match="unknown age"):  # the entry is committed, and not applied
        await reading.stale(query, clock.now() + 1, 10)

    await around.machine.apply((Entry(1, 1, None),))
    assert (await reading.stale(query, clock.now() + 1, 0.25)).index == 1
    with pytest.raises(TooStale) as refused:
        await reading.stale(query, clock.now() + 1, 0.2)
    assert (refused.value.allowed, refused.value.staleness) == (0.2, 0.25)


def test_a_follower_is_as_fresh_as_the_last_commit_index_that_it_has_applied() -> None:
    freshness, server = Freshness(), committed(3)
    freshness.heard(append("3:1", term=1, commit=2), server, 0, 1.0)
    freshness.heard(append("3:1", term=1, commit=3), server, 1, 2.0)
    assert freshness.moment(1) is None
    assert freshness.moment(2) == 1.0
    freshness.heard(append("3:1", term=1, commit=3), server, 2, 3.0)
    assert freshness.moment(2) == 1.0
    assert freshness.moment(3) == 3.0


def test_what_waited_while_a_node_was_stopped_does_not_make_its_state_fresh() -> None:
    freshness, server = Freshness(silence=0.5), committed(3)
    for now, moment in ((1.0, 1.0), (1.1, 1.1), (61.0, 1.1), (61.1, 1.1), (61.6, 61.6)):
        freshness.heard(append("3:1", term=1, commit=3), server, 3, now)
        assert freshness.moment(3) == moment


def test_a_leader_without_a_commit_of_its_own_term_says_nothing_of_how_fresh_a_state_is() -> None:
    server, _ = receive(committed(2), append("2:1", term=2, commit=2))
    freshness = Freshness()
    freshness.heard(append("2:1", term=2, commit=2), server, 2, 1.0)
    assert freshness.moment(2) is None


async def test_answers_are_counted_by_the_consistency_asked_for() -> None:
    server, clock = committed(1), HandClock()
    reading, query = Reads(context(server, clock=clock)), encode_query(Get("k"))
    await reading.stale(query, clock.now() + 1)
    for _ in range(2):
        await reading.query(query, clock.now() + 1, "lease")
    assert reading.served == {"linearizable": 0, "lease": 2, "stale": 1}


@pytest.mark.parametrize("kind, told", [(Kind.READ, NoLeader), (Kind.LEASE_READ, NotLeader)])
async def test_a_read_that_any_node_could_serve_is_sent_to_no_other(
    kind: Kind, told: type[HuffleraftError]
) -> None:
    around = context(committed(1))
    requests = PendingRequests(SWIFT, around.space)
    answers = Answers(around, requests, Forwarding(around, requests), MemberChanges(around))
    request = LocalRequest(b"", kind, deadline=1.0)
    assert requests.admit(request)

    answers.give(Reply(request.ref, Rejected(Reason.NOT_LEADER, "n2")), b"")

    assert isinstance(await request.outcome, told)


@pytest.mark.parametrize("kind", [Kind.READ, Kind.LEASE_READ])
def test_a_read_that_is_given_up_had_no_effect_even_where_it_was_handed_on(kind: Kind) -> None:
    request = LocalRequest(b"", kind, deadline=1.0)
    request.handed = True
    assert isinstance(given_up(request, SWIFT, "it was late"), ReadTimedOut)
