"""Requests that a client sends ahead of their answers, and that share one round of the cluster.

RFC 9112 (9.3.2) lets a server work on several at once where they change nothing.  Writes enter the
log's queue in their order, before the first is waited for: so they take effect as if each had
waited for the one before it.  A read behind a write, or a write behind a read, does wait.
"""

from __future__ import annotations

from collections.abc import Awaitable, Sequence
from typing import Final

import anyio

from huffleraft.http.limits import KV_PATH
from huffleraft.http.messages import Request, Response
from huffleraft.http.server.memory_budget import SMALL

_WRITES: Final = ("PUT", "DELETE")


def go_together(first: Request, later: Request) -> bool:
    """Whether both read a key alike, or both write one; and take no memory worth a name."""
    if first.method == later.method == "GET":  # a less recent read would overtake the other
        are_alike = b"consistency=" not in first.query + later.query
    else:
        are_alike = first.method in _WRITES and later.method in _WRITES
    return (
        are_alike
        and first.path.startswith(KV_PATH)
        and later.path.startswith(KV_PATH)
        and len(later.body or b"") <= SMALL
    )


async def give_up(under_way: Sequence[Awaitable[Response]]) -> None:
    """Cancel what nobody awaits any more; the last first, so that no write overtakes another."""
    for answering in reversed(under_way):
        with anyio.CancelScope(shield=True) as scope:
            scope.cancel()
            await answering
