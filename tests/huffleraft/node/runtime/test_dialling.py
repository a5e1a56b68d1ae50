"""No response at a peer's address, however invalid, stops the node that dials it."""

from __future__ import annotations

import socket
import struct
from collections.abc import Awaitable, Callable
from itertools import permutations
from types import SimpleNamespace

import anyio
import pytest
from anyio.abc import SocketAttribute, SocketStream

from huffleraft.errors import MemberUnreachable
from huffleraft.node.runtime.peers import discovery
from huffleraft.node.runtime.peers.dialling import identify_newcomer
from huffleraft.node.runtime.peers.discovery import ask_whether_known, find_members
from huffleraft.node.runtime.peers.frames import MAGIC, framed
from huffleraft.node.runtime.peers.handshake import Member, opening
from tests.huffleraft.client.bad_nodes import fake_server
from tests.huffleraft.node.runtime.peers import HELLO, Peer, a_message, deliver, running_peers

pytestmark = pytest.mark.anyio


def responds_with(response: bytes) -> Callable[[SocketStream], Awaitable[None]]:
    """Return a handler that sends *response* to any input, and then closes the connection."""

    async def respond(stream: SocketStream) -> None:
        if response:
            await stream.receive()
            await stream.send(response)

    return respond


async def resets(stream: SocketStream) -> None:
    raw = stream.extra(SocketAttribute.raw_socket)
    raw.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


async def is_silent(stream: SocketStream) -> None:
    while True:
        await stream.receive()


@pytest.mark.parametrize(
    "handler",
    [
        responds_with(b""),
        resets,
        is_silent,
        responds_with(b"\x15\x03\x01\x00\x02\x02\x46"),
        responds_with(b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"),
        responds_with(MAGIC[:2]),
        responds_with(MAGIC + b"\xff\xff\xff\xff"),
        responds_with(MAGIC + framed(b"\xc1")),
        responds_with(opening(HELLO)),
    ],
    ids=["end", "reset", "silence", "TLS", "HTTP", "half", "too long", "garbage", "a hello"],
)
@pytest.mark.long
async def test_an_invalid_response_at_an_address_does_not_harm_the_node_that_dials_it(
    handler: Callable[[SocketStream], Awaitable[None]],
) -> None:
    one, two = Peer("n1"), Peer("n2")
    async with fake_server(handler) as address, running_peers(one, two):
        one.network.connect({"n2": address})
        me = Member("c1", "n1", 1)
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(ask_whether_known, me, {"n2": address}, 0.2)
        with pytest.raises(MemberUnreachable, match="no node responds at"):
            await identify_newcomer(me, address, 0.2)
        found: dict[str, str] = {}
        while not found:  # a busy machine may respond more slowly than this timeout allows
            found = await find_members(
                me, [address, two.address], 0.2, pytest.fail, one.network.gate
            )
        assert found == {"n2": two.address}

        one.network.connect({"n2": two.address})
        await deliver(one, two, a_message("n1"))


@pytest.mark.parametrize("anyio_backend", ["asyncio"])  # trio starts tasks in a random order
async def test_a_search_for_members_dials_in_the_same_order_however_its_set_is_ordered(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    addresses, dialled = ["first", "second", "third"], []

    async def identify(_me: Member, address: str, _timeout: float, **_: object) -> object:
        dialled.append(address)
        return SimpleNamespace(node_id=address, boot=1, introduction=None)

    monkeypatch.setattr(discovery, "identify", identify)
    gate = SimpleNamespace(objection=lambda *_: None)
    for places in permutations(addresses):
        await find_members(Member("c1", "n1", 1), places, 1, pytest.fail, gate)

    assert dialled == addresses * 6
