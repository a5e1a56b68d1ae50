"""Snapshot streams survive damage, silence, lost links, full disks and crashes.

The nodes are complete, the network is in memory, and the test intercepts its messages.
"""

from __future__ import annotations

import asyncio
import logging
from copy import deepcopy
from dataclasses import replace

import anyio
import pytest

from huffleraft import RaftStore
from huffleraft.core import Effect, Leader, Restore
from huffleraft.core.policies import retention
from huffleraft.errors import StorageFull
from huffleraft.node.codec.peer_messages import (
    PeerMessage,
    SnapshotAsk,
    SnapshotChunk,
    SnapshotWanted,
    Standing,
)
from huffleraft.node.ports import SnapshotCopy
from huffleraft.node.runtime.peers.message_frames import CHUNK_BYTES, snapshot_chunk
from huffleraft.node.runtime.snapshots.sender import BUDGET_BYTES, WINDOW_BYTES
from huffleraft.node.store.memory import MemoryDisk, MemoryStore
from tests.huffleraft.raftstore.lagging import (
    KEYS,
    SMALL,
    STEADY,
    VALUE_BYTES,
    deliver_chunks,
    hold_chunks,
    lagging_cluster,
)
from tests.huffleraft.raftstore.stores import TIMEOUT, has_everything, until_applied, write_keys

pytestmark = pytest.mark.anyio

LONG_SILENCE = replace(SMALL, link_dead=TIMEOUT)
"""Settings under which silence alone does not time a stream out."""
FOUR_TIMES = 4 * SMALL.snapshot_entries
LOW_RETENTION = replace(
    LONG_SILENCE, limits=replace(LONG_SILENCE.limits, retained_bytes=50 * VALUE_BYTES)
)


@pytest.mark.long
async def test_a_damaged_chunk_is_requested_again() -> None:
    async with lagging_cluster(settings=STEADY) as lagging:
        damaged: list[int] = []

        def intercept(_source: str, _to: str, message: PeerMessage) -> PeerMessage:
            if isinstance(message, SnapshotChunk) and message.offset and not damaged:
                damaged.append(message.offset)
                return replace(message, data=bytes(len(message.data)))
            return message

        lagging.hub.intercept = intercept
        await lagging.cluster.open(lagging.down[0])
        await lagging.caught_up()

        again = [chunk.offset for _, _, chunk in lagging.hub.chunks].count(damaged[0])
        assert again >= 2
        assert lagging.ends == [True]


@pytest.mark.long
async def test_a_snapshot_that_arrived_damaged_is_discarded_and_sent_again() -> None:
    async with lagging_cluster(settings=STEADY) as lagging:
        damaged: list[int] = []

        def intercept(_source: str, _to: str, message: PeerMessage) -> PeerMessage:
            if isinstance(message, SnapshotChunk) and message.offset and not damaged:
                damaged.append(message.offset)
                return snapshot_chunk(message.number, message.offset, bytes(len(message.data)))
            return message

        lagging.hub.intercept = intercept
        await lagging.cluster.open(lagging.down[0])
        await lagging.orders.until(lambda: lagging.ends == [False])
        assert lagging.disk(lagging.down[0]).staged is None
        assert lagging.installs(lagging.down[0]) == 0

        await lagging.caught_up()
        assert lagging.ends == [False, True]


@pytest.mark.long
async def test_a_leader_that_loses_its_snapshot_file_makes_another(monkeypatch) -> None:
    async def lost(_store, copy, _offset, _size):
        monkeypatch.undo()
        raise KeyError(copy)

    monkeypatch.setattr(MemoryStore, "read_copy", lost)
    async with lagging_cluster(settings=STEADY) as lagging:
        await lagging.cluster.open(lagging.down[0])
        await lagging.caught_up()
        assert lagging.ends == [False, True]


@pytest.mark.long
async def test_a_stream_resumes_where_a_lost_link_stopped_it(anyio_backend_name) -> None:
    async with lagging_cluster(settings=LONG_SILENCE) as lagging:
        lost: list[int] = []

        def intercept(source: str, to: str, message: PeerMessage) -> PeerMessage:
            late = isinstance(message, SnapshotChunk) and message.offset >= 5 * CHUNK_BYTES
            if late and not lost:
                lost.append(1)
                if anyio_backend_name == "asyncio":  # a network may report it outside any task
                    asyncio.get_running_loop().call_soon(lagging.hub.lose_link, source, to)
                else:
                    lagging.hub.lose_link(source, to)
            return message

        lagging.hub.intercept = intercept
        await lagging.cluster.open(lagging.down[0])
        await lagging.caught_up()

        assert lagging.ends == [True]
        size = lagging.hub.offers[0][2].size
        assert size > 8 * CHUNK_BYTES
        assert len({offer.number for _, _, offer in lagging.hub.offers}) == 2
        assert lagging.hub.bytes_sent() <= size + WINDOW_BYTES


@pytest.mark.long
async def test_bytes_received_before_a_restart_are_not_sent_again() -> None:
    async with lagging_cluster() as lagging:
        reached = anyio.Event()

        def intercept(_source: str, _to: str, message: PeerMessage) -> PeerMessage | None:
            if isinstance(message, SnapshotChunk) and message.offset >= 5 * CHUNK_BYTES:
                reached.set()
                return None
            return message

        lagging.hub.intercept = intercept
        await lagging.cluster.open(lagging.down[0])
        await reached.wait()
        disk = lagging.disk(lagging.down[0])
        while disk.staged is None or len(disk.staged.data) < 5 * CHUNK_BYTES:
            await anyio.lowlevel.checkpoint()
        await lagging.cluster.close(lagging.down[0])
        lagging.hub.chunks.clear()
        lagging.hub.intercept = lambda _source, _to, message: message
        await lagging.cluster.open(lagging.down[0])
        await lagging.caught_up()

        assert min(chunk.offset for _, _, chunk in lagging.hub.chunks) == 5 * CHUNK_BYTES


@pytest.mark.long
async def test_a_stream_to_a_silent_peer_fails_and_is_retried_later() -> None:
    async with lagging_cluster() as lagging:
        silent = True

        def intercept(_source: str, _to: str, message: PeerMessage) -> PeerMessage | None:
            wanted = isinstance(message, SnapshotWanted) and message.offset > 2 * CHUNK_BYTES
            return None if wanted and silent else message

        lagging.hub.intercept = intercept
        await lagging.cluster.open(lagging.down[0])
        await lagging.orders.until(lambda: lagging.ends[:1] == [False])
        silent = False
        await lagging.caught_up()


@pytest.mark.long
async def test_two_peers_receive_the_same_snapshot_concurrently() -> None:
    async with lagging_cluster(count=5, down=2) as lagging:
        await lagging.cluster.open(lagging.down[0])
        await lagging.cluster.open(lagging.down[1])
        await lagging.caught_up()

        assert {to for _, to, _ in lagging.hub.chunks} == set(lagging.down)
        assert len({offer.digest for _, _, offer in lagging.hub.offers}) == 1


@pytest.mark.long
async def test_a_transfer_outlasts_the_snapshots_that_are_taken_meanwhile() -> None:
    async with lagging_cluster(settings=STEADY) as lagging:
        held: list[SnapshotWanted] = []
        holding = True
        reached = anyio.Event()

        def intercept(_source: str, _to: str, message: PeerMessage) -> PeerMessage | None:
            if holding and isinstance(message, SnapshotWanted) and message.offset > CHUNK_BYTES:
                held.append(message)
                reached.set()
                return replace(message, offset=CHUNK_BYTES, standing=Standing.MORE)
            return message

        lagging.hub.intercept = intercept
        await lagging.cluster.open(lagging.down[0])
        await reached.wait()
        leader = lagging.cluster.running[lagging.leader]
        taken = leader.server.snapshot
        await write_keys(leader, 2 * FOUR_TIMES, first=KEYS)
        assert lagging.ends == []
        assert leader.server.snapshot.last_included_index > taken.last_included_index + FOUR_TIMES
        holding = False
        await lagging.caught_up()

        assert lagging.ends == [True]
        await leader.set("last", b"")
        await lagging.orders.until(lambda: has_everything(leader, lagging.down[0]))
        await leader._node.take_snapshot()
        assert len(leader.server.log) <= STEADY.limits.trailing_entries


async def _problem(leader: RaftStore, peer: str) -> str:
    return (await leader.status())["progress"][peer]["problem"]


@pytest.mark.long
async def test_the_leader_reports_a_peer_that_the_writes_outrun_until_it_has_caught_up(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with lagging_cluster(settings=LOW_RETENTION) as lagging:
        leader, (slow,) = lagging.cluster.running[lagging.leader], lagging.down
        reached = hold_chunks(lagging, slow)
        await lagging.cluster.open(slow)
        await reached.wait()
        assert await _problem(leader, slow) == ""
        await write_keys(leader, FOUR_TIMES, size=VALUE_BYTES)

        problem = await _problem(leader, slow)
        assert problem.startswith(f"{slow} cannot catch up")
        assert "--retained-mib" in problem
        assert [r.levelname for r in caplog.records if r.message == problem] == ["WARNING"]
        assert leader.local_api.facts().cannot_catch_up == (slow,)
        assert len(leader.server.log) < 2 * SMALL.snapshot_entries + 50
        deliver_chunks(lagging)
        await lagging.caught_up()
        await lagging.orders.until(lambda: not leader.local_api.facts().cannot_catch_up)
        assert await _problem(leader, slow) == ""


@pytest.mark.full
async def test_one_snapshot_is_enough_for_a_peer_that_is_slow_to_store_it(monkeypatch) -> None:
    monkeypatch.setattr(retention, "SILENT_CHECKS", 3)
    async with lagging_cluster(settings=LONG_SILENCE) as lagging:
        leader, (slow,) = lagging.cluster.running[lagging.leader], lagging.down
        may_finish, write = anyio.Event(), MemoryStore.write

        async def write_slowly(store, writes, history):
            if store._disk is lagging.disk(slow) and any(one.snapshot for one in writes):
                await may_finish.wait()
            await write(store, writes, history)

        def is_long_silent():
            kept = dict(leader.server.role.progress)[slow].retention
            return kept and 5 < kept.silent_checks < retention.STORING_CHECKS

        monkeypatch.setattr(MemoryStore, "write", write_slowly)
        await lagging.cluster.open(slow)
        await lagging.orders.until(is_long_silent)
        await write_keys(leader, FOUR_TIMES, size=VALUE_BYTES)
        may_finish.set()
        await lagging.caught_up()
        assert (lagging.ends, lagging.installs(slow)) == ([True], 1)


@pytest.mark.long
async def test_a_newer_snapshot_replaces_a_slow_transfer_and_delays_no_other_peer() -> None:
    async with lagging_cluster(count=5, down=2, settings=LOW_RETENTION) as lagging:
        slow, fast = lagging.down
        reached = hold_chunks(lagging, slow)
        await lagging.cluster.open(slow)
        await reached.wait()
        old = lagging.hub.offers[0][2].install.snapshot
        await write_keys(lagging.cluster.running[lagging.leader], FOUR_TIMES, size=VALUE_BYTES)

        receiver = await lagging.cluster.open(fast)
        await until_applied(receiver, KEYS + FOUR_TIMES)
        assert lagging.installs(slow) == 0, "it is still as slow"
        deliver_chunks(lagging)
        await lagging.caught_up()

        offered = {offer.install.snapshot for _, to, offer in lagging.hub.offers if to == slow}
        assert offered > {old}


@pytest.mark.long
async def test_all_streams_share_one_budget_of_bytes_in_flight() -> None:
    async with lagging_cluster(count=7, down=3, settings=LONG_SILENCE) as lagging:
        wanted, sent = dict.fromkeys(lagging.down, 0), dict.fromkeys(lagging.down, 0)
        most = 0

        def intercept(source: str, to: str, message: PeerMessage) -> PeerMessage:
            nonlocal most
            if isinstance(message, SnapshotChunk):
                sent[to] = message.offset + len(message.data)
                if all(wanted.values()):  # all streams have started, so their windows are final
                    most = max(most, sum(sent[one] - wanted[one] for one in lagging.down))
            elif isinstance(message, SnapshotWanted):
                wanted[source] = message.offset
            return message

        lagging.hub.intercept = intercept
        for node_id in lagging.down:
            await lagging.cluster.open(node_id)
        await lagging.caught_up()
        assert CHUNK_BYTES < most <= BUDGET_BYTES


@pytest.mark.long
async def test_an_isolated_leader_stops_its_streams_and_the_next_leader_takes_over() -> None:
    settings = replace(SMALL, link_dead=TIMEOUT)  # so that silence alone stops no stream
    async with lagging_cluster(count=5, settings=settings) as lagging:
        down, deposed = lagging.down[0], lagging.leader
        reached = anyio.Event()

        def intercept(source: str, _to: str, message: PeerMessage) -> PeerMessage | None:
            if (
                isinstance(message, SnapshotChunk)
                and message.offset >= 3 * CHUNK_BYTES
                and source == deposed
            ):
                reached.set()
                return None
            return message

        lagging.hub.intercept = intercept
        receiver = await lagging.cluster.open(down)
        await reached.wait()
        lagging.hub.isolate(deposed)
        await lagging.orders.until(lambda: receiver.server.leader not in {None, deposed})
        await until_applied(receiver, KEYS)
        former = lagging.cluster.running[deposed]
        await lagging.orders.until(lambda: not isinstance(former.server.role, Leader))
        await lagging.orders.until(lambda: not former.server.streams)
        lagging.hub.heal()
        await lagging.orders.until(lambda: former.server.leader not in {None, deposed})

        await lagging.caught_up()
        assert {offer.install.term for _, _, offer in lagging.hub.offers} != {
            lagging.hub.offers[0][2].install.term
        }


@pytest.mark.long
async def test_a_full_disk_fails_the_stream_with_one_log_line_and_leaves_nothing(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.ERROR, "huffleraft.node")
    async with lagging_cluster(settings=STEADY) as lagging:
        disk = lagging.disk(lagging.down[0])

        def intercept(_source: str, to: str, message: PeerMessage) -> PeerMessage:
            if isinstance(message, SnapshotChunk) and message.offset >= 3 * CHUNK_BYTES:
                disk.full = to == lagging.down[0] and len(lagging.ends) < 2
            return message

        lagging.hub.intercept = intercept
        await lagging.cluster.open(lagging.down[0])
        await lagging.orders.until(lambda: len(lagging.ends) == 1)
        assert disk.staged is None
        await lagging.orders.until(lambda: len(lagging.ends) == 2)
        assert disk.staged is None
        leader = lagging.cluster.running[lagging.leader]
        assert "does not fit on its disk" in await _problem(leader, lagging.down[0])
        disk.full = False
        await lagging.caught_up()
        assert await _problem(leader, lagging.down[0]) == ""

        assert lagging.ends == [False, False, True]
        lines = [r.message for r in caplog.records if "no snapshot can be received" in r.message]
        assert len(lines) == 1


class FailsFirstRead(MemoryStore):
    """A store whose first read of a snapshot fails for lack of file descriptors."""

    reads = 0

    async def read_copy(self, copy: SnapshotCopy, offset: int, size: int) -> bytes:
        FailsFirstRead.reads += 1
        if FailsFirstRead.reads == 1:
            raise StorageFull("the copy", "Too many open files")
        return await super().read_copy(copy, offset, size)


@pytest.mark.long
async def test_a_sender_that_briefly_cannot_read_its_snapshot_survives_and_sends_it_later(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("huffleraft.node.store.memory.MemoryStore", FailsFirstRead)
    monkeypatch.setattr(FailsFirstRead, "reads", 0)
    async with lagging_cluster(settings=STEADY) as lagging:
        await lagging.cluster.open(lagging.down[0])
        await lagging.caught_up()
        assert lagging.ends == [False, True]


@pytest.mark.long
async def test_a_sender_whose_disk_is_full_sends_nothing_and_logs_it_once(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with lagging_cluster() as lagging:
        disk = lagging.disk(lagging.leader)
        disk.full = True
        await lagging.cluster.open(lagging.down[0])
        await lagging.orders.until(lambda: len(lagging.ends) >= 2)
        assert not any(lagging.ends)
        assert lagging.hub.offers == []
        disk.full = False
        await lagging.caught_up()

        lines = [r.message for r in caplog.records if "no snapshot can be sent" in r.message]
        assert len(lines) == 1


@pytest.mark.long
async def test_no_snapshot_is_offered_to_a_peer_that_does_not_respond() -> None:
    async with lagging_cluster() as lagging:

        def intercept(_source: str, to: str, message: PeerMessage) -> PeerMessage | None:
            return None if isinstance(message, SnapshotAsk) and to == lagging.down[0] else message

        lagging.hub.intercept = intercept
        await lagging.cluster.open(lagging.down[0])
        await lagging.orders.until(lambda: lagging.ends == [False])
        assert lagging.hub.offers == []
        lagging.hub.intercept = lambda _source, _to, message: message
        await lagging.caught_up()


@pytest.mark.long
async def test_a_crash_right_after_the_install_is_repaired_by_the_next_start() -> None:
    async with lagging_cluster() as lagging:
        down = lagging.down[0]
        images: list[MemoryDisk] = []

        def watch(node_id: str, effects: tuple[Effect, ...]) -> None:
            if node_id == down and any(isinstance(effect, Restore) for effect in effects):
                images.append(deepcopy(lagging.disk(down)))

        lagging.orders.watch = watch
        await lagging.cluster.open(down)
        await until_applied(lagging.cluster.running[down], KEYS)
        await lagging.cluster.close(down)
        image = images[0]
        assert image.snapshot is not None
        assert image.last_applied < image.snapshot.last_included_index
        image.locked = False
        lagging.cluster.disks[down] = image
        lagging.hub.chunks.clear()

        await lagging.cluster.open(down)
        await lagging.caught_up()
        assert lagging.hub.chunks == []


@pytest.mark.long
async def test_a_request_to_send_a_snapshot_finishes_together_with_the_one_that_it_replaces() -> (
    None
):
    async with lagging_cluster(settings=STEADY) as lagging:
        orders = lagging.orders.ordered
        leader, down = lagging.cluster.running[lagging.leader], lagging.down[0]

        def intercept(_source: str, _to: str, message: PeerMessage) -> PeerMessage:
            late = isinstance(message, SnapshotChunk) and message.offset >= 3 * CHUNK_BYTES
            if late and len(orders[down]) == 1:
                orders[down].append(orders[down][0])
                leader._node._loop.transfers.send(orders[down][0])
            return message

        lagging.hub.intercept = intercept
        await lagging.cluster.open(down)
        await lagging.caught_up()
        assert lagging.ends == [True, True]
        assert len({offer.number for _, _, offer in lagging.hub.offers}) == 2
