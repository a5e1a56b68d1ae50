"""The caller of a node's owner task never returns while the node is half open."""

import asyncio

import anyio
import pytest
from anyio.lowlevel import checkpoint

from huffleraft.raftstore.lifecycle.owner import Owner


async def run_loop(iterations):
    for _ in range(iterations):
        await checkpoint()


@pytest.mark.parametrize(
    "phase,expected",
    [("opening", ["opening", "closed"]), ("stopping", ["opening", "stopping", "done", "closed"])],
)
def test_a_cancelled_caller_aborts_an_opening_but_not_a_stop_and_waits_for_both(phase, expected):
    steps = []

    async def lifecycle(owner):
        try:
            steps.append("opening")
            await run_loop(20)
            await owner.serve("node")
            steps.append("stopping")
            await run_loop(20)
            steps.append("done")
        finally:
            with anyio.CancelScope(shield=True):
                await run_loop(20)
            steps.append("closed")

    async def use():
        owner = Owner(lifecycle)
        await owner.start()
        await owner.stop()

    async def main():
        caller = asyncio.create_task(use())
        for _ in range(200):
            await checkpoint()
            if caller.done():
                break
            if phase in steps:
                caller.cancel()
        assert caller.cancelled()
        assert steps == expected

    asyncio.run(main())


@pytest.mark.anyio
async def test_an_error_while_closing_is_raised_once():
    async def lifecycle(owner):
        await owner.serve("node")
        raise OSError("cannot close")

    owner = Owner(lifecycle)
    await owner.start()

    with pytest.raises(OSError, match="cannot close"):
        await owner.stop()
    await owner.stop()
