"""Play the operator of a cluster that does not recover by itself."""

from __future__ import annotations

import asyncio
import reprlib
from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import partial
from pathlib import Path
from typing import Final, Protocol

from jepsen_lite.errors import TargetError
from jepsen_lite.machine.cluster.leftovers import tagging_children
from jepsen_lite.target import Node, Target
from jepsen_lite.user_code.added_names import (
    added,
    defines_added,
)
from jepsen_lite.user_code.hooks import describe, name_of, try_hook

RESTART_SECONDS: Final = 0.5


class _Cluster(Protocol):
    run_folder: Path

    @property
    def members(self) -> Mapping[str, Node]: ...

    async def kill(self, nodes: Iterable[str]) -> object: ...

    async def restart(self, nodes: Iterable[str]) -> object: ...


class Operator:
    """Calls the `intervene` of *target*, and restarts the nodes whose crashes it expects."""

    def __init__(self, cluster: _Cluster, target: Target) -> None:
        self._cluster = cluster
        self._target = target
        self._busy = asyncio.Lock()
        self.crashed: set[str] = set()
        """The nodes that have exited by themselves, and have not been started since."""
        self.calls = 0
        self.error = ""
        """What the latest call of the hook raised, if anything."""

    async def attend(
        self,
        wait: Callable[[float], Awaitable[str]],
        within: float,
        is_healed: Callable[[], bool] = lambda: True,
    ) -> str:
        """Return the problem that `wait(within)` reports, or "". Help if there is one.

        The operator acts only while *is_healed* returns true. The last wait has the full length.
        """
        target = self._target
        if "crash" in added(target).expected_failures:
            wait = partial(self._supervise, wait, is_healed)
        if defines_added(target, "intervene"):
            calls = self.calls
            if not await wait(min(added(target).intervene_seconds, within)):
                return ""
            async with self._busy:  # Two faults may have ended at about the same time.
                if is_healed() and self.calls == calls:
                    await self._intervene()
        return await wait(within)

    async def _supervise(
        self, wait: Callable[[float], Awaitable[str]], is_healed: Callable[[], bool], within: float
    ) -> str:
        """Return `wait(within)`, and meanwhile restart crashed nodes, as a service manager does."""
        now = asyncio.get_running_loop().time
        deadline = now() + within
        waiting: asyncio.Future[str] | None = None
        try:
            while True:
                if is_healed():
                    await self._cluster.restart(sorted(self.crashed))
                if waiting is None or waiting.done():  # A crash may end a wait early.
                    waiting = asyncio.ensure_future(wait(round(deadline - now(), 1)))
                await asyncio.wait([waiting], timeout=RESTART_SECONDS)
                if waiting.done() and not (waiting.result() and now() < deadline - RESTART_SECONDS):
                    return waiting.result()
                if waiting.done():
                    await asyncio.sleep(RESTART_SECONDS)
        finally:
            if waiting is not None:
                waiting.cancel()

    async def _intervene(self) -> None:
        cluster, target = self._cluster, self._target
        hook = added(target).intervene
        nodes, chosen, self.error = tuple(cluster.members.values()), None, ""
        try:
            with tagging_children(cluster.run_folder):
                chosen = await try_hook(hook, nodes, within=target.start_seconds)
        except TargetError:
            raise
        except Exception as error:  # noqa: BLE001  # the nodes may be unreachable
            self.error = f"{name_of(hook)} failed with {describe(error)}"
        self.calls += 1
        if chosen is None:
            return
        if not (isinstance(chosen, list | tuple) and all(one in nodes for one in chosen)):
            raise TargetError(
                f"{name_of(hook)} must return None or a list of the nodes to restart, "
                f"but it returned {reprlib.repr(chosen)}"
            )
        await cluster.kill(one.name for one in chosen)
        await cluster.restart(one.name for one in chosen)
