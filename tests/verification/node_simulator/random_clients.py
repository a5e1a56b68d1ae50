"""Clients that use every operation and option. `oracle` checks most of their results."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from io import BytesIO
from random import Random
from typing import TypeVar

from huffleraft.core.invariants import require
from huffleraft.errors import HistoryGone, HuffleraftError, OutcomeUnknown
from huffleraft.node.codec.keys import CLIENTS_END
from huffleraft.node.kv import key_rows
from huffleraft.node.kv import transactions as steps
from huffleraft.node.kv.commands import Set, Transact, decode_command, encode_command
from huffleraft.node.kv.results import Transacted
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.node.machine.ranges import Range
from huffleraft.node.ports import Row, SnapshotCopy
from huffleraft.node.store.snapshots.format import RowsPage, read_pages
from huffleraft.raftstore.store import RaftStore
from tests.huffleraft.node.kv.reference.reads import should_stop_waiting
from tests.huffleraft.node.kv.reference.validity import is_valid
from tests.huffleraft.node.kv.reference_adapter import plain_command
from tests.huffleraft.node.kv.replicas import valid_command, valid_query
from tests.huffleraft.node.kv.workload import LOCKS, Workload
from tests.verification.node_simulator.cluster import Gone, NodeCluster
from tests.verification.node_simulator.disks import disk_in_use

T = TypeVar("T")

TIMEOUT = 1.0
OWN_LOCK = "c/lock"
"""A lock that the random commands do not queue for, so that it changes hands often."""

OWN_LEASE = 7
"""The id that the lease owner grants again and again."""


class RandomClients:
    """Each method is one action on a random node. No action writes the key *spared*."""

    def __init__(self, cluster: NodeCluster, chance: Random, spared: str) -> None:
        self._cluster, self._chance = cluster, chance
        self._referee = cluster.oracle.referee
        self._workload = Workload(chance, self._referee, spared)
        self._goes_on: Callable[[], bool] = lambda: False

    async def run(self, goes_on: Callable[[], bool]) -> None:
        """Run all kinds of clients for as long as *goes_on* is true."""
        self._goes_on = goes_on
        pauses = [
            *[(self.write, 0.05)] * 3, (self.read, 0.05), (self.ask_about_lease, 0.6),
            (self.burst, 4.0), (self.own_lease, 0.1), *[(self.lock, 0.1)] * 4,
            (self.watch, 0.1), (self.race_expiry, 0.01), (self.back_up, 0.5),
        ]  # fmt: skip
        await asyncio.gather(*(self._repeat(action, pause) for action, pause in pauses))

    async def _repeat(self, action: Callable[[], Awaitable[None]], pause: float) -> None:
        while self._goes_on():
            await asyncio.sleep(self._chance.uniform(0, pause))
            with suppress(Gone, HuffleraftError):
                await action()

    async def _ask(self, what: Callable[[RaftStore], Awaitable[T]]) -> T:
        return await self._cluster.ask(self._chance.choice(list(self._cluster.nodes)), what)

    async def _propose(self, command: bytes) -> None:
        await self._ask(lambda store: store._node.api.write(command, TIMEOUT, forward=True))

    async def _transact(self, *then: steps.Step, session: SessionStamp | None = None) -> Transacted:
        result = await self._ask(
            lambda store: store.transact(*then, timeout=TIMEOUT, session=session)
        )
        self._cluster.oracle.leases.revoked(result.index)
        return result

    async def write(self) -> None:
        """Send a random command."""
        terms = [
            one.server.current_term for one in self._cluster.records.nodes.values() if one.server
        ]
        payload = valid_command(self._workload, self._referee, max(terms, default=1))
        plain = plain_command(payload)
        is_plain = plain["do"] == "transact" and plain["session"] is None and not plain["prefix"]
        if is_plain and is_valid(plain, self._referee.limits):
            command = decode_command(payload)
            assert isinstance(command, Transact)
            asked = command.transaction
            outcome = await self._ask(lambda store: store._keys.transact(asked, timeout=TIMEOUT))
            self._cluster.oracle.leases.revoked(outcome.index)
        else:
            await self._propose(payload)

    async def burst(self) -> None:
        """Send one node more writes, or more bytes, than it may hold, and one that is too large."""
        value = bytes(self._chance.choice([1, 200]))
        large = Transact(steps.Transaction(then=(steps.Put("n", bytes(200)),) * 4))
        commands = [encode_command(one) for one in (large, *[Set("n", value)] * 24)]

        async def send(store: RaftStore) -> None:
            writes = [store._node.api.write(one, TIMEOUT, forward=True) for one in commands]
            for outcome in await asyncio.gather(*writes, return_exceptions=True):
                if isinstance(outcome, Exception) and not isinstance(outcome, HuffleraftError):
                    raise outcome

        await self._ask(send)

    async def back_up(self) -> None:
        """Make a backup while the others write, and compare it with the model at its index."""

        async def download(store: RaftStore) -> tuple[SnapshotCopy, bytes] | None:
            disk_in_use().idle_steps = self._chance.choice([0, 100])
            await store.local_api.make_backup(timeout=TIMEOUT)
            return await store.local_api.read_backup(0, 1 << 20)

        if backup := await self._ask(download):
            copy, data = backup
            pages, state = list(read_pages(BytesIO(data), copy)), self._referee.states[copy.index]
            found = {
                key.decode(): key_rows.plain(Row(*row))
                for page in pages
                if isinstance(page, RowsPage)
                for key, *row in page.records
                if b"" < key < CLIENTS_END
            }
            keys = state["keys"].items()
            expected = {key: (one["value"], one["version"], one["index"]) for key, one in keys}
            require(found == expected, "BackupIsTheModels", "{}, not {}", found, expected)
            found = {
                one[0]: one[1:3]
                for page in pages
                if not isinstance(page, RowsPage)
                for one in page.records
            }
            expected = {
                id_: (one["sequence"], one["used"]) for id_, one in state["sessions"].items()
            }
            require(found == expected, "BackupIsTheModels", "{}, not {}", found, expected)

    async def read(self) -> None:
        """Send a random query, with a random consistency."""
        query = valid_query(self._workload, self._referee)
        how = {"consistency": self._chance.choice(["linearizable", "lease", "stale"])}
        await self._ask(lambda store: store._node.api.read(query, TIMEOUT, forward=True, **how))

    async def ask_about_lease(self) -> None:
        """Renew a random lease, or ask how long it has left."""
        lease = self._workload.lease()
        name = self._chance.choice(["renew_lease", "lease_time_left"])
        await self._ask(lambda store: getattr(store._keys, name)(lease, timeout=TIMEOUT))

    async def own_lease(self) -> None:
        """Grant a lease with some keys, renew it, and revoke it or wait until it has expired."""
        keys = [f"b/{number}" for number in range(self._chance.choice([1, 3, 5]))]
        puts = [steps.Put(key, b"", OWN_LEASE) for key in keys]
        if OWN_LEASE not in self._referee.state["leases"]:
            await self._transact(steps.Grant(self._chance.choice([1, 1, 2]), OWN_LEASE), *puts)
        for _ in range(self._chance.randint(0, 2)):
            await asyncio.sleep(self._chance.uniform(0, 0.9))
            await self._ask(lambda store: store._keys.renew_lease(OWN_LEASE, timeout=TIMEOUT))
        if self._chance.random() < 0.5:
            await self._revoke(OWN_LEASE)
        while OWN_LEASE in self._referee.state["leases"] and self._goes_on():  # noqa: ASYNC110
            await asyncio.sleep(0.02)

    async def _revoke(self, lease: int) -> None:
        """End *lease* under a session. The first attempt may be cut short, and is repeated."""
        stamp = SessionStamp(await self._ask(lambda store: store.register_session()), 1)
        with suppress(Gone, OutcomeUnknown, TimeoutError):
            async with asyncio.timeout(self._chance.choice([0.03, None])):
                await self._transact(steps.End(lease), session=stamp)
        await self._transact(steps.End(lease), session=stamp)

    async def race_expiry(self) -> None:
        """Renew a lease, or grant its id again, while the command that expires it is in flight."""
        try:
            async with asyncio.timeout(0.5):
                lease = await self._cluster.oracle.next_expiry()
        except TimeoutError:
            return
        if self._chance.random() < 0.5:
            await self._ask(lambda store: store._keys.renew_lease(lease, timeout=TIMEOUT))
        else:
            await self._transact(steps.End(lease), steps.Grant(1, lease))

    async def lock(self) -> None:
        """Queue for a lock. Then give up, or hold it until it is released or expires."""
        lease = (await self._transact(steps.Grant(1))).steps[0].lease
        acquire = steps.Acquire(self._chance.choice([LOCKS[1], *[OWN_LOCK] * 3]), b"", lease)
        while not (tried := await self._transact(acquire)).steps[0].succeeded and self._goes_on():
            await self._ask(lambda store: self._wait_for_lock(store, acquire, tried.index))
            if self._chance.random() < 0.3:
                await self._transact(steps.End(lease))
                return
        await asyncio.sleep(self._chance.uniform(0, 0.1))
        if self._chance.random() < 0.93:
            await self._transact(steps.End(lease))

    async def _wait_for_lock(self, store: RaftStore, asked: steps.Acquire, after: int) -> None:
        """Wait for a lock, and check that the wait ends exactly when a retry is worthwhile."""
        machine = store._opened.machine
        waiting = asyncio.ensure_future(
            store._keys.wait_for_lock(asked.key, asked.lease, after, 0.6)
        )
        await asyncio.wait([waiting], timeout=0.5)
        first = machine.last_applied
        is_woken = await waiting
        states = [self._referee.states[index] for index in range(after, machine.last_applied + 1)]
        due = [should_stop_waiting(state, asked.key, asked.lease) for state in states]
        if is_woken:
            require(any(due), "OnlyTheFirstWaiterWakes", "{} after {}", asked, after)
        elif first >= after:
            require(not all(due[first - after :]), "TheFirstWaiterWakes", "{} at {}", asked, first)

    async def watch(self) -> None:
        """Watch a range from a recent index, and resume the watch on other nodes."""
        bounds = self._workload.bounds()
        told = self._referee.state["index"] - self._chance.randint(0, 20)
        with suppress(HistoryGone):
            for _ in range(3):
                told = await self._ask(partial(self._follow, bounds=bounds, told=told))

    async def _follow(self, store: RaftStore, bounds: tuple[bytes, bytes], told: int) -> int:
        """Watch at one node for a while, and return the index up to which it has reported."""
        machine = store._opened.machine
        await store._keys.watch_from(told, timeout=TIMEOUT)
        with store._keys.watching(Range.between(*bounds), told) as watch:
            for _ in range(5):
                waiting = asyncio.ensure_future(watch.next())
                await asyncio.wait([waiting], timeout=0.1)
                applied = machine.last_applied  # what it has by now must be reported at once
                await asyncio.wait([waiting], timeout=0.02)
                changes = () if waiting.cancel() else waiting.result()
                until = watch.position if changes else max(watch.position, applied)
                self._referee.check_changes([bounds], told, until, changes)
                told = watch.position
        return told
