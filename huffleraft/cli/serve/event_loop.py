"""The event loop that `serve` uses on asyncio (see decision 20 in docs/decisions)."""

from __future__ import annotations

import asyncio


def new_event_loop() -> asyncio.AbstractEventLoop:
    """Return a loop from uvloop, or from asyncio on a platform that has no uvloop."""
    try:
        import uvloop
    except ModuleNotFoundError:
        return asyncio.SelectorEventLoop()
    return uvloop.new_event_loop()
