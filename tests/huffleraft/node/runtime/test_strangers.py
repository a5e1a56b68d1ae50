"""A peer handles unknown callers and invalid input, over real sockets."""

from __future__ import annotations

import logging
from contextlib import AsyncExitStack

import pytest

from huffleraft.node.runtime.peers.frames import FRAME_BYTES_MAX, MAGIC, framed
from huffleraft.node.runtime.peers.handshake import Hello, Refusal, opening
from huffleraft.node.runtime.peers.message_frames import encode_peer_message
from huffleraft.node.settings import NodeSettings
from tests.huffleraft.node.runtime.peers import (
    HELLO,
    Peer,
    a_message,
    greet,
    running_peers,
    until_closed,
)

pytestmark = pytest.mark.anyio


async def test_an_unknown_caller_over_the_limit_is_closed_but_members_still_connect() -> None:
    peer = Peer("n2", settings=NodeSettings(newcomers_heard=2))
    async with running_peers(peer), AsyncExitStack() as streams:
        peer.network.connect({"n1": "127.0.0.1:1"})
        for unknown in ("n7", "n8"):
            stream, _ = await greet(peer, Hello((9,), "c1", unknown, 1))
            await streams.enter_async_context(stream)
            await stream.send(framed(encode_peer_message(a_message(unknown))))
            while (unknown, a_message(unknown)) not in peer.inbox.received:
                await peer.inbox.change()

        for one_too_many in ("n9", "n9"):
            refused, _ = await greet(peer, Hello((9,), "c1", one_too_many, 1))
            await until_closed(refused)
            await refused.aclose()

        for known in ("n1", "n8"):  # a member, and a caller that reconnects
            stream, _ = await greet(peer, Hello((9,), "c1", known, 2))
            await streams.enter_async_context(stream)
            await stream.send(framed(encode_peer_message(a_message(known, term=7))))
            while (known, a_message(known, term=7)) not in peer.inbox.received:
                await peer.inbox.change()


@pytest.mark.long
async def test_an_incomplete_hello_times_out() -> None:
    peer = Peer("n2")
    async with running_peers(peer):
        for prefix in (MAGIC[:2], MAGIC, opening(HELLO)[:-3]):
            stream = await peer.dial()
            await stream.send(prefix)
            await until_closed(stream)
            await stream.aclose()
        assert peer.inbox.received == []


@pytest.mark.parametrize(
    "hello, why",
    [
        (Hello((9,), "c2", "n1", 1), "n1 belongs to cluster c2 and n2 to c1"),
        (Hello((9,), "c1", "n2", 1), "n2 is this node's own id"),
        (Hello((10,), "c1", "n1", 1), "n2 speaks peer protocol 9"),
        (Hello((9,), "c1", "n7", 1), "n7 was removed from this cluster"),
        (Hello((9,), "c1", "n1", 1), "n1 has boot number 1, but boot 2 was already seen"),
    ],
    ids=["cluster", "id", "version", "removed", "lower boot"],
)
async def test_a_refused_caller_gets_the_reason_and_is_logged_once(
    hello: Hello, why: str, caplog: pytest.LogCaptureFixture
) -> None:
    peer = Peer("n2")
    peer.inbox.left.add("n7")
    async with running_peers(peer):
        peer.network.connect({"n1": "127.0.0.1:1"})
        met, _ = await greet(peer, Hello((9,), "c1", "n1", 2))
        with caplog.at_level(logging.INFO, "huffleraft.links"):
            for _ in range(2):
                stream, response = await greet(peer, hello)
                assert isinstance(response, Refusal)
                assert why in response.why
                await until_closed(stream)
                await stream.aclose()
        await met.aclose()

    levels = [record.levelname for record in caplog.records if why in record.getMessage()]
    assert levels == ["INFO" if "removed" in why else "WARNING"]


@pytest.mark.parametrize(
    "sent, why",
    [
        ((FRAME_BYTES_MAX + 1).to_bytes(4, "big"), "announces 8388609 bytes"),
        (framed(b"\xc1garbage"), "a frame from n1: "),
        (framed(encode_peer_message(a_message("n3"))), "n1 sent a message that names n3"),
    ],
    ids=["too long", "no message", "another's message"],
)
async def test_a_peer_that_sends_an_invalid_frame_is_disconnected_and_logged(
    sent: bytes, why: str, caplog: pytest.LogCaptureFixture
) -> None:
    peer = Peer("n2")
    async with running_peers(peer):
        stream, _ = await greet(peer, HELLO)
        with caplog.at_level(logging.WARNING, "huffleraft.links"):
            await stream.send(framed(encode_peer_message(a_message())) + sent)
            await until_closed(stream)
        await stream.aclose()

        assert set(peer.inbox.received) <= {("n1", a_message())}
    assert [record for record in caplog.records if why in record.getMessage()]


@pytest.mark.parametrize(
    "first",
    [b"GET / HTTP/1.1\r\n\r\n", MAGIC + b"\xff\xff\xff\xff", MAGIC + framed(b"\xc0")],
    ids=["HTTP", "too long a hello", "no hello"],
)
async def test_a_connection_without_a_valid_opening_is_closed(first: bytes) -> None:
    peer = Peer("n2")
    async with running_peers(peer):
        stream = await peer.dial()
        await stream.send(first)
        await until_closed(stream)
        await stream.aclose()
        assert peer.inbox.received == []
