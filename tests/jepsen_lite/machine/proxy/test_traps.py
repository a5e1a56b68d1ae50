"""Traces and traps on real sockets."""

from __future__ import annotations

import pytest

from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.machine.proxy.messages.keys import MessageKey, Party, Release
from jepsen_lite.machine.proxy.proxy import ProxyFailed
from tests.jepsen_lite.machine.proxy.network import TIMEOUT, Connection, Network, hello, network

pytestmark = [pytest.mark.long, pytest.mark.anyio]

LINK = Link(CLIENTS, "n2")
SECOND_PUT = MessageKey(LINK, "PUT", 2)


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


async def trigger_trap(net: Network, silence: Party | None = None) -> tuple[Connection, Connection]:
    """Trap the second of three messages in one write. Return the client's and the node's end."""
    await net.proxy.trap([SECOND_PUT.renamed({"n2": "n3"}), SECOND_PUT], silence)
    assert await net.proxy.caught(0) is None
    client = await net.dial("n2")
    await client.send(b"PUT a\nPUT b\nGET c\n")
    assert await net.proxy.caught(TIMEOUT) == SECOND_PUT
    node = await net.n2.accept()
    assert await node.receive(6) == b"PUT a\n"
    return client, node


async def test_a_trap_holds_one_connection_from_its_message_on_until_it_is_delivered() -> None:
    async with network() as net:
        client, node = await trigger_trap(net)
        client.writer.write_eof()
        await (await net.dial("n2")).send(b"PUT d\n")
        assert await (await net.n2.accept()).receive(6) == b"PUT d\n"
        report = (await net.proxy.report()).of(LINK)
        assert (report.bytes_passed, report.messages_hit) == (12, 1)
        assert [one.label for one in await net.proxy.traced()] == ["PUT", "PUT", "GET", "PUT"]
        assert await net.proxy.release(Release.DELIVER) == SECOND_PUT
        assert await node.read_to_end() == b"PUT b\nGET c\n"


@pytest.mark.parametrize("how", [Release.RESET, Release.DROP])
async def test_a_lost_message_never_arrives_and_its_connection_is_reset(how: Release) -> None:
    async with network() as net:
        client, node = await trigger_trap(net)
        await net.proxy.release(how)
        if how is Release.DROP:
            await node.send(b"OK\n")
            assert await client.receive(3) == b"OK\n"
            await net.proxy.end_trace()
        for end in (client, node):
            with pytest.raises(ConnectionResetError):
                await end.read_to_end()
        assert (await net.proxy.report()).of(LINK).bytes_passed == 6


async def test_a_node_that_is_about_to_be_killed_reaches_no_peer_after_the_message() -> None:
    async with network() as net:
        client, node = await trigger_trap(net, Party.RECEIVER)
        await node.send(b"OK\n")
        assert await client.receive(3) == b"OK\n"
        await (await net.dial("n3")).send(hello("n2"))
        peer = await net.n3.accept()
        assert (await net.proxy.report()).of(Link("n2", "n3")).bytes_passed == 0
        await net.proxy.release(Release.DELIVER)
        assert await peer.receive(len(hello("n2"))) == hello("n2")


async def test_a_trap_on_an_unknown_link_is_refused_and_nothing_is_traced() -> None:
    async with network() as net:
        with pytest.raises(ProxyFailed, match="unknown link clients>n9"):
            await net.proxy.trap([SECOND_PUT.renamed({"n2": "n9"})])
        await (await net.dial("n2")).send(b"PUT a\n")
        await (await net.n2.accept()).receive(6)
        assert await net.proxy.traced() == ()
