"""Tests of the runtime's obligations to the Raft core that span several components.

A prefix in a test's name cites the rule that it checks: `test_o1_` is obligation O1 of a program
that embeds the Raft core. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import nullcontext

import anyio
import pytest

from huffleraft.core import (
    Apply,
    Committed,
    Entry,
    EntryId,
    ReadReady,
    Received,
    Reply,
    RequestVoteRequest,
    StorageFailed,
)
from huffleraft.errors import StorageFailed as StorageLost
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.runtime.applier import Applier
from tests.huffleraft.node.kv.memory_rows import MemoryRows
from tests.huffleraft.node.runtime.harness import (
    FAST,
    TIMEOUT,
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


class SlowMachine(KvStateMachine):
    """A state machine that lets all other tasks run first, and records when it has applied."""

    def __init__(self, events: list[str]) -> None:
        super().__init__(MemoryRows(), 0, {})
        self._events = events

    def apply_at_once(self, entries: Sequence[Entry], *_: float) -> None:
        pass

    async def apply(self, entries: Sequence[Entry], *_: float) -> Sequence[bytes]:
        """Apply *entries* once all other tasks are blocked."""
        await anyio.wait_all_tasks_blocked()
        results = await super().apply(entries)
        self._events.append(f"applied up to {self.last_applied}")
        return results


async def test_o1_a_reply_is_sent_only_after_the_preceding_entries_are_applied() -> None:
    events: list[str] = []

    def answer(effect: Reply | ReadReady, _: bytes) -> None:
        events.append(f"{type(effect).__name__} {effect.ref}")

    applier = Applier(
        SlowMachine(events), FAST, answer=answer, notify=lambda: None, without_flushes=nullcontext
    )
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(applier.run)
            for index in (1, 2):
                applier.put(Apply((Entry(1, index, set_command(b"v")),)))
                applier.put(Reply(index, Committed(index, 1)))
                applier.put(ReadReady(10 + index))
            await applier.drained()
            tasks.cancel_scope.cancel()

    assert events == [
        "applied up to 1", "Reply 1", "ReadReady 11", "applied up to 2", "Reply 2", "ReadReady 12",
    ]  # fmt: skip


class FailsOnce(KvStateMachine):
    """A state machine that fails once, and must not be used afterwards."""

    has_failed = False

    def apply_at_once(self, entries: Sequence[Entry], *_: float) -> Sequence[bytes] | None:
        """Fail on the first call, and work normally on later ones."""
        if not self.has_failed:
            self.has_failed = True
            raise RuntimeError("a bit flipped")
        return super().apply_at_once(entries)


async def test_o1_no_reply_is_sent_after_the_state_machine_has_failed() -> None:
    answered: list[Reply | ReadReady] = []
    applier = Applier(
        FailsOnce(MemoryRows(), 0, {}),
        FAST,
        answer=lambda effect, _: answered.append(effect),
        notify=lambda: None,
        without_flushes=nullcontext,
    )
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(applier.run)
        applier.put(Apply((Entry(1, 1, set_command(b"v")),)))
        applier.put(Reply(1, Committed(1, 1)))
        applier.release()
        await anyio.wait_all_tasks_blocked()
        applier.release()
        await anyio.wait_all_tasks_blocked()
        tasks.cancel_scope.cancel()

    assert isinstance(applier.failure, StorageLost)
    assert answered == []


async def test_o7_a_halted_node_takes_no_steps_and_sends_no_messages() -> None:
    wire, disk, steps = RecordingNetwork(), ManualDisk(), Steps()
    recovered = FakeDisk(configuration_of("n1", "n2", "n3")).recovered("n1")
    clock = ManualClock()
    node = build_node(recovered, disk, wire, clock=clock, observe=steps)
    host, driver = node._loop.host, node._loop._driver
    clock.time += FAST.stickiness
    host.handle(Received(RequestVoteRequest("n2", 7, EntryId(1, 1))))
    vote = driver.next_batch()
    host.handle(StorageFailed("the platter is cracked"))
    assert driver.halted == "the platter is cracked"
    taken = len(steps.taken)

    host.handle(Received(RequestVoteRequest("n3", 9, EntryId(1, 1))))
    driver.written(vote)  # the vote that waited for this write must not be sent now
    clock.time += FAST.election_max
    host.tick()
    host.carry_out()

    assert len(steps.taken) == taken
    assert wire.sent == []
