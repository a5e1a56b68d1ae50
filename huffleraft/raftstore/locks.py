"""Locks for an embedded node.

An embedded node runs the same lock code as the clients, so queueing, fencing and the detection of a
lost lock all work the same way. The lock code produces HTTP requests, which this module passes
directly to the node's router instead of sending them over a socket. Locks therefore work even on a
node that does not listen on a port.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    contextmanager,
    nullcontext,
    suppress,
)
from dataclasses import replace
from functools import cached_property
from typing import Final, TypeVar

import anyio

from huffleraft.client import async_transport, messages, sync_transport
from huffleraft.client.locking import async_lock, sync_lock
from huffleraft.client.locking.queue import waiters
from huffleraft.client.outcomes import Attempt, OperationFailed
from huffleraft.client.retries import Send, Steps
from huffleraft.client.state import ClientState, Patience
from huffleraft.errors import HuffleraftError, Stopping
from huffleraft.node.http.messages import Request
from huffleraft.node.http.router import Router
from huffleraft.node.kv.transactions import Compare, End, Transaction
from huffleraft.node.service.parts import OpenedNode
from huffleraft.node.service.service import Service
from huffleraft.raftstore.closing import Closing, Portal

T = TypeVar("T")

_LEAVE_QUEUES: Final = 0.1
"""The fraction of `stop_timeout` that a closing node may spend in `LocalLocks.leave_queues`."""

_CLOSED: Final = messages.Response(
    Attempt(endpoint="", code=Stopping.code, definite=True, detail="the node is closed", status=410)
)
"""The response to every request once the node is closing. Clients do not retry status 410."""


class LocalLocks(async_transport.Transport):
    """Acquires locks through the node *opened*, which forwards requests to the leader."""

    def __init__(self, opened: OpenedNode, closing: Closing) -> None:
        self._closing = closing
        self._opened = opened
        patience = Patience(total=opened.settings.request_timeout, hops=0)
        self._state = ClientState("embedded.invalid:1", patience, None)  # never connected to

    def hold(
        self, key: str, ttl: int, value: bytes, timeout: float | None
    ) -> AbstractAsyncContextManager[async_lock.Lock]:
        """Implement `RaftStore.lock`."""
        self._opened.node.api.require_own_loop()
        return async_lock.hold(self._state, self.run, key, ttl=ttl, value=value, timeout=timeout)

    def hold_in_thread(
        self, portal: Portal, key: str, ttl: int, value: bytes, timeout: float | None
    ) -> AbstractContextManager[sync_lock.SyncLock]:
        """Implement `SyncRaftStore.lock`. *portal* runs calls in the node's event loop."""
        run = _PortalTransport(self, portal).run
        return sync_lock.hold(self._state, run, key, ttl=ttl, value=value, timeout=timeout)

    async def leave_queues(self) -> None:
        """Remove this node's waiters from the lock queues, by ending their leases.

        Otherwise they would block the waiters behind them.
        """
        keys = Service(self._opened).patient
        with anyio.move_on_after(_LEAVE_QUEUES * self._opened.settings.stop_timeout):
            for key, lease in waiters(self._state):
                # Do not end the lease of a waiter that has just acquired the lock, because its
                # `with` block may already be running.
                is_waiting = Compare(key, of="lease", is_="!=", to=lease)
                with suppress(HuffleraftError):
                    await keys.transact(Transaction((is_waiting,), (End(lease),)))

    @contextmanager
    def translating_errors(self) -> Iterator[None]:
        """Raise Stopping instead of OperationFailed if the node has closed.

        This applies only if the failed request definitely had no effect.
        """
        try:
            yield
        except OperationFailed as failure:
            if failure.definite:
                self._closing.require_open()
            raise

    async def run(self, steps: Steps[T]) -> T:
        """Run the generator *steps* and return its result."""
        self._opened.node.api.require_own_loop()
        with self.translating_errors():
            return await super().run(steps)

    @cached_property
    def _router(self) -> Router:
        forwarding = replace(self._opened.settings, forward=True)
        return Router(Service(replace(self._opened, settings=forwarding)))

    async def ask(self, send: Send) -> messages.Response:
        """Pass the request to the node's router, and return the response."""
        try:
            self._closing.require_open()
            with self._closing.interruptible() if send.is_long_poll else nullcontext():
                return await self._route(send)
        except HuffleraftError:
            return _CLOSED

    async def _route(self, send: Send) -> messages.Response:
        sent = send.request
        headers = tuple((name.lower().encode(), one.encode()) for name, one in sent.headers.items())
        path, query = sent.path.encode(), sent.query.encode()
        request = Request(sent.method, path, query, headers, sent.body, keep_alive=True)
        with anyio.move_on_after(send.seconds):
            await anyio.lowlevel.checkpoint()
            response = await self._router.answer(request)
            fields = [(name.decode(), one.decode()) for name, one in response.headers]
            return messages.parse_response(send.endpoint, response.status, fields, response.body)
        return messages.timed_out(send.endpoint, send.seconds)


class _PortalTransport(sync_transport.Transport):
    """Passes requests from any thread to *locks*, using *portal* to reach the event loop."""

    def __init__(self, locks: LocalLocks, portal: Portal) -> None:
        self._locks = locks
        self._portal = portal

    def ask(self, send: Send) -> messages.Response:
        try:
            return self._portal.call(self._locks.ask, send)
        except HuffleraftError:
            return _CLOSED

    def run(self, steps: Steps[T], pause: Callable[[float], None] = time.sleep) -> T:
        with self._locks.translating_errors():
            return super().run(steps, pause)
