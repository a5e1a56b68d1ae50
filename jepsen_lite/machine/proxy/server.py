"""The server in the proxy process. It owns the nodes' addresses and executes commands."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final

from jepsen_lite.machine.proxy.callers import Identify
from jepsen_lite.machine.proxy.commands import (
    Add,
    Bypass,
    Caught,
    Command,
    Cut,
    Delay,
    Disconnect,
    Disturb,
    EndTrace,
    Heal,
    Lose,
    Placement,
    Point,
    ReleaseTrap,
    Report,
    Response,
    Running,
    Starting,
    Trace,
    TraceCommand,
    Traced,
    Vanish,
    Watch,
    Withdraw,
)
from jepsen_lite.machine.proxy.connection import Network
from jepsen_lite.machine.proxy.links import CLIENTS, Link, ProxyReport
from jepsen_lite.machine.proxy.ports import LOOPBACK, reserve_ports
from jepsen_lite.machine.proxy.public_port import PublicPort
from jepsen_lite.machine.proxy.stream import LinkState

DELAY_SECONDS_MAX: Final = 60.0


class CommandRefused(ValueError):  # noqa: N818  # our style omits the Error suffix
    """A command is invalid, or the machine does not allow it."""


class ProxyServer:
    """The proxy's server, which gives each node one address and finds callers with *identify*.

    Every node is initially considered to be down. A subclass can give nodes other addresses.
    """

    def __init__(self, identify: Identify) -> None:
        self.placements: dict[str, Placement] = {}
        self.cannot_cut: str | None = None
        self._ports: dict[str, list[PublicPort]] = {}
        self._network = Network(identify)

    def add(self, nodes: Sequence[str]) -> None:
        """Reserve addresses and create links for the new *nodes*. Node ids cannot be reused."""
        ends = [*self.placements]
        if not nodes:
            raise CommandRefused("a network needs at least one node")
        for node in nodes:
            if node in ends or node == CLIENTS or nodes.count(node) > 1:
                raise CommandRefused(f"{node!r} already exists; a new node needs a new id")
        self._place(nodes)
        for node in nodes:
            for end in (*ends, CLIENTS):
                for link in (Link(node, end), Link(end, node)):
                    self._network.links[link] = LinkState(link)
            ends.append(node)

    def execute(self, command: Command) -> Response:
        """Execute *command* and return the response. Raise CommandRefused if it is invalid."""
        match command:
            case Add(number, node):
                self.add([node])
                return Response(number, placement=self.placements[node])
            case Point(_, node, port):
                self._point(self._require_node(node), port)
            case Starting(_, node):
                self._starting(self._require_node(node))
            case Running(_, node, sessions):
                self._running(self._require_node(node), sessions)
            case Withdraw(_, node):
                self._withdraw(self._require_node(node))
            case Vanish(number, nodes):
                count = self._vanish([self._require_node(node) for node in nodes])
                return Response(number, connections=count)
            case Disconnect(number, node):
                return Response(number, connections=self._disconnect(self._require_node(node)))
            case Watch(number):
                return Response(number, bypasses=self._watch())
            case Trace() | Traced() | Caught() | ReleaseTrap() | EndTrace():
                return self._trace(command)
            case _:
                self._change_links(command)
                return Response(command.number, report=self._report())
        return Response(command.number)

    async def await_trap(self, seconds: float) -> None:
        """Wait for up to *seconds* until the trap has caught a message."""
        with suppress(TimeoutError):
            await asyncio.wait_for(self._network.tracer.sprung.wait(), seconds)

    def _trace(self, command: TraceCommand) -> Response:
        tracer = self._network.tracer
        caught = tracer.caught
        match command:
            case Trace(_, keys, silence):
                self._states(step.link for key in keys for step in key.steps)
                tracer.begin(keys, silence)
            case Traced(number):
                return Response(number, messages=tuple(tracer.messages))
            case ReleaseTrap(_, how):
                tracer.release(how)
            case EndTrace():
                tracer.end()
            case Caught():
                pass
        return Response(command.number, caught=caught)

    def _change_links(self, command: Cut | Heal | Delay | Lose | Disturb | Report) -> None:
        match command:
            case Cut(_, links):
                for link in self._states(links):
                    link.cut()
            case Heal(_, fates):
                states = self._states(link for link, _ in fates)
                for link, (_, fate) in zip(states, fates, strict=True):
                    link.heal(fate)
            case Delay(_, seconds):
                states = self._states(link for link, _ in seconds)
                if any(not 0 <= delay <= DELAY_SECONDS_MAX for _, delay in seconds):
                    raise CommandRefused(f"a delay must be from 0 to {DELAY_SECONDS_MAX:g} seconds")
                for link, (_, delay) in zip(states, seconds, strict=True):
                    link.slow_down(delay)
            case Lose(_, rates):
                states = self._states(link for link, _ in rates)
                if any(not 0 <= rate <= 1 for _, rate in rates):
                    raise CommandRefused("a loss rate must be from 0 to 1")
                for link, (_, rate) in zip(states, rates, strict=True):
                    link.loss = rate
            case Disturb(_, links, how):
                for link in self._states(links):
                    link.disturb(how)
            case Report():
                pass

    def close(self) -> None:
        """Release all addresses and reset all connections."""
        for ports in self._ports.values():
            for port in ports:
                port.close()
        for connection in tuple(self._network.connections):
            connection.reset()

    def _place(self, nodes: Sequence[str]) -> None:
        """Give each of the new *nodes* its public ports and its placement."""
        for node, reserved in zip(nodes, reserve_ports(len(nodes)), strict=True):
            port = PublicPort(self._network, node, reserved)
            self._ports[node] = [port]
            self.placements[node] = Placement(LOOPBACK, (port.address[1],))

    def _point(self, node: str, port: int) -> None:
        if not 0 < port < 65_536:
            raise CommandRefused(f"{port} is not a valid port; use one from 1 to 65535")
        self._ports[node][0].forward_to((LOOPBACK, port))

    def _starting(self, node: str) -> None:
        """Handle `Starting`, which matters only to a server that tracks processes."""

    def _running(self, node: str, sessions: Sequence[int]) -> None:
        """Handle `Running`, which matters only to a server that chooses the nodes' own ports."""

    def _watch(self) -> tuple[Bypass, ...]:
        """Handle `Watch`, which matters only to a server that tracks processes."""
        return ()

    def _withdraw(self, node: str) -> None:
        for port in self._ports[node]:
            port.refuse()

    def _vanish(self, nodes: Sequence[str]) -> int:
        others = self.placements.keys() - nodes
        links = {Link(other, node) for other in others for node in nodes}
        return sum(one.leave_half_open() for one in self._network.connections if one.link in links)

    def _disconnect(self, node: str) -> int:
        for port in self._ports[node]:
            port.refuse()
        links = {Link(end, node) for end in (*self.placements, CLIENTS) if end != node}
        connections = [one for one in self._network.connections if one.link in links]
        for connection in connections:
            connection.reset()
        return len(connections)

    def _require_node(self, node: str) -> str:
        if node not in self.placements:
            raise CommandRefused(
                f"unknown node {node!r}; the nodes are {', '.join(self.placements)}"
            )
        return node

    def _states(self, links: Iterable[Link]) -> tuple[LinkState, ...]:
        found = {link: self._network.links.get(link) for link in links}
        unknown = [str(link) for link, state in found.items() if state is None]
        if unknown:
            raise CommandRefused(
                f"unknown link {', '.join(unknown)}: a link joins two different, known endpoints"
            )
        return tuple(state for state in found.values() if state is not None)

    def _report(self) -> ProxyReport:
        return ProxyReport(
            links=tuple(link.report() for link in self._network.links.values()),
            peer_connections=tuple(self._network.peers),
            strangers=self._network.strangers,
        )
