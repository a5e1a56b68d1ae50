"""How fast a leader's log is fed: as fast as it is committed, and the rest waits before it."""

from __future__ import annotations

from dataclasses import replace

import anyio
import pytest

from huffleraft.core import Leader
from huffleraft.errors import OutcomeUnknown, Overloaded
from huffleraft.runtime.memory_network import MemoryHub
from huffleraft.runtime.requests.admission import Admission, Throughput
from huffleraft.runtime.requests.pending import overloaded
from huffleraft.settings import NodeSettings
from tests.huffleraft.core.building import follower
from tests.huffleraft.runtime.parts import (
    CALM,
    PATIENCE,
    HandClock,
    HandDisk,
    KeptDisk,
    Steps,
    a_set,
    founders,
    node_over,
)

pytestmark = pytest.mark.anyio

MIB = 1 << 20


async def test_commands_that_a_slow_disk_cannot_take_in_time_are_refused_for_certain() -> None:
    """All at once they would stand before the next heartbeat, and none could be taken back."""
    disk, steps = HandDisk(), Steps()
    recovered = KeptDisk(founders("n1")).recovered("n1")
    settings = replace(CALM, request_timeout=0.3)
    network = MemoryHub().network("n1")
    node = node_over(recovered, disk, network, observe=steps, settings=settings)
    ends: list[type[Exception]] = []

    async def write() -> None:
        try:
            await node.api.write(a_set(bytes(MIB)))
        except (OutcomeUnknown, Overloaded) as end:
            ends.append(type(end))

    with anyio.fail_after(PATIENCE):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(node.run)
            await disk.until_begun(1)
            disk.finish()
            await steps.until(lambda server: isinstance(server.role, Leader))
            async with anyio.create_task_group() as crowd:
                for _ in range(12):
                    crowd.start_soon(write)
            assert 1 <= ends.count(OutcomeUnknown) <= 4
            assert ends.count(Overloaded) == 12 - ends.count(OutcomeUnknown)
            disk.finish_all()
            await node.api.write(a_set(b"next"), PATIENCE)
            tasks.cancel_scope.cancel()


def test_speed_is_learned_while_more_waits_and_at_no_other_time() -> None:
    throughput = Throughput()
    first = throughput.value
    for second in range(5):
        throughput.record(float(second), 10, more=False)
    assert throughput.value == first
    assert not throughput.is_known

    throughput.record(10.0, 0, more=True)
    assert not throughput.is_known
    for second in range(11, 20):
        throughput.record(float(second), 2 * MIB, more=True)
    assert throughput.is_known
    assert throughput.value == pytest.approx(2 * MIB, rel=0.01)

    throughput.record(20.0, 2 * MIB, more=False)
    assert not throughput.is_known
    throughput.record(3_600.0, 5, more=False)
    assert throughput.value == pytest.approx(2 * MIB, rel=0.01)


def test_what_a_stall_held_up_keeps_nobody_waiting_once_it_is_committed() -> None:
    clock = HandClock()
    admission = Admission(CALM, clock)
    idle = replace(follower("1:1", commit=1), role=Leader(progress=(), term_start=1))
    busy = replace(idle, role=Leader(progress=(), term_start=1, uncommitted_bytes=8 * MIB))
    for _ in range(5):
        admission.room(busy)
        admission.record_backlog(busy, more=True)
        clock.time += 1
    assert admission.wait(0) > CALM.request_timeout

    assert admission.room(idle) > 0
    assert admission.wait(0) == 0  # who is given that room is judged by this


@pytest.mark.parametrize("wait, advised", [(0.0, 100), (2.0, 2_000), (18_000.0, 5_000)])
def test_a_client_is_told_to_wait_from_a_heartbeat_up_to_a_request_timeout(
    wait: float, advised: int
) -> None:
    assert overloaded(NodeSettings(heartbeat=0.1), wait).retry_after_ms == advised
