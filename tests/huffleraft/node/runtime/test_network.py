"""Links between peers over real sockets stay open, time out, close and reconnect."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from dataclasses import replace

import anyio
import pytest

from huffleraft.core import AppendEntriesRequest, Entry, EntryId
from huffleraft.errors import FounderDiskGone
from huffleraft.node.codec.peer_messages import Forward, Forwarded, Kind
from huffleraft.node.runtime.peers.dialling import read_opening
from huffleraft.node.runtime.peers.discovery import ask_whether_known
from huffleraft.node.runtime.peers.frames import KEEPALIVE, framed
from huffleraft.node.runtime.peers.handshake import INQUIRY_BOOT, Hello, Member, Welcome, opening
from huffleraft.node.runtime.peers.message_frames import encode_peer_message
from tests.huffleraft.node.runtime.harness import TIMEOUT
from tests.huffleraft.node.runtime.peers import (
    FAST_LINKS,
    HELLO,
    Peer,
    a_listener,
    a_message,
    address_of,
    deliver,
    greet,
    running_peers,
    until_closed,
)

pytestmark = pytest.mark.anyio


class Log(logging.Handler):
    """A log handler that lets a test wait for a line."""

    def __init__(self) -> None:
        super().__init__()
        self._changed = anyio.Event()
        self._lines: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        self._lines.append(record.getMessage())
        self._changed.set()

    async def wait_for(self, words: str) -> None:
        while not any(words in line for line in self._lines):
            self._changed = anyio.Event()
            await self._changed.wait()


@pytest.fixture
def log() -> Iterator[Log]:
    handler = Log()
    logging.getLogger("huffleraft.links").addHandler(handler)
    yield handler
    logging.getLogger("huffleraft.links").removeHandler(handler)


STEADY = replace(FAST_LINKS, link_dead=TIMEOUT)
"""Settings that keep links open on a busy machine."""


async def test_messages_travel_both_ways_each_on_its_own_connection() -> None:
    a, b = Peer("n1", settings=STEADY), Peer("n2", settings=STEADY)
    async with running_peers(a, b):
        a.network.connect({"n2": b.address})
        b.network.connect({"n1": a.address})

        await deliver(a, b, a_message("n1"))
        await deliver(b, a, a_message("n2"))
        await deliver(a, b, Forward(1, Kind.WRITE, bytes(2_000_000)))


async def open_empty_link(a: Peer, b: Peer) -> None:
    """Connect *a* to *b*, and return when nothing is in flight and *b*'s inbox is empty."""
    a.network.connect({"n2": b.address})
    await deliver(a, b, a_message("n1"))  # which may send several copies
    last = a_message("n1", term=2)
    assert a.network.send("n2", last)
    while ("n1", last) not in b.inbox.received:
        await b.inbox.change()
    b.inbox.received.clear()


async def test_forwarded_writes_do_not_delay_a_raft_message() -> None:
    a, b = Peer("n1", settings=STEADY), Peer("n2", settings=STEADY)
    async with running_peers(a, b):
        await open_empty_link(a, b)
        forwards = [Forward(number, Kind.WRITE, bytes(700_000)) for number in range(1, 4)]
        for message in (*forwards, a_message("n1")):
            assert a.network.send("n2", message)
        while len(b.inbox.received) < 4:
            await b.inbox.change()

        assert [message for _, message in b.inbox.received] == [a_message("n1"), *forwards]


NARROW = replace(STEADY, frame_bytes_waiting=2 << 20)
"""Settings with small send queues."""

APPEND = AppendEntriesRequest("n1", 1, EntryId(1, 1), (Entry(1, 2, bytes(300_000)),), 1)


async def test_responses_to_forwarded_operations_overtake_queued_appends() -> None:
    response = Forwarded(1, "ok", b"", 1, 1)
    a, b = Peer("n1", settings=NARROW), Peer("n2", settings=NARROW)
    async with running_peers(a, b):
        await open_empty_link(a, b)
        sent = 0
        while a.network.send("n2", APPEND):  # until the queue is full
            sent += 1
        assert a.network.send("n2", response)
        while len(b.inbox.received) < sent + 1:
            await b.inbox.change()
        assert b.inbox.received.index(("n1", response)) == 1


async def test_forwarded_operations_take_no_queue_space_from_raft_messages() -> None:
    a, b = Peer("n1", settings=NARROW), Peer("n2", settings=NARROW)
    async with running_peers(a, b):
        a.network.connect({"n2": b.address})
        await deliver(a, b, a_message("n1"))
        while a.network.send("n2", Forward(1, Kind.WRITE, bytes(300_000))):
            pass
        assert a.network.send("n2", APPEND)


async def test_nothing_is_queued_for_a_peer_that_cannot_be_reached() -> None:
    a = Peer("n1")
    async with running_peers(a):
        a.network.connect({"n2": "127.0.0.1:1"})

        assert not a.network.send("n2", a_message())
        assert not a.network.send("n3", a_message())


async def test_a_link_reconnects_when_the_peer_returns_and_both_losses_are_reported() -> None:
    a, b = Peer("n1"), Peer("n2")
    async with running_peers(a, b) as tasks:
        a.network.connect({"n2": b.address})
        await deliver(a, b, a_message())

        b.kill()
        while "n2" not in a.inbox.lost:
            await a.inbox.change()
        again = Peer("n2", boot=2)
        await tasks.start(again.run)
        a.network.connect({"n2": again.address})

        await deliver(a, again, a_message())
        a.kill()
        while "n1" not in again.inbox.lost:
            await again.inbox.change()


@pytest.mark.long
async def test_an_idle_link_sends_keepalives() -> None:
    a = Peer("n1", settings=STEADY)
    async with running_peers(a), await a_listener() as listener:
        a.network.connect({"n2": address_of(listener)})
        async with await listener.accept() as stream:
            await read_opening(stream)
            await stream.send(opening(Welcome(9, "c1", "n2", 1, 0)))
            for _ in range(3):
                assert await stream.receive() == KEEPALIVE


@pytest.mark.long
async def test_a_connection_that_falls_silent_is_closed() -> None:
    peer = Peer("n2")
    async with running_peers(peer):
        stream, response = await greet(peer, HELLO)
        assert isinstance(response, Welcome)

        await until_closed(stream)

        assert peer.inbox.lost == ["n1"]
        await stream.aclose()


async def test_an_unknown_caller_is_reached_at_the_address_in_its_hello() -> None:
    joining, leader = Peer("n9"), Peer("n5")
    async with running_peers(joining, leader):
        leader.network.connect({"n9": joining.address})  # n9 holds no configuration yet
        await deliver(leader, joining, a_message("n5"))
        await deliver(joining, leader, a_message("n9"))
        leader.kill()
        while "n5" not in joining.inbox.lost:
            await joining.inbox.change()
    assert not joining.network.reaches("n5")


@pytest.mark.long
@pytest.mark.parametrize("invalid", ["nowhere", "n1:http", "127.0.0.1:70000", "é..n1:1"])
async def test_a_caller_with_an_invalid_address_in_its_hello_does_no_harm(
    invalid: str, log: Log
) -> None:
    peer, other = Peer("n2"), Peer("n3")
    async with running_peers(peer, other):
        stream, _ = await greet(peer, Hello((9,), "c1", "n1", 1, invalid))
        await stream.send(framed(encode_peer_message(a_message())))
        await log.wait_for(f"no link to n1 at {invalid}: ")

        other.network.connect({"n2": peer.address})
        await deliver(other, peer, a_message("n3"))
        await stream.aclose()


async def test_a_member_that_moved_is_reached_at_its_new_address() -> None:
    one, moved = Peer("n1"), Peer("n2")
    async with running_peers(one, moved):
        one.network.connect({"n2": "127.0.0.1:1"})  # its old address
        moved.network.connect({"n1": one.address})
        await deliver(moved, one, a_message("n2"))
        await deliver(one, moved, a_message("n1"))


async def test_a_member_that_moved_is_found_even_if_it_sends_no_message() -> None:
    one, moved = Peer("n1"), Peer("n2")
    async with running_peers(one, moved):
        one.network.connect({"n2": "127.0.0.1:1"})  # its old address
        moved.network.connect({"n1": one.address})
        await deliver(one, moved, a_message("n1"))


async def test_a_callers_old_address_is_forgotten_when_it_connects_from_a_new_one() -> None:
    one, moved = Peer("n2"), Peer("n1", boot=2)
    async with running_peers(one, moved):
        half_open, _ = await greet(one, Hello((9,), "c1", "n1", 1, "127.0.0.1:1"))
        await half_open.send(framed(encode_peer_message(a_message())))
        while not one.inbox.received:
            await one.inbox.change()
        one.network.connect({"n1": moved.address})
        second, _ = await greet(one, Hello((9,), "c1", "n1", 2, moved.address))
        await until_closed(half_open)

        assert one.network._links["n1"].address == moved.address
        await deliver(one, moved, a_message("n2"))
        await half_open.aclose()
        await second.aclose()


async def test_a_working_link_is_kept_whatever_address_its_peer_announces() -> None:
    one, two = Peer("n1"), Peer("n2")
    async with running_peers(one, two):
        two.network._me = replace(two.network._me, address="127.0.0.1:1")  # nothing listens here
        one.network.connect({"n2": two.address})
        two.network.connect({"n1": one.address})
        await deliver(one, two, a_message("n1"))
        await deliver(two, one, a_message("n2"))

        await deliver(one, two, a_message("n1"))
        assert one.network.reaches("n2")


async def test_a_removed_member_learns_of_its_removal_even_if_it_was_connected() -> None:
    one, removed = Peer("n1"), Peer("n2")
    async with running_peers(one, removed):
        removed.network.connect({"n1": one.address})
        await deliver(removed, one, a_message("n2"))
        one.inbox.left.add("n2")
        while not removed.inbox.was_asked_to_leave:
            await removed.inbox.change()


async def test_a_second_connection_from_a_peer_closes_the_first() -> None:
    peer = Peer("n2")
    async with running_peers(peer):
        first, _ = await greet(peer, HELLO)
        second, _ = await greet(peer, Hello((9,), "c1", "n1", 2))

        await until_closed(first)
        await second.send(framed(encode_peer_message(a_message())))
        while not peer.inbox.received:
            await peer.inbox.change()

        await first.aclose()
        await second.aclose()


@pytest.mark.long
async def test_the_caller_refuses_an_address_where_another_node_responds(log: Log) -> None:
    a, b = Peer("n1"), Peer("n3")
    async with running_peers(a, b):
        a.network.connect({"n2": b.address})
        await log.wait_for("n3 responded at the address of n2")

        assert not a.network.send("n2", a_message())


async def test_an_initial_member_whose_id_was_seen_before_does_not_start() -> None:
    a, b = Peer("n1"), Peer("n2", boot=4)
    async with running_peers(a, b):
        b.network.connect({"n1": a.address})
        await deliver(b, a, a_message("n2"))

        with pytest.raises(FounderDiskGone) as error:
            await ask_whether_known(
                Member("c1", "n2", INQUIRY_BOOT), {"n1": a.address, "n3": "127.0.0.1:1"}, 5.0
            )
        assert error.value.boot == 4


@pytest.mark.long
async def test_an_initial_member_may_start_if_its_peers_do_not_know_it_or_do_not_respond() -> None:
    a = Peer("n1")
    silent = await a_listener()
    async with silent, running_peers(a):
        others = {"n1": a.address, "n3": "127.0.0.1:1", "n4": address_of(silent)}
        await ask_whether_known(Member("c1", "n2", INQUIRY_BOOT), others, 0.2)
