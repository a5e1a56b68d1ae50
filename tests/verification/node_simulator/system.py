"""Replaces time, randomness and size limits. This must happen before the product is imported.

A limit that is never reached is never tested. So pages, chunks and caches hold only a few rows
here, and even a small state needs several of each.
"""

from __future__ import annotations

import logging
import random
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import islice
from typing import TYPE_CHECKING

from jepsen_lite.targets.huffleraft.simulation import system

if TYPE_CHECKING:
    from sqlalchemy import Connection

    from huffleraft.core import Entry
    from huffleraft.node.store.raft_log import Tail
    from huffleraft.node.store.snapshots.format import Page


def install() -> system.Clock:
    """Switch this process to simulated time permanently, and return the clock."""
    clock = system.install()
    system.reseed(0)  # some modules draw random numbers on import
    logging.getLogger("huffleraft").addHandler(logging.NullHandler())  # faults are expected
    _make_bounds_small()
    _replace_thread()
    return clock


def _make_bounds_small() -> None:
    from huffleraft.node.runtime.peers import message_frames  # noqa: PLC0415 - by now time is replaced
    from huffleraft.node.store.snapshots import format as pages  # noqa: PLC0415

    message_frames.CHUNK_BYTES = 300
    pages.PAGE_BYTES = 500
    from huffleraft.node.machine import engine  # noqa: PLC0415
    from huffleraft.node.runtime.requests import admission  # noqa: PLC0415
    from huffleraft.node.store import maintenance, raft_log  # noqa: PLC0415
    from huffleraft.node.store.snapshots import frozen, restore, saved, store  # noqa: PLC0415
    from tests.verification.node_simulator.limits import small_bounds  # noqa: PLC0415

    restore.BATCH_PAGES = 1
    frozen.STEP_BYTES, saved._AT_ONCE = 1, 3
    raft_log.BATCH_BYTES_MAX = 400
    maintenance.KEPT_PAGES, maintenance.KEPT_PAGES_UNDER_LOAD = 1, 4
    store._JOB_SECONDS = 0.0  # a run must not depend on real time
    admission._IN_FLIGHT_MIN, admission._INITIAL_THROUGHPUT = 4_000, 40_000.0
    engine.Engine._default_bounds = property(
        lambda _: small_bounds(random.Random()), lambda *_: None
    )


def _replace_thread() -> None:
    from huffleraft.node.store import keyspace, raft_log, sqlite  # noqa: PLC0415
    from huffleraft.node.store.database import Database  # noqa: PLC0415
    from huffleraft.node.store.snapshots.format import RowsPage  # noqa: PLC0415
    from huffleraft.node.store.snapshots.frozen import FrozenRows  # noqa: PLC0415
    from tests.verification.node_simulator.disks import SimulatedWriter, disk_in_use  # noqa: PLC0415

    wrote, transaction, append = Database.wrote, Database.transaction, raft_log.append
    all_pages = FrozenRows._all_pages

    @contextmanager
    def begun(database: Database, frames: int) -> Iterator[Connection]:
        with transaction(database, frames) as connection:
            yield connection
            disk_in_use().require_room()  # as late as possible, just before the commit

    def appended(
        database: Database, tail: Tail, entries: tuple[Entry, ...], committed: int = 0
    ) -> tuple[Tail, int]:
        if not database._driver.in_transaction:
            disk_in_use().require_room()
        return append(database, tail, entries, committed)

    def committed(database: Database, frames: int) -> None:
        wrote(database, frames)
        disk_in_use().committed()

    def slow_pages(*arguments: object) -> Iterator[Page]:
        disk, pages = disk_in_use(), all_pages(*arguments)
        most, disk.idle_steps = disk.idle_steps, 0
        while most:
            yield from [RowsPage(())] * (idle := disk.chance.randint(0, most))
            yield from islice(pages, 1)
            most -= idle
        yield from pages

    FrozenRows._all_pages = slow_pages
    sqlite.Writer = SimulatedWriter
    keyspace.can_visit = lambda: True  # as in the thread that is replaced
    Database.transaction = begun
    raft_log.append = appended
    Database.wrote = committed
    Database.require_room = lambda *_: disk_in_use().require_room()  # for the files beside it
