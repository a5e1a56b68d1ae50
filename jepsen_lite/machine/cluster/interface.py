"""`BaseCluster`: what the runner and the nemesis can do with the cluster of any target."""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from math import inf
from pathlib import Path
from types import MappingProxyType
from typing import Final

import msgspec

from jepsen_lite.machine.clocks.node_clocks import Clocks
from jepsen_lite.machine.cluster.operator import Operator
from jepsen_lite.machine.cluster.process import BaseProcess, NodeNotStarted, State
from jepsen_lite.machine.cluster.process_events import PROCESSES_FILE, UnexpectedEnd
from jepsen_lite.machine.cluster.process_events import exit_code as describe_code
from jepsen_lite.machine.cluster.supervisor import Supervisor
from jepsen_lite.machine.disks.client import Disks
from jepsen_lite.machine.disks.values import LOSE_ALL, Losses
from jepsen_lite.machine.proxy.links import ProxyReport
from jepsen_lite.machine.proxy.network import Network
from jepsen_lite.support.clock import RunClock
from jepsen_lite.support.jsonl import Lines
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.target import Node, Role, Target

PROXY_REPORT: Final = "proxy.json"
POLL_SECONDS: Final = 0.05


class ClusterNotReady(RuntimeError):  # noqa: N818  # our style omits the Error suffix
    """The cluster did not become ready in time. The message names the nodes and their states."""


class BaseCluster(ABC):
    """The running nodes of a system under test, and the network *proxy* that connects them.

    A subclass fills `nodes` and defines how a node starts. If it can find out which node is the
    leader, it sets `names_leader` and overrides `leader` and `refresh`.
    """

    nodes: Mapping[str, BaseProcess]
    """The processes of each node, by the node's name."""
    members: Mapping[str, Node] = MappingProxyType({})
    """The `Node` that a target's methods receive for each name, if the target needs one."""
    roles: Mapping[str, Role] = MappingProxyType({})
    """The role of each node, if the target has roles."""
    clocks: Clocks | None = None
    """The nodes' own wall clocks, if a fault needs them."""
    unready: Sequence[str] = ()
    """The nodes that were not ready when the cluster last waited for them."""
    can_replace = False
    """Whether the cluster supports `replace`."""
    names_leader = False
    """Whether `leader` can return a node."""
    disks: Disks | None = None
    """The disks that the nodes run on, if the run has power losses or disk faults."""

    def __init__(self, run_folder: Path, proxy: Network, clock: RunClock) -> None:
        self.run_folder = run_folder
        self.proxy = proxy
        self.clock = clock
        self.now = clock.now
        self.unexpected_ends: list[UnexpectedEnd] = []
        """The nodes that exited by themselves, with their exit codes and last log lines."""
        self.traffic_at_start: dict[str, ProxyReport] = {}
        """The network's counters at each node's latest start, if the cluster records them."""
        self.incarnations: Counter[str] = Counter()
        """How often each node has been started, if the cluster records `traffic_at_start`."""
        self.damaged: set[str] = set()
        """The nodes whose disks have misbehaved. They may stop, or refuse to start."""
        self.excused_ends: list[UnexpectedEnd] = []
        """The exits of `damaged` nodes, which do not count against the system."""
        self.restart_seconds = 0.0
        """Roughly how long restarted nodes take until they serve, judging by their first start."""
        self.may_exit = False
        """Whether a fault gives every node a good reason to exit at the moment."""
        self.losing_power = asyncio.Lock()
        """Held during a power loss, when no other task may start a node or take its disk away."""
        self._unpowered: set[str] = set()
        """The nodes whose disks are frozen or disconnected, so that they cannot start."""
        self.supervisor = Supervisor()
        """Restarts the nodes that crash. By default, it does nothing."""
        self.operator = Operator(self, Target())
        """Helps the cluster to recover. By default, it does nothing."""
        self._process_events = Lines(run_folder / PROCESSES_FILE)

    @abstractmethod
    async def _start_node(self, node: str) -> None:
        """Start *node*, which is down, and connect it to the network, or raise `NodeNotStarted`."""

    def targets(self) -> tuple[str, ...]:
        """Return the nodes that a fault can hit, whether they are running or not."""
        return tuple(self.nodes)

    def with_clients(self) -> dict[str, Node]:
        """Return the members that get clients and final reads."""
        members = self.members.items()
        return {name: one for name, one in members if not self.roles or self.roles[name].clients}

    @property
    def is_traced(self) -> bool:
        """Whether the nodes run under the tracer, which slows them down."""
        return self.disks is not None and self.disks.is_traced

    def essential(self) -> frozenset[str]:
        """Return the nodes without which, by their roles, no write has to succeed."""
        roles, sizes = self.roles.items(), Counter(self.roles.values())
        return frozenset(node for node, role in roles if not role.failover or sizes[role] == 1)

    def ports(self, node: str) -> tuple[int, ...]:
        """Return the ports on which *node* really listens."""
        return tuple(self.members[node].listen.values())

    def running(self) -> tuple[str, ...]:
        """Return the nodes that are not down, paused or still starting."""
        return tuple(node for node, one in self.nodes.items() if one.is_running)

    def exit_codes(self, nodes: Iterable[str]) -> dict[str, int]:
        """Return the exit code of each of *nodes* that is down."""
        down = (node for node in self._present(nodes) if self.nodes[node].state is State.DOWN)
        return {node: exit_code(self.nodes[node]) for node in down}

    def leader(self) -> str | None:
        """Return the node that was last seen to be the leader, or None if it is unknown."""
        return None

    async def refresh(self) -> None:  # noqa: B027  # only a cluster with a leader has work to do
        """Find out immediately which node is the leader."""

    async def has_leader(self, within: float) -> bool:
        """Wait up to *within* seconds for a leader, and return whether there is one."""
        return await self.until(lambda: self.leader() is not None, within)

    async def until(self, true: Callable[[], bool], within: float) -> bool:
        """Wait up to *within* seconds for the predicate *true*, and return whether it was met."""
        deadline = self.now() + self.slowed(within) * 1e9
        while not true():
            if self.now() >= deadline:
                return False
            await asyncio.sleep(POLL_SECONDS)
        return True

    def slowed(self, within: float) -> float:
        """Return the timeout *within*. A subclass may stretch it to suit a slow host."""
        return within

    async def kill(self, nodes: Iterable[str]) -> dict[str, int]:
        """Send SIGKILL to all *nodes* at once, and wait for them to exit.

        Return the exit code of each node that was not already down.
        """
        ran = tuple(
            node for node in self._present(nodes) if self.nodes[node].state is not State.DOWN
        )
        for node in ran:
            self.nodes[node].signal_kill()
        for node in ran:
            await self.proxy.withdraw(node)
        await asyncio.gather(*(self.nodes[node].gone() for node in ran))
        return {node: exit_code(self.nodes[node]) for node in ran}

    async def terminate(self, nodes: Iterable[str], grace: float) -> dict[str, int]:
        """Like `kill`, but send SIGTERM first, and give *nodes* *grace* seconds to exit.

        They stay connected meanwhile, so that they can finish their work.
        """
        chosen = self._present(nodes)
        await self.supervisor.hold(chosen)
        ran = [self.nodes[node] for node in chosen if self.nodes[node].state is not State.DOWN]
        try:
            await asyncio.gather(*(process.terminate(grace) for process in ran))
        finally:
            await self.kill(chosen)  # A subclass may have more to do for a node that is down.
            for process in ran:
                await self.proxy.withdraw(process.node)
        return {process.node: exit_code(process) for process in ran}

    async def lose_power(
        self, nodes: Iterable[str], seed: int, image: str
    ) -> tuple[int, dict[str, Losses]]:
        """Cut the power of all *nodes* at once. Return when that was, and what each disk lost.

        *seed* decides which unsynced changes survive, and *image* names the disks' new contents.
        """
        disks, chosen = self.disks, self._present(nodes)
        assert disks is not None, "a power loss needs disks"

        def seed_of(node: str) -> int:
            return seed if seed == LOSE_ALL else derive_rng(seed, node).getrandbits(32)

        async def cut() -> tuple[int, dict[str, Losses]]:
            await self.supervisor.hold(chosen)
            self._unpowered.update(chosen)
            await disks.freeze(chosen)
            off_ns = self.now()
            up = [self.nodes[node] for node in chosen if self.nodes[node].state is not State.DOWN]
            for process in up:
                process.prepare_kill()
            for process in up:
                process.signal_kill()
            # A process that waits for its disk cannot exit before the disk is disconnected.
            losses = {node: await disks.lose_power(node, seed_of(node), image) for node in chosen}
            await self.kill(chosen)
            for node in chosen:  # It may have exited too early for `kill` to notice it.
                await self.proxy.withdraw(node)
            return off_ns, losses

        cutting = asyncio.create_task(cut())
        cutting.add_done_callback(lambda _: self._unpowered.difference_update(chosen))
        try:
            return await asyncio.shield(cutting)  # A frozen disk would never answer again.
        finally:
            await asyncio.wait([cutting])  # A cancelled caller goes on to restart the nodes.

    def expect_back(self, nodes: Iterable[str], fault: int) -> None:  # noqa: B027
        """Called once *nodes* have been restarted after the power loss with the ID *fault*."""

    async def repair(self, nodes: Iterable[str]) -> None:
        """Kill *nodes*, undo what their disks have done to their data, and restart them."""
        chosen = self._present(nodes)
        await self.kill(chosen)
        for node in self.damaged.intersection(chosen):
            assert self.disks is not None, "only these disks damage data"
            await self.disks.repair(node)
        await self.restart(chosen)

    async def restart(self, nodes: Iterable[str]) -> tuple[str, ...]:
        """Restart each node in *nodes* that is down. Return the nodes that failed to start.

        If a node exits during startup, also add it and its last log lines to `unexpected_ends`.
        Skip nodes that were killed permanently or have left the cluster.
        """
        chosen = tuple(node for node in self._present(nodes) if self._may_restart(node))
        # A cancelled `kill` may have sent its signal without waiting for the node to exit.
        ending = (node for node in chosen if self.nodes[node].is_ending)
        await asyncio.gather(*(self.nodes[node].gone() for node in ending))
        down = tuple(node for node in self._present(chosen) if self.nodes[node].state is State.DOWN)
        failures = await asyncio.gather(*map(self._start_node, down), return_exceptions=True)
        for failure in failures:
            if failure is not None and not isinstance(failure, NodeNotStarted):
                raise failure
        return tuple(
            node for node, failure in zip(down, failures, strict=True) if failure is not None
        )

    async def pause(self, nodes: Iterable[str]) -> dict[str, bool]:
        """Send SIGSTOP to all *nodes*. Return a dict that says whether each node really stopped."""
        chosen = self._present(nodes)
        await self.supervisor.hold(chosen)
        stopped = await asyncio.gather(*(self.nodes[node].pause() for node in chosen))
        return dict(zip(chosen, stopped, strict=True))

    def resume(self, nodes: Iterable[str]) -> None:
        """Send SIGCONT to those of *nodes* that are paused."""
        for node in self._present(nodes):
            self.nodes[node].resume()
            self.supervisor.release(node)

    async def replace(self, node: str) -> str | None:
        """Remove the killed *node* from the cluster, and add it again without its data.

        Return None on success, and otherwise the reason why the replacement is unfinished.
        """
        raise NotImplementedError

    async def recover(self) -> None:
        """Resume every paused node, and restart every node that was killed or has exited."""
        self.resume(self.nodes)
        await self.restart(self.nodes)

    async def _stop_nodes(self, within: float) -> None:
        """Stop every node, which may take *within* seconds, and write `proxy.json`."""
        for process in self.nodes.values():
            process.mark_shutdown()
        try:
            await asyncio.gather(*(process.stop(within) for process in self.nodes.values()))
            report = await self.proxy.report()
            (self.run_folder / PROXY_REPORT).write_bytes(msgspec.json.encode(report))
        finally:
            self._process_events.close()

    async def _await_power(self, node: str) -> None:
        """Wait for the end of a power loss of *node*. Its directory is unusable until then."""
        await self.until(lambda: node not in self._unpowered, inf)

    def _note_end(self, end: UnexpectedEnd) -> None:
        """Record that a node has exited by itself."""
        if end.node in self.damaged:
            self.excused_ends.append(end)
        elif not (self.may_exit or end.node in self.supervisor.excused):
            self.unexpected_ends.append(end)

    def _may_restart(self, node: str) -> bool:  # noqa: ARG002  # subclasses need it
        """Return whether *node* still belongs to the cluster."""
        return True

    def _present(self, nodes: Iterable[str]) -> tuple[str, ...]:
        """Return those of *nodes* that have not been retired."""
        return tuple(node for node in nodes if node in self.nodes)


def exit_code(process: BaseProcess) -> int:
    """Return the exit code of a node that is down."""
    assert process.returncode is not None, "a process that has exited must have an exit code"
    return process.returncode


def describe_exits(cluster: BaseCluster) -> tuple[str, ...]:
    """Describe each node that exited unexpectedly."""
    return tuple(f"{end.node} {end.why}" for end in cluster.unexpected_ends)


def refusals(cluster: BaseCluster) -> tuple[str, ...]:
    """Describe each exit of a node that its damaged disk excuses."""
    return tuple(
        f"{end.node} exited with {describe_code(end.returncode)}" for end in cluster.excused_ends
    )


async def unmodelled(cluster: BaseCluster) -> tuple[str, ...]:
    """Return what the nodes have done so far that their disks cannot model."""
    counts = {} if cluster.disks is None else await cluster.disks.counts()
    return tuple(f"{node} {what}" for node, one in counts.items() for what in one.unmodelled)
