"""Finds the cluster version for a request, although this node's log may be behind."""

from __future__ import annotations

from functools import partial

import anyio

from huffleraft.errors import LevelTooLow, ReadTimedOut
from huffleraft.node.runtime.node import Node
from huffleraft.node.service.retries import Retries


class Levels:
    """Lets *node* catch up before it concludes that the cluster version is too low.

    An empty log looks like version 1, and a follower learns of an upgrade after the leader does.
    The coroutines return what is left of their *timeout*, and raise the errors of any read.
    """

    def __init__(self, node: Node, retries: Retries) -> None:
        self._node = node
        self._retries = retries

    async def require(self, needed: int, timeout: float | None) -> float | None:
        """Raise LevelTooLow unless the cluster has the version *needed*."""
        if self._node.level < needed:
            timeout = await self.catch_up(timeout)
            if self._node.level < needed:
                raise LevelTooLow(needed, self._node.level)
        return timeout

    def is_unknown(self, wanted: int) -> bool:
        """Return whether the node is below *wanted*, and has not caught up since it started.

        Only then does a request that also works below that version pay for `catch_up`.
        """
        return self._node.level < wanted and not self._node.has_caught_up

    async def catch_up(self, timeout: float | None) -> float:
        """Apply every acknowledged entry, by means of a linearizable read."""
        seconds = self._retries.seconds(timeout)
        deadline = anyio.current_time() + seconds
        await self._retries.attempt(partial(self._node.api.read, b""), seconds)
        if (left := deadline - anyio.current_time()) <= 0:
            raise ReadTimedOut
        return left
