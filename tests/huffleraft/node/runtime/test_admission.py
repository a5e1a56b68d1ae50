"""A leader admits commands only as fast as it commits them, and queues the rest."""

from __future__ import annotations

from dataclasses import replace

import anyio
import pytest

from huffleraft.core import Leader
from huffleraft.errors import OutcomeUnknown, Overloaded
from huffleraft.node.runtime.memory_network import MemoryHub
from huffleraft.node.runtime.requests.admission import Admission, Throughput
from huffleraft.node.runtime.requests.pending import overloaded
from huffleraft.node.settings import NodeSettings
from tests.huffleraft.core.building import follower
from tests.huffleraft.node.runtime.harness import (
    STABLE,
    TIMEOUT,
    FakeDisk,
    ManualClock,
    ManualDisk,
    Steps,
    build_node,
    configuration_of,
    set_command,
)

pytestmark = pytest.mark.anyio

MIB = 1 << 20


@pytest.mark.long
async def test_commands_that_a_slow_disk_cannot_take_in_time_are_definitely_refused() -> None:
    """If admitted at once, they would delay the next heartbeat, and none could be withdrawn."""
    disk, steps = ManualDisk(), Steps()
    recovered = FakeDisk(configuration_of("n1")).recovered("n1")
    settings = replace(STABLE, request_timeout=0.3)
    network = MemoryHub().network("n1")
    node = build_node(recovered, disk, network, observe=steps, settings=settings)
    errors: list[type[Exception]] = []

    async def write() -> None:
        try:
            await node.api.write(set_command(bytes(MIB)))
        except (OutcomeUnknown, Overloaded) as error:
            errors.append(type(error))

    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(node.run)
            await disk.until_begun(1)
            disk.finish()
            await steps.until(lambda server: isinstance(server.role, Leader))
            async with anyio.create_task_group() as clients:
                for _ in range(12):
                    clients.start_soon(write)
            assert 1 <= errors.count(OutcomeUnknown) <= 4
            assert errors.count(Overloaded) == 12 - errors.count(OutcomeUnknown)
            disk.finish_all()
            await node.api.write(set_command(b"next"), TIMEOUT)
            tasks.cancel_scope.cancel()


def test_throughput_is_measured_only_while_there_is_a_backlog() -> None:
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


def test_a_stall_causes_no_wait_once_its_backlog_is_committed() -> None:
    clock = ManualClock()
    admission = Admission(STABLE, clock)
    idle = replace(follower("1:1", commit=1), role=Leader(progress=(), term_start=1))
    busy = replace(idle, role=Leader(progress=(), term_start=1, uncommitted_bytes=8 * MIB))
    for _ in range(5):
        admission.room(busy)
        admission.record_backlog(busy, more=True)
        clock.time += 1
    assert admission.wait(0) > STABLE.request_timeout

    assert admission.room(idle) > 0
    assert admission.wait(0) == 0  # this estimate decides whether the next request is admitted


@pytest.mark.parametrize("wait, advised", [(0.0, 100), (2.0, 2_000), (18_000.0, 5_000)])
def test_the_retry_delay_is_between_a_heartbeat_and_a_request_timeout(
    wait: float, advised: int
) -> None:
    assert overloaded(NodeSettings(heartbeat=0.1), wait).retry_after_ms == advised
