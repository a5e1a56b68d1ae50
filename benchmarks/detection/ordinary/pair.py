"""A set on a primary and a synchronous backup, with a monitor that decides on failover.

The monitor promotes the backup only while it is in sync. The primary works without the backup only
after the monitor has stored that the backup is out of sync. Every such change starts a new epoch,
so that a late message has no effect.
"""

import asyncio
from contextlib import suppress
from typing import Any, NamedTuple

from benchmarks.detection.ordinary.host import Host
from benchmarks.detection.ordinary.rpc import RefusedError, Server
from benchmarks.detection.ordinary.storage import Table

_HEARTBEAT_SECONDS = 0.2
_FAILOVER_SECONDS = 1.5

_Entry = list[int]
"""The epoch in which an element was added, and the element."""


class View(NamedTuple):
    """The primary, and whether its backup has everything that was acknowledged or read."""

    epoch: int
    primary: str
    in_sync: bool


class Monitor(Server):
    """The owner of the view."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        self._table = Table(host)
        self._heard = asyncio.get_running_loop().time()

    async def on_report(self, name: str, epoch: int, in_sync: bool | None) -> View:
        """Take a heartbeat, and return the view. The primary may also set *in_sync*."""
        now = asyncio.get_running_loop().time()
        view = old = View(*self._table.rows.get("view", (1, min(self.host.peers), True)))
        if name == view.primary:
            self._heard = now
            # False always starts an epoch, to cancel a True that is still in flight.
            if epoch == view.epoch and (in_sync is False or (in_sync and not view.in_sync)):
                view = View(epoch + 1, name, in_sync)
        elif now > self._heard + _FAILOVER_SECONDS and self._may_promote(view):
            view, self._heard = View(view.epoch + 1, name, False), now
        if view != old:
            record = {"last failover": view.epoch} if view.primary != old.primary else {}
            self._table.update({"view": view, **record})
            self.host.log(str(view))
        return view

    def _may_promote(self, view: View) -> bool:
        if self.host.bug == "fails-over-once" and "last failover" in self._table.rows:
            return False
        return view.in_sync or self.host.bug == "lagging-backup-promoted"


class Replica(Server):
    """The primary or the backup. The backup forwards its clients' requests."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        [self._monitor], [self._other] = self.pools("monitor"), self.pools("replica")
        self._table = Table(host)
        rows = self._table.rows
        self._view = View(*rows.get("view", (0, "", False)))
        self._log: list[_Entry] = [rows[str(index)] for index in range(rows.get("length", 0))]
        self._sent = len(self._log)  # This is only a guess, which the backup checks.
        self._lock = asyncio.Lock()

    async def background(self) -> None:
        """Send heartbeats, and bring a backup that is out of sync up to date."""
        while True:
            with suppress(OSError, RefusedError):
                await self._report(self._view.epoch, self._view.in_sync or None)
                if self._view.primary == self.host.name and not self._view.in_sync:
                    await self._catch_up(self._view)
            await asyncio.sleep(_HEARTBEAT_SECONDS)

    async def on_view(self) -> View:
        """Return the latest view that this node knows."""
        return self._view

    async def on_add(self, element: int) -> None:
        """Add *element* to the set."""
        await self._route(element)

    async def on_elements(self) -> Any:
        """Return the set."""
        return await self._route(None)

    async def on_execute(self, element: int | None) -> list[int] | None:
        """As the primary, add *element*, or return the set if it is None."""
        async with self._lock:
            view = self._view
            if view.primary != self.host.name:
                raise RefusedError("this node is not the primary")
            if element is not None:
                self._store(len(self._log), [[view.epoch, element]])
            result = [one for _, one in self._log] if element is None else None
            if view.in_sync:
                try:
                    await self._push(view)
                except (OSError, RefusedError):
                    await self._drop_backup(view)
            return result

    async def on_replicate(
        self, fields: list[Any], start: int, previous: _Entry | None, entries: list[_Entry]
    ) -> int | None:
        """Store *entries* from the index *start*, or return the index to send from instead."""
        view = View(*fields)
        if view.epoch < self._view.epoch:
            raise RefusedError("there is a later epoch")
        self._adopt(view)
        by_offset = self.host.bug == "rejoin-by-offset"
        if start > len(self._log):
            return len(self._log)
        if start and self._log[start - 1] != previous and not by_offset:
            return 0
        for index, entry in enumerate(entries, start):
            if index == len(self._log) or (self._log[index] != entry and not by_offset):
                self._store(index, entries[index - start :])
                break
        return None

    async def _route(self, element: int | None) -> Any:
        if self._view.primary == self.host.name:
            return await self.on_execute(element)
        return await self._other.call("execute", element)

    async def _push(self, view: View) -> None:
        if view != self._view:
            raise RefusedError("the view has changed")
        log = self._log.copy()
        start: int | None = min(self._sent, len(log))
        while start is not None:
            previous = log[start - 1] if start else None
            start = await self._other.call("replicate", view, start, previous, log[start:])
        self._sent = len(log)

    async def _catch_up(self, view: View) -> None:
        await self._push(view)  # Clients do not wait for the bulk of the log, or for a timeout.
        async with self._lock:
            await self._push(view)
            if self._view == view:
                self._set_view(view._replace(in_sync=True))  # The next heartbeat reports it.

    async def _drop_backup(self, view: View) -> None:
        with suppress(OSError, RefusedError):
            await self._report(view.epoch, in_sync=False)
        if self._view == view and self.host.bug == "async-fallback":
            self._set_view(view._replace(in_sync=False))
        elif self._view != View(view.epoch + 1, self.host.name, False):
            raise ConnectionError("neither the backup nor the monitor confirmed the request")

    async def _report(self, epoch: int, in_sync: bool | None) -> None:
        self._adopt(View(*await self._monitor.call("report", self.host.name, epoch, in_sync)))

    def _adopt(self, view: View) -> None:
        if view.epoch > self._view.epoch:
            self._set_view(view)

    def _set_view(self, view: View) -> None:
        self._table.update({"view": view})
        self._view = view
        self.host.log(str(view))

    def _store(self, start: int, entries: list[_Entry]) -> None:
        rows = {str(index): entry for index, entry in enumerate(entries, start)}
        self._table.update({**rows, "length": start + len(entries)})
        self._log[start:] = entries
