"""Commands are batched into rounds with a bounded wait, and commit indexes join the next append."""

from __future__ import annotations

from dataclasses import replace

import anyio
import pytest

from huffleraft.core import AppendEntriesRequest, ClientRequested, Entry
from huffleraft.core.types import EntryId
from huffleraft.node.settings import NodeSettings
from tests.huffleraft.node.runtime.harness import (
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
from tests.huffleraft.node.runtime.peers import FAST_LINKS, Peer, a_message, deliver, running_peers

pytestmark = [pytest.mark.long, pytest.mark.anyio]


def batches(steps: Steps) -> list[int]:
    return [len(one.requests) for one in steps.events if isinstance(one, ClientRequested)]


@pytest.mark.parametrize("ends", ["round", "time", "size"])
async def test_commands_wait_for_the_round_in_flight_up_to_a_time_and_size_limit(ends: str) -> None:
    disk, steps, clock = ManualDisk(), Steps(), ManualClock()
    recovered, settings = FakeDisk(configuration_of("n1")).recovered("n1"), NodeSettings()
    node = build_node(
        recovered, disk, RecordingNetwork(), clock=clock, settings=settings, observe=steps
    )

    async def write_twice() -> None:
        await node.api.write(set_command(b"1"))
        await node.api.write(set_command(b"2"))

    async def write(value: bytes) -> None:
        await node.api.write(set_command(value))

    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            await tasks.start(node.run)
            await disk.until_begun(1)
            disk.finish()
            await node.leader_known()
            await anyio.wait_all_tasks_blocked()
            tasks.start_soon(write_twice)
            for _ in range(2):
                await anyio.wait_all_tasks_blocked()
                tasks.start_soon(write, b"x")
            await anyio.wait_all_tasks_blocked()
            assert batches(steps) == [1], "the first waits for nothing, the others for it"

            if ends == "round":
                disk.finish_all()
            elif ends == "time":
                clock.time += settings.heartbeat / 2
            else:
                tasks.start_soon(write, bytes(300_000))
            await steps.until(lambda _: len(batches(steps)) > 1)

            assert batches(steps) == [1, 2 if ends == "time" else 3]
            tasks.cancel_scope.cancel()


FIRST = AppendEntriesRequest("n1", 1, EntryId(1, 1), (Entry(1, 2, b"a"),), 1, 0)
COMMIT = AppendEntriesRequest("n1", 1, EntryId(1, 2), (), 2, 0)
SECOND = replace(COMMIT, entries=(Entry(1, 3, b"b"),))
ROUND = replace(COMMIT, read_round=1)
OTHER = a_message("n1", 2)


@pytest.mark.parametrize(
    "sent,received",
    [
        ([COMMIT], [COMMIT]),
        ([COMMIT, SECOND], [SECOND]),
        ([COMMIT, OTHER], [COMMIT, OTHER]),
        ([ROUND, SECOND], [ROUND, SECOND]),
    ],
    ids=["alone", "replaced", "taken along", "a read waits for nothing"],
)
async def test_a_commit_index_is_delayed_briefly_and_stays_in_order(sent, received) -> None:
    steady = replace(FAST_LINKS, link_idle=2 * TIMEOUT, link_dead=4 * TIMEOUT)
    a, b = Peer("n1", settings=steady), Peer("n2", settings=steady)
    async with running_peers(a, b):
        a.network.connect({"n2": b.address})
        await deliver(a, b, FIRST)

        for message in sent:
            assert a.network.send("n2", message)
        while b.inbox.received[-1][1] != received[-1]:
            await b.inbox.change()

        assert [message for _, message in b.inbox.received if message != FIRST] == received
