"""Application servers whose caches follow a database's feed of changes, so reads may lag."""

import asyncio
from contextlib import suppress
from typing import Any

from benchmarks.detection.ordinary.host import Host
from benchmarks.detection.ordinary.rpc import POLL_SECONDS, RETRY_SECONDS, RefusedError, Server
from benchmarks.detection.ordinary.storage import Table


class Database(Server):
    """The database. Its feed is in memory, and a listener starts at its end."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        self._table = Table(host)
        self._changed: list[str] = []
        self._news = asyncio.Event()

    async def on_get(self, key: str) -> Any:
        """Return the value of *key*, or None."""
        return self._table.rows.get(key)

    async def on_put(self, key: str, value: str) -> None:
        """Set *key*, and wake the listeners."""
        self._table.update({key: value})
        self._changed.append(key)
        self._news.set()
        self._news.clear()

    async def on_listen(self) -> int:
        """Return the position of the feed's end."""
        return len(self._changed)

    async def on_changes(self, position: int) -> list[str]:
        """Return the keys that have changed since *position*. Wait a while if there are none."""
        if position == len(self._changed):
            with suppress(TimeoutError):
                async with asyncio.timeout(POLL_SECONDS):
                    await self._news.wait()
        return self._changed[position:]


class App(Server):
    """An application server, whose cache has no expiry."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        [self._database] = self.pools("database")
        self._cache: dict[str, Any] = {}
        self._fills: dict[str, object] = {}
        """A token of the latest read of each key, until an invalidation overtakes it."""

    async def background(self) -> None:
        """Follow the feed, and start again after an error."""
        while True:
            with suppress(OSError, RefusedError):
                await self._follow()
            await asyncio.sleep(RETRY_SECONDS)

    async def on_read(self, key: str) -> Any:
        """Return the value of *key*, from the cache if possible."""
        if key in self._cache:
            return self._cache[key]
        token = self._fills[key] = object()
        value = await self._database.call("get", key)
        if self._fills.get(key) is token:
            self._cache[key] = value
        return value

    async def on_write(self, key: str, value: str) -> None:
        """Set *key* in the database."""
        await self._database.call("put", key, value)

    async def _follow(self) -> None:
        with self._database.connection() as connection:
            position = await connection.call("listen")
            if self.host.bug != "reconnect-keeps-cache":
                self._cache.clear()
                self._fills.clear()
            while True:
                for key in await connection.call("changes", position, timeout=2 * POLL_SECONDS):
                    position += 1
                    self._cache.pop(key, None)
                    self._fills.pop(key, None)
