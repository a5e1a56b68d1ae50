"""Retrying a node's operations after temporary failures, until their timeout expires."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable
from typing import Final, TypeVar

import anyio

from huffleraft import errors
from huffleraft.node.runtime.node import Node
from huffleraft.node.settings import NodeSettings

T = TypeVar("T")

PAUSE: Final = 0.05
"""The pause between two attempts at an operation, in seconds."""

READ_FAILURES: Final = (errors.NoLeader, errors.Overloaded, errors.ReadTimedOut, errors.DiskFull)
"""The errors of a read that do not end a call which may wait forever."""

_TEMPORARY = (
    errors.NotLeader,
    errors.NoLeader,
    errors.Overloaded,
    errors.ChangePending,
    errors.MemberUnreachable,
    errors.TransferPending,
)


class Retries:
    """Runs operations on *node*, and retries them if *retry* is true.

    An operation is retried after any error that is both temporary and definite, until it succeeds
    or times out. A definite error means that the attempt had no effect and never will, so a retry
    is safe for any operation. After an attempt whose outcome is unknown, only idempotent operations
    are retried.
    """

    def __init__(self, node: Node, settings: NodeSettings, *, retry: bool) -> None:
        self._node = node
        self._settings = settings
        self._retry = retry

    def seconds(self, timeout: float | None) -> float:
        """Return *timeout*, or the node's default timeout if it is None.

        Raises ValueError unless *timeout* is positive and finite.
        """
        if timeout is None:
            return self._settings.request_timeout
        if not 0 < timeout < math.inf:
            raise ValueError(
                f"the timeout is {timeout}, but must be a finite number of seconds above 0, or "
                f"None for the node's default of {self._settings.request_timeout:g}"
            )
        return timeout

    def attempt(
        self,
        attempt: Callable[[float], Awaitable[T]],
        seconds: float,
        *,
        repeatable: bool = False,
    ) -> Awaitable[T]:
        """Call *attempt* with the number of seconds left. Retry it if retries are enabled.

        Set *repeatable* if the operation is idempotent. An idempotent operation is also retried
        after OutcomeUnknown.
        """
        return self._repeat(attempt, seconds, repeatable) if self._retry else attempt(seconds)

    async def _repeat(
        self, attempt: Callable[[float], Awaitable[T]], seconds: float, repeatable: bool
    ) -> T:
        retried = (*_TEMPORARY, errors.OutcomeUnknown) if repeatable else _TEMPORARY
        deadline = anyio.current_time() + seconds
        unknown: errors.HuffleraftError | None = None
        try:
            while True:
                try:
                    return await attempt(seconds)
                except retried as error:
                    if not error.definite:
                        unknown = error
                    if await self._wait_to_retry(deadline):
                        seconds = deadline - anyio.current_time()
                        continue
                    if isinstance(error, errors.NoLeader) and (full := self._node.report.disk_full):
                        raise full from None  # the disk may have filled up during the wait
                    raise
        except errors.HuffleraftError as last:
            # A later refusal does not undo an attempt that may yet take effect.
            if unknown is not None and last.definite:
                raise unknown from last
            raise
        finally:
            unknown = full = None  # their tracebacks refer to this frame, which holds the command

    async def _wait_to_retry(self, deadline: float) -> bool:
        """Pause, then wait until a leader is known. Return False if *deadline* comes first."""
        with anyio.move_on_after(deadline - anyio.current_time()):
            await anyio.sleep(PAUSE)
            await self._node.leader_known()
            return True
        return False
