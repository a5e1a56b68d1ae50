"""The supervisor of expected crashes, in virtual time."""

import asyncio
from itertools import repeat

import pytest

from jepsen_lite.machine.cluster.supervisor import Supervisor
from tests.support.virtual_time import InstantLoop

pytestmark = pytest.mark.anyio


@pytest.fixture
def anyio_backend():
    return "asyncio", {"loop_factory": InstantLoop}


def crashed(uptimes=()):
    """Return a supervisor and the times of its restarts. Its node crashes after each uptime."""
    loop, starts, left = asyncio.get_running_loop(), [], iter(uptimes)
    origin = loop.time()

    async def start(node):
        supervisor.note_start(node)
        starts.append(round(loop.time() - origin, 2))
        if (uptime := next(left, None)) is not None:
            loop.call_later(uptime, supervisor.note_crash, node)

    supervisor = Supervisor(start)
    supervisor.note_crash("n1")
    return supervisor, starts


async def test_the_delay_grows_until_the_node_stays_up():
    _, starts = crashed([0, 0, 0, 0, 0, 20])
    await asyncio.sleep(100)
    assert starts == [0.25, 0.75, 1.75, 3.75, 7.75, 11.75, 32]


@pytest.mark.parametrize("uptime", [0, 1, 9])
async def test_only_a_node_that_never_stays_up_is_in_a_crash_loop(uptime):
    supervisor, _ = crashed([uptime] * 3)
    assert await supervisor.crash_loops(60) == {}
    supervisor, _ = crashed(repeat(uptime))
    assert list(await supervisor.crash_loops(60)) == ["n1"]
    await supervisor.stop()


async def test_a_node_stays_down_while_a_fault_holds_it():
    supervisor, starts = crashed()
    await supervisor.hold(["n1"])
    await asyncio.sleep(20)
    assert not starts
    supervisor.release("n1")
    await asyncio.sleep(1)
    assert starts


async def test_the_end_of_a_pause_does_not_undo_a_kill():
    supervisor, starts = crashed()
    await supervisor.hold(["n1"])
    supervisor.note_stop(["n1"])
    supervisor.release("n1")
    await asyncio.sleep(20)
    await supervisor.stop()
    assert not starts


async def test_a_restart_by_a_fault_does_not_hide_a_crash_loop():
    supervisor, _ = crashed()
    await asyncio.sleep(1)
    supervisor.note_stop(["n1"])
    await asyncio.sleep(20)
    supervisor.note_start("n1")
    assert supervisor.unstable() == ["n1"]
