"""The cluster of a Maelstrom run: one process of the user's program for each node."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from itertools import count
from pathlib import Path
from typing import Final, Self

import msgspec

from jepsen_lite.errors import TargetError
from jepsen_lite.machine.cluster.command_process import CommandProcess
from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.cluster.leftovers import HARNESS, recorded
from jepsen_lite.machine.cluster.process_events import UnexpectedEnd
from jepsen_lite.machine.disks.client import open_disks, watching_syncs
from jepsen_lite.machine.disks.values import Losses
from jepsen_lite.plan import CrashModel
from jepsen_lite.support.clock import RunClock
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.target import Node
from jepsen_lite.targets.maelstrom.client import Client
from jepsen_lite.targets.maelstrom.connection import Connection
from jepsen_lite.targets.maelstrom.mistakes import Mistakes, explain_start
from jepsen_lite.targets.maelstrom.options import Options, neighbors
from jepsen_lite.targets.maelstrom.protocol import Body, Message
from jepsen_lite.targets.maelstrom.router import Router
from jepsen_lite.targets.maelstrom.services import new_services

MESSAGES: Final = "messages.jsonl"
STOP_SECONDS: Final = 0.5
WATCH_SECONDS: Final = 0.1


class MaelstromCluster(BaseCluster):
    """The nodes n0, n1 and so on. They run while the block of `started` does.

    *with_topology* says whether a node gets a `topology` request after each `init`.
    """

    nodes: dict[str, CommandProcess]
    proxy: Router

    def __init__(
        self, options: Options, size: int, seed: int, folder: Path, *, with_topology: bool
    ) -> None:
        names, rng = [f"n{number}" for number in range(size)], derive_rng(seed, "network")
        router = Router(
            names, new_services(seed), lambda: options.draw_latency(rng), rng, self._log_message
        )
        super().__init__(folder, router, RunClock())
        self.mistakes = Mistakes()
        self.nodes = {
            name: CommandProcess(
                name,
                folder.resolve() / "nodes" / name,
                now=self.now,
                tell=self._process_events.append,
                lost=self._on_crash,
            )
            for name in names
        }
        self.members = {
            name: Node(name=name, index=index, dir=one.data_dir, host="", listen={}, public={})
            for index, (name, one) in enumerate(self.nodes.items())
        }
        self._options = options
        self._topology = neighbors(options.topology, names) if with_topology else None
        self._connections: dict[str, Connection] = {}
        self._greetings: dict[str, asyncio.Task[None]] = {}
        self._lost_power: set[str] = set()
        self._message_ids = count()
        self._write_message: Callable[[bytes], object] | None = None

    @asynccontextmanager
    async def started(self, crash_model: CrashModel | None = None) -> AsyncIterator[Self]:
        """Start the nodes, and stop them on exit. Raise `TargetError` if that is impossible.

        With a *crash_model*, the nodes get disks that can lose power.
        """
        async with AsyncExitStack() as stack:
            stack.enter_context(recorded(self.run_folder, HARNESS, os.getpid()))
            if crash_model is not None:
                disks = await stack.enter_async_context(
                    open_disks(self.run_folder, crash_model, traced=None)
                )
                self.disks = disks
                for name, member in self.members.items():
                    member.dir.mkdir()
                    await disks.attach(name, member.dir)
            if self._options.log_messages:
                log = stack.enter_context((self.run_folder / MESSAGES).open("wb"))
                self._write_message = log.write
            watching = asyncio.create_task(self._watch())
            try:
                for node in self.nodes:  # A node may send to a peer that has not started yet.
                    self._connect(node)
                for node in self.nodes:
                    await self._spawn(node)
                yield self
            finally:
                watching.cancel()
                self.mistakes.is_stopping = True
                self._write_message = None
                self.proxy.receivers.clear()
                try:
                    await self._stop_nodes(STOP_SECONDS)
                finally:
                    self._disconnect(self.nodes)

    def close(self) -> None:
        """Close the record of processes, which is still open if the nodes were never started."""
        self._process_events.close()

    def client(self, node: str) -> Client:
        """Return a new client of *node*."""
        return Client(node, self.proxy, self.mistakes, lambda: self._is_ready(node))

    async def ready(self, within: float) -> None:  # noqa: ARG002  # `greet` has its own timeout
        """Wait until every node has responded to `init`. Otherwise, a mistake stops the run."""
        await asyncio.wait(self._greetings.values())

    async def lose_power(
        self, nodes: Iterable[str], seed: int, image: str
    ) -> tuple[int, dict[str, Losses]]:
        """Cut the power of *nodes*. If they exit from now on, that may be a finding."""
        chosen = tuple(nodes)
        self._lost_power.update(chosen)
        return await super().lose_power(chosen, seed, image)

    async def kill(self, nodes: Iterable[str]) -> dict[str, int]:
        """Kill *nodes*. The messages that they have not read yet are lost."""
        chosen = tuple(nodes)
        for node in chosen:
            self.nodes[node].signal_kill()
        self._disconnect(chosen)
        return await super().kill(chosen)

    async def pause(self, nodes: Iterable[str]) -> dict[str, bool]:
        """Pause *nodes*. Their messages wait for them."""
        chosen = tuple(nodes)
        await self.ready(0)  # A pause must not use up the time that a node has for `init`.
        self._mark_paused(chosen, paused=True)
        return await super().pause(chosen)

    def resume(self, nodes: Iterable[str]) -> None:
        """Resume those of *nodes* that are paused."""
        chosen = tuple(nodes)
        super().resume(chosen)
        self._mark_paused(chosen, paused=False)

    def _mark_paused(self, nodes: Sequence[str], *, paused: bool) -> None:
        for node in self._connections.keys() & nodes:
            self._connections[node].is_paused = paused

    def _is_ready(self, node: str) -> bool:
        return node in self._connections and self._connections[node].is_ready

    async def _start_node(self, node: str) -> None:
        self._connect(node)
        await self._spawn(node)

    def _connect(self, node: str) -> None:
        self._disconnect([node])
        self._connections[node] = Connection(node, self.proxy, self.mistakes, self._message_ids)

    def _disconnect(self, nodes: Iterable[str]) -> None:
        for node in nodes:
            if connection := self._connections.pop(node, None):
                connection.pipes.close()
            if greeting := self._greetings.get(node):
                greeting.cancel()

    async def _spawn(self, node: str) -> None:
        options, connection = self._options, self._connections[node]
        command, pipes = [str(options.program), *options.arguments], connection.pipes
        environment = {} if self.clocks is None else self.clocks.environment(node, {})
        if self.disks is not None:
            command = self.disks.wrap(node, command)
        try:
            with watching_syncs(self.disks, node) as prepare:
                await self.nodes[node].start(
                    [command],
                    environment,
                    stdin=pipes.stdin,
                    stdout=pipes.stdout,
                    preexec_fn=prepare,
                )
        except OSError as error:
            raise TargetError(explain_start(options.program, error)) from None
        pipes.started()
        requests: list[Body] = [{"type": "init", "node_id": node, "node_ids": list(self.nodes)}]
        if self._topology is not None:
            requests.append({"type": "topology", "topology": self._topology})
        self._greetings[node] = asyncio.create_task(
            connection.greet(requests, options.hang_seconds)
        )

    def _on_crash(self, end: UnexpectedEnd) -> None:
        if end.node in self._lost_power | self.damaged:
            self._disconnect([end.node])
            self._note_end(end)
        elif connection := self._connections.get(end.node):
            advice = "" if end.returncode else " A node must keep reading its stdin."
            connection.report(f"{end.why}.{advice}")

    def _log_message(self, message: Message) -> None:
        if self._write_message is not None:
            fields = {"time": self.now(), **msgspec.structs.asdict(message)}
            self._write_message(msgspec.json.encode(fields) + b"\n")

    async def _watch(self) -> None:
        """Report a node that stops reading, and a cluster that never responds to its clients."""
        limit, silent_seconds, has_responded = self._options.hang_seconds, 0.0, False
        while True:
            await asyncio.sleep(WATCH_SECONDS)
            for connection in self._connections.values():
                connection.check_reading(WATCH_SECONDS, limit)
                has_responded |= connection.has_responded
            if not has_responded and all(map(self._is_ready, self.nodes)):
                silent_seconds += WATCH_SECONDS
            if silent_seconds >= 2 * limit:
                self.mistakes.report(
                    next(iter(self.nodes)),
                    f"responded to init, but no node responded to a client for {2 * limit:g} s.\n"
                    "Check that the program is meant for this workload and flushes stdout.",
                )
