"""Reads are as recent as their requested consistency promises."""

from __future__ import annotations

from base64 import b64decode
from contextlib import AsyncExitStack, suppress
from dataclasses import replace
from pathlib import Path

import anyio
import pytest

from huffleraft import RaftStore
from huffleraft.core import Leader
from huffleraft.errors import LeaseDisabled, NoLeader, ReadTimedOut, TooStale
from huffleraft.node.codec.peer_messages import Forward, Forwarded, Kind
from huffleraft.node.kv.queries import Get, encode_query
from huffleraft.node.runtime.memory_network import MemoryHub
from huffleraft.node.runtime.peers.message_frames import decode_peer_message, encode_peer_message
from huffleraft.node.runtime.requests.forwarded_outcomes import decode_outcome
from huffleraft.node.runtime.requests.forwarding import ForwardedRequest
from tests.huffleraft.raftstore.stores import FAST, STABLE, TIMEOUT, Stores, growing_cluster, stores
from tests.huffleraft.raftstore.test_forwarding_over_http import http_of

WITH_LEASES = replace(FAST, lease_reads=True)

pytestmark = pytest.mark.anyio


async def last_contact(store: RaftStore) -> float:
    """Return the time since the last contact that a stale read of *store* reports."""
    staleness = (await store.get("k", consistency="stale")).staleness
    assert staleness is not None
    assert staleness.last_contact is not None
    return staleness.last_contact


@pytest.mark.long
async def test_a_stale_read_on_any_node_reports_its_staleness() -> None:
    async with stores(None) as cluster:
        index = (await (await cluster.leader()).set("k", b"1")).index
        for store in cluster.running.values():
            while store.local_api.applied < index:
                await anyio.lowlevel.checkpoint()
            read = await store.get("k", consistency="stale")
            assert read
            assert read.staleness is not None
            assert read.staleness.lag == 0
            assert await store.get("k", consistency="stale", max_staleness=60)
            while await last_contact(store) >= FAST.election_max:  # it is still in contact
                await anyio.lowlevel.checkpoint()
            page = await store.page(consistency="stale")
            assert page.staleness is not None


@pytest.mark.long
async def test_the_staleness_of_a_node_without_peers_keeps_growing() -> None:
    async with stores(None) as cluster:
        await (await cluster.leader()).set("k", b"1")
        alone, *others = cluster.running
        for other in others:
            await cluster.close(other)
        store = cluster.running[alone]
        while await last_contact(store) < FAST.election_max:
            await anyio.lowlevel.checkpoint()
        with pytest.raises(TooStale):
            await store.get("k", consistency="stale", max_staleness=FAST.election_max)
        assert await store.get("k", consistency="stale", max_staleness=3600)


async def test_only_a_stale_read_reports_its_staleness() -> None:
    async with stores(None, 1) as cluster:
        store = cluster.running["n1"]
        await store.set("k", b"1")
        assert (await store.get("k")).staleness is None
        assert (await store.page()).staleness is None


async def test_an_unknown_consistency_is_refused() -> None:
    async with stores(None, 1) as cluster:
        with pytest.raises(ValueError, match="expected linearizable, lease or stale"):
            await cluster.running["n1"].get("k", consistency="eventual")  # type: ignore[arg-type]


@pytest.mark.long
async def test_a_lease_read_without_leases_names_the_setting_that_enables_them() -> None:
    async with stores(None) as cluster:
        for store in cluster.running.values():
            with pytest.raises(LeaseDisabled, match="lease_reads"):
                await store.get("k", consistency="lease")


async def test_a_leader_without_leases_refuses_a_forwarded_lease_read() -> None:
    async with stores(None, 1) as cluster:
        node = cluster.running["n1"]._node
        responses: list[Forwarded] = []
        request = ForwardedRequest(
            Forward(7, Kind.LEASE_READ, encode_query(Get("k"))),
            deadline=node.api._deadline(None),
            reply=responses.append,
            serve=node._loop.reads.serve,
        )
        node._loop.queue.offer(request)
        answer = decode_peer_message(encode_peer_message(responses[0]))
        assert isinstance(answer, Forwarded)
        assert isinstance(decode_outcome(answer, request, FAST), LeaseDisabled)


# Linearizable reads on any node.


@pytest.mark.long
async def test_every_node_serves_the_latest_write_itself(
    tmp_path: Path,
) -> None:
    async with stores(tmp_path, settings=STABLE) as cluster, AsyncExitStack() as stack:
        leader = await cluster.leader()
        clients = [
            (store, await stack.enter_async_context(http_of(store)))
            for store in cluster.running.values()
        ]
        for number in range(5):
            await leader.set("k", b"%d" % number)
            for store, http in clients:
                responses = await http.get("kv/k")
                assert (responses.status_code, responses.content) == (200, b"%d" % number)
                assert responses.headers["Huffleraft-Node"] == store.node_id
                page = (await http.get("kv?values=true")).json()
                assert b64decode(page["keys"][0]["value"]) == b"%d" % number
        status = (await clients[0][1].get("status")).json()
        assert status["lease_held"] is False  # leases are off


async def test_a_learner_serves_linearizable_reads_too() -> None:
    async with growing_cluster() as cluster:
        one = cluster.running["n1"]
        learner = await cluster.open("n2", join=cluster.addresses["n1"], learner=True)
        await learner.joined()
        for number in range(5):
            await one.set("k", b"%d" % number)
            found = await learner.get("k")
            assert found
            assert found.value == b"%d" % number


@pytest.mark.long
async def test_an_isolated_follower_serves_only_stale_reads() -> None:
    hub = MemoryHub()
    async with stores(None, hub=hub) as cluster:
        follower = (await cluster.followers())[0]
        await (await cluster.leader()).set("k", b"1")
        assert await follower.get("k")

        hub.isolate(follower.node_id)

        with pytest.raises((ReadTimedOut, NoLeader)) as refused:
            await follower.get("k", timeout=2 * FAST.election_max)
        assert refused.value.definite
        assert await follower.get("k", consistency="stale")


@pytest.mark.long
async def test_a_read_that_lost_its_leader_is_served_under_the_next_one() -> None:
    hub = MemoryHub()
    async with stores(None, hub=hub) as cluster:
        first = await cluster.leader()
        await first.set("k", b"1")
        follower = (await cluster.followers())[0]
        hub.isolate(first.node_id)  # no node has noticed yet
        read = await follower.get("k", timeout=TIMEOUT)
        assert read
        assert follower.server.leader != first.node_id


# Lease reads.


@pytest.mark.long
async def test_a_lease_read_needs_no_peer_while_the_lease_lasts_and_fails_afterwards() -> None:
    hub = MemoryHub()
    async with stores(None, hub=hub, settings=WITH_LEASES) as cluster:
        await (await cluster.leader()).set("k", b"1")
        while (leader := await served_alone(hub, cluster)) is None:
            hub.heal()  # the machine was so busy that the lease had already expired
            await (await cluster.followers())[0].get("k", timeout=TIMEOUT)
        while (await leader.status())["lease_held"]:
            await anyio.lowlevel.checkpoint()
        with pytest.raises((ReadTimedOut, NoLeader)):
            await leader.get("k", consistency="lease", timeout=0.2)


async def served_alone(hub: MemoryHub, cluster: Stores) -> RaftStore | None:
    """Isolate the leader, and return it if it then serves a lease read without a read round."""
    leader = await cluster.leader()
    await leader.get("k", consistency="lease")  # this read's round starts a lease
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
    async with stores(tmp_path, settings=replace(STABLE, lease_reads=leases)) as cluster:
        leader, follower = await cluster.leader(), (await cluster.followers())[0]
        await follower.get("k")
        network = follower._opened.node._context.network
        assert network.may_keep_leases(leader.node_id) == leases


@pytest.mark.long
async def test_a_lease_read_on_any_node_is_served_by_the_leader(tmp_path: Path) -> None:
    async with stores(tmp_path, settings=replace(STABLE, lease_reads=True)) as cluster:
        leader, follower = await cluster.leader(), (await cluster.followers())[0]
        await leader.set("k", b"1")
        before = leader.local_api.facts().reads["lease"]
        assert await follower.get("k", consistency="lease")
        async with http_of(follower) as http:
            redirected = await http.get("kv/k?consistency=lease")
            assert redirected.status_code == 307
            assert redirected.headers["Location"] == (
                f"http://{leader.advertised}/v1/kv/k?consistency=lease"
            )
            forwarded = await http.get("kv/k?consistency=lease&leader=forward")
            assert (forwarded.status_code, forwarded.content) == (200, b"1")
            assert forwarded.headers["Huffleraft-Node"] == follower.node_id
        assert leader.local_api.facts().reads["lease"] == before + 2


def rounds(store: RaftStore) -> int | None:
    """Return how many read rounds *store* has started, or None if it no longer leads."""
    role = store.server.role
    return role.reads.begun if isinstance(role, Leader) else None
