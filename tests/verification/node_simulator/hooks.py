"""Hooks that notify the checks and the fault injector of what happens inside a node."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path

from huffleraft.core import Effect, Persist, Server, Snapshot
from huffleraft.core.policies.readiness import Readiness
from huffleraft.errors import HuffleraftError, StorageFull
from huffleraft.node.codec.peer_messages import SnapshotWanted
from huffleraft.node.machine.engine import Engine
from huffleraft.node.ports import Recovered, SnapshotCopy
from huffleraft.node.runtime.requests.api import RequestApi
from huffleraft.node.runtime.requests.pending import Answer
from huffleraft.node.runtime.snapshots.sender import SnapshotSender
from huffleraft.node.runtime.step_log import StepLog
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.sqlite import SqliteStore
from huffleraft.raftstore.lifecycle import opening
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.support.small_limits import REACHED
from tests.verification.node_simulator.limits import FULL_AT_INSTALL
from tests.verification.node_simulator.records import Records
from tests.verification.progress.watcher import Watcher


class Moments:
    """Lets a fault wait until a node is to `copy`, `prepare`, `verify` or `restore` a snapshot."""

    def __init__(self) -> None:
        self._awaited: dict[str, asyncio.Future[str]] = {}

    async def next(self, work: str) -> str:
        """Wait until a node is about to start *work*, and return its name."""
        future = asyncio.get_running_loop().create_future()
        return await asyncio.shield(self._awaited.setdefault(work, future))

    def begins(self, work: str) -> None:
        """Report that the current node is starting *work*."""
        if (awaited := self._awaited.pop(work, None)) is not None:
            awaited.set_result(_running())


def _running() -> str:
    life = NODE.get()
    assert life is not None, "a node does it"
    return life.node


def listen(records: Records, moments: Moments) -> None:
    """Install hooks that report to *records* and *moments*, for the rest of this process."""
    write, verify, restore = SqliteStore.write, SqliteStore.finish_staged, SqliteStore.restore
    open_sqlite, begin, propose = opening.open_sqlite, StepLog.recovered, RequestApi.write
    copy, prepare, postpone = Engine.copy, SqliteStore.prepare_staged, Readiness.postpone_campaign

    async def written(store: SqliteStore, writes: Sequence[Persist], *history: object) -> None:
        await write(store, writes, *history)
        if writes:  # an idle node writes only its history
            records.written(_running(), writes)

    async def copied(machine: Engine, *how: Callable) -> SnapshotCopy:
        moments.begins("copy")
        return await copy(machine, *how)

    async def prepared(store: SqliteStore) -> None:
        moments.begins("prepare")
        await prepare(store)

    async def verified(store: SqliteStore) -> None:
        moments.begins("verify")
        await verify(store)

    async def restored(store: SqliteStore, snapshot: Snapshot) -> None:
        moments.begins("restore")
        try:
            await restore(store, snapshot)
        except StorageFull:
            REACHED[FULL_AT_INSTALL] += 1
            raise

    async def opened(folder: Path, *, found: Founding | None) -> tuple[SqliteStore, Recovered]:
        store, recovered = await open_sqlite(folder, found=found)
        records.opened(recovered)
        return store, recovered

    def begun(log: StepLog, server: Server, effects: tuple[Effect, ...], now: float) -> None:
        records.begins(server, effects)
        begin(log, server, effects, now)

    async def proposed(api: RequestApi, command: bytes, *seconds: float, **how: bool) -> Answer:
        own = records.attempts.begin(command)
        try:
            return await propose(api, own, *seconds, **how)
        except HuffleraftError as error:
            records.attempts.failed(own, error)
            raise

    def postponed(
        readiness: Readiness, server: Server, deadline: float, now: float
    ) -> float | None:
        later = postpone(readiness, server, deadline, now)
        if later is not None:
            records.postponed_campaign(server)
        return later

    SqliteStore.write, SqliteStore.finish_staged, SqliteStore.restore = written, verified, restored
    opening.open_sqlite, StepLog.recovered, RequestApi.write = opened, begun, proposed
    Engine.copy, SqliteStore.prepare_staged = copied, prepared
    Readiness.postpone_campaign = postponed


def listen_to_transfers(records: Records, watcher: Watcher) -> None:
    """Report each acknowledgement of snapshot data to *watcher*, when its leader receives it."""
    wanted = SnapshotSender.wanted

    def acknowledged(sender: SnapshotSender, source: str, answer: SnapshotWanted) -> None:
        leader = sender._context.server
        if offer := records.offers.get((leader.id, answer.number)):
            leadership = watcher.leaderships[leader.id, offer.install.term]
            if source in leader.streams:
                leadership.note_bytes(source, (offer.draft or offer).digest, answer.offset)
            else:
                leadership.note_sign_of_life(source)
        wanted(sender, source, answer)

    SnapshotSender.wanted = acknowledged
