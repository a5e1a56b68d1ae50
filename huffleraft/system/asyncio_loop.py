"""Detects a running asyncio loop."""

from __future__ import annotations

import asyncio


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Return this thread's running asyncio loop, or None if there is none, as under trio."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None
