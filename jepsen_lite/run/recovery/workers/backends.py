"""Find the servers that answer other nodes only with errors, which a load balancer may hide."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Collection
from typing import Final

from jepsen_lite.machine.cluster.interface import POLL_SECONDS, BaseCluster
from jepsen_lite.run.recovery.workers.traffic import Traffic
from jepsen_lite.support.clock import seconds

QUIET_SECONDS: Final = 4.0
"""A server that sends no further error for this long is taken to get no more requests."""


class Backends:
    """Watches the servers of *cluster* that have no clients.

    With *has_ready*, those that fail at the first gate are standbys, which may fail a health check.
    """

    def __init__(self, cluster: BaseCluster, *, has_ready: bool) -> None:
        self._cluster = cluster
        self._standbys: Counter[object] | None = None if has_ready else Counter()
        self._errors: dict[str, int] = {}
        """How many errors in a row each server had sent when it was last awaited."""

    async def await_answers(self, within: float, known: Collection[str]) -> list[str]:
        """Return the servers, besides the *known* ones, that keep failing for *within* seconds."""
        cluster, traffic = self._cluster, await Traffic.of(self._cluster)
        errors = {
            node: count
            for node in set(cluster.nodes).difference(cluster.with_clients(), known)
            if (count := traffic.errors_in_a_row(node)) and count != self._errors.get(node)
            if traffic.is_server(node)
        }
        if self._standbys is None:
            self._standbys = Counter(map(cluster.roles.get, errors))
        begin_ns, failed_at = cluster.now(), dict.fromkeys(errors, 0.0)
        while failing := self._surplus(errors):
            if (waited := seconds(cluster.now() - begin_ns)) >= within:
                return [node for node in failing if failed_at[node]]
            await asyncio.sleep(POLL_SECONDS)
            traffic = await Traffic.of(cluster)
            for node, before in list(errors.items()):
                count = errors[node] = self._errors[node] = traffic.errors_in_a_row(node)
                if count > before:
                    failed_at[node] = seconds(cluster.now() - begin_ns)
                elif count < before or waited - failed_at[node] >= self._patience(failed_at[node]):
                    del errors[node]
        return []

    @staticmethod
    def _patience(failed_at: float) -> float:
        """Return how long to wait for an answer. A balancer may avoid a server that has failed."""
        return float("inf") if failed_at else QUIET_SECONDS

    def _surplus(self, failing: Collection[str]) -> list[str]:
        """Return the *failing* nodes of each role in which they outnumber the standbys."""
        roles = self._cluster.roles
        surplus = Counter[object](map(roles.get, failing)) - (self._standbys or Counter())
        return sorted(node for node in failing if roles.get(node) in surplus)
