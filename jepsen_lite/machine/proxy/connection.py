"""One proxied connection: a socket to the caller, a socket to the node, and a stream each way.

The proxy accepts the caller's connection immediately, as a kernel would. It then identifies the
caller and connects to the node. If the link from the caller to the node is cut, the proxy connects
to the node only after the link heals.
"""

from __future__ import annotations

import asyncio
import socket
import struct
import threading
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from jepsen_lite.machine.proxy.callers import GONE, Address, Arrival, Caller, Identify
from jepsen_lite.machine.proxy.half_open import on_next_segment
from jepsen_lite.machine.proxy.links import Link, PeerConnection
from jepsen_lite.machine.proxy.messages.tracer import Tracer
from jepsen_lite.machine.proxy.stream import LinkState, Stream
from jepsen_lite.machine.proxy.tap import Tap

OPENING_SECONDS: Final = 10.0
"""A connection is reset if its caller has not identified itself within this time."""

PEER_CONNECTIONS_MAX: Final = 100_000
"""The maximum number of peer connections that the proxy's report lists.

The limit matters only if a node reconnects in a loop. A normal run makes far fewer connections.
"""


@dataclass(slots=True)
class Network:
    """The state that all proxied connections share."""

    identify: Identify
    links: dict[Link, LinkState] = field(default_factory=dict)
    connections: set[ProxiedConnection] = field(default_factory=set)
    peers: list[PeerConnection] = field(default_factory=list)
    """Every node-to-node connection that the proxy has forwarded."""
    may_identify_later: bool = False
    """Whether a caller can still be identified after it has sent its last byte."""
    strangers: int = 0
    """The number of callers that were neither a client nor a known node."""
    tracer: Tracer = field(default_factory=Tracer)

    def links_between(self, caller: Caller, node: str) -> tuple[LinkState, LinkState] | None:
        """Return the links from *caller* to *node* and back, or None to reject the caller.

        A caller that is gone may have sent a whole message. The message is delivered unless it
        might cross a cut. A node's connection to itself is never cut.
        """
        if caller == GONE and any(
            state.is_cut for link, state in self.links.items() if link.target == node
        ):
            return None
        if caller == GONE or caller.source == node:
            never_cut = LinkState(Link(caller.source, node))
            return never_cut, never_cut
        if Link(caller.source, node) not in self.links:
            return None
        return self.links[Link(caller.source, node)], self.links[Link(node, caller.source)]


class ProxiedConnection:
    """A connection that the proxy accepted on a public port of the node *target*.

    *ends* holds the caller's address and the address that it dialed. *dial* connects to the node.
    """

    def __init__(
        self,
        network: Network,
        target: str,
        ends: tuple[Address, Address],
        dial: Callable[[], Awaitable[socket.socket]],
    ) -> None:
        self._network = network
        self._target = target
        self._ends = ends
        self._dial = dial
        self._caller_socket: asyncio.Transport | None = None
        self._node_socket: asyncio.Transport | None = None
        self._opening = bytearray()
        self._opening_ended = False
        self._is_half_open = False
        self._caller: Caller | None = None
        self._forward: Stream | None = None
        self._backward: Stream | None = None
        self._tap: Tap  # It is created with the streams.
        self._connecting: asyncio.Task[None] | None = None
        self._deadline: asyncio.TimerHandle | None = None

    @property
    def link(self) -> Link | None:
        """The link from the caller to the node, once the caller is known."""
        return None if self._caller is None else Link(self._caller.source, self._target)

    def accept(self) -> asyncio.BaseProtocol:
        """Return the asyncio protocol for the caller's socket."""
        return _Socket(self._accepted, self._from_caller, self._caller_ended, self._caller_full)

    def identify(self) -> None:
        """Try to identify the caller if it is still unknown, and then start forwarding."""
        if self._caller is None:
            self._caller = self._network.identify(Arrival(*self._ends, bytes(self._opening)))
            if self._caller is not None:
                self._begin(self._caller)

    def reset(self) -> None:
        """Reset both sockets immediately, and discard any data that is held."""
        if self._deadline is not None:
            self._deadline.cancel()
        if self._connecting is not None:
            self._connecting.cancel()
        for transport in (self._caller_socket, self._node_socket):
            if transport is not None:
                _reset(transport)
        for stream in (self._forward, self._backward):
            if stream is not None:
                stream.abandon()
        self._network.connections.discard(self)

    def leave_half_open(self) -> bool:
        """Forward nothing more, and reset the caller when it sends again. Return whether it waits.

        A caller whose data has not arrived does not wait, because TCP would send that data again.
        """
        forward, backward, caller = self._forward, self._backward, self._caller_socket
        if not (forward and backward and caller):
            return False
        if forward.holds or forward.is_done or backward.is_done:
            return False
        self._is_half_open = True
        forward.abandon()
        backward.abandon()
        on_next_segment(caller, self.reset)
        return True

    # Events on the caller's socket.

    def _accepted(self, transport: asyncio.Transport) -> None:
        """Register the new connection, and start the timeout for identifying its caller."""
        self._caller_socket = transport
        self._network.connections.add(self)
        self._deadline = asyncio.get_running_loop().call_later(OPENING_SECONDS, self.reset)
        self.identify()

    def _from_caller(self, data: bytes) -> None:
        if self._is_half_open:
            self.reset()
        elif self._forward is not None:
            self._tap.feed(self._forward, data, is_caller=True)
        elif self._caller is None:
            self._opening += data
            self.identify()

    def _caller_ended(self, lost: bool) -> None:
        """Handle EOF from the caller.

        If *lost* is true, the caller's socket has closed entirely.
        """
        if self._is_half_open:
            self.reset()
            return
        if self._forward is None:
            self._opening_ended = True
            if lost or not self._network.may_identify_later:
                self.reset()
            return
        if lost and self._backward is not None:
            self._backward.abandon()
        self._forward.end(source_lost=lost)

    def _caller_full(self, full: bool) -> None:
        if self._backward is not None:
            self._backward.set_sink_full(full)

    # Events on the node's socket.

    def _connected(self, transport: asyncio.Transport) -> None:
        """Attach both streams to the socket that has just connected to the node.

        If the caller is another node, also record the connection for the proxy's report.
        """
        self._node_socket = transport
        caller, peers = self._caller, self._network.peers
        if caller is not None and caller.boot is not None and len(peers) < PEER_CONNECTIONS_MAX:
            port = transport.get_extra_info("sockname")[1]
            peers.append(PeerConnection(caller.source, caller.boot, self._target, port))
        if self._backward is not None:
            self._backward.source = transport
        if self._forward is not None:
            self._forward.attach(transport)

    def _from_node(self, data: bytes) -> None:
        if self._backward is not None:
            self._tap.feed(self._backward, data, is_caller=False)

    def _node_ended(self, lost: bool) -> None:
        """Handle EOF from the node. If *lost* is true, the node's socket has closed entirely."""
        if lost and self._forward is not None:
            self._forward.abandon()
        if self._backward is not None:
            self._backward.end(source_lost=lost)

    def _node_full(self, full: bool) -> None:
        if self._forward is not None:
            self._forward.set_sink_full(full)

    # Setup and teardown.

    def _begin(self, caller: Caller) -> None:
        """Create a stream in each direction, on the links between *caller* and the node."""
        if self._deadline is not None:
            self._deadline.cancel()
        links = self._network.links_between(caller, self._target)
        if links is None or self._caller_socket is None:
            self._network.strangers += 1
            self.reset()
            return
        outbound, inbound = links
        outbound.connections += 1
        self._tap = Tap(self._network.tracer, outbound, inbound)
        self._forward = Stream(
            outbound,
            self._caller_socket,
            open_sink=self._connect,
            reset_connection=self.reset,
            ended=self._close_when_done,
        )
        self._backward = Stream(
            inbound,
            None,
            open_sink=lambda: None,
            reset_connection=self.reset,
            ended=self._close_when_done,
        )
        self._backward.attach(self._caller_socket)
        self._from_caller(bytes(self._opening))
        if self._opening_ended:
            self._forward.end()

    def _connect(self) -> None:
        self._connecting = asyncio.get_running_loop().create_task(self._connect_to_node())

    async def _connect_to_node(self) -> None:
        try:
            sock = await self._dial()
            loop = asyncio.get_running_loop()
            await loop.create_connection(
                lambda: _Socket(
                    self._connected, self._from_node, self._node_ended, self._node_full
                ),
                sock=sock,
            )
        except OSError:
            self._node_ended(lost=True)

    def _close_when_done(self) -> None:
        """Close both sockets once both streams have finished."""
        if self._forward is None or self._backward is None or self._is_half_open:
            return
        if self._forward.is_done and self._backward.is_done:
            for transport in (self._caller_socket, self._node_socket):
                if transport is not None:
                    transport.close()
            self._network.connections.discard(self)


class _Reads(threading.local):
    """One buffer for all sockets of a thread. asyncio would map new memory for each read."""

    def __init__(self) -> None:
        self.buffer = memoryview(bytearray(256 << 10))


_READS: Final = _Reads()


class _Socket(asyncio.BufferedProtocol):
    """An asyncio protocol that forwards a socket's events to callbacks, and allows half-close.

    It calls `ended(False)` when the remote side stops sending, and `ended(True)` when the
    connection is lost.
    """

    def __init__(
        self,
        opened: Callable[[asyncio.Transport], None],
        received: Callable[[bytes], None],
        ended: Callable[[bool], None],
        full: Callable[[bool], None],
    ) -> None:
        self._opened = opened
        self._received = received
        self._ended = ended
        self._full = full

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self._opened(transport)

    def get_buffer(self, sizehint: int) -> memoryview:  # noqa: ARG002  # asyncio's signature
        return _READS.buffer

    def buffer_updated(self, nbytes: int) -> None:
        self._received(bytes(_READS.buffer[:nbytes]))

    def eof_received(self) -> bool:
        self._ended(False)
        return True  # stay open, because the remote side may still be reading

    def connection_lost(self, exc: Exception | None) -> None:  # noqa: ARG002  # asyncio's signature
        self._ended(True)

    def pause_writing(self) -> None:
        self._full(True)

    def resume_writing(self) -> None:
        # If the callback closed the transport now, asyncio would call `connection_lost` twice.
        asyncio.get_running_loop().call_soon(self._full, False)


def _reset(transport: asyncio.Transport) -> None:
    """Close *transport* so that the remote side sees a TCP reset instead of a normal close."""
    sock = transport.get_extra_info("socket")
    if sock is not None and not transport.is_closing():
        # On some systems, `setsockopt` fails if the connection was already reset.
        with suppress(OSError):
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    if sock is None or sock.fileno() >= 0:  # asyncio cannot abort one that has drained and closed.
        transport.abort()
