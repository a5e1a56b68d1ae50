"""Holding a lock in a task, on asyncio or trio."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Any, Final

import anyio

from huffleraft.client import locks
from huffleraft.client.outcomes import Transacted
from huffleraft.client.retries import Steps
from huffleraft.client.state import ClientState
from huffleraft.errors import HuffleraftError, LockLost
from huffleraft.kv.transactions import Compare, Step

Run = Callable[[Steps[Any]], Awaitable[Any]]

_RELEASE_SECONDS: Final = 2.0
"""How long a lock is being given back; else it is free after its lease."""


class Lock(locks.HeldLock):
    """A lock that is held: see `Client.lock`."""

    def __init__(
        self,
        held: locks.Held,
        state: ClientState,
        run: Callable[[Steps[Transacted]], Awaitable[Transacted]],
    ) -> None:
        super().__init__(held, state)
        self._run = run

    async def transact(
        self, *then: Step, when: Sequence[Compare] = (), otherwise: Sequence[Step] = ()
    ) -> Transacted:
        """As `Client.transact`, and nothing is done where somebody else has had the lock since.

        Then it raises LockLost.
        """
        return await self._run(locks.guarded(self._state, self._held, then, when, otherwise))


@asynccontextmanager
async def hold(
    state: ClientState,
    run: Run,
    key: str,
    *,
    ttl: int,
    value: bytes,
    timeout: float | None,  # noqa: ASYNC109  # the same argument as in `SyncClient.lock`
) -> AsyncIterator[Lock]:
    """Implement `Client.lock`."""
    held = await run(locks.acquire(state, key, value, ttl, timeout))
    raised: BaseException | None = None
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(_keep, state, run, held, tasks.cancel_scope)
        try:
            yield Lock(held, state, run)
        except anyio.get_cancelled_exc_class():
            raise
        except BaseException as error:  # noqa: BLE001  # raised below, outside of the group
            raised = error
        finally:
            if held.is_held:
                with (
                    anyio.move_on_after(_RELEASE_SECONDS, shield=True),
                    suppress(HuffleraftError),
                ):
                    await run(locks.release(state, held))
            else:
                raised = raised or LockLost(key, held.number)
        tasks.cancel_scope.cancel()
    if raised is not None:
        raise raised


async def _keep(state: ClientState, run: Run, held: locks.Held, holder: anyio.CancelScope) -> None:
    await run(locks.keep(state, held))
    holder.cancel()
