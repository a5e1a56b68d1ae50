"""How recent what a node answers is: by the consistency asked for, on clusters in memory."""

from __future__ import annotations

from base64 import b64decode
from contextlib import AsyncExitStack, suppress
from dataclasses import replace
from pathlib import Path

import anyio
import pytest

from huffleraft import RaftStore
from huffleraft.codec.peer_messages import Forward, Forwarded, Kind
from huffleraft.core import Leader
from huffleraft.errors import LeaseDisabled, NoLeader, ReadTimedOut, TooStale
from huffleraft.kv.queries import Found, Get, encode_query
from huffleraft.runtime.memory_network import MemoryHub
from huffleraft.runtime.peers.message_frames import decode_peer_message, encode_peer_message
from huffleraft.runtime.requests.forwarded_outcomes import decode_outcome
from huffleraft.runtime.requests.forwarding import ForwardedRequest
from tests.huffleraft.raftstore.stores import CALM, PATIENCE, SWIFT, Stores, growing_cluster, stores
from tests.huffleraft.raftstore.test_forwarding_over_http import http_of

LEASING = replace(SWIFT, lease_reads=True)

pytestmark = pytest.mark.anyio


async def last_contact(store: RaftStore) -> float:
    """What a stale answer of *store* says of it."""
    staleness = (await store.get("k", consistency="stale")).staleness
    assert staleness is not None
    assert staleness.last_contact is not None
    return staleness.last_contact


async def test_a_stale_answer_of_any_node_says_how_stale_it_may_be() -> None:
    async with stores(None) as cluster:
        index = (await (await cluster.leader()).set("k", b"1")).index
        for store in cluster.running.values():
            while store.local_api.applied < index:
                await anyio.lowlevel.checkpoint()
            read = await store.get("k", consistency="stale")
            assert isinstance(read, Found)
            assert read.staleness is not None
            assert read.staleness.lag == 0
            assert await store.get("k", consistency="stale", max_staleness=60)
            while await last_contact(store) >= SWIFT.election_max:  # it hears the others still
                await anyio.lowlevel.checkpoint()
            page = await store.page(consistency="stale")
            assert page.staleness is not None


@pytest.mark.long
async def test_the_answers_of_a_node_left_alone_grow_older_and_older() -> None:
    async with stores(None) as cluster:
        await (await cluster.leader()).set("k", b"1")
        alone, *others = cluster.running
        for other in others:
            await cluster.close(other)
        store = cluster.running[alone]
        while await last_contact(store) < SWIFT.election_max:
            await anyio.lowlevel.checkpoint()
        with pytest.raises(TooStale):
            await store.get("k", consistency="stale", max_staleness=SWIFT.election_max)
        assert await store.get("k", consistency="stale", max_staleness=3600)


async def test_no_answer_but_a_stale_one_says_how_stale_it_is() -> None:
    async with stores(None, 1) as cluster:
        store = cluster.running["n1"]
        await store.set("k", b"1")
        assert (await store.get("k")).staleness is None
        assert (await store.page()).staleness is None


async def test_a_consistency_that_is_none_is_refused() -> None:
    async with stores(None, 1) as cluster:
        with pytest.raises(ValueError, match="expected linearizable, lease or stale"):
            await cluster.running["n1"].get("k", consistency="eventual")  # type: ignore[arg-type]


async def test_a_node_that_keeps_no_leases_says_which_setting_would() -> None:
    async with stores(None) as cluster:
        for store in cluster.running.values():
            with pytest.raises(LeaseDisabled, match="lease_reads"):
                await store.get("k", consistency="lease")


async def test_a_leader_that_keeps_no_leases_says_so_to_a_node_that_does() -> None:
    async with stores(None, 1) as cluster:
        node = cluster.running["n1"]._node
        told: list[Forwarded] = []
        request = ForwardedRequest(
            Forward(7, Kind.LEASE_READ, encode_query(Get("k"))),
            deadline=node.api._deadline(None),
            reply=told.append,
            serve=node._loop.reads.serve,
        )
        node._loop.queue.offer(request)
        answer = decode_peer_message(encode_peer_message(told[0]))
        assert isinstance(answer, Forwarded)
        assert isinstance(decode_outcome(answer, request, SWIFT), LeaseDisabled)


# Linearizable, wherever it is asked.


@pytest.mark.long
async def test_every_node_answers_with_what_was_written_last_and_in_its_own_name(
    tmp_path: Path,
) -> None:
    async with stores(tmp_path, settings=CALM) as cluster, AsyncExitStack() as asking:
        leader = await cluster.leader()
        doors = [
            (store, await asking.enter_async_context(http_of(store)))
            for store in cluster.running.values()
        ]
        for number in range(5):
            await leader.set("k", b"%d" % number)
            for store, http in doors:
                told = await http.get("kv/k")
                assert (told.status_code, told.content) == (200, b"%d" % number)
                assert told.headers["Huffleraft-Node"] == store.node_id
                page = (await http.get("kv?values=true")).json()
                assert b64decode(page["keys"][0]["value"]) == b"%d" % number
        status = (await doors[0][1].get("status")).json()
        assert status["lease_held"] is False  # nobody keeps any


async def test_a_learner_answers_linearizably_too() -> None:
    async with growing_cluster() as cluster:
        one = cluster.running["n1"]
        learner = await cluster.open("n2", join=cluster.addresses["n1"], learner=True)
        await learner.joined()
        for number in range(5):
            await one.set("k", b"%d" % number)
            found = await learner.get("k")
            assert isinstance(found, Found)
            assert found.value == b"%d" % number


@pytest.mark.long
async def test_a_follower_that_its_leader_does_not_hear_answers_nothing_but_stale_reads() -> None:
    hub = MemoryHub()
    async with stores(None, hub=hub) as cluster:
        follower = (await cluster.followers())[0]
        await (await cluster.leader()).set("k", b"1")
        assert isinstance(await follower.get("k"), Found)

        hub.isolate(follower.node_id)

        with pytest.raises((ReadTimedOut, NoLeader)) as refused:
            await follower.get("k", timeout=2 * SWIFT.election_max)
        assert refused.value.definite
        assert isinstance(await follower.get("k", consistency="stale"), Found)


@pytest.mark.long
async def test_a_read_that_lost_its_leader_is_answered_under_the_next_one() -> None:
    hub = MemoryHub()
    async with stores(None, hub=hub) as cluster:
        first = await cluster.leader()
        await first.set("k", b"1")
        follower = (await cluster.followers())[0]
        hub.isolate(first.node_id)  # nobody has noticed yet
        read = await follower.get("k", timeout=PATIENCE)
        assert isinstance(read, Found)
        assert follower.server.leader != first.node_id


# Under a lease.


@pytest.mark.long
async def test_a_lease_read_needs_nobody_while_the_lease_holds_and_is_not_served_after() -> None:
    hub = MemoryHub()
    async with stores(None, hub=hub, settings=LEASING) as cluster:
        await (await cluster.leader()).set("k", b"1")
        while (leader := await served_alone(hub, cluster)) is None:
            hub.heal()  # this machine was so busy that the lease was over by then
            await (await cluster.followers())[0].get("k", timeout=PATIENCE)
        while (await leader.status())["lease_held"]:
            await anyio.lowlevel.checkpoint()
        with pytest.raises((ReadTimedOut, NoLeader)):
            await leader.get("k", consistency="lease", timeout=0.2)


async def served_alone(hub: MemoryHub, cluster: Stores) -> RaftStore | None:
    """The leader, cut off, if it has answered under its lease and without a round."""
    leader = await cluster.leader()
    await leader.get("k", consistency="lease")  # the round of this one brings a lease
    hub.isolate(leader.node_id)
    begun = rounds(leader)
    if not (await leader.status())["lease_held"]:
        return None
    with suppress(ReadTimedOut, NoLeader):
        await leader.get("k", consistency="lease", timeout=0.2)
        return leader if rounds(leader) == begun else None
    return None


@pytest.mark.long
@pytest.mark.parametrize("leases", [False, True])
async def test_followers_know_whether_their_leader_keeps_leases(tmp_path: Path, leases) -> None:
    async with stores(tmp_path, settings=replace(CALM, lease_reads=leases)) as cluster:
        leader, follower = await cluster.leader(), (await cluster.followers())[0]
        await follower.get("k")
        network = follower._opened.node._context.network
        assert network.may_keep_leases(leader.node_id) == leases


@pytest.mark.long
async def test_a_lease_read_of_any_node_is_done_by_the_leader(tmp_path: Path) -> None:
    async with stores(tmp_path, settings=replace(CALM, lease_reads=True)) as cluster:
        leader, follower = await cluster.leader(), (await cluster.followers())[0]
        await leader.set("k", b"1")
        before = leader.local_api.facts().reads["lease"]
        assert isinstance(await follower.get("k", consistency="lease"), Found)
        async with http_of(follower) as http:
            elsewhere = await http.get("kv/k?consistency=lease")
            assert elsewhere.status_code == 307
            assert elsewhere.headers["Location"] == (
                f"http://{leader.advertised}/v1/kv/k?consistency=lease"
            )
            handed_on = await http.get("kv/k?consistency=lease&leader=forward")
            assert (handed_on.status_code, handed_on.content) == (200, b"1")
            assert handed_on.headers["Huffleraft-Node"] == follower.node_id
        assert leader.local_api.facts().reads["lease"] == before + 2


def rounds(store: RaftStore) -> int | None:
    """How many rounds *store* has begun as leader; None if it leads no more."""
    role = store.server.role
    return role.reads.begun if isinstance(role, Leader) else None
