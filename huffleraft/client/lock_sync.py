"""Holding a lock in a thread."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from huffleraft.client import locks
from huffleraft.client.outcomes import Transacted
from huffleraft.client.retries import Steps
from huffleraft.client.state import ClientState
from huffleraft.errors import HuffleraftError, LockLost
from huffleraft.kv.transactions import Compare, Step

Run = Callable[..., Any]


class _StopKeeping(Exception):  # noqa: N818  # a fact is named for what happened
    """The lock is given back."""


class SyncLock(locks.HeldLock):
    """A lock that is held: see `SyncClient.lock`."""

    def __init__(
        self, held: locks.Held, state: ClientState, run: Callable[[Steps[Transacted]], Transacted]
    ) -> None:
        super().__init__(held, state)
        self._run = run

    def transact(
        self, *then: Step, when: Sequence[Compare] = (), otherwise: Sequence[Step] = ()
    ) -> Transacted:
        """As `SyncClient.transact`, and nothing is done where somebody else has had it since.

        Then it raises LockLost.
        """
        return self._run(locks.guarded(self._state, self._held, then, when, otherwise))


@contextmanager
def hold(
    state: ClientState, run: Run, key: str, *, ttl: int, value: bytes, timeout: float | None
) -> Iterator[SyncLock]:
    """Implement `SyncClient.lock`."""
    held = run(locks.acquire(state, key, value, ttl, timeout))
    stop = threading.Event()
    keeper = threading.Thread(target=_keep, args=(state, run, held, stop), daemon=True)
    keeper.start()
    was_held = False
    try:
        yield SyncLock(held, state, run)
    finally:
        stop.set()
        keeper.join()
        if was_held := held.is_held:
            with suppress(HuffleraftError):  # else it is free after its lease
                run(locks.release(state, held))
    if not was_held:
        raise LockLost(key, held.number)


def _keep(state: ClientState, run: Run, held: locks.Held, stop: threading.Event) -> None:
    def pause(seconds: float) -> None:
        if stop.wait(seconds):
            raise _StopKeeping

    with suppress(_StopKeeping):
        run(locks.keep(state, held), pause)
