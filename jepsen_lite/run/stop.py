"""How the faults of a run are stopped before their end."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, TypeVar

from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.nemeses.power_losses import NoRecoveryFromPowerLoss
from jepsen_lite.run_checks.record import CatchUp, StopCode

Result = TypeVar("Result")


class Stop(Exception):  # noqa: N818  # our style omits the Error suffix
    """A component raises this to stop the faults. The run then heals and reads as usual."""

    def __init__(
        self,
        code: StopCode,
        reason: str,
        failure: ClusterNotReady | None = None,
        *,
        catch_up: CatchUp | None = None,
    ) -> None:
        super().__init__(reason)
        self.code, self.reason = code, reason
        self.failure = failure
        """What the system failed to do, if it did not recover from a fault."""
        self.catch_up = catch_up
        """What a checkpoint saw while it waited in vain for missing writes."""


def stopped_after(symptom: str) -> str:
    """Return the reason for a stop that `--keep-going` would have prevented."""
    return f"the faults were stopped after {symptom} (--keep-going continues them)"


async def stop_of(work: Awaitable[object]) -> Stop | None:
    """Await *work*. Return why it was stopped, or None if it finished."""
    try:
        await work
    except Stop as stop:
        return stop
    except NoRecoveryFromPowerLoss as failure:
        return Stop(StopCode.NO_RETURN, "the system did not come back after a power loss", failure)
    except ClusterNotReady as failure:
        return Stop(StopCode.NO_RECOVERY, str(failure), failure)
    return None


async def watched(
    work: Coroutine[Any, Any, Result], watch: Callable[[], Awaitable[Stop]]
) -> Result:
    """Return the result of *work*, which must not be None, unless *watch* returns first.

    In that case, cancel *work* and raise the stop.
    """
    found = asyncio.Event()

    async def find() -> Stop:
        try:
            return await watch()
        finally:
            found.set()

    watching = asyncio.create_task(find())
    try:
        if (result := await unless_stopped(work, found)) is None:
            raise watching.result()
        return result
    finally:
        watching.cancel()
        await asyncio.wait([watching])


async def unless_stopped(
    injecting: Coroutine[Any, Any, Result], stop: asyncio.Event
) -> Result | None:
    """Await the coroutine *injecting*, which injects the faults, and return its outcome.

    If *stop* is set first, cancel the coroutine and return None. Either way, every fault has been
    undone when this function returns.
    """
    try:
        async with asyncio.TaskGroup() as tasks:
            nemesis, stopped = tasks.create_task(injecting), tasks.create_task(stop.wait())
            await asyncio.wait((nemesis, stopped), return_when=asyncio.FIRST_COMPLETED)
            nemesis.cancel()
            stopped.cancel()
    except ExceptionGroup as failures:
        raise failures.exceptions[0] from None
    return None if nemesis.cancelled() else nemesis.result()
