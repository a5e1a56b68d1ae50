"""The client: what it sends again, what it gives up, and what it calls in doubt."""

from collections.abc import Awaitable, Callable
from dataclasses import replace

import anyio
import pytest

from huffleraft import errors
from huffleraft.client import OperationFailed, Patience
from huffleraft.client.state import Session
from tests.huffleraft.client.bad_nodes import LOST, bad_node, dripping_node, said
from tests.huffleraft.client.both_clients import HASTY, SWIFT, AnyClient, Connect
from tests.huffleraft.http.server import open_server
from tests.huffleraft.http.single_node import SingleNodeStore

pytestmark = pytest.mark.anyio


@pytest.mark.long
async def test_a_definite_refusal_is_tried_again_until_the_time_is_up(connect: Connect) -> None:
    patience = replace(HASTY, total=2.0)  # a busy machine may take half a second for one attempt
    async with open_server() as server, connect([server.address], patience=patience) as client:
        await client.register()
        server.store.instead = errors.NoLeader(1)
        with anyio.fail_after(20), pytest.raises(OperationFailed) as failed:
            await client.set("a", b"1")
        *refused, last = failed.value.attempts
        assert len(refused) > 1
        assert {(one.code, one.definite) for one in refused} == {("no-leader", True)}
        # The time may end while the last request is under way, and then nobody knows.
        assert last.code in ("no-leader", "timed-out")
        assert failed.value.definite == last.definite


@pytest.mark.long
async def test_a_refusal_is_not_put_in_doubt_by_a_request_that_comes_too_late(
    connect: Connect,
) -> None:
    patience = Patience(total=1.0, pause=(0.95, 0.95), obey_retry_after=False, sessions=False)
    async with open_server() as server, connect([server.address], patience=patience) as client:
        server.store.instead = errors.NoLeader(1)
        with pytest.raises(OperationFailed) as failed:
            await client.set("a", b"1")
        assert [one.code for one in failed.value.attempts] == ["no-leader"]
        assert failed.value.definite


async def test_a_mistake_in_the_request_is_not_tried_again(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        server.store.instead = errors.BadRequest("it makes no sense")
        with pytest.raises(OperationFailed) as failed:
            await client.get("a")
        assert len(failed.value.attempts) == 1
        assert failed.value.code == "bad-request"
        assert "makes no sense" in str(failed.value)


@pytest.mark.long
@pytest.mark.parametrize("answer", LOST.values(), ids=LOST)
async def test_a_write_in_doubt_is_not_sent_again_without_a_session(
    connect: Connect, answer: bytes
) -> None:
    patience = Patience(total=2.0, sessions=False)
    async with bad_node(answer) as (address, heard):
        async with connect([address], patience=patience) as client:
            with pytest.raises(OperationFailed) as failed:
                await client.set("a", b"1")
        assert len(heard) == 1
        assert not failed.value.definite
        assert failed.value.code in ("connection-lost", "foreign-answer")


@pytest.mark.long
@pytest.mark.parametrize("answer", LOST.values(), ids=LOST)
async def test_a_write_in_doubt_is_sent_again_under_its_session(
    connect: Connect, answer: bytes
) -> None:
    async with open_server() as server, bad_node(answer) as (bad, heard):
        async with connect([server.address, bad], patience=SWIFT) as client:
            await client.register()
            server.store.instead = errors.NoLeader(1)
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(lead_again_when_heard, server.store, heard)
                written = await client.set("a", b"1")
        stamps = [line for line in heard[0].split(b"\r\n") if b"Sequence" in line]
        assert stamps == [b"Huffleraft-Sequence: 1"]
        assert written.version == 1
        assert [one.code for one in written.attempts][:1] == ["no-leader"]


SIGNED_RUBBISH = {
    "no etag": (said("200 OK", "json", b"{}"), lambda client: client.set("a", b"1"), False),
    "no number": (
        said("200 OK", "json", b"{}").replace(b"\r\n\r\n", b'\r\nETag: "x"\r\n\r\n'),
        lambda client: client.get("a"),
        True,
    ),
    "no page": (
        said("200 OK", "json", b'{"index": 1, "keys": [{}]}'),
        lambda client: client.page(),
        True,
    ),
    "nested": (
        said("200 OK", "json", b'{"index": 1, "keys": [], "next": null, "x": ' + b"[" * 4_000),
        lambda client: client.page(),
        True,
    ),
    "no base64": (
        said(
            "409 Conflict",
            "problem+json",
            b'{"code":"cas-mismatch","definite":true,"current":"!","version":1}',
        ),
        lambda client: client.cas("a", None, b"1"),
        False,
    ),
}


@pytest.mark.parametrize("answer, ask, definite", SIGNED_RUBBISH.values(), ids=SIGNED_RUBBISH)
async def test_an_answer_that_bears_a_node_s_name_and_is_none_leaves_a_write_in_doubt(
    connect: Connect,
    answer: bytes,
    ask: Callable[[AnyClient], Awaitable[object]],
    definite: bool,
) -> None:
    patience = Patience(total=2.0, sessions=False)
    async with (
        bad_node(answer) as (address, _),
        connect([address], patience=patience) as client,
    ):
        with pytest.raises(OperationFailed) as failed:
            await ask(client)
    assert (failed.value.code, failed.value.definite) == ("foreign-answer", definite)


@pytest.mark.long
async def test_a_session_that_cannot_be_begun_leaves_no_write_in_doubt(connect: Connect) -> None:
    async with bad_node() as (bad, heard), connect([bad], patience=HASTY) as client:
        with pytest.raises(OperationFailed) as failed:
            await client.set("a", b"1")
    assert {one.split(b" ")[0] for one in heard} <= {b"POST", b""}
    assert failed.value.code in ("connection-lost", "timed-out", "unreachable")
    assert failed.value.definite


@pytest.mark.long
async def test_a_read_is_never_in_doubt(connect: Connect) -> None:
    async with bad_node() as (bad, _), connect([bad], patience=HASTY) as client:
        with pytest.raises(OperationFailed) as failed:
            await client.get("a")
    assert not failed.value.attempts[0].definite
    assert failed.value.definite


async def test_a_session_that_may_have_begun_leaves_no_write_in_doubt(connect: Connect) -> None:
    answers = (
        b"",
        said("201 Created", "json", b'{"session":7}'),
        said("400 Bad", "problem+json", b'{"code":"bad-request","definite":true}'),
    )
    async with bad_node(*answers) as (bad, heard), connect([bad], patience=SWIFT) as client:
        with pytest.raises(OperationFailed) as failed:
            await client.set("a", b"1")
    assert [one.split(b" ")[0] for one in heard] == [b"POST", b"POST", b"PUT"]
    codes = [one.code for one in failed.value.attempts]
    assert codes == ["connection-lost", None, "bad-request"]
    assert failed.value.definite


async def lead_again_when_heard(store: SingleNodeStore, heard: list[bytes]) -> None:
    while not heard:
        await anyio.lowlevel.checkpoint()
    store.instead = None


async def test_a_write_that_had_run_is_answered_as_replayed(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        session = await client.register()
        stamp = f"Huffleraft-Session: {session}\r\nHuffleraft-Sequence: 1\r\n".encode()
        before = await server.ask(
            b"PUT /v1/kv/a HTTP/1.1\r\nHost: n\r\nConnection: close\r\nContent-Length: 1\r\n"
            + stamp
            + b"\r\n1"
        )
        assert b"200 OK" in before
        written = await client.set("a", b"1")
        assert written.replayed
        assert (await client.get("a")).version == 1


async def test_a_session_that_ended_is_replaced_where_nothing_is_in_doubt(connect: Connect) -> None:
    async with open_server() as server, connect([server.address]) as client:
        await client.register()
        client.state._sessions[0].id = 4711
        written = await client.set("a", b"1")
        assert written.version == 1
        assert [one.code for one in written.attempts] == ["session-unknown", None, None]
        assert all(one.definite for one in written.attempts)


async def test_a_session_that_ended_with_a_write_in_doubt_leaves_it_so(connect: Connect) -> None:
    async with open_server() as server, bad_node(b"") as (bad, _):
        async with connect([bad, server.address], patience=SWIFT) as client:
            client.state.return_session(Session(4711))
            with pytest.raises(OperationFailed) as failed:
                await client.set("a", b"1")
        assert [one.code for one in failed.value.attempts] == [
            "connection-lost",
            "session-unknown",
        ]
        assert not failed.value.definite


async def test_a_node_that_does_not_answer_is_given_up_in_time(connect: Connect) -> None:
    patience = Patience(total=0.2, retries=False, sessions=False)
    async with open_server() as server:
        server.store.hang = anyio.Event()
        async with connect([server.address], patience=patience) as client:
            with anyio.fail_after(5), pytest.raises(OperationFailed) as failed:
                await client.set("a", b"1")
    assert (failed.value.code, failed.value.definite) == ("timed-out", False)


async def test_a_node_is_told_how_long_the_client_will_wait(connect: Connect) -> None:
    patience = Patience(total=2.0, server=0.6, retries=False, sessions=False)
    async with open_server() as server:
        async with connect([server.address], patience=patience) as client:
            await client.set("a", b"1")
        async with connect([server.address], patience=Patience(total=2.0)) as client:
            await client.get("a")
        stated, derived = server.store.asked
        assert stated == 0.6
        assert derived is not None
        assert 1.0 < derived <= 1.8


async def test_an_answer_that_drips_in_does_not_outlast_the_deadline(connect: Connect) -> None:
    patience = Patience(total=0.3, retries=False, sessions=False)
    async with dripping_node() as address, connect([address], patience=patience) as client:
        with anyio.fail_after(5), pytest.raises(OperationFailed) as failed:
            await client.set("a", b"1")
    assert (failed.value.code, failed.value.definite) == ("timed-out", False)
