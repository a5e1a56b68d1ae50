"""A nemesis that is stopped undoes its active faults and exits at once."""

from __future__ import annotations

import asyncio

import pytest

from jepsen_lite.nemeses.nemesis import NemesisOutcome
from jepsen_lite.run.stop import unless_stopped

pytestmark = pytest.mark.anyio

OUTCOME = NemesisOutcome(faults=(), unbitten=("kill-all",))


async def test_a_nemesis_that_finishes_returns_its_outcome() -> None:
    async def injecting() -> NemesisOutcome:
        return OUTCOME

    assert await unless_stopped(injecting(), asyncio.Event()) == OUTCOME


async def test_a_stopped_nemesis_undoes_its_faults_before_it_exits() -> None:
    stop, begun, undone = asyncio.Event(), asyncio.Event(), asyncio.Event()

    async def injecting() -> NemesisOutcome:
        begun.set()
        try:
            await asyncio.Event().wait()
        finally:
            for _ in range(3):  # an undo takes a while
                await asyncio.sleep(0)
            undone.set()
        return OUTCOME

    running = asyncio.create_task(unless_stopped(injecting(), stop))
    await begun.wait()
    stop.set()

    assert await running is None
    assert undone.is_set()


async def test_a_nemesis_that_fails_is_not_treated_as_stopped() -> None:
    async def injecting() -> NemesisOutcome:
        raise OSError("the proxy's process has ended")

    with pytest.raises(OSError, match="ended"):
        await unless_stopped(injecting(), asyncio.Event())


async def test_an_undo_that_fails_is_not_swallowed_by_the_stop() -> None:
    stop = asyncio.Event()
    begun = asyncio.Event()

    async def injecting() -> NemesisOutcome:
        begun.set()
        try:
            await asyncio.Event().wait()
        finally:
            raise OSError("could not heal")

    running = asyncio.create_task(unless_stopped(injecting(), stop))
    await begun.wait()
    stop.set()

    with pytest.raises(OSError, match="heal"):
        await running
