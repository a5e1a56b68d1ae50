"""Watch streams and long polls, shared by the native API and the etcd API."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import partial
from typing import Final

import anyio

from huffleraft.core.types import LogIndex
from huffleraft.errors import Forbidden, HuffleraftError, NoLeader, TooManyWatches
from huffleraft.node.http.limits import UNCOUNTED_BYTES, HttpSettings
from huffleraft.node.http.messages import Piece, Pieces, reservation
from huffleraft.node.http.problems import RETRY_MS
from huffleraft.node.kv.changes import Change, get_previous
from huffleraft.node.kv.watching import Watch
from huffleraft.node.machine.ranges import Range
from huffleraft.node.service.service import Service

MARK_SECONDS: Final = 10.0
"""After this many seconds without a change, a watch stream sends its current log index."""

_SHORT_POLL_SECONDS: Final = 0.01
"""A poll whose timeout is this short or shorter does not count toward the limit on watches."""

_CHANGE_BYTES: Final = 100
"""The approximate size of a change in JSON, not counting its key and value."""


def require_within(keys: str | Range, prefix: str) -> None:
    """Raise Forbidden unless all of *keys* start with *prefix*, the caller's allowed prefix."""
    start = keys if isinstance(keys, str) else keys.prefix
    if not start.startswith(prefix):
        raise Forbidden(f"the caller may only use keys that start with {prefix!r}")


class ChangeStreams:
    """Serves one node's watches, and limits their number to `HttpSettings.streams`."""

    def __init__(self, api: Service) -> None:
        self._api = api
        self._limit = HttpSettings().streams
        self._count = 0

    async def next(
        self, keys: Range, after: LogIndex, seconds: float
    ) -> tuple[tuple[Change, ...], LogIndex]:
        """Wait up to *seconds* for changes to *keys*. Return them and the index to resume from.

        Raises HistoryGone if the changes since the log index *after* have been discarded.

        Raises NoLeader if the time runs out and this node knows of no leader. The node may be cut
        off from the cluster, so an empty result could wrongly suggest that nothing has changed.
        """
        with self.counted(seconds), self._api.watching(keys, after) as watch:
            return await self._next(watch, seconds), watch.position

    async def _next(self, watch: Watch, seconds: float) -> tuple[Change, ...]:
        with anyio.move_on_after(seconds):
            return await watch.next()
        if self._api.members().leader is None:
            raise NoLeader(RETRY_MS)
        return ()

    async def pieces(
        self,
        keys: Range,
        after: LogIndex,
        render: Callable[[tuple[Change, ...], LogIndex], bytes],
        render_error: Callable[[HuffleraftError], bytes],
    ) -> Pieces:
        """Stream the changes to *keys* since the log index *after*.

        The stream ends when it is cancelled or an error occurs. *render* serializes a batch of
        changes, which may be empty, together with the stream's current log index. *render_error*
        serializes the error that ends the stream.
        """
        try:
            with self.watching(keys, after) as watch:
                while True:
                    changes = await self._next(watch, MARK_SECONDS)
                    if (size := estimate_size(changes)) > UNCOUNTED_BYTES:
                        first, last = changes[0].index, changes[-1].index
                        del changes
                        yield reservation(size)
                        changes = watch.read_again(first, last)
                    yield Piece(estimate_size(changes), partial(render, changes, watch.position))
                    del changes  # see `Pieces`
        except HuffleraftError as error:
            yield Piece(0, partial(render_error, error))

    @contextmanager
    def watching(self, keys: Range | frozenset[Range], after: LogIndex) -> Iterator[Watch]:
        """Watch *keys* for changes since the index *after*. This counts toward the watch limit."""
        with self._counted(), self._api.watching(keys, after) as watch:
            yield watch

    def require_capacity(self, seconds: float | None = None) -> None:
        """Raise TooManyWatches if the node has reached its limit on watches.

        *seconds* is how long the new watch would wait, or None for an endless stream. A poll of at
        most `_SHORT_POLL_SECONDS` is always allowed.
        """
        if self._count >= self._limit and (seconds is None or seconds > _SHORT_POLL_SECONDS):
            raise TooManyWatches(self._limit)

    def counted(self, seconds: float) -> AbstractContextManager[None]:
        """Return a context manager that counts a poll toward the limit on watches.

        *seconds* is the poll's timeout. A poll is not counted if its timeout is at most
        `_SHORT_POLL_SECONDS`. A longer poll raises TooManyWatches if the limit has been reached.
        """
        self.require_capacity(seconds)
        return self._counted() if seconds > _SHORT_POLL_SECONDS else nullcontext()

    @contextmanager
    def _counted(self) -> Iterator[None]:
        self._count += 1
        try:
            yield
        finally:
            self._count -= 1


def estimate_size(changes: tuple[Change, ...]) -> int:
    """Return the approximate size of *changes* in JSON, in bytes."""
    return sum(
        _CHANGE_BYTES + len(one.key) + 4 * len(one.value or b"") // 3
        for change in changes
        for one in change.keys + get_previous(change)
    )
