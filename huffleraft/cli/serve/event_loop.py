"""The event loop that `serve` uses on asyncio (see decision 20 in docs/decisions)."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import Any


def new_event_loop() -> asyncio.AbstractEventLoop:
    """Return a loop from uvloop, or from asyncio on a platform that has no uvloop."""
    try:
        import uvloop
    except ModuleNotFoundError:
        return asyncio.SelectorEventLoop()
    return uvloop.new_event_loop()


def run_on_asyncio(main: Coroutine[Any, Any, None]) -> None:
    """Run *main* in a new loop, and close that loop even if no file descriptor is left.

    `asyncio.run` always runs the loop again to clean up, and each run of uvloop opens two sockets.
    """
    runner = asyncio.Runner(loop_factory=new_event_loop)
    loop = runner.get_loop()
    try:
        runner.run(main)
    finally:
        if asyncio.all_tasks(loop):
            runner.close()
        else:
            loop.close()
