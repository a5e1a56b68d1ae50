"""Whose turn it is while many shake hands at once."""

import anyio
import pytest

from huffleraft.node.tls.handshake_queue import HandshakeQueue
from tests.huffleraft.node.runtime.harness import TIMEOUT

pytestmark = pytest.mark.anyio


async def test_who_came_last_is_served_first_and_others_have_their_turns_between() -> None:
    queue, served, turns = HandshakeQueue(), [], 0

    async def shake_hands(number: int) -> None:
        async with queue:
            served.append(number)

    async with anyio.create_task_group() as tasks:
        async with queue:
            for number in range(20):
                tasks.start_soon(shake_hands, number)
                await anyio.wait_all_tasks_blocked()
        while len(served) < 20:
            await anyio.lowlevel.checkpoint()
            turns += 1
    assert served == list(reversed(range(20)))
    assert turns >= 19


async def test_who_gives_up_keeps_nobody_waiting() -> None:
    queue, served = HandshakeQueue(), []
    scopes = [anyio.CancelScope() for _ in range(5)]

    async def shake_hands(number: int) -> None:
        with scopes[number]:
            async with queue:
                served.append(number)

    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            async with queue:
                for number in range(5):
                    tasks.start_soon(shake_hands, number)
                    await anyio.wait_all_tasks_blocked()
                scopes[2].cancel()
            scopes[4].cancel()  # whose turn has come, and who has not heard so yet
        async with queue:
            assert [number for number in served if number != 4] == [3, 1, 0]
