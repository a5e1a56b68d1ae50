"""A node that stops gracefully leaves no forwarded write with an unknown outcome."""

from collections import deque
from contextlib import suppress

import anyio
import pytest

from huffleraft.errors import NoLeader, TransferPending
from huffleraft.node.codec.peer_messages import Forwarded
from tests.huffleraft.node.runtime.harness import FAST, cluster, set_command
from tests.huffleraft.node.runtime.test_leadership import THREE, settled
from tests.support.virtual_time import anyio_backend  # noqa: F401

pytestmark = pytest.mark.anyio


def delay_messages(hub, tasks, far, seconds):
    """Delay the messages to and from *far*. Those of a node that detaches meanwhile are lost."""
    deliver, on_their_way = hub.deliver, deque()

    async def arrive():
        await anyio.sleep(seconds)
        deliver(*on_their_way.popleft())

    def send(source, to, message):
        if far not in (source, to) or not hub.attached(to):
            return deliver(source, to, message)
        on_their_way.append((source, to, message))
        tasks.start_soon(arrive)
        return True

    hub.deliver = send


@pytest.mark.parametrize("seconds", [0.01, 0.07])
async def test_a_distant_follower_that_knows_no_successor_gets_every_response(seconds):
    async with cluster(*THREE) as running, anyio.create_task_group() as tasks:
        former = await settled(running)
        near, far = running.others(former)
        running.hub.cut(near.server.id, far.server.id)
        delay_messages(running.hub, tasks, far.server.id, seconds)
        written = []

        async def write():
            with suppress(NoLeader, TransferPending):
                written.append(await far.api.write(set_command(b""), forward=True))

        async def keep_writing():
            while True:
                tasks.start_soon(write)
                await anyio.sleep(0.01)

        tasks.start_soon(keep_writing)
        await anyio.sleep(3 * seconds)
        began = anyio.current_time()
        await former.stop()
        running.hub.detach(former.server.id)

        assert anyio.current_time() - began < 4 * seconds + 0.01
        await anyio.sleep(FAST.heartbeat)
        assert written
        tasks.cancel_scope.cancel()


async def test_a_peer_that_never_confirms_delays_the_stop_by_one_election_timeout():
    async with cluster(*THREE) as running:
        former = await settled(running)
        deliver, silent = running.hub.deliver, running.others(former)[0].server.id
        running.hub.deliver = lambda source, to, message: (
            (to == silent and isinstance(message, Forwarded)) or deliver(source, to, message)
        )
        began = anyio.current_time()
        await former.stop()
        assert anyio.current_time() - began == pytest.approx(FAST.election_min, abs=0.02)


async def test_a_node_that_has_never_led_waits_for_nobody():
    async with cluster(*THREE) as running:
        follower, _ = running.others(await settled(running))
        running.hub.isolate(follower.server.id)
        with anyio.fail_after(FAST.heartbeat):
            await follower.stop()


async def test_writes_are_forwarded_again_once_the_stopped_node_leads_again():
    async with cluster(*THREE) as running:
        former = await settled(running)
        name, (follower, _) = former.server.id, running.others(former)
        await former.stop()
        running.kill(name)
        await running.start(name)
        await (await settled(running)).api.transfer_leadership(name)
        await settled(running)
        await follower.api.write(set_command(b""), forward=True)
