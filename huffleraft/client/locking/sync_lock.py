"""Holding a lock in a `with` block, without an event loop."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any, TypeAlias

from huffleraft.client.locking import locks
from huffleraft.client.locking.transactions import guarded
from huffleraft.client.locking.waiting import acquire
from huffleraft.client.outcomes import Transacted
from huffleraft.client.retries import Steps
from huffleraft.client.state import ClientState
from huffleraft.errors import LockLost
from huffleraft.node.kv.transactions import Compare, Step

Run: TypeAlias = Callable[..., Any]
"""A function that runs an operation's generator and returns its result.

Its optional second argument is a function to call instead of `time.sleep`.
"""


class SyncLock(locks.HeldLock):
    """A held lock, as provided by `with client.lock(...)` or `store.lock(...)`."""

    def __init__(
        self, claim: locks.Claim, state: ClientState, run: Callable[[Steps[Transacted]], Transacted]
    ) -> None:
        super().__init__(claim, state)
        self._run = run

    def transact(
        self, *then: Step, when: Sequence[Compare] = (), otherwise: Sequence[Step] = ()
    ) -> Transacted:
        """Run a transaction, but only if the lock is still held. Otherwise raise LockLost.

        The arguments and the result are those of `SyncClient.transact`. A `Put` of the lock's own
        key changes its value without releasing the lock.
        """
        return self._run(guarded(self._state, self._claim, then, when, otherwise))


@contextmanager
def hold(
    state: ClientState, run: Run, key: str, *, ttl: int, value: bytes, timeout: float | None
) -> Iterator[SyncLock]:
    """Acquire the lock *key*, renew it in a background thread, and release it after the block."""
    claim = locks.Claim(key, value, ttl)
    stop = threading.Event()
    keeper = threading.Thread(target=_keep, args=(state, run, claim, stop), daemon=True)
    is_lost = False
    try:
        run(acquire(state, claim, timeout))
        keeper.start()
        yield SyncLock(claim, state, run)
    finally:
        if not claim.is_inherited:
            stop.set()
            is_lost = not run(locks.release(state, claim))
            if keeper.is_alive():
                keeper.join()
    if is_lost:
        raise LockLost(key, claim.number)


class _StoppedError(Exception):
    """Stops a lock's renewal thread. It is raised in that thread after the `with` block exits."""


def _keep(state: ClientState, run: Run, claim: locks.Claim, stop: threading.Event) -> None:
    def pause(seconds: float) -> None:
        if stop.wait(seconds):
            raise _StoppedError

    with suppress(_StoppedError):
        run(locks.keep(state, claim), pause)
