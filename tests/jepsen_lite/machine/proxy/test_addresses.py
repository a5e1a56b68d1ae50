"""The proxy's addresses, how it identifies callers, and what it reports about them."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import AsyncIterator

import pytest

from huffleraft.node.runtime.peers.frames import MAGIC
from jepsen_lite.machine.proxy.callers import STRANGER, Caller
from jepsen_lite.machine.proxy.links import CLIENTS, Fate, Link, PeerConnection
from jepsen_lite.machine.proxy.ports import first_ephemeral_port, reserve, reserve_ports
from jepsen_lite.machine.proxy.proxy import ProxyFailed
from jepsen_lite.targets.huffleraft.proxy import Proxy
from jepsen_lite.targets.huffleraft.proxy.caller import identify_caller
from tests.jepsen_lite.machine.proxy.network import Network, hello, network

pytestmark = pytest.mark.anyio


@pytest.fixture
async def net() -> AsyncIterator[Network]:
    async with network() as net:
        yield net


@pytest.mark.long
async def test_addresses_are_below_the_ephemeral_ports(net: Network) -> None:
    ports = [int(address.split(":")[1]) for address in net.proxy.addresses.values()]
    assert len(set(ports)) == 3
    assert all(port < first_ephemeral_port() for port in ports)


@pytest.mark.long
async def test_a_connection_to_a_node_that_is_down_is_refused(net: Network) -> None:
    with pytest.raises(ConnectionRefusedError):
        await net.dial("n1")
    await net.proxy.withdraw("n2")
    with pytest.raises(ConnectionRefusedError):
        await net.dial("n2")


@pytest.mark.long
async def test_a_node_that_restarts_on_another_port_keeps_its_address(net: Network) -> None:
    await net.proxy.withdraw("n2")
    await net.proxy.point("n2", await net.n3.listen())
    connection = await net.dial("n2")
    await connection.send(hello("n1", boot=2))
    accepted = await net.n3.accept()
    assert await accepted.receive(len(hello("n1"))) == hello("n1", boot=2)


@pytest.mark.long
async def test_the_report_names_each_peer_connection_by_the_port_the_node_sees(
    net: Network,
) -> None:
    connection = await net.dial("n2")
    await connection.send(hello("n3", boot=7))
    accepted = await net.n2.accept()
    report = await net.until(lambda report: bool(report.peer_connections))
    assert report.peer_connections == (PeerConnection("n3", 7, "n2", accepted.remote_port),)
    assert report.of(Link("n3", "n2")).connections == 1


@pytest.mark.long
async def test_a_caller_that_claims_an_unknown_node_is_reset_and_counted(net: Network) -> None:
    connection = await net.dial("n2")
    await connection.send(hello("n9"))
    with pytest.raises(ConnectionResetError):
        await connection.read_to_end()
    assert (await net.proxy.report()).strangers == 1


@pytest.mark.long
async def test_an_invalid_command_is_refused_with_a_reason(net: Network) -> None:
    with pytest.raises(ProxyFailed, match="unknown node 'n9'; the nodes are n1, n2, n3"):
        await net.proxy.point("n9", 80)
    with pytest.raises(ProxyFailed, match="unknown link n1>n1"):
        await net.proxy.cut([Link("n1", "n1")])
    with pytest.raises(ProxyFailed, match="a delay must be from 0 to 60 seconds"):
        await net.proxy.delay({Link("n1", "n2"): -1.0})
    with pytest.raises(ProxyFailed, match="0 is not a valid port"):
        await net.proxy.point("n1", 0)


@pytest.mark.long
async def test_a_node_that_is_added_later_has_an_address_and_every_link(net: Network) -> None:
    address = await net.proxy.add("n4")
    assert net.proxy.addresses["n4"] == address
    assert int(address.split(":")[1]) < first_ephemeral_port()
    with pytest.raises(ConnectionRefusedError):
        await net.dial("n4")
    await net.proxy.point("n4", await net.n3.listen())
    connection = await net.dial("n4")
    await connection.send(hello("n2"))
    accepted = await net.n3.accept()
    assert await accepted.receive(len(hello("n2"))) == hello("n2")
    forward, backward = Link("n2", "n4"), Link("n4", "n2")
    await net.proxy.cut(
        [forward, backward, Link("n4", "n1"), Link("n1", "n4"), Link(CLIENTS, "n4")]
    )
    await connection.send(b"held")
    await net.until(lambda report: report.of(forward).bytes_held == 4)
    assert accepted.has_received_nothing()
    await net.proxy.heal({forward: Fate.DELIVER})
    assert await accepted.receive(4) == b"held"


@pytest.mark.long
async def test_a_new_node_cannot_have_an_existing_id_or_be_called_clients(net: Network) -> None:
    for node in ("n1", CLIENTS):
        with pytest.raises(ProxyFailed, match="already exists; a new node needs a new id"):
            await net.proxy.add(node)


@pytest.mark.long
async def test_the_proxy_exits_when_its_harness_closes_it() -> None:
    async with Proxy.start(("n1",)) as proxy:
        process = proxy._process
    assert process.returncode == 0


@pytest.mark.long
async def test_a_dead_proxy_raises_an_error() -> None:
    async with Proxy.start(("n1",)) as proxy:
        proxy._process.kill()
        await proxy._process.wait()
        with pytest.raises(ProxyFailed, match="the proxy's process has ended"):
            await proxy.report()


async def test_a_reserved_port_is_refused_to_others_and_can_be_listened_on_again() -> None:
    (keeper,) = reserve_ports(1)
    address = keeper.getsockname()
    for _ in range(3):
        with pytest.raises(ConnectionRefusedError):
            await asyncio.open_connection(*address)
        with socket.socket() as other, pytest.raises(OSError, match="in use"):
            other.bind(address)
        keeper.listen()
        _, writer = await asyncio.open_connection(*address)  # outlives the listener
        keeper.close()
        keeper = reserve(address)
        writer.transport.abort()
    keeper.close()


def test_the_sender_is_identified_as_soon_as_its_handshake_is_complete() -> None:
    whole = hello("n2", boot=3)
    callers = [identify_caller(whole[:length]) for length in range(1, len(whole) + 1)]
    assert set(callers[:-1]) == {None}
    assert callers[-1] == Caller("n2", 3)
    assert identify_caller(whole + b"\x00\x00\x00\x00") == Caller("n2", 3)
    assert identify_caller(b"G") == Caller(CLIENTS)


@pytest.mark.parametrize(
    "opening",
    [
        MAGIC + b"\xff\xff\xff\xff",
        MAGIC + b"\x00\x00\x00\x01\xc0",
        MAGIC + b"\x00\x00\xff\xff" + bytes(9_000),
    ],
)
def test_an_invalid_handshake_is_attributed_to_a_stranger(opening: bytes) -> None:
    assert identify_caller(opening) == STRANGER
