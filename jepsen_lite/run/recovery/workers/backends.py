"""Find the servers that answer other nodes only with errors, which a load balancer may hide."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from jepsen_lite.machine.cluster.interface import POLL_SECONDS, BaseCluster
from jepsen_lite.run.recovery.workers.traffic import Traffic
from jepsen_lite.support.clock import seconds

QUIET_SECONDS: Final = 4.0
"""A server that sends no further error for this long is taken to get no more requests."""


@dataclass(slots=True)
class _Streak:
    """The errors of one server during a wait."""

    errors: int
    """How many it has sent in a row."""
    has_grown: bool = False
    """Whether it has sent a further one since the wait began."""

    def goes_on(self, errors: int, waited: float) -> bool:
        """Note the latest count of *errors*, and return whether the server is still awaited.

        Once it has failed again, silence does not clear it, because a balancer may then avoid it.
        """
        before, self.errors = self.errors, errors
        self.has_grown |= errors > before
        return errors >= before and (self.has_grown or waited < QUIET_SECONDS)


class Backends:
    """Watches the servers of *cluster* that have no clients.

    With *has_ready*, those that fail at the first gate are standbys, which may fail a health check.
    """

    def __init__(self, cluster: BaseCluster, *, has_ready: bool) -> None:
        self._cluster = cluster
        self._must_count_standbys = has_ready
        self._standbys: Counter[object] = Counter()
        """How many servers of each role may fail."""
        self._errors: dict[str, int] = {}
        """How many errors in a row each server had sent when it was last awaited."""

    async def await_answers(self, within: float, known: Collection[str]) -> list[str]:
        """Return the servers, besides the *known* ones, that keep failing for *within* seconds."""
        cluster = self._cluster
        streaks = self._new_streaks(await Traffic.of(cluster), known)
        if self._must_count_standbys:
            self._standbys, self._must_count_standbys = self._by_role(streaks), False
        begin_ns = cluster.now()
        while failing := self._surplus(streaks):
            if (waited := seconds(cluster.now() - begin_ns)) >= within:
                return [node for node in failing if streaks[node].has_grown]
            await asyncio.sleep(POLL_SECONDS)
            traffic = await Traffic.of(cluster)
            for node in list(streaks):
                self._errors[node] = traffic.errors_in_a_row(node)
                if not streaks[node].goes_on(self._errors[node], waited):
                    del streaks[node]
        return []

    def _new_streaks(self, traffic: Traffic, known: Collection[str]) -> dict[str, _Streak]:
        """Return the servers whose latest answers are errors that no gate has awaited yet."""
        cluster = self._cluster
        return {
            node: _Streak(errors)
            for node in set(cluster.nodes).difference(cluster.with_clients(), known)
            if (errors := traffic.errors_in_a_row(node)) and errors != self._errors.get(node)
            if traffic.is_server(node)
        }

    def _surplus(self, failing: Collection[str]) -> list[str]:
        """Return the *failing* nodes of each role in which they outnumber the standbys."""
        surplus = self._by_role(failing) - self._standbys
        return sorted(node for node in failing if self._cluster.roles.get(node) in surplus)

    def _by_role(self, nodes: Collection[str]) -> Counter[object]:
        return Counter(map(self._cluster.roles.get, nodes))
