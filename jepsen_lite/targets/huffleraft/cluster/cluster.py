"""The `Cluster` class, which controls the node processes, the proxy and the status poller."""

from __future__ import annotations

import asyncio
import os
import shutil
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from pathlib import Path
from typing import IO, Final, Self

from jepsen_lite.machine.clocks.node_clocks import Clocks, open_clocks
from jepsen_lite.machine.clocks.self_test import why_broken
from jepsen_lite.machine.cluster.interface import (
    PROXY_REPORT,
    BaseCluster,
    ClusterNotReady,
    exit_code,
)
from jepsen_lite.machine.cluster.leftovers import HARNESS, recorded
from jepsen_lite.machine.cluster.process import LOG_LINES, State
from jepsen_lite.machine.cluster.process_events import PROCESSES_FILE, SIGKILL, UnexpectedEnd
from jepsen_lite.machine.disks.client import DISKS_LOG, Disks, open_disks
from jepsen_lite.machine.forking.client import ForkServers
from jepsen_lite.machine.proxy.network import Network
from jepsen_lite.run_checks.record import NoRecovery
from jepsen_lite.support.clock import RunClock
from jepsen_lite.support.jsonl import Lines
from jepsen_lite.targets.huffleraft.cluster.config import TRACE, ClusterConfig, founding, joining
from jepsen_lite.targets.huffleraft.cluster.membership import agreed_voters
from jepsen_lite.targets.huffleraft.cluster.node_api import transfer_leadership
from jepsen_lite.targets.huffleraft.cluster.polling import StatusPoller
from jepsen_lite.targets.huffleraft.cluster.process import (
    DISK_REFUSALS,
    FOUND_NOBODY,
    STOP_SECONDS,
    NodeProcess,
)
from jepsen_lite.targets.huffleraft.cluster.status import STATUSES_FILE, Configuration, StatusSample
from jepsen_lite.targets.huffleraft.proxy import Proxy
from jepsen_lite.targets.huffleraft.transport import PLAIN, Transport

PROXY_LOG: Final = "proxy.log"


class Cluster(BaseCluster):
    """A running cluster under test. Create it with `Cluster.start`.

    The docstring of this package has an overview of the attributes and methods.
    """

    nodes: dict[str, NodeProcess]
    names_leader = True

    def __init__(
        self,
        config: ClusterConfig,
        run_folder: Path,
        proxy: Network,
        clock: RunClock,
        node_type: type[NodeProcess] = NodeProcess,
    ) -> None:
        super().__init__(run_folder, proxy, clock)
        self.config = config
        self._node_type = node_type
        self.addresses = dict(proxy.addresses)
        self.transport = Transport.secured(run_folder) if config.tls else PLAIN
        self.condemned: set[str] = set()
        """The nodes that were killed permanently. They stay down, and `retire` removes them."""
        self.no_recovery: NoRecovery | None = None
        """The first node that did not come back after a power loss."""
        self.fork_servers: ForkServers | None = None
        """If set, nodes are forked from these instead of being executed."""
        self._founding = founding(self.addresses)
        self._number = config.size
        self._attached: set[str] = set()
        self._statuses = Lines(run_folder / STATUSES_FILE)
        self.nodes = {node: self._create_process(node, self._founding) for node in config.nodes}
        self._poller = StatusPoller(
            self.nodes,
            self.now,
            self._statuses.append,
            hash_every=config.hash_every,
            slowness=config.slowness,
            transport=self.transport,
        )

    @classmethod
    @asynccontextmanager
    async def start(
        cls, config: ClusterConfig, run_folder: Path, clock: RunClock | None = None
    ) -> AsyncIterator[Self]:
        """Start the proxy and all nodes, and yield the cluster once the nodes are listening.

        Stop the cluster when the block exits. If startup fails, stop every process and raise
        `NodeNotStarted`, `ProxyFailed` or `DisksUnavailable`.
        """
        async with AsyncExitStack() as stack:
            log = stack.enter_context(_proxy_log(run_folder))
            stack.enter_context(recorded(run_folder, HARNESS, os.getpid()))
            proxy = await stack.enter_async_context(Proxy.start(config.nodes, log))
            stack.enter_context(recorded(run_folder, "proxy", proxy.pid))
            disks = clocks = None
            if config.clock_jumps:
                clocks = stack.enter_context(open_clocks())
                clocks.problem = await asyncio.to_thread(why_broken, clocks)
            if config.crash_model is not None:
                disks = await stack.enter_async_context(
                    open_disks(run_folder, config.crash_model, traced=None)
                )
            yield await stack.enter_async_context(
                cls.of(config, run_folder, proxy, clock, disks=disks, clocks=clocks)
            )

    @classmethod
    @asynccontextmanager
    async def of(
        cls,
        config: ClusterConfig,
        run_folder: Path,
        proxy: Network,
        clock: RunClock | None = None,
        node_type: type[NodeProcess] = NodeProcess,
        *,
        disks: Disks | None = None,
        clocks: Clocks | None = None,
    ) -> AsyncIterator[Self]:
        """Like `start`, but use the given *proxy*, *disks*, *clocks* and *node_type*."""
        cluster = cls(config, run_folder, proxy, clock or RunClock(), node_type)
        cluster.disks, cluster.clocks = disks, clocks
        try:
            await cluster._open()
            yield cluster
        finally:
            await cluster.stop()

    @property
    def samples(self) -> Sequence[StatusSample]:
        """All status samples so far, in the order in which the polls completed."""
        return self._poller.samples

    def targets(self) -> tuple[str, ...]:
        """Return the nodes that have not left, and were not killed permanently."""
        return self.staying(self.nodes)

    def ports(self, node: str) -> tuple[int, ...]:
        """Return the port on which *node* listens behind the proxy."""
        return (self.nodes[node].port,)

    def latest(self, node: str) -> StatusSample | None:
        """Return the most recent status sample of *node*, or None if there is none."""
        return self._poller.latest.get(node)

    def voters(self) -> tuple[str, ...] | None:
        """Return the current voters, or None if they are unknown.

        A voter set counts as current once a majority of its members report that set in their
        status.
        """
        return agreed_voters(self._poller.fresh())

    def configuration(self) -> Configuration | None:
        """Return the configuration that the leader last reported, or None if it is unknown."""
        leader = self._poller.leader()
        return None if leader is None or leader.status is None else leader.status.configuration

    def leader(self) -> str | None:
        """Return the current leader according to the latest status polls, or None.

        If several running nodes claim to be leader, return the one with the highest term.
        """
        sample = self._poller.leader()
        return sample.node if sample is not None else None

    def term(self) -> int:
        """Return the highest term for which any node has claimed to be the leader."""
        terms = (
            sample.status.term
            for sample in self._poller.samples
            if sample.status is not None and sample.status.role == "leader"
        )
        return max(terms, default=0)

    async def until(self, true: Callable[[], bool], within: float) -> bool:
        """Wait up to *within* seconds for a condition, and return whether it was met.

        The argument *true* is a predicate that tests the condition. It is called again after each
        status poll.
        """
        return await self._poller.until(true, self.slowed(within))

    def slowed(self, within: float) -> float:
        """Return the timeout *within*, multiplied by the host's slowness factor.

        Methods such as `ready` and `until` call this themselves, so pass them unscaled timeouts.
        """
        return within * self.config.slowness

    async def refresh(self) -> None:
        """Poll the status of every running node immediately."""
        await self._poll_all(with_hash=False)

    async def ready(self, within: float) -> None:
        """Wait until there is a leader and every node is ready, or raise `ClusterNotReady`."""
        since = self.now()
        if not await self.until(lambda: self._poller.all_ready(since), within):
            unready = self._poller.unready(since)
            reasons = "; ".join(f"{node} {why}" for node, why in unready.items())
            raise ClusterNotReady(
                f"after {self.slowed(within):g} s {reasons or 'there is no leader'}; "
                f"the nodes' logs are in {self.run_folder}/nodes"
            )

    async def why_unready(self, within: float) -> str:
        """Wait like `ready`, but return the problem, or "" if there is none."""
        try:
            await self.ready(within)
        except ClusterNotReady as failure:
            return str(failure)
        return ""

    async def settled(self, within: float) -> int | None:
        """Wait until every node is a voter, is ready, and has caught up with the leader.

        The target index is the first commit index that a leader reports during this call. A node
        has caught up once it has applied the log up to that index. Return the elapsed nanoseconds,
        or None after a timeout of *within* seconds.
        """
        return await self._poller.settled(self.slowed(within))

    async def final_statuses(self) -> tuple[StatusSample, ...]:
        """Poll each running node for its status and state hash, and return the samples."""
        return await self._poll_all(with_hash=True)

    async def _poll_all(self, *, with_hash: bool) -> tuple[StatusSample, ...]:
        running = (self.nodes[node] for node in self.running())
        polls = (self._poller.poll_now(process, with_hash=with_hash) for process in running)
        return tuple(await asyncio.gather(*polls))

    def break_disk(self, node: str) -> None:
        """Make the disk of *node* fail until `mend_disk` is called."""
        self.nodes[node].break_disk()

    async def mend_disk(self, node: str) -> dict[str, int]:
        """End the injected disk failure of *node*, and restart the node if it has exited.

        Return `{node: exit_code}` if the node had exited. Otherwise return an empty dict.
        """
        if node not in self.nodes:
            return {}
        process = self.nodes[node]
        process.mend_disk()
        if process.state is not State.DOWN:
            return {}
        status = exit_code(process)
        await self.restart([node])
        return {node: status}

    def staying(self, nodes: Iterable[str]) -> tuple[str, ...]:
        """Return those of *nodes* that have not left, and were not killed permanently."""
        return tuple(filter(self._may_restart, self._present(nodes)))

    def expect_back(self, nodes: Iterable[str], fault: int) -> None:
        """Set `no_recovery` if one of *nodes* was not up again after the power loss *fault*."""
        for node in self.staying(nodes):
            process = self.nodes[node]
            if process.state is not State.DOWN or self._is_excused(node, process.returncode):
                continue
            if self.no_recovery is None and process.returncode != FOUND_NOBODY:
                what = f"exited with code {process.returncode}"
                if process.returncode == -SIGKILL:
                    what = f"was not ready after {self.config.start_seconds:g} s"
                lines = process.last_lines().splitlines()[-LOG_LINES:]
                self.no_recovery = NoRecovery(fault, "\n".join((f"{node} {what}", *lines)))

    async def recover(self) -> None:
        """Repair all disks, and resume or restart every node."""
        self.heal_disks()
        await self.repair(sorted(self.damaged))  # A node could still find the damage later.
        await super().recover()

    async def repair_refusing(self) -> None:
        """Repair and restart the nodes that have exited because a fault damaged their disks."""
        damaged = self.staying(sorted(self.damaged))
        await self.repair(node for node in damaged if self.nodes[node].state is State.DOWN)

    def heal_disks(self) -> None:
        """Make every node's disk healthy for the rest of the run."""
        for node in self.nodes.values():
            node.heal_disk()

    async def transfer_leadership(self, node: str, to: str | None) -> str | None:
        """Ask the leader *node* to hand over. Return the new leader, or None on failure."""
        return await transfer_leadership(self, node, to)

    async def add(self) -> str:
        """Start a new node that asks to join the cluster, and return its ID.

        IDs are never reused. When this method returns, the node is either listening or has failed
        to start.
        """
        self._number += 1
        node = f"n{self._number}"
        seeds = [self.addresses[one] for one in self.nodes if one not in self.condemned]
        self.addresses[node] = await self.proxy.add(node)
        self.nodes[node] = self._create_process(node, joining(seeds))
        self._poller.follow(node)
        await self.restart([node])
        return node

    async def condemn(self, node: str) -> int | None:
        """Kill *node* permanently. Return its exit code, or None if it was already down."""
        self.condemned.add(node)
        return (await self.kill([node])).get(node)

    def let_leave(self, node: str) -> None:
        """Declare that *node* is about to be removed, so that its exit counts as expected."""
        self.nodes[node].may_leave = True

    async def retire(self, node: str) -> None:
        """Forget *node* and delete its data.

        The node must be down and must have left the cluster.
        """
        async with self.losing_power:
            process = self.nodes.pop(node)
        assert process.state is State.DOWN, f"{node} is still running"
        del self.addresses[node]
        self.condemned.discard(node)
        await self._poller.forget(node)
        await self.proxy.withdraw(node)
        await self._detach(node)
        if process.data_dir.exists():  # the node may have been killed before creating it
            shutil.rmtree(process.data_dir)

    async def stop(self) -> None:
        """Stop polling, shut down every node gracefully, and write `proxy.json`."""
        await self._poller.stop()
        try:
            await self._stop_nodes(self.slowed(STOP_SECONDS))
        finally:
            self._statuses.close()
            self.clocks = None
            self._attached.clear()  # `open_disks` puts the files back into the real directories.

    async def _open(self) -> None:
        try:
            async with asyncio.TaskGroup() as starting:
                for node in self.nodes:
                    starting.create_task(self._start_node(node))
        except ExceptionGroup as failures:
            raise failures.exceptions[0] from None
        for node in self.nodes:
            self._poller.follow(node)

    async def _start_node(self, node: str) -> None:
        process = self.nodes.get(node)
        if process is None or node in self.condemned:
            return  # the node was retired or permanently killed in the meantime
        if self.disks is not None and node not in self._attached:
            if self.config.trace:  # A node with a disk sees only the files that already exist.
                process.data_dir.with_name(TRACE).touch()
            await self.disks.attach(node, process.data_dir)
            self._attached.add(node)
        if self.fork_servers is not None:
            disk = self.disks.entrance(node) if self.disks else None
            process.fork = partial(self.fork_servers.spawn, disk=disk)
        await process.start(self.config.start_seconds)
        await self.proxy.point(node, process.port)

    async def _detach(self, node: str) -> None:
        if self.disks is not None and node in self._attached:
            self._attached.remove(node)
            await self.disks.detach(node)

    def _on_disk(self, node: str, command: tuple[str, ...]) -> tuple[str, ...]:
        """Return a command that runs *command* with the disk of *node*, if it has one now."""
        if self.disks is None or node not in self._attached:
            return command
        # Keep our working directory, from which `--machine` imports its class.
        back = ("/bin/sh", "-c", 'cd "$0" && exec "$@"', str(Path.cwd()))
        return tuple(self.disks.wrap(node, (*back, *command)))

    def _with_clock(self, node: str, command: tuple[str, ...]) -> tuple[str, ...]:
        """Return a command that runs *command* with the wall clock of *node*, if it has one."""
        if self.clocks is None:
            return command
        variables = (f"{name}={value}" for name, value in self.clocks.environment(node, {}).items())
        return ("env", *variables, *command)

    def _note_end(self, end: UnexpectedEnd) -> None:
        is_excused = self._is_excused(end.node, end.returncode)
        (self.excused_ends if is_excused else self.unexpected_ends).append(end)

    def _is_excused(self, node: str, returncode: int | None) -> bool:
        """Return whether *node* has rightly refused a disk that a fault had damaged."""
        return node in self.damaged and returncode in DISK_REFUSALS

    def _create_process(self, node: str, beginning: tuple[str, ...]) -> NodeProcess:
        def command(data_dir: Path) -> tuple[str, ...]:
            address = self.proxy.addresses[node]
            plain = self.config.command(node, address, data_dir, beginning)
            return self._on_disk(node, self._with_clock(node, self.transport.command(node, plain)))

        return self._node_type(
            node,
            command,
            self.run_folder.resolve() / "nodes" / node,
            now=self.now,
            tell=self._process_events.append,
            lost=self._note_end,
        )

    def _may_restart(self, node: str) -> bool:
        return node not in self.condemned and not self.nodes[node].has_left


def forget(run_folder: Path) -> None:
    """Delete a stopped cluster's files from *run_folder*, so that a new cluster can start there."""
    shutil.rmtree(run_folder / "nodes")
    for name in (PROCESSES_FILE, STATUSES_FILE, PROXY_REPORT, PROXY_LOG, DISKS_LOG):
        (run_folder / name).unlink(missing_ok=True)


def _proxy_log(run_folder: Path) -> IO[bytes]:
    run_folder.mkdir(parents=True, exist_ok=True)
    return (run_folder / PROXY_LOG).open("ab")
