"""The client waits for a membership change, and retries only where that is safe."""

from collections.abc import Awaitable, Callable

import pytest

from huffleraft import errors
from huffleraft.client import Member, Newcomer, OperationFailed, Patience
from tests.huffleraft.client.bad_nodes import BAD_RESPONSES, bad_node, node_response
from tests.huffleraft.client.both_clients import (
    FAST_RETRIES,
    PINNED,
    SHORT_TIMEOUT,
    AnyClient,
    Connect,
)
from tests.huffleraft.node.http.server import open_server

pytestmark = pytest.mark.anyio

NEW_ADDRESS = "127.0.0.1:2"


@pytest.mark.long
async def test_a_node_is_added_as_a_voter_and_then_removed(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        server.store.membership.reachable[NEW_ADDRESS] = "n2"
        joined = await client.join(NEW_ADDRESS, node_id="n2")
        assert joined.member == Member(node_id="n2", address=NEW_ADDRESS, standing="voter")
        assert (bool(joined), joined.done, joined.retry_after, joined.index) == (
            True,
            True,
            None,
            3,
        )
        assert [one.status for one in joined.attempts] == [202, 200]
        assert joined.served.node == "n1"

        roster = await client.members()
        assert (roster.cluster_id, roster.leader, roster.index, roster.joint) == (
            "c",
            "n1",
            3,
            False,
        )
        assert [one.node_id for one in roster.members] == ["n1", "n2"]
        assert roster.members[1] == joined.member

        for _ in range(2):
            left = await client.remove("n2")
            assert (left.node_id, left.index) == ("n2", 4)


@pytest.mark.long
async def test_several_members_are_changed_in_one_request(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        server.store.membership.reachable |= {NEW_ADDRESS: "n2", "127.0.0.1:3": "n3"}
        await client.join("127.0.0.1:3", learner=True)

        changed = await client.change_members(
            add=[Newcomer(NEW_ADDRESS, "n2")], promote=["n3"], remove=["n1"], force=True
        )
        assert (changed.done, changed.removed) == (True, ("n1",))
        assert changed.members[1] == Member(node_id="n3", address="127.0.0.1:3", standing="voter")
        assert changed.index == server.store.membership.index
        assert server.store.membership.forced == [False, True, True]
        assert (await client.change_members(add=[NEW_ADDRESS])).done


@pytest.mark.long
async def test_a_learner_that_does_not_catch_up_in_time_gives_a_false_result(
    connect: Connect,
) -> None:
    async with open_server() as server, connect([server.address], patience=SHORT_TIMEOUT) as client:
        server.store.membership.reachable[NEW_ADDRESS] = "n2"
        server.store.membership.steps = 1_000
        joined = await client.join(NEW_ADDRESS)
        changed = await client.change_members(add=[NEW_ADDRESS], remove=["n1"])
    assert (bool(joined), joined.done, joined.member.standing) == (False, False, "learner")
    assert (bool(changed), changed.done, changed.removed) == (False, False, ())


@pytest.mark.long
async def test_a_refusal_is_not_definite_once_the_call_has_added_a_learner(
    connect: Connect,
) -> None:
    async with open_server() as server, connect([server.address]) as client:
        server.store.membership.reachable[NEW_ADDRESS] = "n2"
        with pytest.raises(OperationFailed, match="may or may not") as failed:
            await client.change_members(add=[NEW_ADDRESS], remove=["n9"])
        assert "n2" in server.store.membership.members
    assert (failed.value.code, failed.value.definite) == ("no-such-member", False)
    assert [one.status for one in failed.value.attempts] == [202, 404]


async def test_a_permanent_learner_has_joined_after_one_request(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        server.store.membership.reachable[NEW_ADDRESS] = "n2"
        for _ in range(2):
            joined = await client.join(NEW_ADDRESS, learner=True)
            assert (joined.done, joined.member.standing) == (True, "learner")


async def test_force_and_the_node_id_are_passed_on(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        await client.remove("n1", force=True)
        assert server.store.membership.forced == [True]
        server.store.membership.reachable[NEW_ADDRESS] = "n2"
        with pytest.raises(OperationFailed) as failed:
            await client.join(NEW_ADDRESS, node_id="n3")
        assert (failed.value.code, failed.value.definite) == ("member-refused", True)
        assert len(failed.value.attempts) == 1


@pytest.mark.long
@pytest.mark.parametrize(
    "error, code",
    [
        (errors.MemberRefused("n2 has lost its disk"), "member-refused"),
        (errors.QuorumAtRisk("n1 would be alone"), "quorum-at-risk"),
        (errors.NoSuchMember("n2"), "no-such-member"),
    ],
)
async def test_a_change_that_the_leader_refuses_is_not_retried(
    connect: Connect, error: errors.HuffleraftError, code: str
) -> None:
    async with open_server() as server, connect([server.address]) as client:
        server.store.error = error
        with pytest.raises(OperationFailed) as failed:
            await client.remove("n2")
    (attempt,) = failed.value.attempts
    assert (failed.value.code, failed.value.definite) == (code, True)
    assert not attempt.may_pass
    assert attempt.detail == str(error)


@pytest.mark.long
@pytest.mark.parametrize(
    "error", [errors.ChangePending(1), errors.MemberUnreachable(NEW_ADDRESS, "no")]
)
async def test_a_temporary_refusal_is_retried_until_the_timeout(
    connect: Connect, error: errors.HuffleraftError
) -> None:
    async with open_server() as server, connect([server.address], patience=SHORT_TIMEOUT) as client:
        server.store.error = error
        with pytest.raises(OperationFailed) as failed:
            await client.join(NEW_ADDRESS)
    first, second, *_ = failed.value.attempts
    assert {first.code, second.code} == {error.code}
    assert first.may_pass


CHANGES: dict[str, Callable[[AnyClient], Awaitable[object]]] = {
    "join": lambda client: client.join(NEW_ADDRESS, learner=True),
    "remove": lambda client: client.remove("n2"),
    "change": lambda client: client.change_members(promote=["n2"]),
}


@pytest.mark.long
@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
@pytest.mark.parametrize("response", BAD_RESPONSES.values(), ids=BAD_RESPONSES)
async def test_a_change_with_an_unknown_outcome_is_retried_without_a_session(
    connect: Connect, response: bytes, change: Callable[[AnyClient], Awaitable[object]]
) -> None:
    async with open_server() as server, bad_node(response) as (bad, received):
        server.store.membership.reachable[NEW_ADDRESS] = "n2"
        await server.store.membership.join(NEW_ADDRESS)
        async with connect([bad, server.address], patience=FAST_RETRIES) as client:
            await change(client)
    assert len(received) == 1
    assert b"Session" not in received[0]
    assert len(server.store.timeouts) == 2


async def test_a_refusal_after_an_unknown_outcome_leaves_the_outcome_unknown(
    connect: Connect,
) -> None:
    """The first attempt, whose response was lost, may have been applied."""
    async with open_server() as server, bad_node(b"") as (bad, _):
        server.store.error = errors.QuorumAtRisk("n1 would be alone")
        async with connect([bad, server.address], patience=FAST_RETRIES) as client:
            with pytest.raises(OperationFailed) as failed:
                await client.remove("n2")
    codes = [one.code for one in failed.value.attempts]
    assert codes == ["connection-lost", "quorum-at-risk"]
    assert (failed.value.code, failed.value.definite) == ("quorum-at-risk", False)


async def test_a_change_follows_a_redirect_to_the_leader(connect: Connect) -> None:
    async with open_server() as follower, open_server() as leader:
        leader.store.membership.reachable[NEW_ADDRESS] = "n2"
        follower.store.error = errors.NotLeader("n2", leader.address)
        async with connect([follower.address], patience=PINNED) as client:
            for change in (client.join(NEW_ADDRESS, learner=True), client.remove("n2")):
                codes = [one.code for one in (await change).attempts]
                assert codes == ["not-leader", None]
    assert follower.store.membership.index == 1


JOINED = b'{"id":"n2","address":"a:1","standing":"voter","index":1}'

MALFORMED: dict[str, tuple[bytes, Callable[[AnyClient], Awaitable[object]], bool]] = {
    "no members": (node_response("200 OK", "json", b"{}"), lambda client: client.members(), True),
    "no standing": (
        node_response("200 OK", "json", JOINED.replace(b"voter", b"king")),
        lambda client: client.join(NEW_ADDRESS),
        False,
    ),
    "done and not": (
        node_response("202 Accepted", "json", JOINED),
        lambda client: client.join(NEW_ADDRESS),
        False,
    ),
    "changed and not": (
        node_response("202 Accepted", "json", b'{"members":[],"removed":["n2"],"index":1}'),
        lambda client: client.change_members(remove=["n2"]),
        False,
    ),
    "no index": (
        node_response("200 OK", "json", b'{"id":"n2"}'),
        lambda client: client.remove("n2"),
        False,
    ),
}


@pytest.mark.parametrize("response, call, definite", MALFORMED.values(), ids=MALFORMED)
async def test_a_malformed_response_from_a_node_leaves_the_outcome_of_a_change_unknown(
    connect: Connect,
    response: bytes,
    call: Callable[[AnyClient], Awaitable[object]],
    definite: bool,
) -> None:
    async with bad_node(response) as (address, _), connect([address], patience=PINNED) as client:
        with pytest.raises(OperationFailed) as failed:
            await call(client)
    assert (failed.value.code, failed.value.definite) == ("foreign-answer", definite)


@pytest.mark.parametrize("node_id", ["", "n/2", "..", "n 2"])
async def test_a_node_id_is_one_path_segment_whatever_it_contains(
    connect: Connect, node_id: str
) -> None:
    async with (
        open_server() as server,
        connect([server.address], patience=Patience(total=2)) as client,
    ):
        with pytest.raises(OperationFailed) as failed:
            await client.remove(node_id)
        assert server.store.membership.members.keys() == {"n1"}
    assert failed.value.code in ("bad-request", "no-such-route", "no-such-member")
    assert len(failed.value.attempts) == 1


async def test_a_node_takes_a_snapshot_on_request(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        await client.set("a", b"1")
        taken = await client.take_snapshot()
        assert (taken.index, taken.first_index) == (server.store.applied, 1)
        assert taken.served.node == "n1"
        server.store.error = errors.StorageFull("data")
        with pytest.raises(OperationFailed) as failed:
            await client.take_snapshot()
        assert (failed.value.code, len(failed.value.attempts)) == ("storage-full", 1)
