"""Holding a lock in an `async with` block, on asyncio or trio."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from typing import Any, TypeAlias

import anyio

from huffleraft.client.locking import locks
from huffleraft.client.locking.transactions import guarded
from huffleraft.client.locking.waiting import acquire
from huffleraft.client.outcomes import Transacted
from huffleraft.client.retries import Steps
from huffleraft.client.state import ClientState
from huffleraft.errors import LockLost
from huffleraft.node.kv.transactions import Compare, Step
from huffleraft.system.body_scope import BodyScope

Run: TypeAlias = Callable[[Steps[Any]], Awaitable[Any]]


class Lock(locks.HeldLock):
    """A held lock, as provided by `async with client.lock(...)` or `store.lock(...)`."""

    def __init__(
        self,
        claim: locks.Claim,
        state: ClientState,
        run: Callable[[Steps[Transacted]], Awaitable[Transacted]],
    ) -> None:
        super().__init__(claim, state)
        self._run = run

    async def transact(
        self, *then: Step, when: Sequence[Compare] = (), otherwise: Sequence[Step] = ()
    ) -> Transacted:
        """Run a transaction, but only if the lock is still held. Otherwise raise LockLost.

        The arguments and the result are those of `Client.transact`. A `Put` of the lock's own key
        changes its value without releasing the lock.
        """
        return await self._run(guarded(self._state, self._claim, then, when, otherwise))


@asynccontextmanager
async def hold(
    state: ClientState,
    run: Run,
    key: str,
    *,
    ttl: int,
    value: bytes,
    timeout: float | None,
) -> AsyncIterator[Lock]:
    """Acquire the lock *key*, renew it in a background task, and release it after the block."""
    claim = locks.Claim(key, value, ttl)
    raised: BaseException | None = None
    # Cancelling the whole task group would also cancel this task, outside the `BodyScope`.
    body, renewing = BodyScope(), anyio.CancelScope()

    async def cancel_after(steps: Steps[None], scope: anyio.CancelScope) -> None:
        await run(steps)
        scope.cancel()

    async def keep() -> None:
        with renewing:
            async with anyio.create_task_group() as both:
                both.start_soon(cancel_after, locks.wait_for_loss(claim), both.cancel_scope)
                await cancel_after(locks.keep(state, claim), both.cancel_scope)
            body.cancel()

    async def release() -> None:
        nonlocal raised
        with anyio.CancelScope(shield=True):
            if not await run(locks.release(state, claim)):
                raised = raised or LockLost(key, claim.number)

    try:
        async with anyio.create_task_group() as tasks:
            try:
                await run(acquire(state, claim, timeout))
                tasks.start_soon(keep)
                with body:
                    yield Lock(claim, state, run)
            except anyio.get_cancelled_exc_class():
                raise
            except BaseException as error:  # noqa: BLE001  # re-raised outside the task group
                raised = error
            finally:
                if not claim.is_inherited:
                    # Release the lock in a new task, because a shielded scope does not protect this
                    # task from asyncio's `Task.cancel`.
                    tasks.start_soon(release)
                renewing.cancel()
        await body.defer_to_enclosing_scopes()
    except RuntimeError:
        if not claim.is_inherited:  # in a forked child, asyncio has no running event loop
            raise
    if raised is not None:
        raise raised
