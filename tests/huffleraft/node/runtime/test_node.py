"""Tests of a single node with scripted peers: timers, waiting for disk writes, limits, shutdown.

A prefix in a test's name cites the rule that it checks: `test_o4_` is obligation O4 of a program
that embeds the Raft core. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

import logging
import math

import anyio
import pytest

from huffleraft.core import (
    ClientRequested,
    Leader,
    PreVoteRequest,
    Received,
    RequestVoteRequest,
    Send,
    Timer,
    TimerExpired,
    Vote,
)
from huffleraft.core.types import EntryId
from huffleraft.errors import Halted, MemberRemoved, OutcomeUnknown, Overloaded, Stopping
from huffleraft.node.codec.peer_messages import Kind
from huffleraft.node.kv.commands import encode_command
from huffleraft.node.kv.queries import Get, encode_query
from huffleraft.node.machine.commands import Register
from huffleraft.node.runtime.memory_network import MemoryHub
from huffleraft.node.runtime.requests.pending import LocalRequest
from huffleraft.node.settings import NodeSettings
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
    value_of,
)

pytestmark = pytest.mark.anyio


def proposed(steps: Steps) -> list[bytes]:
    """Return the commands that the core received."""
    handed = [event for event in steps.events if isinstance(event, ClientRequested)]
    return [command for event in handed for _, command in event.requests]


async def test_the_only_voter_leads_at_once() -> None:
    disk = FakeDisk(configuration_of("n1"))
    slow_elections = NodeSettings(election_min=60.0, election_max=120.0)
    node = build_node(
        disk.recovered("n1"), disk, MemoryHub().network("n1"), settings=slow_elections
    )
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            await tasks.start(node.run)
            await node.leader_known()
            await node.api.write(set_command(b"v"))

            assert await value_of(node) == b"v"
            await node.stop()


async def test_o4_timers_already_due_are_delivered_before_any_other_event() -> None:
    """After a long suspend, overdue timers fire first, although the message arrived earlier."""
    disk, clock, steps = FakeDisk(configuration_of("n1", "n2", "n3")), ManualClock(), Steps()
    node = build_node(disk.recovered("n1"), disk, RecordingNetwork(), clock=clock, observe=steps)
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            await tasks.start(node.run)
            clock.time += 8 * 3600
            ask = PreVoteRequest("n2", 1, EntryId(1, 1))
            node.receive("n2", ask)
            await steps.until(lambda _: Received(ask) in steps.events)
            await node.stop()

    before = steps.events[: steps.events.index(Received(ask))]
    assert before == [TimerExpired(Timer.STICKINESS), TimerExpired(Timer.ELECTION)]


async def test_o3_no_message_is_sent_before_the_write_it_depends_on_is_durable() -> None:
    wire, disk, clock, steps = RecordingNetwork(), ManualDisk(), ManualClock(), Steps()
    recovered = FakeDisk(configuration_of("n1", "n2", "n3")).recovered("n1")
    node = build_node(recovered, disk, wire, clock=clock, observe=steps)
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            await tasks.start(node.run)
            clock.time += FAST.stickiness
            node.receive("n2", RequestVoteRequest("n2", 7, EntryId(1, 1)))
            await disk.until_begun(1)
            for _ in range(20):  # nothing may be sent, however often the loop runs
                node.receive("n3", PreVoteRequest("n3", 1, EntryId(1, 1)))
                await steps.more()
            term_7 = [message for _, message in wire.sent if message.term == 7]  # type: ignore[union-attr]
            assert term_7 == []

            disk.finish()
            await steps.until(lambda server: server.disk.vote == Vote(7, "n2"))
            granted = [one for to, one in wire.sent if to == "n2" and one.term == 7]  # type: ignore[union-attr]
            assert len(granted) == 1
            tasks.cancel_scope.cancel()
    sends = [
        effect for *_, effects in steps.taken for effect in effects if isinstance(effect, Send)
    ]
    assert any(send.after is not None for send in sends)


async def test_a_broken_invariant_halts_the_node(caplog: pytest.LogCaptureFixture) -> None:
    """The disk confirms a write that was never requested, so an assertion in the core fails."""
    disk = FakeDisk(configuration_of("n1", "n2", "n3"))
    node = build_node(disk.recovered("n1"), disk, RecordingNetwork())
    node._loop._driver._durable = 99
    with (
        anyio.fail_after(TIMEOUT),
        caplog.at_level(logging.CRITICAL),
        pytest.raises(Halted, match="AssertionError"),
    ):
        await node.run()

    assert "halts" in caplog.text


async def test_a_node_over_its_limits_refuses_requests_definitely() -> None:
    disk = FakeDisk(configuration_of("n1", "n2"))
    tight = NodeSettings(requests_outstanding=1, bytes_waiting=100)
    node = build_node(disk.recovered("n1"), disk, RecordingNetwork(), settings=tight)

    with pytest.raises(Overloaded):
        await node.api.write(bytes(101))
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(node.api.write, encode_command(Register()))
        while not len(node._loop.requests):
            await anyio.lowlevel.checkpoint()
        with pytest.raises(Overloaded):
            await node.api.read(encode_query(Get("k")))
        tasks.cancel_scope.cancel()


async def test_a_stopping_node_refuses_new_requests_and_finishes_pending_ones() -> None:
    disk, steps = ManualDisk(), Steps()
    recovered = FakeDisk(configuration_of("n1")).recovered("n1")
    node = build_node(recovered, disk, MemoryHub().network("n1"), observe=steps)
    finished: list[object] = []

    async def write() -> None:
        finished.append(await node.api.write(set_command(b"v")))

    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(node.run)
            await disk.until_begun(1)
            disk.finish()
            await steps.until(lambda server: isinstance(server.role, Leader))
            tasks.start_soon(write)
            await steps.until(
                lambda server: isinstance(server.role, Leader) and bool(server.role.proposals)
            )
            tasks.start_soon(node.stop)
            while node._loop.requests.closed is None:
                await anyio.lowlevel.checkpoint()
            with pytest.raises(Stopping):
                await node.api.write(set_command(b"w"))
            disk.finish_all()

    assert len(finished) == 1


async def test_a_write_that_a_stop_cannot_finish_has_an_unknown_outcome() -> None:
    disk, steps = ManualDisk(), Steps()
    recovered = FakeDisk(configuration_of("n1")).recovered("n1")
    quick_stop = NodeSettings(stop_timeout=0.05)
    node = build_node(
        recovered, disk, MemoryHub().network("n1"), observe=steps, settings=quick_stop
    )

    async def write() -> None:
        with pytest.raises(OutcomeUnknown):
            await node.api.write(set_command(b"v"))

    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(node.run)
            await disk.until_begun(1)
            disk.finish()
            await steps.until(lambda server: isinstance(server.role, Leader))
            tasks.start_soon(write)
            await steps.until(
                lambda server: isinstance(server.role, Leader) and bool(server.role.proposals)
            )
            await node.stop()


@pytest.mark.long
async def test_a_halted_node_keeps_timeouts_while_it_applies_its_last_entries(monkeypatch) -> None:
    disk, steps = FakeDisk(configuration_of("n1")), Steps()
    node = build_node(disk.recovered("n1"), disk, MemoryHub().network("n1"), observe=steps)
    is_applied = anyio.Event()
    monkeypatch.setattr("huffleraft.node.runtime.node._DRAIN_SECONDS", math.inf)
    monkeypatch.setattr(node._loop.applier, "drained", is_applied.wait)

    async def write() -> None:
        with pytest.raises(OutcomeUnknown):
            await node.api.write(set_command(b"pending"), 0.3)
        with pytest.raises(Halted):
            await node.api.write(set_command(b"late"))
        is_applied.set()

    async def run(task_status) -> None:
        with pytest.raises(MemberRemoved):
            await node.run(task_status=task_status)

    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            await tasks.start(run)
            await node.api.write(set_command(b"first"))
            disk.held = anyio.Event()
            tasks.start_soon(write)
            await steps.until(
                lambda server: bool(server.role.proposals) and len(proposed(steps)) > 1
            )
            node.told_to_leave()


async def test_a_command_withdrawn_from_the_queue_is_never_proposed() -> None:
    disk, steps = FakeDisk(configuration_of("n1")), Steps()
    node = build_node(disk.recovered("n1"), disk, MemoryHub().network("n1"), observe=steps)
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            await tasks.start(node.run)
            withdrawn = LocalRequest(
                set_command(b"v"), Kind.WRITE, deadline=node.api._deadline(None)
            )
            node._loop.queue.offer(withdrawn)
            node._loop.requests.withdraw(withdrawn)
            await node.api.write(set_command(b"next"))
            tasks.cancel_scope.cancel()
    assert proposed(steps) == [set_command(b"next")]


async def test_a_write_that_expires_in_the_queue_is_refused_definitely() -> None:
    disk, steps = FakeDisk(configuration_of("n1")), Steps()
    node = build_node(disk.recovered("n1"), disk, MemoryHub().network("n1"), observe=steps)
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            await tasks.start(node.run)
            with pytest.raises(Overloaded):
                await node.api.write(set_command(b"late"), -1.0)
            await node.api.write(set_command(b"next"))
            tasks.cancel_scope.cancel()
    assert proposed(steps) == [set_command(b"next")]
