"""Tests of receiving a snapshot: which chunks are stored, and when the core is notified.

A prefix in a test's name cites the rule that it checks: `test_is_4_` is step 4 of InstallSnapshot
in Figure 5.3 of the Raft dissertation. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace

import anyio
import pytest

from huffleraft.core import (
    ORIGIN,
    Entry,
    InstallSnapshotRequest,
    Limits,
    Log,
    Persisted,
    Received,
    Server,
    Snapshot,
    Vote,
    step,
)
from huffleraft.core.recovery import recover
from huffleraft.core.types import replace as replace_fields
from huffleraft.node.codec.peer_messages import (
    PeerMessage,
    SnapshotChunk,
    SnapshotOffer,
    SnapshotWanted,
    Standing,
)
from huffleraft.node.ports import Flush, Row, SnapshotCopy
from huffleraft.node.runtime.peers.message_frames import snapshot_chunk
from huffleraft.node.runtime.snapshots.receiver import SnapshotReceiver
from huffleraft.node.store.memory import MemoryDisk, MemoryStore
from tests.huffleraft.node.runtime.harness import TIMEOUT, configuration_of, context

pytestmark = pytest.mark.anyio

THREE = configuration_of("n1", "n2", "n3")
PIECE = 10_000


class Responses:
    """A network that records the receiver's responses, and lets a test wait for them."""

    def __init__(self) -> None:
        self.sent: list[tuple[str, SnapshotWanted]] = []
        self._more = anyio.Event()

    def send(self, to: str, message: PeerMessage) -> bool:
        assert isinstance(message, SnapshotWanted)
        self.sent.append((to, message))
        self._more.set()
        return True

    def connect(self, addresses: object) -> None:
        pass

    def reaches(self, peer: str) -> bool:
        return True

    async def until(self, count: int) -> tuple[str, SnapshotWanted]:
        while len(self.sent) < count:
            self._more = anyio.Event()
            await self._more.wait()
        return self.sent[-1]


class GatedStore(MemoryStore):
    """A store that verifies a staged snapshot only when the test allows it."""

    def __init__(self, disk: MemoryDisk) -> None:
        super().__init__(disk)
        self.gate = anyio.Event()
        self.finishing = anyio.Event()

    async def finish_staged(self) -> None:
        self.finishing.set()
        await self.gate.wait()
        await super().finish_staged()


def follower(*, term: int = 2) -> Server:
    """Return a server in *term* that knows of no committed entry."""
    server, _ = recover("n3", 1, Limits(), Vote(term), None, ORIGIN, (Entry(1, 1, THREE),), 0)
    assert server.log == Log(ORIGIN, (Entry(1, 1, THREE),))
    return server


class Receiver:
    """A `SnapshotReceiver` with an in-memory disk and a recording network."""

    def __init__(self) -> None:
        self.disk = MemoryDisk()
        self.store = GatedStore(self.disk)
        self.responses = Responses()
        self.context = context(follower(), network=self.responses)
        self.incoming = SnapshotReceiver(self.context, self.store)


@asynccontextmanager
async def receiver() -> AsyncIterator[Receiver]:
    with anyio.fail_after(TIMEOUT):
        made = Receiver()
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(made.incoming.run)
            yield made
            assert made.incoming.failure is None
            tasks.cancel_scope.cancel()


async def make_snapshot(index: int, value: bytes) -> tuple[SnapshotCopy, bytes]:
    """Return a snapshot file of some rows at *index*, and its bytes."""
    store = MemoryStore(MemoryDisk())
    rows = {f"k{number}": Row(value, 1, index) for number in range(100)}
    await store.flush(Flush(index, rows, {}))
    copy = await store.copy_rows()
    return copy, await store.read_copy(copy, 0, copy.size)


def an_offer(source: str, number: int, copy: SnapshotCopy, *, term: int = 2) -> SnapshotOffer:
    snapshot = Snapshot(copy.index, 1, THREE)
    install = InstallSnapshotRequest(source, term, snapshot)
    return SnapshotOffer(number, install, copy.size, copy.digest)


async def send_offer(rig: Receiver, offer: SnapshotOffer) -> tuple[str, SnapshotWanted]:
    """Send *offer*, and return the recipient and the content of the next response."""
    before = len(rig.responses.sent)
    rig.incoming.offered(offer.install.source, offer)
    return await rig.responses.until(before + 1)


async def send_chunk(
    rig: Receiver, source: str, chunk: SnapshotChunk
) -> tuple[str, SnapshotWanted]:
    """Send *chunk*, and return the recipient and the content of the next response."""
    before = len(rig.responses.sent)
    rig.incoming.take(source, chunk)
    return await rig.responses.until(before + 1)


async def send_data(rig: Receiver, offer: SnapshotOffer, data: bytes, *, until: int) -> None:
    """Send *data* up to the offset *until*, one chunk after each response."""
    source = offer.install.source
    _, response = await send_offer(rig, offer)
    while response.offset < until:
        assert response.standing is Standing.MORE
        end = min(until, response.offset + PIECE)
        chunk = snapshot_chunk(offer.number, response.offset, data[response.offset : end])
        if end == offer.size:  # the next response comes only after the installation
            rig.incoming.take(source, chunk)
            return
        _, response = await send_chunk(rig, source, chunk)


async def send_whole_snapshot(rig):
    """Send a complete snapshot, and return it with the delivery for the core."""
    copy, data = await make_snapshot(5, bytes(500))
    rig.store.gate.set()
    await send_data(rig, an_offer("n1", 1, copy), data, until=copy.size)
    await rig.context.wakeup.wait()
    delivery = rig.incoming.next_delivery()
    assert delivery is not None
    return copy, delivery


async def test_is_4_a_snapshot_reaches_the_core_only_once_it_is_verified_and_durable() -> None:
    async with receiver() as rig:
        copy, data = await make_snapshot(5, bytes(500))
        await send_data(rig, an_offer("n1", 1, copy), data, until=copy.size)
        await rig.store.finishing.wait()
        assert rig.incoming.next_delivery() is None

        rig.store.gate.set()
        await rig.context.wakeup.wait()
        delivery = rig.incoming.next_delivery()
        assert delivery is not None
        assert delivery.install == an_offer("n1", 1, copy).install
        assert rig.disk.staged is not None
        assert rig.disk.staged.waits


async def test_is_3_a_chunk_of_a_superseded_snapshot_is_rejected_and_not_stored() -> None:
    async with receiver() as rig:
        old, old_data = await make_snapshot(5, b"a" * 500)
        new, new_data = await make_snapshot(7, b"b" * 500)
        await send_data(rig, an_offer("n1", 1, old, term=2), old_data, until=2 * PIECE)
        await send_data(rig, an_offer("n2", 1, new, term=3), new_data, until=PIECE)
        assert rig.disk.staged is not None

        late = snapshot_chunk(1, PIECE, old_data[PIECE : 2 * PIECE])
        to, response = await send_chunk(rig, "n1", late)

        assert (to, response.standing) == ("n1", Standing.REFUSED)
        assert bytes(rig.disk.staged.data) == new_data[:PIECE]


async def test_is_2_a_snapshot_from_another_leader_starts_at_offset_zero() -> None:
    async with receiver() as rig:
        old, old_data = await make_snapshot(5, b"a" * 500)
        new, _ = await make_snapshot(5, b"b" * 500)
        await send_data(rig, an_offer("n1", 1, old, term=2), old_data, until=2 * PIECE)

        response = await send_offer(rig, an_offer("n2", 9, new, term=3))
        assert response == ("n2", SnapshotWanted(9, 0, Standing.MORE))


async def test_a_transfer_of_the_same_snapshot_resumes_with_another_leader() -> None:
    async with receiver() as rig:
        copy, data = await make_snapshot(5, b"a" * 500)
        await send_data(rig, an_offer("n1", 1, copy, term=2), data, until=2 * PIECE)

        response = await send_offer(rig, an_offer("n2", 9, copy, term=3))
        assert response == ("n2", SnapshotWanted(9, 2 * PIECE, Standing.MORE))


@pytest.mark.parametrize(
    "source,number,term",
    [("n1", 4, 3), ("n2", 1, 2), ("n2", 1, 1)],
    ids=["an earlier stream", "an earlier term's leader", "a past term"],
)
async def test_an_offer_older_than_the_current_stream_is_refused(
    source: str, number: int, term: int
) -> None:
    async with receiver() as rig:
        copy, data = await make_snapshot(5, b"a" * 500)
        await send_data(rig, an_offer("n1", 5, copy, term=3), data, until=PIECE)

        to, response = await send_offer(rig, an_offer(source, number, copy, term=term))
        assert (to, response.number, response.standing) == (source, number, Standing.REFUSED)


async def test_a_repeated_offer_gets_the_current_offset() -> None:
    async with receiver() as rig:
        copy, data = await make_snapshot(5, b"a" * 500)
        offer = an_offer("n1", 5, copy)
        await send_data(rig, offer, data, until=2 * PIECE)

        response = await send_offer(rig, offer)
        assert response == ("n1", SnapshotWanted(5, 2 * PIECE, Standing.MORE))


async def test_a_snapshot_that_the_node_already_covers_needs_no_transfer() -> None:
    async with receiver() as rig:
        copy, _ = await make_snapshot(0, b"a")
        rig.incoming.offered("n1", an_offer("n1", 1, copy))
        delivery = rig.incoming.next_delivery()
        assert delivery is not None
        rig.incoming.delivered(delivery, taken=False)

        assert rig.responses.sent == [("n1", SnapshotWanted(1, copy.size, Standing.DONE))]
        assert rig.disk.staged is None


async def test_an_offer_is_not_reported_as_done_until_the_install_is_durable() -> None:
    async with receiver() as rig:
        copy, delivery = await send_whole_snapshot(rig)
        rig.context.server, _ = step(rig.context.server, Received(delivery.install))
        rig.incoming.delivered(delivery, taken=True)

        rig.incoming.offered("n1", an_offer("n1", 2, copy))
        assert rig.incoming.next_delivery() is None

        rig.context.server, _ = step(rig.context.server, Persisted(1))
        rig.incoming.after_iteration()
        rig.incoming.offered("n1", an_offer("n1", 2, copy))
        assert rig.incoming.next_delivery() is not None


async def test_a_snapshot_that_the_core_refused_is_discarded() -> None:
    async with receiver() as rig:
        _, delivery = await send_whole_snapshot(rig)
        rig.incoming.delivered(delivery, taken=False)

        # The next snapshot can be received, which was impossible while this one was staged.
        other, other_data = await make_snapshot(6, bytes(400))
        await send_data(rig, an_offer("n1", 2, other), other_data, until=PIECE)
        assert rig.disk.staged is not None
        assert rig.disk.staged.copy == other


async def test_chunks_beyond_the_window_are_dropped_so_that_memory_is_bounded() -> None:
    async with receiver() as rig:
        copy, data = await make_snapshot(5, bytes(500))
        rig.incoming.offered("n1", an_offer("n1", 1, copy))
        for offset in range(1_000):
            rig.incoming.take("n1", snapshot_chunk(1, offset, data[offset : offset + 1]))
        await anyio.wait_all_tasks_blocked()
        assert [one.offset for _, one in rig.responses.sent] == [0, 8]


async def test_waiting_chunks_are_acknowledged_together_and_before_the_verification() -> None:
    async with receiver() as rig:
        copy, data = await make_snapshot(5, bytes(350))
        rig.incoming.offered("n1", an_offer("n1", 1, copy))
        chunks = [snapshot_chunk(1, at, data[at : at + PIECE]) for at in range(0, len(data), PIECE)]
        first, second, third, last = chunks
        damaged = replace(second, data=bytes(reversed(second.data)))
        for chunk in (first, first, damaged, third, second, third, last):
            rig.incoming.take("n1", chunk)
        await rig.store.finishing.wait()
        assert [one.offset for _, one in rig.responses.sent] == [0, last.offset]
        rig.store.gate.set()
        await anyio.wait_all_tasks_blocked()
        assert rig.incoming.next_delivery() is not None


async def test_an_unfinished_snapshot_is_discarded_once_the_log_has_overtaken_it() -> None:
    async with receiver() as rig:
        copy, data = await make_snapshot(5, bytes(500))
        await send_data(rig, an_offer("n1", 1, copy), data, until=PIECE)
        for committed, is_kept in ((4, True), (5, False)):
            rig.context.server = replace_fields(rig.context.server, commit_index=committed)
            rig.incoming.after_iteration()
            await anyio.wait_all_tasks_blocked()
            assert (rig.disk.staged is not None) == is_kept
