"""Application servers with bounded connection pools, in front of a database with row locks."""

import asyncio
from collections import deque
from dataclasses import dataclass
from itertools import count
from typing import Any

from benchmarks.detection.ordinary.host import Host
from benchmarks.detection.ordinary.rpc import Connection, RefusedError, Server
from benchmarks.detection.ordinary.storage import Table

POOL_SIZE = 8
_RECONNECTING_SLOTS = 6
_POOL_WAIT_SECONDS = 3
_QUERY_SECONDS = 1
_LEASE_SECONDS = 0.5
_LOCK_WAIT_SECONDS = 0.7


class Database(Server):
    """Rows with locks, which also block readers. An expired lease or a restart releases a lock."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        self._table = Table(host)
        self._owners: dict[str, str] = {}
        self._unlocked = asyncio.Event()

    async def on_get(self, key: str) -> Any:
        """Wait until *key* is not locked, and return its value or None."""
        try:
            async with asyncio.timeout(_LOCK_WAIT_SECONDS):
                while key in self._owners:
                    await self._unlocked.wait()
        except TimeoutError:
            raise TimeoutError(f"the row {key} is locked") from None
        return self._table.rows.get(key)

    async def on_lock(self, key: str, owner: str) -> Any:
        """Lock *key* for *owner*, and return its value or None."""
        value = await self.on_get(key)
        self._owners[key] = owner
        if self.host.bug != "lock-never-expires":
            asyncio.get_running_loop().call_later(_LEASE_SECONDS, self._unlock, key, owner)
        return value

    async def on_commit(self, key: str, value: str | None, owner: str) -> None:
        """Set and unlock *key*, if *owner* still has its lock."""
        if self._owners.get(key) != owner:
            raise RefusedError("the lease has expired")
        self._table.update({key: value})
        self._unlock(key, owner)

    def _unlock(self, key: str, owner: str) -> None:
        if self._owners.get(key) == owner:
            del self._owners[key]
            self._unlocked.set()
            self._unlocked.clear()


@dataclass
class _Slot:
    connection: Connection
    reconnects: bool
    was_closed_by_peer: bool = False


class _BoundedPool:
    """A fixed number of connections, which are used in rotation. Further requests queue up."""

    def __init__(self, host: Host, peer: str) -> None:
        self._bug = host.bug
        reconnecting = _RECONNECTING_SLOTS if host.bug == "pool-partly-reconnects" else POOL_SIZE
        self._idle = deque(
            _Slot(Connection(host, peer), index < reconnecting) for index in range(POOL_SIZE)
        )
        self._waiters: deque[asyncio.Future[_Slot]] = deque()

    async def call(self, *request: object) -> Any:
        """Wait for a free connection, send *request* once, and return its result."""
        slot, has_timed_out = await self._acquire(), False
        try:
            if slot.reconnects or not slot.was_closed_by_peer:
                return await slot.connection.call(*request, timeout=_QUERY_SECONDS)
        except OSError as error:
            has_timed_out = isinstance(error.__cause__, TimeoutError)
            slot.was_closed_by_peer = isinstance(error.__cause__, EOFError | ConnectionError)
            raise
        finally:
            if not (has_timed_out and self._bug == "timeout-leaks-slot"):
                self._release(slot)
        raise ConnectionError("the connection is already closed")

    async def _acquire(self) -> _Slot:
        if self._idle:
            return self._idle.popleft()
        waiter = asyncio.Future[_Slot]()
        self._waiters.append(waiter)
        await asyncio.wait([waiter], timeout=_POOL_WAIT_SECONDS)
        if waiter.done():
            return waiter.result()
        if self._bug != "expired-waiter-served":
            self._waiters.remove(waiter)
        raise TimeoutError(f"the pool had no free connection for {_POOL_WAIT_SECONDS} s")

    def _release(self, slot: _Slot) -> None:
        if self._waiters:
            self._waiters.popleft().set_result(slot)
        else:
            self._idle.append(slot)


class App(Server):
    """An application server, which changes a row only while it has that row's lock."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        [database] = (name for name, role in host.peers.items() if role == "database")
        self._database = _BoundedPool(host, database)
        self._owners = (f"{host.incarnation}/{number}" for number in count())

    async def on_read(self, key: str) -> Any:
        """Return the value of *key*, or None."""
        return await self._database.call("get", key)

    async def on_write(self, key: str, value: str) -> None:
        """Set *key* to *value*."""
        owner = next(self._owners)
        await self._database.call("lock", key, owner)
        await self._database.call("commit", key, value, owner)

    async def on_cas(self, key: str, old: str, new: str) -> bool:
        """Set *key* to *new* if it holds *old*, and return whether it did."""
        owner = next(self._owners)
        value = await self._database.call("lock", key, owner)
        await self._database.call("commit", key, new if value == old else value, owner)
        return bool(value == old)
