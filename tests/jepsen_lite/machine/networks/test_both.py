"""The behavior that the proxy and the namespaces have in common.

`toys.call(node, name, *arguments)` calls the function *name* of `toy_node.py` in the process of
*node*. For example, "dial" opens a connection, and "greeting" returns the name of the node that
accepted it. `toys.exchange` connects as a client.
"""

import asyncio
import os
import time
from functools import partial

import pytest

from jepsen_lite.machine.networks import NETWORKS
from jepsen_lite.machine.proxy.links import CLIENTS, Disturbance, Fate, Link
from tests.jepsen_lite.machine.networks.toys import toys_in, until

pytestmark = [pytest.mark.anyio, pytest.mark.long]


@pytest.fixture(params=NETWORKS)
async def toys(request, tmp_path):
    async with toys_in(request.param, tmp_path) as toys:
        yield toys


async def test_a_cut_stops_one_link_and_spares_clients_and_the_node_itself(toys):
    forward, backward = Link("n1", "n2"), Link("n2", "n1")
    for link in (forward, backward):
        before = await toys.network.cut([link])
        await toys.call("n1", "dial_in_background", *toys.public("n2"))
        await toys.wait_for_count(link, "bytes_held")
        assert await toys.exchange("n2", b" and a client") == b"n2 and a client"
        await toys.call("n2", "dial", *toys.public("n2"))
        assert await toys.call("n2", "greeting") == "n2"
        assert (await toys.network.report()).of(backward).bytes_passed == before.of(
            backward
        ).bytes_passed
        await toys.network.heal({link: Fate.DELIVER})
        assert await toys.call("n1", "greeting") == "n2"


async def test_a_delay_slows_a_link_down(toys):
    link = Link("n2", "n1")
    await toys.network.delay({link: 0.05})
    start = time.monotonic()
    await toys.call("n1", "dial", *toys.public("n2"))
    assert await toys.call("n1", "greeting") == "n2"
    assert time.monotonic() - start >= 0.05
    assert (await toys.network.report()).of(link).bytes_delayed > 0


async def test_a_lost_response_resets_its_connection(toys):
    links = [Link("n2", "n1"), Link("n2", CLIENTS)]
    await toys.network.disturb(links, Disturbance(every=1, seconds=0.001, resets=True))
    early = await toys.call("n1", "dial", *toys.public("n2"))
    assert (early or await toys.call("n1", "greeting")) == "ConnectionResetError"
    with pytest.raises(ConnectionError):
        await toys.exchange("n2")

    report = await toys.network.disturb(links, None)
    assert all(report.of(link).messages_hit for link in links)
    assert await toys.exchange("n2") == b"n2"


async def test_a_stalled_message_arrives_when_the_fault_ends(toys):
    link = Link("n1", "n2")
    await toys.network.disturb([link], Disturbance(every=1, seconds=3600, resets=False))
    await toys.call("n1", "send_and_wait", *toys.public("n2"), "old")
    await toys.wait_for_count(link, "messages_hit")
    await toys.exchange("n2", b"new")

    await toys.network.disturb([link], None)
    assert await toys.wait_for_message("n2", "old") == ["new", "old"]


async def test_a_port_is_refused_unless_its_node_listens(toys):
    assert await toys.exchange("n2", port="client") is None
    await toys.call("n2", "listen", *toys.own("n2", "client"))
    assert await until(partial(toys.exchange, "n2", port="client")) == b"n2"

    await toys.kill("n2")
    assert await toys.exchange("n2") == b""  # This connection reveals that the node is gone.
    assert await toys.exchange("n2") is None
    await toys.network.withdraw("n2")
    assert await toys.exchange("n2", port="client") is None
    assert await toys.call("n1", "dial", *toys.public("n2")) == "ConnectionRefusedError"

    await toys.start("n2")
    assert await toys.exchange("n2") == b"n2"


async def test_a_new_node_serves_large_and_many_half_closed_connections(toys):
    await toys.network.add("n3")
    await toys.start("n3")
    await toys.call("n1", "dial", *toys.public("n3"))
    assert await toys.call("n1", "greeting") == "n3"
    assert await toys.call("n3", "user") == os.getuid()

    large = b"0123456789" * 500_000
    assert await toys.exchange("n3", large) == b"n3" + large
    responses = await asyncio.gather(*(toys.exchange("n3", b"%d" % n) for n in range(50)))
    assert responses == [b"n3%d" % n for n in range(50)]
    report = await toys.network.report()
    assert report.of(Link(CLIENTS, "n3")).connections == 51
    assert report.of(Link("n1", "n3")).bytes_passed + report.of(Link("n3", "n1")).bytes_passed > 0


async def test_a_half_open_connection_is_silent_until_its_caller_sends_data_or_a_probe(toys):
    for name in ("quiet", "keepalive"):
        await toys.call("n1", "wait_for_more", *toys.public("n2"), name)
    assert await toys.network.vanish(["n1"]) == 0
    assert await toys.network.vanish(["n2"]) == 2
    await toys.kill("n2")
    await toys.network.withdraw("n2")
    await toys.start("n2")

    assert await toys.wait_for_message("n1", "keepalive was reset") == ["keepalive was reset"]
    await toys.call("n1", "send_more", "quiet")
    await toys.wait_for_message("n1", "quiet was reset")
    await toys.call("n1", "dial", *toys.public("n2"))
    assert await toys.call("n1", "greeting") == "n2"


async def test_disconnecting_a_node_resets_both_ends_of_its_callers_idle_connections(toys):
    await toys.call("n1", "wait_for_more", *toys.public("n2"), "quiet")
    assert await toys.network.disconnect("n1") == 0
    assert not await toys.call("n2", "is_idle")

    assert await toys.network.disconnect("n2") == 1

    await toys.wait_for_message("n1", "quiet was reset")
    await until(partial(toys.call, "n2", "is_idle"))
    assert await toys.exchange("n2") is None
