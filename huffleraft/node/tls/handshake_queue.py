"""Runs TLS handshake steps one at a time, and lets the node's other tasks run between them.

A handshake step can take milliseconds of CPU, and remote clients control how many steps there are.
The queue is last in, first out. Under overload, the clients that have waited longest have probably
given up, or never meant to finish. Serving the newest first means that a legitimate peer or client
can still connect.
"""

from __future__ import annotations

import anyio


class HandshakeQueue:
    """A last-in, first-out lock for the steps of TLS handshakes.

    Hold it with `async with` for each step, and do not await anything while holding it.
    """

    def __init__(self) -> None:
        self._waiting: dict[anyio.Event, None] = {}
        self._is_busy = False

    async def __aenter__(self) -> None:
        turn = anyio.Event()
        self._waiting[turn] = None
        if not self._is_busy:
            self._serve_next()
        try:
            await turn.wait()  # yields to other tasks even if the event is already set
        except BaseException:
            if turn.is_set():
                self._serve_next()
            else:
                del self._waiting[turn]
            raise

    async def __aexit__(self, *_: object) -> None:
        self._serve_next()

    def _serve_next(self) -> None:
        self._is_busy = bool(self._waiting)
        if self._is_busy:
            turn, _ = self._waiting.popitem()
            turn.set()
