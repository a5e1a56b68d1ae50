"""The event loop that `serve` uses on asyncio (see decision 20 in docs/decisions)."""

from __future__ import annotations

import asyncio

from huffleraft.system.asyncio_loop import DaemonLookupLoop, DaemonLookupMixin


def new_event_loop() -> asyncio.AbstractEventLoop:
    """Return a loop from uvloop, or from asyncio on a platform that has no uvloop."""
    try:
        import uvloop
    except ModuleNotFoundError:
        return DaemonLookupLoop()

    class NodeLoop(DaemonLookupMixin, uvloop.Loop):  # type: ignore[misc]  # its stubs leave methods abstract
        """uvloop's loop, changed so that shutdown does not wait for DNS lookups."""

    return NodeLoop()
