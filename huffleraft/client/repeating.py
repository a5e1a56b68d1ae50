"""The wait for a membership change, for the clients, the embedded nodes and the command line.

After editing this file, run `python -m tests.project.generate_sync` to update the blocking version.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from copy import copy
from typing import Final

import anyio

from huffleraft.client.outcomes import MembersChanged
from huffleraft.errors import HuffleraftError

_LAST_SECONDS: Final = 0.5
"""A step that starts this close to the deadline may fail only for lack of time."""


async def repeat_until_done(
    step: Callable[[float], Awaitable[MembersChanged]], seconds: float
) -> MembersChanged:
    """Call *step* until its change is complete or *seconds* have passed. Return the last result.

    *step* gets the number of seconds left, and retries temporary failures for that long. Its errors
    end the wait. After the first step they are not `definite`, because that step may have added
    learners.
    """
    deadline = anyio.current_time() + seconds
    changed = await step(seconds)
    while changed.retry_after is not None:
        await anyio.sleep(max(0.0, min(changed.retry_after, deadline - anyio.current_time())))
        if (left := deadline - anyio.current_time()) <= 0:
            break
        try:
            changed = await step(left)
        except HuffleraftError as error:
            if left < _LAST_SECONDS and anyio.current_time() >= deadline:
                break  # the previous result says more than this error
            partly_done = copy(error)  # a node may raise the same instance for other calls
            partly_done.definite = False
            raise partly_done from error
    return changed
