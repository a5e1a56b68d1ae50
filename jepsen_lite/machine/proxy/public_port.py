"""A port that the proxy owns for a node. It accepts connections only while the node does."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from jepsen_lite.machine.proxy.callers import Address
from jepsen_lite.machine.proxy.connection import Network, ProxiedConnection
from jepsen_lite.machine.proxy.ports import reserve
from jepsen_lite.machine.proxy.sock_diag import MakeSocket

POLL_SECONDS: Final = 0.01
"""How often the proxy checks whether a node that has started is listening yet."""


class PublicPort:
    """The address of the bound socket *reserved*, from which the proxy forwards to *node*.

    *make_socket* creates the sockets that connect to the node.
    """

    def __init__(
        self,
        network: Network,
        node: str,
        reserved: socket.socket,
        make_socket: MakeSocket = socket.socket,
    ) -> None:
        self.address: Address = reserved.getsockname()
        self._network = network
        self._node = node
        self._socket = reserved
        self._make_socket = make_socket
        self._loop = asyncio.get_running_loop()
        self.is_dialed_by_node = False
        """Whether the node has ever connected to this port itself."""
        self._is_open = False
        self._is_holding = False
        self._destination: Address | None = None
        self._find: Callable[[], Address | None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._accepting: set[asyncio.Task[object]] = set()

    def forward_to(self, destination: Address) -> None:
        """Accept connections, and forward them to *destination*."""
        self._listen()
        self._destination, self._is_holding = destination, False

    def hold(self) -> None:
        """Accept connections already, and let them wait until the node listens or is down."""
        self._listen()
        self._destination, self._is_holding = None, True

    def forward_when_listening(self, find: Callable[[], Address | None]) -> None:
        """Refuse connections until *find* returns the address on which the node listens."""
        if self._timer is not None:
            self._timer.cancel()
        self._find = find
        if (destination := find()) is not None:
            self.forward_to(destination)
        else:
            if not self._is_holding:
                self._stop_listening()
            self._timer = self._loop.call_later(POLL_SECONDS, self.forward_when_listening, find)

    def refuse(self) -> None:
        """Refuse new connections, but keep the address reserved."""
        if self._timer is not None:
            self._timer.cancel()
        self._find = None
        self._stop_listening()

    def close(self) -> None:
        """Release the address."""
        self.refuse()
        self._socket.close()

    def _listen(self) -> None:
        if not self._is_open:
            self._is_open = True
            self._socket.listen(socket.SOMAXCONN)
            self._loop.add_reader(self._socket, self._accept)

    def _stop_listening(self) -> None:
        if self._is_open:
            self._destination, self._is_open, self._is_holding = None, False, False
            self._loop.remove_reader(self._socket)
            self._socket.close()
            self._socket = reserve(self.address)

    def _accept(self) -> None:
        with suppress(BlockingIOError, ConnectionError):  # the caller has given up
            accepted, source = self._socket.accept()
            connection = ProxiedConnection(
                self._network, self._node, (source, self.address), self._dial
            )
            task = self._loop.create_task(
                self._loop.connect_accepted_socket(connection.accept, accepted)
            )
            self._accepting.add(task)
            task.add_done_callback(self._accepting.discard)

    async def _dial(self) -> socket.socket:
        """Return a socket that is connected to the node. Raise OSError if the node is down."""
        while self._is_holding:  # noqa: ASYNC110  # the node's port is polled as often
            await asyncio.sleep(POLL_SECONDS)
        if self._destination is None:
            raise ConnectionRefusedError
        family = socket.AF_INET6 if ":" in self._destination[0] else socket.AF_INET
        sock = self._make_socket(family, socket.SOCK_STREAM, socket.IPPROTO_TCP)
        try:
            sock.setblocking(False)
            await self._loop.sock_connect(sock, self._destination)
        except BaseException as error:
            sock.close()
            if isinstance(error, ConnectionRefusedError) and self._find is not None:
                self.forward_when_listening(self._find)  # the node has closed its port
            raise
        return sock
