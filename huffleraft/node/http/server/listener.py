"""Accepts connections on the node's single port, and serves each as a peer or an HTTP client.

The number of connections is limited. At the limit, the listener closes (evicts) a connection that
has sent nothing. If there is none, it evicts an idle client. If nothing can be evicted, a new
client gets an error response. A connection does not count toward the client limit until its first
bytes show that it is not a peer. Clients can therefore never lock out a peer.

A single task, the sweeper, periodically cancels the connections that have timed out, and the
watches whose clients have vanished. The sweeper adds no cost per request. The alternative, a cancel
scope around each read, would cost more than parsing the request.
"""

from __future__ import annotations

import errno
import logging
import socket
import time
from collections.abc import Iterable
from operator import itemgetter
from typing import Final

import anyio
from anyio.abc import SocketAttribute, SocketListener, TaskGroup, TaskStatus

from huffleraft.node.http.access import Access
from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.http.router import Router
from huffleraft.node.http.server.caller import Caller
from huffleraft.node.http.server.connection import Connection, ServePeer
from huffleraft.node.http.server.memory_budget import MemoryBudgets
from huffleraft.node.http.server.parsers import HttptoolsParser, MakeParser
from huffleraft.node.http.sites import Sites
from huffleraft.node.runtime.peers.frames import MAGIC
from huffleraft.node.service.service import Service
from huffleraft.node.tls.credentials import Credentials
from huffleraft.system.socket_stream import wrap_accepted
from huffleraft.system.spare_descriptors import SpareDescriptors

_log = logging.getLogger("huffleraft.http")

_OUT_OF_RESOURCES: Final = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
_PAUSE_WHEN_FULL: Final = 0.05
_ACCEPT_BATCH: Final = 16
"""How many connections are accepted before yielding to other tasks, such as peer traffic."""

_CANCEL_BATCH: Final = 64
"""How many timed-out connections the sweeper cancels before yielding to other tasks."""

_RERANK_DELAY_FACTOR: Final = 10
"""Limits the CPU time spent on ranking clients for eviction.

If a ranking took T seconds, clients are not ranked again for `_RERANK_DELAY_FACTOR * T` seconds.
The next sweep for timed-out connections ends this delay early.
"""

_SWEEPS_PER_TIMEOUT: Final = 8
_SWEEP_MAX: Final = 0.5


class Listener:
    """Serves one port. HTTP requests go to *api*, and peer connections go to *serve_peer*.

    *sites* has the node's own names, under which it serves clients without authentication.
    """

    def __init__(
        self,
        api: Service,
        serve_peer: ServePeer,
        *,
        credentials: Credentials | None = None,
        access: Access | None = None,
        sites: Sites | None = None,
        settings: HttpSettings | None = None,
        make_parser: MakeParser = HttptoolsParser,
    ) -> None:
        self._router = Router(api, access)
        self._serve_peer = serve_peer
        self._credentials = credentials
        self._access = access
        self._sites = sites or Sites(())
        self._settings = settings or HttpSettings()
        self._make_parser = make_parser
        self._budgets = MemoryBudgets(self._settings)
        # These are ordered sets, so that memory addresses never decide which client closes first.
        self._unidentified: dict[Connection, None] = {}
        self._clients: dict[Connection, None] = {}
        # the most recent ranking of idle clients, with the next one to evict at the end
        self._idle: list[Connection] = []
        self._rank_again = 0.0
        self._arriving = 0  # sockets that are accepted but not yet wrapped in a stream
        self._warned = False
        self._accepting = anyio.CancelScope()
        self._stopping = False
        self._all_closed: anyio.Event | None = None
        self._spares = SpareDescriptors()

    @property
    def clients(self) -> int:
        """The number of open HTTP connections."""
        return len(self._clients)

    async def serve(
        self, listener: SocketListener, *, task_status: TaskStatus[None] = anyio.TASK_STATUS_IGNORED
    ) -> None:
        """Accept connections from *listener* and serve them until cancelled.

        After `stop`, no new connections are accepted, but existing peer connections are still
        served.
        """
        async with listener, anyio.create_task_group() as tasks:
            tasks.start_soon(self._sweep, name="connection sweeper")
            task_status.started()
            with self._accepting, self._spares:
                await self._accept(listener, tasks)
            await listener.aclose()
            await anyio.sleep_forever()

    async def stop(self, timeout: float) -> None:
        """Stop accepting connections, and close each HTTP connection after its current response.

        Clients that are still connected after *timeout* seconds are disconnected. Peer connections
        stay open, because requests in flight may need them in order to complete.
        """
        self._stopping = True
        self._accepting.cancel()
        for connection in self._unidentified:
            connection.cancel()
        self.close_after_responses()
        with anyio.move_on_after(timeout):
            while self._clients:
                self._all_closed = anyio.Event()
                await self._all_closed.wait()
        for client in self._clients:
            client.cancel()

    def close_after_responses(self) -> None:
        """Close each HTTP connection once its current response has been sent.

        A client that has finished its TLS handshake but has not sent a request yet may still send
        one request before it is disconnected.
        """
        for connection in (*self._unidentified, *self._clients):
            connection.close_after_response()

    async def _accept(self, listener: SocketListener, tasks: TaskGroup) -> None:
        # not Django's extra()
        listening: socket.socket = listener.extra(SocketAttribute.raw_socket)  # noqa: S610
        while True:
            await anyio.wait_readable(listening)
            if not self._accept_all(listening, tasks):
                await anyio.sleep(_PAUSE_WHEN_FULL)  # new connections wait in the kernel's backlog

    def _accept_all(self, listening: socket.socket, tasks: TaskGroup) -> bool:
        """Accept a batch of pending connections. Return False if there is no capacity for more."""
        for _ in range(_ACCEPT_BATCH):
            if self._is_full and not self._evict():
                return False
            try:
                accepted, (host, port, *_) = self._spares.accept(listening)
            except BlockingIOError:
                break
            except OSError as error:
                if error.errno not in _OUT_OF_RESOURCES:
                    continue  # the connection was lost before it could be accepted
                if not self._warned:
                    _log.warning("cannot accept connections at the moment: %s", error)
                self._warned = True
                self._evict()
                return False
            self._warned = False
            self._arriving += 1
            tasks.start_soon(self._serve, accepted, host, port, name="connection")
        return True

    @property
    def _is_full(self) -> bool:
        """Whether another connection would use a file descriptor reserved for the node itself."""
        limit = self._settings.connections + self._settings.unidentified
        return self._arriving + len(self._unidentified) + len(self._clients) >= limit

    def _evict(self, *, for_client: bool = False) -> bool:
        """Evict the lowest-ranked connection. Return False if no connection can be evicted.

        Pass *for_client* to make room for a new client. This method then evicts only a client,
        because evicting any other connection would free a slot that is reserved for peers.
        """
        now = time.monotonic()
        evictable = [] if for_client else _ranked(self._unidentified, now)
        connection = evictable[-1] if evictable else self._idle_client(now)
        if connection is None:
            return False
        connection.cancel()
        return True

    def _idle_client(self, now: float) -> Connection | None:
        """Return the idle client that should be evicted first, or None if none is available.

        One ranking is reused for many evictions, because ranking all clients for every new
        connection would stall the node.
        """
        while True:
            while self._idle:
                connection = self._idle.pop()
                if connection in self._clients and connection.rank(now) is not None:
                    return connection
            if now < self._rank_again:
                return None
            self._idle = _ranked(self._clients, now)
            self._rank_again = now + _RERANK_DELAY_FACTOR * (time.monotonic() - now)
            if not self._idle:
                return None

    async def _serve(self, accepted: socket.socket, host: str, port: int) -> None:
        try:
            stream = await wrap_accepted(accepted)
        except OSError:  # the connection is already lost
            return
        finally:
            self._arriving -= 1
        caller = Caller(host, self._credentials, self._access, self._sites)
        is_checked = self._credentials is not None or self._access is not None
        connection = Connection(
            stream,
            router=self._router,
            settings=self._settings,
            budgets=self._budgets,
            make_parser=self._make_parser,
            sites=self._sites,
            caller=caller if is_checked else None,
            client=f"[{host}]:{port}" if ":" in host else f"{host}:{port}",
        )
        self._unidentified[connection] = None
        try:
            try:
                received = await connection.first_bytes()
            finally:
                self._unidentified.pop(connection, None)
            if received.startswith(MAGIC):
                await self._serve_peer(connection.stream, received)
            elif received and not self._stopping:
                await self._serve_client(connection, received)
        except Exception:  # noqa: BLE001
            # An error on one connection must not affect the others, so log it and close only this
            # one.
            _log.exception("closing a connection after an internal error")
        finally:
            await anyio.aclose_forcefully(connection.stream)
            self._spares.refill()

    async def _serve_client(self, connection: Connection, received: bytes) -> None:
        if len(self._clients) >= self._settings.connections and not self._evict(for_client=True):
            self._unidentified[connection] = None
            try:
                await connection.refuse(received)
            finally:
                self._unidentified.pop(connection, None)
            return
        self._clients[connection] = None
        try:
            await connection.serve_http(received)
        finally:
            self._clients.pop(connection, None)
            if not self._clients and self._all_closed is not None:
                self._all_closed.set()

    async def _sweep(self) -> None:
        settings = self._settings
        shortest = min(
            settings.head_timeout,
            settings.body_timeout,
            settings.send_timeout,
            settings.idle_timeout,
            settings.linger,
        )
        interval = min(_SWEEP_MAX, shortest / _SWEEPS_PER_TIMEOUT)
        while True:
            await anyio.sleep(interval)
            self._spares.refill()
            now, wall_time = time.monotonic(), time.time()
            # Discard the eviction ranking, since some clients will have made new requests.
            self._idle, self._rank_again = [], 0.0
            cancelled = 0
            for connection in (*self._unidentified, *self._clients):
                connection.release_if_slow(now)
                connection.close_if_expired(wall_time)
                if connection.is_overdue(now) or connection.is_abandoned(now):
                    connection.cancel()
                    cancelled += 1
                    if cancelled % _CANCEL_BATCH == 0:
                        await anyio.lowlevel.checkpoint()


def _ranked(connections: Iterable[Connection], now: float) -> list[Connection]:
    """Return the *connections* that may be evicted, sorted so that the best candidate is last."""
    ranked = [(rank, conn) for conn in connections if (rank := conn.rank(now)) is not None]
    ranked.sort(key=itemgetter(0), reverse=True)
    return [conn for _, conn in ranked]
