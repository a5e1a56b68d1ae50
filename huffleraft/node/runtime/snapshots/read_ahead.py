"""Lets a copy be sent as fast as the log grows, although each read of it waits for a log write."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TypeAlias

from huffleraft.core import Server
from huffleraft.node.ports import SnapshotCopy

Piece: TypeAlias = tuple[SnapshotCopy, bytes]


class ReadAhead:
    """Reads as much at once as the log of *server* has grown since the previous read.

    That is at most `bytes_in_flight`. *read* takes an offset and a size, and may return less.
    """

    def __init__(
        self, server: Callable[[], Server], read: Callable[[int, int], Awaitable[Piece | None]]
    ) -> None:
        self._server, self._read = server, read
        self._index = server().log.last_index
        self._offset = 0
        self._piece: Piece | None = None

    async def read(self, offset: int, size: int) -> Piece | None:
        """Return up to *size* bytes at *offset* and their copy, or None if that is gone."""
        piece, start = self._piece, offset - self._offset
        if piece is None or not 0 <= start <= len(piece[1]) - size:
            log, most = self._server().log, self._server().limits.bytes_in_flight
            ahead = min(log.bytes_between(self._index + 1, log.last_index), most)
            self._index, self._piece = log.last_index, None
            if (piece := await self._read(offset, max(size, ahead))) is None:
                return None
            self._offset, start = offset, 0
        self._piece = piece if start + size < len(piece[1]) else None
        return piece[0], piece[1][start : start + size]
