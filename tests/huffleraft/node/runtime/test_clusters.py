"""In-memory clusters elect leaders, forward requests, and recover from failures."""

from __future__ import annotations

import anyio
import pytest

from huffleraft.core import ClientRequested
from huffleraft.errors import NoLeader, NotLeader, OutcomeUnknown, ReadTimedOut
from huffleraft.node.kv.queries import Get, encode_query
from huffleraft.node.kv.results import Changed, decode_result
from huffleraft.node.runtime.requests.change_requests import ChangeRequest, decode_standings
from tests.huffleraft.node.runtime.harness import (
    STABLE,
    WITH_LEASES,
    cluster,
    set_command,
    value_of,
)
from tests.support.virtual_time import anyio_backend  # noqa: F401

pytestmark = pytest.mark.anyio


async def test_three_nodes_elect_a_leader_that_commits_and_reads() -> None:
    async with cluster("n1", "n2", "n3") as nodes:
        leader = await nodes.leader()

        written = await leader.api.write(set_command(b"v"))

        assert decode_result(written.payload) == Changed(written.index, 1)
        assert await value_of(leader) == b"v"


async def test_followers_forward_operations_to_the_leader() -> None:
    async with cluster("n1", "n2", "n3") as nodes:
        leader = await nodes.leader()
        follower = nodes.others(leader)[0]
        await follower.leader_known()

        written = await follower.api.write(set_command(b"v"), forward=True)

        assert written.term == leader.server.current_term
        assert await value_of(follower) == b"v"
        with pytest.raises(NotLeader) as refusal:
            await follower.api.write(set_command(b"w"))
        assert refusal.value.leader_id == leader.server.id
        assert refusal.value.address == f"{leader.server.id}.invalid:1"


@pytest.mark.long
async def test_the_cluster_continues_when_the_leader_is_killed_and_the_old_leader_catches_up() -> (
    None
):
    async with cluster("n1", "n2", "n3") as nodes:
        first = await nodes.leader()
        await first.api.write(set_command(b"before"))
        lost = first.server.id

        nodes.kill(lost)
        second = await nodes.leader(besides=lost)
        assert await value_of(second) == b"before"
        after = await second.api.write(set_command(b"after"))
        again = await nodes.start(lost)
        await nodes.steps[lost].until(lambda server: server.last_applied >= after.index)

        assert second.server.current_term > first.server.current_term
        assert await value_of(again) == b"after"
        stale = await again.api.read(encode_query(Get("k")), consistency="stale")
        assert stale.index >= after.index


async def test_a_lost_link_makes_a_forwarded_write_indefinite_and_a_read_retriable() -> None:
    async with cluster("n1", "n2", "n3", settings=WITH_LEASES) as nodes:
        leader = await nodes.leader()
        follower = nodes.others(leader)[0]
        await follower.leader_known()
        nodes.hub.cut(leader.server.id, follower.server.id)
        errors: list[Exception] = []

        async def write() -> None:
            with pytest.raises(OutcomeUnknown) as error:
                await follower.api.write(set_command(b"v"), forward=True)
            errors.append(error.value)

        async def read() -> None:
            with pytest.raises(NoLeader) as error:
                await follower.api.read(encode_query(Get("k")), consistency="lease", forward=True)
            errors.append(error.value)

        async with anyio.create_task_group() as clients:
            clients.start_soon(write)
            clients.start_soon(read)
            await nodes.steps[leader.server.id].until(lambda server: server.commit_index >= 3)
            follower.link_lost(leader.server.id)

        assert len(errors) == 2


async def test_a_node_stops_when_it_applies_its_own_removal_and_the_request_succeeds() -> None:
    async with cluster("n1", "n2", "n3") as nodes:
        leader = await nodes.leader()
        follower, other = nodes.others(leader)
        await leader.api.write(set_command(b"1"))  # so that the leader has committed in its term

        for gone in (follower.server.id, leader.server.id):
            answer = await leader.api.change_members(ChangeRequest(remove=(gone,), force=True))
            assert decode_standings(answer.payload) == {}
            await nodes.removed[gone].wait()

        assert other.server.configuration.voters == (other.server.id,)
        assert await nodes.leader(besides=leader.server.id) is other
        await other.api.write(set_command(b"2"))


async def test_an_isolated_leader_serves_no_read() -> None:
    async with cluster("n1", "n2", "n3") as nodes:
        leader = await nodes.leader()
        await leader.api.write(set_command(b"v"))
        nodes.hub.isolate(leader.server.id)

        with pytest.raises((ReadTimedOut, NoLeader)):
            await leader.api.read(encode_query(Get("k")), timeout=2.0)


async def test_a_write_to_an_isolated_leader_has_an_unknown_outcome() -> None:
    async with cluster("n1", "n2", "n3") as nodes:
        leader = await nodes.leader()
        nodes.hub.isolate(leader.server.id)

        with pytest.raises(OutcomeUnknown):
            await leader.api.write(set_command(b"v"), timeout=0.1)


async def test_commands_of_one_loop_iteration_are_batched_into_one_event() -> None:
    async with cluster("n1", "n2", "n3", settings=STABLE) as nodes:
        leader = await nodes.leader()
        written = set()

        async def write(number: int) -> None:
            answer = await leader.api.write(set_command(b"v", f"k{number}"))
            written.add(answer.index)

        async with anyio.create_task_group() as clients:
            for number in range(100):
                clients.start_soon(write, number)

        events = nodes.steps[leader.server.id].events
        sizes = [len(event.requests) for event in events if isinstance(event, ClientRequested)]
        assert len(written) == 100
        assert sum(sizes) == 100
        assert len(sizes) <= 10
