"""Members by the client: each step told whole, and sent again where that is safe."""

from collections.abc import Awaitable, Callable

import pytest

from huffleraft import errors
from huffleraft.client import Member, MembersChanged, Newcomer, OperationFailed, Patience
from tests.huffleraft.client.bad_nodes import LOST, bad_node, said
from tests.huffleraft.client.both_clients import HASTY, PINNED, SWIFT, AnyClient, Connect
from tests.huffleraft.http.server import open_server

pytestmark = pytest.mark.anyio

HERE = "127.0.0.1:2"


async def test_a_node_is_let_in_step_by_step_and_removed(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        server.store.membership.newcomers[HERE] = "n2"
        first = await client.join(HERE, node_id="n2")
        assert first.member == Member(node_id="n2", address=HERE, standing="learner")
        assert (first.done, first.retry_after, first.index) == (False, 0.2, 2)
        assert first.served.node == "n1"

        second = await client.join(HERE)
        assert (second.member.standing, second.done, second.index) == ("voter", True, 3)

        roster = await client.members()
        assert (roster.cluster_id, roster.leader, roster.index, roster.joint) == (
            "c",
            "n1",
            3,
            False,
        )
        assert [one.node_id for one in roster.members] == ["n1", "n2"]
        assert roster.members[1] == second.member

        for _ in range(2):
            left = await client.remove("n2")
            assert (left.node_id, left.index) == ("n2", 4)


async def test_several_are_changed_in_one(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        server.store.membership.newcomers |= {HERE: "n2", "127.0.0.1:3": "n3"}
        await client.join("127.0.0.1:3", learner=True)

        async def change() -> MembersChanged:
            return await client.change_members(
                add=[Newcomer(HERE, "n2")], promote=["n3"], remove=["n1"], force=True
            )

        first = await change()
        assert (first.done, first.retry_after, first.removed) == (False, 0.2, ())
        assert [one.standing for one in first.members] == ["learner", "learner"]
        second = await change()
        assert (second.done, second.removed) == (True, ("n1",))
        assert second.members[1] == Member(node_id="n3", address="127.0.0.1:3", standing="voter")
        assert second.index == server.store.membership.index
        assert server.store.membership.forced == [True, True]
        assert (await client.change_members(add=[HERE])).done


async def test_a_learner_that_is_to_stay_one_is_done_at_once(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        server.store.membership.newcomers[HERE] = "n2"
        for _ in range(2):
            joined = await client.join(HERE, learner=True)
            assert (joined.done, joined.member.standing) == (True, "learner")


async def test_force_and_the_name_are_passed_on(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        await client.remove("n1", force=True)
        assert server.store.membership.forced == [True]
        server.store.membership.newcomers[HERE] = "n2"
        with pytest.raises(OperationFailed) as failed:
            await client.join(HERE, node_id="n3")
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
async def test_what_the_leader_refuses_is_not_asked_again(
    connect: Connect, error: errors.HuffleraftError, code: str
) -> None:
    async with open_server() as server, connect([server.address]) as client:
        server.store.instead = error
        with pytest.raises(OperationFailed) as failed:
            await client.remove("n2")
    (attempt,) = failed.value.attempts
    assert (failed.value.code, failed.value.definite) == (code, True)
    assert not attempt.may_pass
    assert attempt.detail == str(error)


@pytest.mark.long
@pytest.mark.parametrize("error", [errors.ChangePending(1), errors.MemberUnreachable(HERE, "no")])
async def test_what_passes_is_asked_again_until_the_time_is_up(
    connect: Connect, error: errors.HuffleraftError
) -> None:
    async with open_server() as server, connect([server.address], patience=HASTY) as client:
        server.store.instead = error
        with pytest.raises(OperationFailed) as failed:
            await client.join(HERE)
    first, second, *_ = failed.value.attempts
    assert {first.code, second.code} == {error.code}
    assert first.may_pass


CHANGES: dict[str, Callable[[AnyClient], Awaitable[object]]] = {
    "join": lambda client: client.join(HERE, learner=True),
    "remove": lambda client: client.remove("n2"),
    "change": lambda client: client.change_members(promote=["n2"]),
}


@pytest.mark.long
@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
@pytest.mark.parametrize("answer", LOST.values(), ids=LOST)
async def test_a_change_in_doubt_is_sent_again_without_a_session(
    connect: Connect, answer: bytes, change: Callable[[AnyClient], Awaitable[object]]
) -> None:
    async with open_server() as server, bad_node(answer) as (bad, heard):
        server.store.membership.newcomers[HERE] = "n2"
        await server.store.membership.join(HERE)
        async with connect([bad, server.address], patience=SWIFT) as client:
            await change(client)
    assert len(heard) == 1
    assert b"Session" not in heard[0]
    assert len(server.store.asked) == 2


async def test_a_refusal_after_a_change_in_doubt_leaves_it_in_doubt(connect: Connect) -> None:
    """The one that was lost may have been taken in by then."""
    async with open_server() as server, bad_node(b"") as (bad, _):
        server.store.instead = errors.QuorumAtRisk("n1 would be alone")
        async with connect([bad, server.address], patience=SWIFT) as client:
            with pytest.raises(OperationFailed) as failed:
                await client.remove("n2")
    codes = [one.code for one in failed.value.attempts]
    assert codes == ["connection-lost", "quorum-at-risk"]
    assert (failed.value.code, failed.value.definite) == ("quorum-at-risk", False)


async def test_a_change_follows_to_the_leader(connect: Connect) -> None:
    async with open_server() as follower, open_server() as leader:
        leader.store.membership.newcomers[HERE] = "n2"
        follower.store.instead = errors.NotLeader("n2", leader.address)
        async with connect([follower.address], patience=PINNED) as client:
            for change in (client.join(HERE), client.remove("n2")):
                codes = [one.code for one in (await change).attempts]
                assert codes == ["not-leader", None]
    assert follower.store.membership.index == 1


SIGNED_RUBBISH: dict[str, tuple[bytes, Callable[[AnyClient], Awaitable[object]], bool]] = {
    "no members": (said("200 OK", "json", b"{}"), lambda client: client.members(), True),
    "no standing": (
        said("200 OK", "json", b'{"id":"n2","address":"a:1","standing":"king","index":1}'),
        lambda client: client.join(HERE),
        False,
    ),
    "done and not": (
        said("202 Accepted", "json", b'{"id":"n2","address":"a:1","standing":"voter","index":1}'),
        lambda client: client.join(HERE),
        False,
    ),
    "changed and not": (
        said("202 Accepted", "json", b'{"members":[],"removed":["n2"],"index":1}'),
        lambda client: client.change_members(remove=["n2"]),
        False,
    ),
    "no index": (said("200 OK", "json", b'{"id":"n2"}'), lambda client: client.remove("n2"), False),
}


@pytest.mark.parametrize("answer, ask, definite", SIGNED_RUBBISH.values(), ids=SIGNED_RUBBISH)
async def test_an_answer_that_bears_a_node_s_name_and_is_none_leaves_a_change_in_doubt(
    connect: Connect,
    answer: bytes,
    ask: Callable[[AnyClient], Awaitable[object]],
    definite: bool,
) -> None:
    async with bad_node(answer) as (address, _), connect([address], patience=PINNED) as client:
        with pytest.raises(OperationFailed) as failed:
            await ask(client)
    assert (failed.value.code, failed.value.definite) == ("foreign-answer", definite)


@pytest.mark.parametrize("node_id", ["", "n/2", "..", "n 2"])
async def test_a_name_is_one_part_of_the_path_whatever_stands_in_it(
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


async def test_a_node_takes_a_snapshot_when_it_is_asked_to(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        await client.set("a", b"1")
        taken = await client.take_snapshot()
        assert (taken.index, taken.first_index) == (server.store.applied, 1)
        assert taken.served.node == "n1"
        server.store.instead = errors.StorageFull("data")
        with pytest.raises(OperationFailed) as failed:
            await client.take_snapshot()
        assert (failed.value.code, len(failed.value.attempts)) == ("storage-full", 1)
