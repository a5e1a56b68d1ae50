"""File descriptors that a listener holds back, so that it can be monitored when there are no more.

A node limits its own connections. But its program can use up the descriptors, and so can others.
"""

from __future__ import annotations

import errno
import logging
import math
import os
import socket
import time
from contextlib import suppress
from typing import Any, Final, Self

_log = logging.getLogger("huffleraft.http")

_COUNT: Final = 8
"""Enough for the peers of a cluster of five, and for a few requests beside them."""

_WARN_EVERY: Final = 60.0


class SpareDescriptors:
    """Holds the descriptors for the duration of a `with` block."""

    def __init__(self) -> None:
        self._held: list[int] = []
        self._wanted = 0
        self._warned_at = -math.inf

    def __enter__(self) -> Self:
        self._wanted = _COUNT
        self.refill()
        return self

    def __exit__(self, *_: object) -> None:
        self._wanted = 0
        while self._held:
            os.close(self._held.pop())

    def accept(self, listening: socket.socket) -> tuple[socket.socket, Any]:
        """Like `socket.accept`, but give up a spare descriptor if there is no other."""
        try:
            return listening.accept()
        except OSError as error:
            if error.errno not in (errno.EMFILE, errno.ENFILE) or not self._held:
                raise
        if time.monotonic() - self._warned_at >= _WARN_EVERY:
            self._warned_at = time.monotonic()
            _log.warning("this node is out of file descriptors, and serves only a few connections")
        os.close(self._held.pop())
        try:
            return listening.accept()
        finally:
            self.refill()  # the first error does not mean that a connection was waiting

    def refill(self) -> None:
        """Take back as many descriptors as possible. Call this when a connection has closed."""
        with suppress(OSError):
            while len(self._held) < self._wanted:
                self._held.append(os.open(os.devnull, os.O_RDONLY))
