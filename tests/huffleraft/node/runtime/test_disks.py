"""A node with a full, slow or failed disk, and a state machine that needs flushing."""

from __future__ import annotations

import math
import random
from collections.abc import Collection, Mapping

import anyio
import pytest

from huffleraft.core import (
    AppendEntriesRequest,
    Entry,
    Leader,
    Received,
    RequestVoteRequest,
)
from huffleraft.core import StorageFailed as StorageFailedEvent
from huffleraft.core.types import EntryId
from huffleraft.driver import DiskImage, Driver
from huffleraft.errors import Halted, OutcomeUnknown, ReadTimedOut, StorageFailed, StorageFull
from huffleraft.node.consistency import CONSISTENCIES
from huffleraft.node.kv.queries import Get, encode_query
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.machine.memtable import Bounds
from huffleraft.node.ports import Flush, Row
from huffleraft.node.runtime.clock import BoottimeClock
from huffleraft.node.runtime.log_writer import LogWriter
from huffleraft.node.runtime.memory_network import MemoryHub
from huffleraft.node.runtime.node import Node
from huffleraft.node.settings import NodeSettings
from huffleraft.node.store.memory import MemoryDisk, MemoryStore
from tests.huffleraft.node.kv.memory_rows import MemoryRows
from tests.huffleraft.node.runtime.harness import (
    FAST,
    TIMEOUT,
    WITH_LEASES,
    FakeDisk,
    ManualClock,
    ManualDisk,
    RecordingNetwork,
    Steps,
    build_node,
    configuration_of,
    set_command,
)

pytestmark = pytest.mark.anyio


async def test_a_full_disk_delays_writes_and_the_same_batch_is_retried_until_there_is_space() -> (
    None
):
    disk, steps = ManualDisk(), Steps()
    recovered = FakeDisk(configuration_of("n1")).recovered("n1")
    quick = NodeSettings(storage_retry=0.001)
    node = build_node(recovered, disk, MemoryHub().network("n1"), settings=quick, observe=steps)
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            await tasks.start(node.run)
            for attempt in range(3):
                await disk.until_begun(attempt + 1)
                disk.finish(StorageFull("the disk"))
            await disk.until_begun(4)
            assert disk.begun[0] == disk.begun[1] == disk.begun[2] == disk.begun[3]
            disk.finish()
            await steps.until(lambda server: server.disk.vote.voted_for is not None)
            tasks.cancel_scope.cancel()


async def test_a_failed_disk_fails_every_request_and_stops_the_node() -> None:
    disk, steps = ManualDisk(), Steps()
    recovered = FakeDisk(configuration_of("n1")).recovered("n1")
    node = build_node(recovered, disk, MemoryHub().network("n1"), observe=steps)
    outcomes: list[object] = []

    async def run() -> None:
        with pytest.raises(StorageFailed):
            await node.run()

    async def write() -> None:
        try:
            outcomes.append(await node.api.write(set_command(b"v")))
        except OutcomeUnknown as error:
            outcomes.append(error)

    async def read() -> None:
        try:
            outcomes.append(await node.api.read(encode_query(Get("k"))))
        except (Halted, ReadTimedOut) as error:
            outcomes.append(error)

    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(run)
            await disk.until_begun(1)
            disk.finish()
            await steps.until(lambda server: isinstance(server.role, Leader))
            tasks.start_soon(write)
            tasks.start_soon(read)
            await steps.until(
                lambda server: isinstance(server.role, Leader) and bool(server.role.proposals)
            )
            disk.finish(StorageFailed("the platter is cracked"))

    assert len(outcomes) == 2
    assert sum(isinstance(outcome, OutcomeUnknown) for outcome in outcomes) == 1
    assert any(isinstance(event, StorageFailedEvent) for event in steps.events)
    with pytest.raises(Halted, match="cracked"):
        await node.api.write(set_command(b"w"))


async def test_the_messages_that_wait_for_a_hung_disk_are_bounded() -> None:
    disk, wire, clock = ManualDisk(), RecordingNetwork(), ManualClock()
    tight = NodeSettings(sends_held=3)
    node = build_node(
        FakeDisk(configuration_of("n1", "n2", "n3")).recovered("n1"),
        disk,
        wire,
        clock=clock,
        settings=tight,
    )
    clock.time += tight.stickiness
    for term in range(2, 12):
        node._loop.host.handle(Received(RequestVoteRequest("n2", term, EntryId(1, 1))))
    assert len(node._loop._driver._held) == 3


async def test_a_read_times_out_on_a_hung_disk() -> None:
    class StuckRows(MemoryRows):
        async def fetch(self, keys: Collection[str]) -> Mapping[str, Row]:
            await anyio.sleep_forever()
            raise AssertionError

    disk = FakeDisk(configuration_of("n1"))
    node = Node(
        disk.recovered("n1"),
        storage=disk,
        snapshots=MemoryStore(MemoryDisk()),
        machine=KvStateMachine(StuckRows(), 0, {}),
        network=MemoryHub().network("n1"),
        clock=BoottimeClock(),
        dice=random.Random(1).uniform,
        settings=WITH_LEASES,
    )
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            await tasks.start(node.run)
            for consistency in CONSISTENCIES:
                with pytest.raises(ReadTimedOut):
                    await node.api.read(encode_query(Get("k")), 0.05, consistency=consistency)
            tasks.cancel_scope.cancel()


def a_follower() -> Driver:
    return Driver(DiskImage.new("n1").next_boot(), 0)


def cause_a_write(driver: Driver) -> None:
    later_term = driver.server.current_term + 1
    driver.handle(Received(AppendEntriesRequest("n2", later_term, EntryId(0, 0), (), 0)), 0)


async def test_a_state_machine_that_needs_a_flush_gets_one_during_continuous_writes() -> None:
    rows = MemoryRows()
    machine = KvStateMachine(rows, 0, {}, Bounds(dirty_rows=1))
    disk = ManualDisk()
    driver = a_follower()
    writer = LogWriter(driver, disk, machine, FAST, notify=lambda: cause_a_write(driver))

    with anyio.fail_after(TIMEOUT):
        await machine.apply((Entry(1, 1, set_command(b"v")),))
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(writer.run)
            cause_a_write(driver)
            writer.release()
            for batch in range(1, 6):  # each finished batch causes the next
                await disk.until_begun(batch)
                disk.finish()
            await disk.until_begun(6)
            tasks.cancel_scope.cancel()
    assert rows.last_applied == 1


async def test_log_writes_continue_while_flushes_are_suspended() -> None:
    rows = MemoryRows()
    machine = KvStateMachine(rows, 0, {}, Bounds(dirty_rows=1))
    disk = ManualDisk()
    disk.finish_all()
    flushed = anyio.Event()

    def notify() -> None:
        if rows.last_applied:
            flushed.set()

    driver = a_follower()
    writer = LogWriter(driver, disk, machine, FAST, notify)
    with anyio.fail_after(TIMEOUT):
        await machine.apply((Entry(1, 1, set_command(b"v")),))
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(writer.run)
            with writer.without_flushes():
                for batch in range(1, 4):
                    cause_a_write(driver)
                    writer.release()
                    await disk.until_begun(batch)
                writer.want_flush()
                await anyio.wait_all_tasks_blocked()
                assert rows.flushes_begun == 0
            await flushed.wait()
            tasks.cancel_scope.cancel()
    assert rows.last_applied == 1


async def test_log_writes_pass_a_late_flush_within_a_limit() -> None:
    rows, disk, may_end = MemoryRows(), ManualDisk(), anyio.Event()
    machine, flush = KvStateMachine(rows, 0, {}, Bounds(dirty_rows=1)), rows.flush

    async def flush_late(changes: Flush) -> None:
        await may_end.wait()
        await flush(changes)

    rows.flush = flush_late
    disk.finish_all()
    driver = a_follower()
    writer = LogWriter(driver, disk, machine, FAST, lambda: None)
    with anyio.fail_after(TIMEOUT):
        await machine.apply((Entry(1, 1, set_command(b"v")),))
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(writer.run)
            for batch in range(1, 4):
                cause_a_write(driver)
                writer.release()
                await disk.until_begun(batch)
            assert rows.flushes_begun == 0 < writer.room <= FAST.snapshot_bytes
            may_end.set()
            await anyio.wait_all_tasks_blocked()
            assert (rows.last_applied, writer.room) == (1, math.inf)
            tasks.cancel_scope.cancel()
