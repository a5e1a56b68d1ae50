"""Application servers with three features, on a store that has no transactions.

Each operation takes several requests to the store, so a fault can come between two of them.
"""

from asyncio import get_running_loop, sleep
from contextlib import suppress
from itertools import count
from typing import Any

from benchmarks.detection.ordinary.host import Host
from benchmarks.detection.ordinary.rpc import RefusedError, Server
from benchmarks.detection.ordinary.storage import Table

LEASE_SECONDS = 0.4
_ATTEMPTS = 5


class Store(Server):
    """Rows, and one lock with a lease. A restart releases the lock."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        self._table = Table(host)
        self._owner, self._expiry = "", 0.0

    async def on_get(self, key: str) -> Any:
        """Return the value of *key*, or None."""
        return self._table.rows.get(key)

    async def on_scan(self, prefix: str) -> list[Any]:
        """Return the values of the keys with *prefix*."""
        return [value for key, value in self._table.rows.items() if key.startswith(prefix)]

    async def on_swap(self, key: str, old: Any, new: Any) -> bool:
        """Set *key* to *new* if it holds *old*, and return whether it did."""
        if self._table.rows.get(key) != old:
            return False
        is_lazy = old is None and self.host.bug == "insert-not-synced"
        self._table.update({key: new}, sync=not is_lazy)
        return True

    async def on_lock(self, owner: str) -> bool:
        """Give the lock to *owner*, unless the lease of another has not expired."""
        now = get_running_loop().time()
        if now >= self._expiry:
            self._owner, self._expiry = owner, now + LEASE_SECONDS
        return self._owner == owner

    async def on_put(self, key: str, value: int, owner: str) -> None:
        """Store *value* and release the lock, if *owner* was the last to take it."""
        if owner == self._owner:
            self._owner, self._expiry = "", 0.0
        elif self.host.bug != "write-after-lease":
            raise RefusedError("the lease has expired")
        self._table.update({key: value})


class App(Server):
    """A server that counts the stock, lists orders, and numbers invoices."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        [self._store] = self.pools("store")
        self._requests = count()

    async def on_increment(self, amount: int) -> None:
        """Add *amount* to the stock, under the lock."""
        owner = f"{self.host.incarnation}/{next(self._requests)}"
        for _ in range(_ATTEMPTS):
            if await self._store.call("lock", owner):
                await self._store.call("put", "stock", await self.on_count() + amount, owner)
                return
            await sleep(0.02)
        raise RefusedError("the stock is locked")

    async def on_count(self) -> Any:
        """Return the stock."""
        return await self._store.call("get", "stock") or 0

    async def on_add(self, order: int) -> None:
        """Store *order*, and then add it to the index."""
        is_new = await self._store.call_with_retry("swap", f"order/{order}", None, order)
        if is_new or self.host.bug != "retry-skips-step":
            await self._store.call_with_retry("swap", f"index/{order}", None, order)

    async def on_elements(self) -> Any:
        """Return the orders in the index."""
        return await self._store.call("scan", "index/")

    async def on_generate_id(self) -> str:
        """Return the next invoice number, which is a second and a position within it."""
        for _ in range(_ATTEMPTS):
            old = await self._store.call("get", "invoice")
            (second, position), now = old or (0, 0), int(self.host.time_of_day())
            is_later = now != second if self.host.bug == "period-reopened" else now > second
            new = [now, 0] if is_later else [second, position + 1]
            if await self._claim(old, new):
                return f"{new[0]}-{new[1]}"
        raise RefusedError("too many conflicts")

    async def _claim(self, old: list[int] | None, new: list[int]) -> bool:
        with suppress(OSError):
            return bool(await self._store.call("swap", "invoice", old, new))
        is_guessing = self.host.bug == "swap-assumed-won"
        return is_guessing and await self._store.call("get", "invoice") == new
