"""End a run before it runs out of file descriptors, because the errors would seem a node's."""

from __future__ import annotations

import asyncio
import os
from typing import Final, NoReturn

from jepsen_lite.errors import OutOfResources
from jepsen_lite.nemeses.nemesis import Nemesis, NemesisOutcome
from jepsen_lite.run.components import Component, Inject, Live
from jepsen_lite.run.stop import watched
from jepsen_lite.support.descriptors import share_in_use

POLL_SECONDS: Final = 0.25
SHARE_MAX: Final = 0.8


class Descriptors(Component):
    """Each call that never returns keeps a descriptor here, and two in the proxy."""

    async def around_faults(self, live: Live, nemesis: Nemesis, proceed: Inject) -> NemesisOutcome:
        """Raise `OutOfResources` once few are left."""
        pids = {os.getpid(), getattr(live.cluster.proxy, "pid", 0)}  # Not every network has one.

        async def watch() -> NoReturn:
            while max(map(share_in_use, pids)) < SHARE_MAX:  # noqa: ASYNC110
                await asyncio.sleep(POLL_SECONDS)
            raise OutOfResources("jepsen-lite is about to run out of file descriptors")

        return await watched(proceed(), watch)
