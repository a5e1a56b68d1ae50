"""Cut, delay and heal links, with real sockets and the proxy's real process."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest

from jepsen_lite.machine.proxy.links import CLIENTS, Fate, Link
from tests.jepsen_lite.machine.proxy.network import Connection, Network, hello, network

pytestmark = [pytest.mark.long, pytest.mark.anyio]

FORWARD = Link("n1", "n2")
BACKWARD = Link("n2", "n1")


@pytest.fixture
async def net() -> AsyncIterator[Network]:
    async with network() as net:
        yield net


async def peers(net: Network) -> tuple[Connection, Connection]:
    """Return both ends of a connection from n1 to n2, after n2 has received the handshake."""
    n1 = await net.dial("n2")
    await n1.send(hello("n1"))
    n2 = await net.n2.accept()
    assert await n2.receive(len(hello("n1"))) == hello("n1")
    return n1, n2


async def test_an_open_link_carries_data_and_eof_in_both_directions(net: Network) -> None:
    n1, n2 = await peers(net)
    await n1.send(b"append")
    assert await n2.receive(6) == b"append"
    await n2.send(b"welcome")
    assert await n1.receive(7) == b"welcome"
    n1.writer.write_eof()
    assert await n2.read_to_end() == b""
    await n2.send(b"late answer")
    n2.writer.write_eof()
    assert await n1.read_to_end() == b"late answer"


async def test_a_cut_link_holds_data_and_delivers_it_in_order_when_healed(net: Network) -> None:
    n1, n2 = await peers(net)
    await net.proxy.cut([FORWARD])
    await n1.send(b"one")
    await net.until(lambda report: report.of(FORWARD).bytes_held == 3)
    await n1.send(b"two")
    await net.until(lambda report: report.of(FORWARD).bytes_held == 6)
    assert n2.has_received_nothing()
    await net.proxy.heal({FORWARD: Fate.DELIVER})
    await n1.send(b"three")
    assert await n2.receive(11) == b"onetwothree"


async def test_healing_by_reset_resets_both_ends_and_drops_the_held_data(net: Network) -> None:
    n1, n2 = await peers(net)
    await net.proxy.cut([FORWARD])
    await n1.send(b"lost")
    await net.until(lambda report: report.of(FORWARD).bytes_held == 4)
    report = await net.proxy.heal({FORWARD: Fate.RESET})
    assert report.of(FORWARD).resets == 1
    with pytest.raises(ConnectionResetError):
        await n2.read_to_end()
    assert n2.has_received_nothing()
    with pytest.raises(ConnectionResetError):
        await n1.read_to_end()


async def test_a_heal_by_reset_spares_a_connection_that_holds_nothing(net: Network) -> None:
    n1, n2 = await peers(net)
    await net.proxy.cut([FORWARD])
    await net.proxy.heal({FORWARD: Fate.RESET})
    await n1.send(b"on we go")
    assert await n2.receive(8) == b"on we go"


async def test_a_one_way_cut_lets_the_other_way_through(net: Network) -> None:
    n1, n2 = await peers(net)
    await net.proxy.cut([BACKWARD])
    await n1.send(b"heard")
    assert await n2.receive(5) == b"heard"
    await n2.send(b"unheard")
    await net.until(lambda report: report.of(BACKWARD).bytes_held == 7)
    assert n1.has_received_nothing()
    await net.proxy.heal({BACKWARD: Fate.DELIVER})
    assert await n1.receive(7) == b"unheard"


async def test_a_cut_applies_to_a_direction_whichever_node_dialed(net: Network) -> None:
    """Data from n3 to n2 is held even if n2 dialed. Data from n1 to n2 is not held."""
    await net.proxy.cut([Link("n3", "n2")])
    n3 = await net.dial("n2")
    await n3.send(hello("n3"))
    await net.until(lambda report: report.of(Link("n3", "n2")).bytes_held == len(hello("n3")))
    n2_to_n3 = await net.dial("n3")
    await n2_to_n3.send(hello("n2"))
    accepted = await net.n3.accept()
    assert await accepted.receive(len(hello("n2"))) == hello("n2")
    await accepted.send(b"my hello")
    await net.until(lambda report: report.of(Link("n3", "n2")).bytes_held > len(hello("n3")))
    assert n2_to_n3.has_received_nothing()
    n1, n2 = await peers(net)
    await n1.send(b"through")
    assert await n2.receive(7) == b"through"


async def test_a_node_does_not_see_a_connection_over_a_cut_link(net: Network) -> None:
    await net.proxy.cut([FORWARD])
    n1 = await net.dial("n2")
    await n1.send(hello("n1"))
    report = await net.until(lambda report: report.of(FORWARD).bytes_held > 0)
    assert report.peer_connections == ()
    assert net.n2.accepted.empty()
    await net.proxy.heal({FORWARD: Fate.DELIVER})
    n2 = await net.n2.accept()
    assert await n2.receive(len(hello("n1"))) == hello("n1")


async def test_data_that_a_node_sent_before_it_was_killed_still_arrives(net: Network) -> None:
    n1, n2 = await peers(net)
    await net.proxy.cut([FORWARD])
    await n1.send(b"last words")
    n1.writer.transport.abort()
    await net.until(lambda report: report.of(FORWARD).bytes_held == 10)
    await net.proxy.heal({FORWARD: Fate.DELIVER})
    assert await n2.read_to_end() == b"last words"


async def test_the_end_of_a_stream_is_held_like_its_bytes(net: Network) -> None:
    n1, n2 = await peers(net)
    await net.proxy.cut([BACKWARD])
    await n2.send(b"bye")
    n2.writer.close()
    await net.until(lambda report: report.of(BACKWARD).bytes_held == 3)
    await n1.send(b"still talking")
    assert not n1.reader.at_eof()
    await net.proxy.heal({BACKWARD: Fate.DELIVER})
    assert await n1.read_to_end() == b"bye"


async def test_healing_works_if_the_receiver_of_held_data_has_closed_its_socket(
    net: Network,
) -> None:
    """The response reaches a closed socket, so the EOF after it reaches one that was reset."""
    n1, n2 = await peers(net)
    await net.proxy.cut([BACKWARD])
    n1.writer.close()
    assert await n2.read_to_end() == b""
    await n2.send(b"answer")
    n2.writer.close()
    await net.until(lambda report: report.of(BACKWARD).bytes_held == 6)
    report = await net.proxy.heal({BACKWARD: Fate.DELIVER})
    assert report.of(BACKWARD).bytes_passed == 6


async def test_a_slow_link_delays_and_keeps_the_order(net: Network) -> None:
    n1, n2 = await peers(net)
    await net.proxy.delay({FORWARD: 0.05})
    for word in (b"one", b"two", b"three"):
        await n1.send(word)
    assert await n2.receive(11) == b"onetwothree"
    report = await net.proxy.delay({FORWARD: 0})
    assert report.of(FORWARD).bytes_delayed == 11


async def test_ending_a_delay_releases_the_delayed_data(net: Network) -> None:
    n1, n2 = await peers(net)
    await net.proxy.delay({FORWARD: 60.0})
    await n1.send(b"patience")
    await net.until(lambda report: report.of(FORWARD).bytes_delayed == 8)
    assert n2.has_received_nothing()
    await net.proxy.delay({FORWARD: 0})
    assert await n2.receive(8) == b"patience"


async def test_a_cut_link_holds_a_limited_number_of_bytes_and_then_stops_reading(
    net: Network,
) -> None:
    n1, n2 = await peers(net)
    await net.proxy.cut([FORWARD])
    sent = 32 << 20
    n1.writer.write(bytes(sent))
    await net.until(lambda report: report.of(FORWARD).bytes_held >= 4 << 20)
    for _ in range(300):  # The proxy could read 256 KiB in each of these iterations.
        await net.proxy.report()
    report = await net.proxy.report()
    assert report.of(FORWARD).bytes_held < 6 << 20
    assert n1.writer.transport.get_write_buffer_size() > 0
    await net.proxy.heal({FORWARD: Fate.DELIVER})
    assert len(await n2.receive(sent)) == sent


async def test_cutting_all_links_between_nodes_does_not_affect_clients(net: Network) -> None:
    everything = [
        Link(source, target)
        for source in ("n1", "n2", "n3")
        for target in ("n1", "n2", "n3")
        if source != target
    ]
    await net.proxy.cut(everything)
    client = await net.dial("n2")
    await client.send(b"GET /livez HTTP/1.1\r\n\r\n")
    n2 = await net.n2.accept()
    assert await n2.receive(23) == b"GET /livez HTTP/1.1\r\n\r\n"
    await n2.send(b"HTTP/1.1 200 OK\r\n\r\n")
    assert await client.receive(19) == b"HTTP/1.1 200 OK\r\n\r\n"


async def test_clients_can_be_cut_off_separately(net: Network) -> None:
    from_clients = Link(CLIENTS, "n2")
    await net.proxy.cut([from_clients])
    client = await net.dial("n2")
    await client.send(b"PUT")
    await net.until(lambda report: report.of(from_clients).bytes_held == 3)
    client.writer.close()
    await net.proxy.heal({from_clients: Fate.DELIVER})
    n2 = await net.n2.accept()
    assert await n2.read_to_end() == b"PUT"
