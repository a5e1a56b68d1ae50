"""Restart the nodes whose crashes a target expects, as a service manager does."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from typing import Final

BACKOFF_SECONDS: Final = (0.25, 0.5, 1.0, 2.0, 4.0)
"""The delays before the restarts of a node that keeps crashing. The last one is repeated."""

EXCUSED_SECONDS: Final = 1.0
"""The delay before an excused node is restarted. It does not grow, so recovery is not delayed."""

STABLE_SECONDS: Final = 10.0
"""A node that has stayed up this long has got over its earlier crashes."""

POLL_SECONDS: Final = 0.1


@dataclass
class _Service:
    up_since: float | None = None
    crashes: int = 0
    """How often the node has crashed since it was last stable."""
    is_held: bool = False
    was_stopped: bool = False
    """Whether a fault keeps the node down."""
    is_starting: bool = False
    restart: asyncio.Task[None] | None = None

    def is_down(self) -> bool:
        return self.up_since is None

    def note_exit(self) -> None:
        if self.is_stable():
            self.crashes = 0
        self.up_since = None

    def is_stable(self) -> bool:
        has_stayed_up = self.up_since is not None and _now() - self.up_since >= STABLE_SECONDS
        return has_stayed_up or not self.crashes


class Supervisor:
    """Calls *start* for each node that has crashed. Without *start*, it does nothing.

    If *only_excused* is true, it restarts only the nodes in `excused`.
    """

    def __init__(
        self, start: Callable[[str], Awaitable[object]] | None = None, *, only_excused: bool = False
    ) -> None:
        self._start = start
        self._services: defaultdict[str, _Service] = defaultdict(_Service)
        self._only_excused = only_excused
        self.excused: dict[str, int] = {}
        """The nodes that may exit because a dependency is away, and how often each one has."""
        self.failure: Exception | None = None
        """What a restart has raised, such as a mistake in the target."""

    @property
    def is_active(self) -> bool:
        """Whether a node that has exited may come back."""
        return self._start is not None and (bool(self.excused) or not self._only_excused)

    def excuse(self, nodes: Iterable[str]) -> None:
        """Restart *nodes* without counting their exits as crashes, until `excused` is cleared."""
        self.excused = dict.fromkeys(nodes, 0) | self.excused

    def note_start(self, node: str) -> None:
        """Note that *node* is being started, by anyone. That ends a `hold`."""
        service = self._services[node]
        service.up_since, service.is_held, service.was_stopped = _now(), False, False

    def note_stop(self, nodes: Iterable[str]) -> None:
        """Note that a fault has stopped *nodes*. That does not cure a crash loop."""
        for node in nodes:
            self._services[node].note_exit()
            self._services[node].was_stopped = True

    def note_crash(self, node: str) -> None:
        """Restart *node* after a delay that grows with each crash in a row."""
        if self.is_active and (node in self.excused or not self._only_excused):
            service = self._services[node]
            service.note_exit()
            if node in self.excused:
                self.excused[node] += 1
            else:
                service.crashes += 1
            if service.restart is None or service.restart.done():
                service.restart = asyncio.create_task(self._bring_up(node))

    async def hold(self, nodes: Iterable[str]) -> None:
        """Leave *nodes* to a fault until they are started or released.

        Wait for a restart that has already begun, so that the fault hits the new processes.
        """
        services = [self._services[node] for node in nodes]
        for service in services:
            service.is_held = True
        while any(one.is_starting for one in services):
            await asyncio.sleep(POLL_SECONDS)
            for service in services:
                service.is_held = True

    def release(self, node: str) -> None:
        """End the `hold` of a *node* that was only paused."""
        service = self._services[node]
        service.is_held = service.was_stopped

    def unstable(self) -> list[str]:
        """Return the nodes that have crashed, and have not stayed up since."""
        return [name for name, service in self._services.items() if not service.is_stable()]

    async def crash_loops(self, within: float) -> dict[str, int]:
        """Wait until each node that has crashed is stable. Return the crashes of those that fail.

        Give up on a node that is down after *within* seconds. No fault may be active.
        """
        deadline = _now() + within
        while unstable := self.unstable():
            services = {name: self._services[name] for name in unstable}
            down = {name: one.crashes for name, one in services.items() if one.is_down()}
            if down and (_now() >= deadline or self.failure):
                return down
            await asyncio.sleep(POLL_SECONDS)
        return {}

    async def stop(self) -> None:
        """Restart no node from now on."""
        self._start = None
        restarts = [one.restart for one in self._services.values() if one.restart]
        for restart in restarts:
            restart.cancel()
        await asyncio.gather(*restarts, return_exceptions=True)

    async def _bring_up(self, node: str) -> None:
        assert self._start is not None, "only an active supervisor restarts nodes"
        service = self._services[node]
        while service.is_down() and self.failure is None:
            backoff = BACKOFF_SECONDS[min(service.crashes, len(BACKOFF_SECONDS)) - 1]
            await asyncio.sleep(EXCUSED_SECONDS if node in self.excused else backoff)
            if service.is_down() and not service.is_held:
                service.is_starting = True
                try:
                    await self._start(node)
                except Exception as error:  # noqa: BLE001  # the cluster raises it later
                    self.failure = error
                finally:
                    service.is_starting = False


def _now() -> float:
    return asyncio.get_running_loop().time()
