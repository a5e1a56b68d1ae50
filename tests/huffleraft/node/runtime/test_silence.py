"""A link that has died without a sign is replaced, and a link that works is not harmed."""

import logging
import socket
from contextlib import asynccontextmanager
from dataclasses import replace

import anyio
import pytest

from huffleraft.node.runtime.peers.dialling import read_opening
from huffleraft.node.runtime.peers.handshake import Hello, Welcome, opening
from huffleraft.node.runtime.peers.silence import Doubt, Silence
from huffleraft.node.settings import NodeSettings
from tests.huffleraft.node.runtime.harness import TIMEOUT
from tests.huffleraft.node.runtime.peers import (
    FAST_LINKS,
    Peer,
    a_listener,
    a_message,
    address_of,
    deliver,
    greet,
    running_peers,
    until_closed,
)
from tests.support.forgetful_proxy import ForgetfulProxy

pytestmark = pytest.mark.anyio

STEADY = replace(FAST_LINKS, link_dead=2 * TIMEOUT, dial_timeout=TIMEOUT)


async def until_reached(node, peer):
    while not node.network.reaches(peer):  # noqa: ASYNC110  # a new link is not announced
        await anyio.sleep(0.01)


@pytest.mark.parametrize("forgotten", ["both", pytest.param("one", marks=pytest.mark.long)])
async def test_connections_that_a_proxy_discards_are_replaced(forgotten, caplog):
    caplog.set_level(logging.INFO, "huffleraft.links")
    # A search for missing peers would find their own addresses, and bypass the proxies.
    never_searches = replace(FAST_LINKS, redial_max=TIMEOUT)
    a, b = Peer("n1", settings=never_searches), Peer("n2", settings=never_searches)
    async with running_peers(a, b):
        with ForgetfulProxy(a.address) as to_a, ForgetfulProxy(b.address) as to_b:
            a.network.connect({"n2": to_b.address})
            b.network.connect({"n1": to_a.address})
            await until_reached(a, "n2")
            await until_reached(b, "n1")

            for proxy in (to_b, to_a) if forgotten == "both" else (to_b,):
                proxy.forget()

            await deliver(a, b, a_message("n1"))
            await deliver(b, a, a_message("n2"))
            for peer in (a, b):
                await peer.stop_dialling()
    assert ": nothing has arrived from it for 0.6 s" in caplog.text


@asynccontextmanager
async def linked_to_a_listener(settings):
    """Yield a node, a listener that stands in for its peer n2, and the node's link to that."""
    node = Peer("n1", settings=settings)
    async with running_peers(node), await a_listener() as listener:
        node.network.connect({"n2": address_of(listener)})
        async with await accept_link(listener) as link:
            await until_reached(node, "n2")
            yield node, listener, link


async def accept_link(listener):
    stream = await listener.accept()
    await read_opening(stream)
    await stream.send(opening(Welcome(9, "c1", "n2", 1, 0)))
    return stream


@asynccontextmanager
async def overlapping_calls(node, monkeypatch):
    """Connect to *node* twice as n2, as a peer does that has not heard from it."""
    monkeypatch.setattr(Silence, "peer_redialled", lambda *_: Doubt.PEER_REDIALLED)
    first, _ = await greet(node, Hello((9,), "c1", "n2", 1))
    second, _ = await greet(node, Hello((9,), "c1", "n2", 1))
    async with first, second:
        await until_closed(first)
        yield


@pytest.mark.long
async def test_a_link_stays_in_use_until_its_replacement_is_ready(monkeypatch):
    async with (
        linked_to_a_listener(STEADY) as (node, listener, old),
        overlapping_calls(node, monkeypatch),
        await listener.accept() as new,
    ):
        await read_opening(new)
        assert node.network.send("n2", a_message())
        assert await old.receive()

        await new.send(opening(Welcome(9, "c1", "n2", 1, 0)))

        await until_closed(old)
        assert await new.receive()


@pytest.mark.long
async def test_a_link_is_kept_if_the_peer_is_alive_but_accepts_no_new_connection(monkeypatch):
    async with (
        linked_to_a_listener(STEADY) as (node, listener, old),
        overlapping_calls(node, monkeypatch),
    ):
        await (await listener.accept()).aclose()

        for _ in range(2):
            assert await old.receive()  # a keepalive
        assert node.network.reaches("n2")


@pytest.mark.long
async def test_a_link_is_replaced_after_an_earlier_attempt_has_failed(monkeypatch):
    async with linked_to_a_listener(STEADY) as (node, listener, old):
        async with overlapping_calls(node, monkeypatch):
            await (await listener.accept()).aclose()
            for _ in range(2):
                assert await old.receive()  # a keepalive

        async with overlapping_calls(node, monkeypatch), await accept_link(listener) as new:
            await until_closed(old)
            assert await new.receive()


async def test_an_ordinary_reconnection_leaves_the_other_direction_alone(monkeypatch):
    signals = []
    monkeypatch.setattr(Silence, "peer_redialled", signals.append)
    async with linked_to_a_listener(STEADY) as (node, _, _):
        for count in (1, 2):
            stream, _ = await greet(node, Hello((9,), "c1", "n2", 1))
            await stream.aclose()
            while len(node.inbox.lost) < count:
                await node.inbox.change()

    assert signals == []


@pytest.mark.long
async def test_a_link_to_a_silent_peer_goes_down_if_it_cannot_be_replaced():
    async with linked_to_a_listener(FAST_LINKS) as (node, _, old):
        await until_closed(old)

        assert not node.network.reaches("n2")


async def test_a_hello_whose_caller_has_given_up_is_not_judged(caplog):
    node = Peer("n1", settings=STEADY)
    async with running_peers(node):
        current, _ = await greet(node, Hello((9,), "c1", "n2", 2))
        host, _, port = node.address.partition(":")
        with socket.create_connection((host, int(port))) as former:  # the node cannot run meanwhile
            former.sendall(opening(Hello((9,), "c1", "n2", 1)))
        later, _ = await greet(node, Hello((9,), "c1", "n3", 1))
        async with current, later:
            await anyio.wait_all_tasks_blocked()

    assert "out of date" not in caplog.text


def test_two_nodes_do_not_replace_their_links_in_turn():
    settings = NodeSettings()
    silence = Silence("n2", settings)
    silence.connected(100)

    assert silence.peer_redialled(100 + settings.dial_timeout) is None
    assert silence.peer_redialled(100 + settings.link_dead) is Doubt.PEER_REDIALLED


def test_a_peer_that_never_connects_is_no_cause_for_a_warning(caplog):
    caplog.set_level(logging.INFO, "huffleraft.links")
    silence = Silence("n2", NodeSettings())

    for began in (0, 16):
        silence.connected(began)
        assert silence.inspect(began + 14, None) is None
        silence.log(silence.inspect(began + 16, None))

    assert [record.levelname for record in caplog.records] == ["INFO"]
