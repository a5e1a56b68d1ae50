"""The features that collect evidence for the checks of huffleraft's nodes, under any workload."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, closing, nullcontext
from functools import partial
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.cluster.leftovers import HARNESS, recorded
from jepsen_lite.machine.cluster.process import State
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import RunPlan
from jepsen_lite.run.components import Component, Live, System
from jepsen_lite.run_checks.record import RunEnd
from jepsen_lite.support.jsonl import Lines
from jepsen_lite.targets.huffleraft.clients.connection import Connections
from jepsen_lite.targets.huffleraft.clients.http_api import HttpRequest, HttpResponse
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.config import ClusterConfig, founding
from jepsen_lite.targets.huffleraft.cluster.polling import StatusPoller
from jepsen_lite.targets.huffleraft.cluster.process import NodeProcess
from jepsen_lite.targets.huffleraft.cluster.status import STATUSES_FILE, StatusSample
from jepsen_lite.targets.huffleraft.double_vote import StoppedCluster, try_double_vote
from jepsen_lite.targets.huffleraft.run_checks.progress import TIMEOUTS_MAX
from jepsen_lite.targets.huffleraft.run_checks.run_data import CaughtUp, raft_ending
from jepsen_lite.targets.huffleraft.transport import PLAIN

POLL_SLOWNESS: Final = 2.5
"""`NodeWatch` polls less often than `mixed` does, because no fault waits for its samples."""

HASH_ATTEMPTS: Final = 5
"""Only hashes at the same index can be compared, and a lease may expire between two polls."""

_NO_DOUBLE_VOTE: Final = Gap(
    GapCode.NOT_APPLICABLE, "a second vote after a restart", "that needs --network proxy"
)


class DoubleVote(Component):
    """Tests whether a node of the *stopped* cluster of *system* votes twice in one term."""

    def __init__(
        self, system: System, stopped: Callable[[], Cluster | StoppedCluster | None]
    ) -> None:
        self._system, self._stopped = system, stopped
        self._second_vote: bool | None = None
        self._explanation = ""

    async def after_stop(self, live: Live) -> None:
        """Perform the test, on a node that has not failed if there is one."""
        if (cluster := self._stopped()) is None:
            return
        live.progress.phase, folder = "double vote", live.cluster.run_folder
        lost = {end.node for end in live.cluster.unexpected_ends} | live.cluster.damaged
        # In a real run, the test starts a node process. Record that this harness is still alive.
        # Otherwise, another run's cleanup could mistake that node for an orphan and kill it.
        with nullcontext() if self._system.is_simulated else recorded(folder, HARNESS, os.getpid()):
            result = await try_double_vote(cluster, folder, avoid=lost)
        self._second_vote, self._explanation = result

    def report(self, ending: RunEnd) -> RunEnd:
        """Add the result."""
        return ending.adding(second_vote=self._second_vote, last_act=self._explanation)


class NodeWatch(Component):
    """Records the statuses of nodes that run as plain commands, as `Cluster` does for its own."""

    _cluster: BaseCluster
    _poller: StatusPoller
    _nodes: dict[str, _Polled]

    def __init__(self, config: ClusterConfig, plan: RunPlan) -> None:
        self._config = config
        self._has_proxy = plan.network == "proxy"
        self._caught_up: CaughtUp | None = None

    def settings(self) -> dict[str, object]:
        """Name the checks that need these records."""
        return {"node_checks": "huffleraft"}

    @asynccontextmanager
    async def while_up(self, live: Live) -> AsyncIterator[None]:
        """Poll every node. A hash makes it flush its state, so that must wait until the end."""
        cluster = self._cluster = live.cluster
        self._nodes = {node: _Polled(node, cluster) for node in cluster.nodes}
        with closing(Lines(cluster.run_folder / STATUSES_FILE)) as statuses:

            def note(sample: StatusSample) -> None:
                statuses.append(sample)
                if sample.status is not None:
                    self._nodes[sample.node].boot = sample.status.boot

            self._poller = StatusPoller(
                self._nodes,
                cluster.now,
                note,
                hash_every=None,
                slowness=POLL_SLOWNESS,
                transport=PLAIN,
            )
            for node in self._nodes:
                self._poller.follow(node)
            try:
                yield
            finally:
                await self._poller.stop()

    async def read_finally(self, live: Live) -> None:
        """Wait until every node has caught up, and poll the state hashes."""
        cluster, poller = live.cluster, self._poller
        if damaged := sorted(cluster.damaged):  # A hash would make them find the damage.
            await cluster.repair(damaged)
            await poller.until(
                partial(self._have_started, cluster.now()), self._config.start_seconds
            )
        since_ns, within = cluster.now(), 2 * TIMEOUTS_MAX * self._config.election_timeout
        are_up = len(cluster.running()) == len(cluster.nodes)
        self._caught_up = CaughtUp(since_ns, await poller.settled(within) if are_up else None)
        for _ in range(HASH_ATTEMPTS):
            running = (self._nodes[node] for node in cluster.running())
            polls = await asyncio.gather(*(poller.poll_now(one, with_hash=True) for one in running))
            is_same = len({poll.status and poll.status.hash_index for poll in polls}) == 1
            if is_same or self._caught_up.after_ns is None or await poller.settled(within) is None:
                break

    def report(self, ending: RunEnd) -> RunEnd:
        """Add how long the nodes took to catch up."""
        gaps = () if self._has_proxy else (_NO_DOUBLE_VOTE,)
        return raft_ending(ending, self._config).adding(gaps, caught_up=self._caught_up)

    def stopped_cluster(self) -> StoppedCluster | None:
        """Return the nodes for `DoubleVote`, unless their addresses ended with their namespaces."""
        if not self._has_proxy:
            return None
        cluster, members = self._cluster, self._cluster.members.values()
        addresses = {node.name: f"{node.host}:{node.public['client']}" for node in members}
        nodes = {
            node: NodeProcess(
                node,
                partial(self._config.command, node, address, beginning=founding(addresses)),
                cluster.run_folder.resolve() / "nodes" / node,
                now=cluster.now,
                tell=lambda _event: None,
                lost=lambda _end: None,
            )
            for node, address in addresses.items()
        }
        return StoppedCluster(nodes, addresses, self._config, PLAIN)

    def _have_started(self, since_ns: int) -> bool:
        """Return whether every running node has responded to a poll that began after *since_ns*."""
        latest = map(self._poller.latest.get, self._cluster.running())
        return all(poll and poll.status and poll.begin_ns >= since_ns for poll in latest)


class _Polled:
    """Makes a *node* of any *cluster* `Pollable`."""

    def __init__(self, node: str, cluster: BaseCluster) -> None:
        self.node, self.boot, self._process = node, 0, cluster.nodes[node]
        self._host, self.port = cluster.members[node].host, cluster.members[node].listen["client"]

    @property
    def state(self) -> State:
        return self._process.state

    async def status(self, connections: Connections, *, with_hash: bool) -> HttpResponse:
        request = HttpRequest("GET", "/v1/status" + ("?hash=true" if with_hash else ""))
        return await connections.exchange(f"{self._host}:{self.port}", request)
