"""Random choices that fit the current state of a generated run."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import count
from random import Random
from typing import Final, TypeVar

from huffleraft.core import Leader, NodeId, Ref, Server
from huffleraft.scripts.recording import RecordingCluster

T = TypeVar("T")

LOG_MAX: Final = 90
"""No proposal makes a log longer than this, so that the playground can show every run."""


class Chooser:
    """Chooses servers and values in *cluster*. *sizes* are those that its commands may have.

    If the run *is_alone*, only n1 acts, and the messages of its peers are injected.
    """

    def __init__(
        self, rng: Random, cluster: RecordingCluster, sizes: Sequence[int], *, is_alone: bool
    ) -> None:
        self.rng, self.cluster, self.sizes, self.is_alone = rng, cluster, sizes, is_alone
        self.names = list(cluster.nodes)
        self._refs = count(2**40)

    def pick(self, *options: T) -> T:
        """Return one of the *options*."""
        return self.rng.choice(options)

    def chance(self, probability: float) -> bool:
        """Return True with this *probability*."""
        return self.rng.random() < probability

    def some(self, options: Sequence[T], probability: float = 0.5) -> tuple[T, ...]:
        """Return each of the *options* with this *probability*."""
        return tuple(one for one in options if self.chance(probability))

    def ref(self) -> Ref:
        """Return a request id that no other command uses."""
        return next(self._refs)

    def name(self) -> NodeId:
        """Return the name of any server, even one that is down."""
        return self.pick(*self.names)

    def server(self) -> Server:
        """Return any running server. There must be one."""
        running = self.cluster.running
        return self.cluster[running[0] if self.is_alone else self.pick(*running)]

    def leaders(self) -> list[Server]:
        """Return the servers that consider themselves leader."""
        servers = (self.cluster[node] for node in self.cluster.running)
        return [server for server in servers if isinstance(server.role, Leader)]

    def leader(self) -> Server:
        """Return a leader if there is one, but now and then any running server."""
        leaders = self.leaders()
        return self.pick(*leaders) if leaders and self.chance(0.93) else self.server()

    def proposal(self, node: NodeId, *counts: int) -> str:
        """Return a `propose` with one of these *counts*, or a `show` if the logs are too long."""
        logs = ((one.server or one.disk).log for one in self.cluster.nodes.values())
        number = min(self.pick(*counts), LOG_MAX - max(log.last_index for log in logs))
        if number < 1:
            return f"show {node}"
        return f"propose {node} {number} size {self.pick(*self.sizes)}"
