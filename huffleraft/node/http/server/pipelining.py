"""Decides which pipelined requests can be handled concurrently and share a round of Raft messages.

RFC 9112 (9.3.2) allows a server to process pipelined requests in parallel if they are read-only. We
also batch writes. All writes of a batch are queued for the log, in request order, before any of
them is awaited. The effect is therefore the same as if they had run one at a time. A batch never
mixes reads and writes: a read waits for earlier writes to finish, and a write waits for earlier
reads.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import Final

import anyio

from huffleraft.node.http.limits import KV_PATH, UNCOUNTED_BYTES
from huffleraft.node.http.messages import Request, Response

_WRITES: Final = ("PUT", "DELETE")


def can_batch(first: Request, later: Request) -> bool:
    """Return whether the pipelined request *later* can be handled in one batch with *first*.

    Both must be key reads with the default consistency, or both must be key writes. The body of
    *later* must be small enough to need no memory reservation.
    """
    # A read with weaker consistency could overtake an earlier read, so it is not batched.
    if first.method == later.method == "GET":
        compatible = b"consistency=" not in first.query + later.query
    else:
        compatible = first.method in _WRITES and later.method in _WRITES
    return (
        compatible
        and first.path.startswith(KV_PATH)
        and later.path.startswith(KV_PATH)
        and len(later.body or b"") <= UNCOUNTED_BYTES
    )


async def retry_late_read(
    request: Request, pending: Awaitable[Response], answer: Callable[[Request], Awaitable[Response]]
) -> Response:
    """Repeat a read that may have timed out while the client was reading earlier responses."""
    response = await pending
    return await answer(request) if response.status == 503 and request.method == "GET" else response


async def cancel_batch(in_flight: Sequence[Awaitable[Response]]) -> None:
    """Cancel the unfinished requests of a batch, from last to first.

    If the first write were cancelled first, a later write could still take effect without it.
    """
    for pending in reversed(in_flight):
        with anyio.CancelScope(shield=True) as scope:
            scope.cancel()
            await pending
