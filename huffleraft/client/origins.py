"""Remembers which cluster a number came from, for the numbers that programs pass back to a client.

A lease id and a log index are plain integers, and the same integers occur in every cluster.
"""

from __future__ import annotations

import threading
from collections import OrderedDict
from collections.abc import Hashable
from typing import Final

from huffleraft.client.known_cluster import KnownCluster
from huffleraft.system.fork_safety import protect_from_forks

NUMBERS_MAX: Final = 10_000
"""How many numbers are remembered. The least recently noted one is forgotten first."""


class Origins:
    """The cluster that gave each of the latest numbers. Thread-safe.

    A number may be paired with what it was given for, such as the keys of a watch.
    """

    def __init__(self) -> None:
        self._clusters: OrderedDict[Hashable, KnownCluster] = OrderedDict()
        self._lock = threading.Lock()
        protect_from_forks(self)

    def after_fork_in_child(self) -> None:
        """Replace the mutex, which another thread of the parent may have held."""
        self._lock = threading.Lock()

    def cluster_of(self, number: Hashable) -> KnownCluster | None:
        """Return the cluster that gave *number*, or None if that is unknown."""
        return self._clusters.get(number)

    def note(self, number: Hashable, cluster: KnownCluster | None) -> None:
        """Record that *cluster* has given *number*, unless *cluster* is unknown."""
        if cluster is None:
            return
        with self._lock:
            self._clusters[number] = cluster
            self._clusters.move_to_end(number)
            if len(self._clusters) > NUMBERS_MAX:
                self._clusters.popitem(last=False)
