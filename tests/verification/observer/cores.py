"""Connects the observer to a `CoreCluster`."""

from huffleraft.core import Effect, Event, LogIndex, NodeId, Server
from huffleraft.core.invariants import Image
from huffleraft.scripts.cluster import CoreCluster
from tests.verification.observer.cluster import ClusterObserver
from tests.verification.observer.process import Process


class ObservedCores:
    """A `huffleraft.scripts.observer.Observer` that reports *cluster* to *observer*.

    A cluster that checks its own steps also runs `check_cluster`, with the messages in flight, so
    the observer does not repeat those two.
    """

    def __init__(self, cluster: CoreCluster, observer: ClusterObserver) -> None:
        self._cluster, self._observer = cluster, observer
        self._processes: dict[NodeId, Process] = {}
        self.wiped: set[NodeId] = set()
        """The nodes that are impostors from their next start on."""
        observer.checks_invariants = not cluster.check_steps

    def started(
        self, server: Server, effects: tuple[Effect, ...], _disk: Image, _applied: LogIndex
    ) -> None:
        if earlier := self._processes.get(server.id):
            earlier.stopped()
        process = self._observer.new_process(server.id, is_impostor=server.id in self.wiped)
        self._processes[server.id] = process
        process.recovered(server, effects)

    def stepped(self, old: Server, event: Event, new: Server, effects: tuple[Effect, ...]) -> None:
        self._processes[new.id].stepped(old, event, new, effects)

    def written(self, node: NodeId, _disk: Image) -> None:
        self._processes[node].written(self._cluster.nodes[node].durable)
