"""Peers over real sockets: links that stand, fall silent, end and come back."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from dataclasses import replace

import anyio
import pytest

from huffleraft.codec.peer_messages import Forward, Forwarded, Kind
from huffleraft.core import AppendEntriesRequest, Entry, EntryId
from huffleraft.errors import FounderDiskGone
from huffleraft.runtime.peers.dialling import read_opening
from huffleraft.runtime.peers.discovery import ask_whether_known
from huffleraft.runtime.peers.frames import KEEPALIVE, framed
from huffleraft.runtime.peers.handshake import INQUIRY_BOOT, Hello, Member, Welcome, opening
from huffleraft.runtime.peers.message_frames import encode_peer_message
from tests.huffleraft.runtime.parts import PATIENCE
from tests.huffleraft.runtime.peers import (
    HASTY,
    HELLO,
    Peer,
    a_listener,
    a_message,
    address_of,
    deliver,
    greeted,
    living,
    until_closed,
)

pytestmark = pytest.mark.anyio


class Log(logging.Handler):
    """The links' log, as something a test can wait on."""

    def __init__(self) -> None:
        super().__init__()
        self._changed = anyio.Event()
        self._lines: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        self._lines.append(record.getMessage())
        self._changed.set()

    async def says(self, words: str) -> None:
        while not any(words in line for line in self._lines):
            self._changed = anyio.Event()
            await self._changed.wait()


@pytest.fixture
def log() -> Iterator[Log]:
    handler = Log()
    logging.getLogger("huffleraft.links").addHandler(handler)
    yield handler
    logging.getLogger("huffleraft.links").removeHandler(handler)


STEADY = replace(HASTY, link_dead=PATIENCE)
"""Links that stand however busy the machine."""


async def test_messages_travel_both_ways_each_on_its_own_connection() -> None:
    a, b = Peer("n1", settings=STEADY), Peer("n2", settings=STEADY)
    async with living(a, b):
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


async def test_a_crowd_of_forwarded_writes_stands_before_no_message_of_the_protocol() -> None:
    a, b = Peer("n1", settings=STEADY), Peer("n2", settings=STEADY)
    async with living(a, b):
        await open_empty_link(a, b)
        forwards = [Forward(number, Kind.WRITE, bytes(700_000)) for number in range(1, 4)]
        for message in (*forwards, a_message("n1")):
            assert a.network.send("n2", message)
        while len(b.inbox.received) < 4:
            await b.inbox.change()

        assert [message for _, message in b.inbox.received] == [a_message("n1"), *forwards]


NARROW = replace(STEADY, frame_bytes_waiting=2 << 20)
"""Links whose queues are soon full."""

APPEND = AppendEntriesRequest("n1", 1, EntryId(1, 1), (Entry(1, 2, bytes(300_000)),), 1)


async def test_answers_to_forwarded_operations_leave_however_many_appends_wait() -> None:
    answer = Forwarded(1, "ok", b"", 1, 1)
    a, b = Peer("n1", settings=NARROW), Peer("n2", settings=NARROW)
    async with living(a, b):
        await open_empty_link(a, b)
        sent = 0
        while a.network.send("n2", APPEND):  # until there is no room for more
            sent += 1
        assert a.network.send("n2", answer)
        while len(b.inbox.received) < sent + 1:
            await b.inbox.change()
        assert b.inbox.received.index(("n1", answer)) == 1


async def test_forwarded_operations_take_no_room_from_the_protocol() -> None:
    a, b = Peer("n1", settings=NARROW), Peer("n2", settings=NARROW)
    async with living(a, b):
        a.network.connect({"n2": b.address})
        await deliver(a, b, a_message("n1"))
        while a.network.send("n2", Forward(1, Kind.WRITE, bytes(300_000))):
            pass
        assert a.network.send("n2", APPEND)


async def test_nothing_is_queued_for_a_peer_that_cannot_be_reached() -> None:
    a = Peer("n1")
    async with living(a):
        a.network.connect({"n2": "127.0.0.1:1"})

        assert not a.network.send("n2", a_message())
        assert not a.network.send("n3", a_message())


async def test_a_link_comes_back_when_the_peer_does_and_both_losses_are_told() -> None:
    a, b = Peer("n1"), Peer("n2")
    async with living(a, b) as tasks:
        a.network.connect({"n2": b.address})
        await deliver(a, b, a_message())

        b.die()
        while "n2" not in a.inbox.lost:
            await a.inbox.change()
        again = Peer("n2", boot=2)
        await tasks.start(again.live)
        a.network.connect({"n2": again.address})

        await deliver(a, again, a_message())
        a.die()
        while "n1" not in again.inbox.lost:
            await again.inbox.change()


@pytest.mark.long
async def test_a_quiet_link_says_again_and_again_that_it_stands() -> None:
    a = Peer("n1")
    async with living(a), await a_listener() as listener:
        a.network.connect({"n2": address_of(listener)})
        async with await listener.accept() as stream:
            await read_opening(stream)
            await stream.send(opening(Welcome(1, "c1", "n2", 1, 0)))
            for _ in range(3):
                assert await stream.receive() == KEEPALIVE


async def test_a_link_knows_the_version_that_its_peer_chose() -> None:
    a = Peer("n1")
    async with living(a), await a_listener() as listener:
        a.network.connect({"n2": address_of(listener)})
        async with await listener.accept() as stream:
            await read_opening(stream)
            assert a.network.peer_version("n2") is None
            await stream.send(opening(Welcome(4, "c1", "n2", 1, 0)))
            assert await stream.receive() == KEEPALIVE
            assert a.network.peer_version("n2") == 4


async def test_a_connection_that_falls_silent_is_closed() -> None:
    peer = Peer("n2")
    async with living(peer):
        stream, said = await greeted(peer, HELLO)
        assert isinstance(said, Welcome)

        await until_closed(stream)

        assert peer.inbox.lost == ["n1"]
        await stream.aclose()


async def test_a_caller_that_nobody_knows_is_answered_where_it_says_that_it_is() -> None:
    newcomer, leader = Peer("n9"), Peer("n5")
    async with living(newcomer, leader):
        leader.network.connect({"n9": newcomer.address})  # n9 holds no configuration yet
        await deliver(leader, newcomer, a_message("n5"))
        await deliver(newcomer, leader, a_message("n9"))
        leader.die()
        while "n5" not in newcomer.inbox.lost:
            await newcomer.inbox.change()
    assert not newcomer.network.reaches("n5")


@pytest.mark.long
@pytest.mark.parametrize("nowhere", ["nowhere", "n1:http", "127.0.0.1:70000", "é..n1:1"])
async def test_a_caller_that_names_no_address_as_its_own_harms_nobody(
    nowhere: str, log: Log
) -> None:
    peer, other = Peer("n2"), Peer("n3")
    async with living(peer, other):
        stream, _ = await greeted(peer, Hello((1,), "c1", "n1", 1, nowhere))
        await stream.send(framed(encode_peer_message(a_message())))
        await log.says(f"no link to n1 at {nowhere}: ")

        other.network.connect({"n2": peer.address})
        await deliver(other, peer, a_message("n3"))
        await stream.aclose()


async def test_a_member_that_moved_is_answered_at_its_new_address() -> None:
    one, moved = Peer("n1"), Peer("n2")
    async with living(one, moved):
        one.network.connect({"n2": "127.0.0.1:1"})  # where it was
        moved.network.connect({"n1": one.address})
        await deliver(moved, one, a_message("n2"))
        await deliver(one, moved, a_message("n1"))


async def test_a_member_that_moved_is_found_even_if_it_sends_no_message() -> None:
    one, moved = Peer("n1"), Peer("n2")
    async with living(one, moved):
        one.network.connect({"n2": "127.0.0.1:1"})  # where it was
        moved.network.connect({"n1": one.address})
        await deliver(one, moved, a_message("n1"))


async def test_a_link_that_stands_is_kept_whatever_its_peer_says_of_itself() -> None:
    one, two = Peer("n1"), Peer("n2")
    async with living(one, two):
        two.network._me = replace(two.network._me, address="127.0.0.1:1")  # where nobody is
        one.network.connect({"n2": two.address})
        two.network.connect({"n1": one.address})
        await deliver(one, two, a_message("n1"))
        await deliver(two, one, a_message("n2"))

        await deliver(one, two, a_message("n1"))
        assert one.network.reaches("n2")


async def test_who_was_removed_hears_it_when_it_calls_also_if_it_was_connected() -> None:
    one, removed = Peer("n1"), Peer("n2")
    async with living(one, removed):
        removed.network.connect({"n1": one.address})
        await deliver(removed, one, a_message("n2"))
        one.inbox.left.add("n2")
        while not removed.inbox.is_told_to_leave:
            await removed.inbox.change()


async def test_a_second_connection_of_a_peer_ends_the_first() -> None:
    peer = Peer("n2")
    async with living(peer):
        first, _ = await greeted(peer, HELLO)
        second, _ = await greeted(peer, Hello((1,), "c1", "n1", 2))

        await until_closed(first)
        await second.send(framed(encode_peer_message(a_message())))
        while not peer.inbox.received:
            await peer.inbox.change()

        await first.aclose()
        await second.aclose()


async def test_the_caller_refuses_an_address_where_another_node_answers(log: Log) -> None:
    a, b = Peer("n1"), Peer("n3")
    async with living(a, b):
        a.network.connect({"n2": b.address})
        await log.says("n3 responded at the address of n2")

        assert not a.network.send("n2", a_message())


async def test_a_founder_whose_id_was_met_before_does_not_start() -> None:
    a, b = Peer("n1"), Peer("n2", boot=4)
    async with living(a, b):
        b.network.connect({"n1": a.address})
        await deliver(b, a, a_message("n2"))

        with pytest.raises(FounderDiskGone) as error:
            await ask_whether_known(
                Member("c1", "n2", INQUIRY_BOOT), {"n1": a.address, "n3": "127.0.0.1:1"}, 5.0
            )
        assert error.value.boot == 4


async def test_a_founder_that_nobody_met_or_answers_may_start() -> None:
    a = Peer("n1")
    silent = await a_listener()
    async with silent, living(a):
        others = {"n1": a.address, "n3": "127.0.0.1:1", "n4": address_of(silent)}
        await ask_whether_known(Member("c1", "n2", INQUIRY_BOOT), others, 0.2)
