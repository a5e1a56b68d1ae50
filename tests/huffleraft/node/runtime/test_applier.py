"""A node keeps responding while it applies a long queue of entries."""

from contextlib import nullcontext
from itertools import pairwise

import anyio
import pytest

from huffleraft.core import Apply, Entry
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.runtime import applier
from tests.huffleraft.node.kv.memory_rows import MemoryRows
from tests.huffleraft.node.runtime.harness import FAST, set_command

pytestmark = pytest.mark.anyio


async def test_many_short_batches_do_not_hold_up_the_event_loop(monkeypatch):
    machine, turns = KvStateMachine(MemoryRows(), 0, {}), set()
    monkeypatch.setattr(applier, "perf_counter", lambda: 0.005 * machine.last_applied)
    queue = applier.Applier(
        machine, FAST, answer=None, notify=lambda: None, without_flushes=nullcontext
    )
    for index in range(1, 101):
        queue.put(Apply((Entry(1, index, set_command(b"v")),)))

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(queue.run)
        queue.release()
        while machine.last_applied < 100:
            turns.add(machine.last_applied)
            await anyio.lowlevel.checkpoint()
        tasks.cancel_scope.cancel()

    assert max(later - earlier for earlier, later in pairwise([0, *sorted(turns), 100])) < 20


async def test_the_applier_pauses_after_each_slow_command(monkeypatch):
    machine = KvStateMachine(MemoryRows(), 0, {})
    monkeypatch.setattr(applier, "perf_counter", lambda: 0.2 * machine.last_applied)
    pauses = []

    async def pause(seconds):
        pauses.append((machine.last_applied, seconds))

    monkeypatch.setattr(applier.anyio, "sleep", pause)
    queue = applier.Applier(
        machine, FAST, answer=None, notify=lambda: None, without_flushes=nullcontext
    )
    for index in range(1, 6):
        queue.put(Apply((Entry(1, index, set_command(b"v")),)))

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(queue.run)
        await queue.drained()
        tasks.cancel_scope.cancel()

    assert pauses == [(index, pytest.approx(0.02)) for index in range(1, 5)]
