"""Holding a lock in a thread."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any, TypeAlias

from huffleraft.client import locks
from huffleraft.client.lock_transactions import guarded
from huffleraft.client.lock_waiting import acquire
from huffleraft.client.outcomes import Transacted
from huffleraft.client.retries import Steps
from huffleraft.client.state import ClientState
from huffleraft.errors import LockLost
from huffleraft.kv.transactions import Compare, Step

Run: TypeAlias = Callable[..., Any]
"""Runs an operation; its optional second argument replaces `time.sleep`."""


class SyncLock(locks.HeldLock):
    """A lock that is held: see `SyncClient.lock`."""

    def __init__(
        self, claim: locks.Claim, state: ClientState, run: Callable[[Steps[Transacted]], Transacted]
    ) -> None:
        super().__init__(claim, state)
        self._run = run

    def transact(
        self, *then: Step, when: Sequence[Compare] = (), otherwise: Sequence[Step] = ()
    ) -> Transacted:
        """Like `SyncClient.transact`, but do nothing and raise LockLost if the lock is lost.

        A `Put` of the lock's own key changes its value and keeps the lock.
        """
        return self._run(guarded(self._state, self._claim, then, when, otherwise))


@contextmanager
def hold(
    state: ClientState, run: Run, key: str, *, ttl: int, value: bytes, timeout: float | None
) -> Iterator[SyncLock]:
    """Implement `SyncClient.lock`."""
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
    """The block has ended, so the lock needs no more renewals."""


def _keep(state: ClientState, run: Run, claim: locks.Claim, stop: threading.Event) -> None:
    def pause(seconds: float) -> None:
        if stop.wait(seconds):
            raise _StoppedError

    with suppress(_StoppedError):
        run(locks.keep(state, claim), pause)
