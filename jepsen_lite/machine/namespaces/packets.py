"""Carry IP packets between the namespaces, and UDP datagrams between clients and nodes."""

from __future__ import annotations

import asyncio
import os
import random
import socket
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Final

from jepsen_lite.machine.namespaces.namespace import PACKET_BYTES_MAX, Namespace
from jepsen_lite.machine.namespaces.segments import (
    Flow,
    as_reset,
    flow_of,
    has_data,
    opens_connection,
    opposite,
    reset_for,
    segment_of,
    stray_syn,
)
from jepsen_lite.machine.proxy.callers import Address
from jepsen_lite.machine.proxy.half_open import LATE_ACK_SECONDS
from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.machine.proxy.stream import LinkState

UDP_CLIENTS_MAX: Final = 256
"""A relay keeps a socket for this many clients, and closes the least recently used one."""

_IPV4: Final = 4
_DESTINATION: Final = slice(16, 20)
"""The position of the destination address in an IPv4 header."""


def carry(link: LinkState, packet: bytes, send: Callable[[bytes], object]) -> None:
    """Drop *packet* if *link* is cut or loses it. Otherwise, *send* it after the link's delay."""

    def deliver() -> None:
        with suppress(OSError):  # like any network, this one drops what it cannot deliver
            send(packet)
            link.bytes_passed += len(packet)

    if link.is_cut:
        link.packets_dropped += 1
        link.bytes_held += len(packet)
    elif random.random() < link.loss:
        link.packets_dropped += 1
    elif link.delay:
        link.bytes_delayed += len(packet)
        asyncio.get_running_loop().call_later(link.delay, deliver)
    else:
        deliver()


def carry_datagram(link: LinkState, packet: bytes, send: Callable[[bytes], object]) -> None:
    """Like `carry`, for a packet without a connection. A disturbance delays or drops it alone."""
    if not link.stalls(lambda is_lost: None if is_lost else carry(link, packet, send)):
        carry(link, packet, send)


class Router:
    """Forwards each IPv4 packet to the namespace that has its destination address."""

    def __init__(self, links: Mapping[Link, LinkState]) -> None:
        self._links = links
        self._stalled: set[tuple[Link, bytes]] = set()
        """The link and the two ports of each TCP connection that is stalled."""
        self._routes: dict[bytes, tuple[str, Callable[[bytes], int]]] = {}
        self._forgotten: dict[Flow, float] = {}
        """The flows whose targets know nothing of them, and when a bare ACK first gets a reset."""

    def attach(self, node: str, namespace: Namespace) -> None:
        """Route packets from and to the *namespace* of *node*."""
        self._routes[socket.inet_aton(namespace.host)] = node, partial(os.write, namespace.device)
        asyncio.get_running_loop().add_reader(namespace.device, self._route, node, namespace.device)

    def leave_half_open(self, flow: Flow) -> None:
        """Drop what the target of *flow* sends, and reset its source when that sends again."""
        self._forgotten[flow] = asyncio.get_running_loop().time() + LATE_ACK_SECONDS

    def reset(self, flow: Flow) -> None:
        """Reset both ends of *flow*. Only their own packets have the sequence numbers for that."""
        for one in (flow, opposite(flow)):
            self._forgotten[one] = 0
            self._deliver(stray_syn(one))

    def _deliver(self, packet: bytes) -> None:
        _, send = self._routes[packet[_DESTINATION]]
        with suppress(OSError):
            send(packet)

    def _intercept(self, packet: bytes, segment: bytes) -> bool:
        """Return whether *packet* belongs to a forgotten connection, and reply to it if so."""
        flow = flow_of(packet, segment)
        if opens_connection(segment):  # The ports are being used again.
            self._forgotten.pop(flow, None)
            self._forgotten.pop(opposite(flow), None)
        if flow not in self._forgotten:
            return opposite(flow) in self._forgotten
        is_due = has_data(segment) or asyncio.get_running_loop().time() >= self._forgotten[flow]
        if is_due and (reset := reset_for(packet, segment)):
            self._deliver(reset)
        return True

    def _route(self, source: str, device: int) -> None:
        packet = os.read(device, PACKET_BYTES_MAX)
        if packet[0] >> 4 == _IPV4 and (route := self._routes.get(packet[_DESTINATION])):
            target, send = route
            if link := self._links.get(Link(source, target)):
                self._carry(link, packet, send)

    def _carry(self, link: LinkState, packet: bytes, send: Callable[[bytes], object]) -> None:
        """Drop the later packets of a stalled connection. TCP sends them again."""
        if (segment := segment_of(packet)) is None:
            carry_datagram(link, packet, send)
            return
        if self._forgotten and self._intercept(packet, segment):
            return
        connection = link.link, segment[:4]
        link.connections += opens_connection(segment)

        def resume(is_lost: bool) -> None:
            self._stalled.remove(connection)
            carry(link, as_reset(packet, segment) if is_lost else packet, send)

        if connection in self._stalled:
            return
        if has_data(segment) and link.stalls(resume):
            self._stalled.add(connection)
        else:
            carry(link, packet, send)


class UdpRelay:
    """Relays datagrams between clients outside the namespaces and one port of *node*."""

    def __init__(
        self, links: Mapping[Link, LinkState], node: str, namespace: Namespace, port: int
    ) -> None:
        self._requests, self._responses = links[Link(CLIENTS, node)], links[Link(node, CLIENTS)]
        self._namespace = namespace
        self._address = namespace.host, port
        self._loop = asyncio.get_running_loop()
        self._inside: dict[Address, socket.socket] = {}
        self._outside = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._outside.setblocking(False)
        self._outside.bind(self._address)
        self._loop.add_reader(self._outside, self._from_client)

    def close(self) -> None:
        """Close the port, so that the kernel refuses datagrams to it."""
        for sock in (self._outside, *self._inside.values()):
            self._close(sock)

    def _from_client(self) -> None:
        with suppress(BlockingIOError):
            datagram, client = self._outside.recvfrom(PACKET_BYTES_MAX)
            inside = self._inside.pop(client, None) or self._connect(client)
            self._inside[client] = inside
            carry_datagram(self._requests, datagram, inside.send)

    def _from_node(self, inside: socket.socket, client: Address) -> None:
        with suppress(BlockingIOError, ConnectionRefusedError):  # the node may not be bound yet
            datagram = inside.recv(PACKET_BYTES_MAX)
            carry_datagram(
                self._responses, datagram, lambda data: self._outside.sendto(data, client)
            )

    def _connect(self, client: Address) -> socket.socket:
        if len(self._inside) >= UDP_CLIENTS_MAX:
            self._close(self._inside.pop(next(iter(self._inside))))
        inside = self._namespace.make_socket(socket.AF_INET, socket.SOCK_DGRAM, 0)
        inside.setblocking(False)
        inside.connect(self._address)
        self._loop.add_reader(inside, self._from_node, inside, client)
        return inside

    def _close(self, sock: socket.socket) -> None:
        self._loop.remove_reader(sock)
        sock.close()
