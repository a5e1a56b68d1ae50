"""Both clients move the leadership, and repeat that only where it is safe."""

from __future__ import annotations

import pytest

from huffleraft import errors
from huffleraft.client import OperationFailed
from huffleraft.service.results import Member
from tests.huffleraft.client.bad_nodes import bad_node
from tests.huffleraft.client.both_clients import HASTY, PINNED, SWIFT, Connect
from tests.huffleraft.client.test_members import HERE
from tests.huffleraft.http.server import Server, open_server

pytestmark = pytest.mark.anyio


def with_n2(server: Server) -> None:
    """Let n2 vote beside n1."""
    server.store.membership.members["n2"] = Member("n2", HERE, "voter")


async def test_whoever_is_named_leads_and_any_voter_where_nobody_is(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        with_n2(server)
        leads = await client.transfer("n2")
        assert (leads.node_id, leads.term, leads.served.node) == ("n2", 3, "n1")
        assert (await client.transfer()).node_id == "n1"


async def test_a_refusal_is_not_asked_again(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        with pytest.raises(OperationFailed) as failed:
            await client.transfer("n9")
    assert (failed.value.code, failed.value.definite) == ("transfer-refused", True)
    assert len(failed.value.attempts) == 1


@pytest.mark.long
async def test_what_passes_is_asked_again_until_the_time_is_up(connect: Connect) -> None:
    async with open_server() as server, connect([server.address], patience=HASTY) as client:
        server.store.instead = errors.TransferPending(1)
        with pytest.raises(OperationFailed) as failed:
            await client.transfer()
    first, second, *_ = failed.value.attempts
    assert {first.code, second.code} == {"transfer-pending"}
    assert first.definite


async def test_a_transfer_in_doubt_is_said_again_only_to_a_node_that_is_named(
    connect: Connect,
) -> None:
    async with open_server() as server, bad_node(b"") as (bad, _):
        with_n2(server)
        async with connect([bad, server.address], patience=SWIFT) as client:
            with pytest.raises(OperationFailed) as failed:
                await client.transfer()
            assert (failed.value.code, failed.value.definite) == ("connection-lost", False)
            assert server.store.membership.leader == "n1"
        async with connect([bad, server.address], patience=SWIFT) as client:
            leads = await client.transfer("n2")
    assert [one.code for one in leads.attempts] == ["connection-lost", None]


async def test_a_transfer_follows_to_the_leader(connect: Connect) -> None:
    async with open_server() as follower, open_server() as leader:
        with_n2(leader)
        follower.store.instead = errors.NotLeader("n1", leader.address)
        async with connect([follower.address], patience=PINNED) as client:
            leads = await client.transfer("n2")
    assert [one.code for one in leads.attempts] == ["not-leader", None]
