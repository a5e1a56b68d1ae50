"""A store closes once, after its pending writes, and keeps all that it acknowledged."""

from __future__ import annotations

import threading
from functools import partial
from pathlib import Path

import anyio
import pytest

from huffleraft.core.effects import Persist
from huffleraft.errors import StorageFailed
from huffleraft.node.ports import Recovered
from huffleraft.node.store.directory import DataDirectory
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from tests.huffleraft.node.store.strategies import FOUNDING, commands

pytestmark = pytest.mark.anyio


async def recovered_from(path: Path) -> Recovered:
    store, recovered = await open_sqlite(path)
    await store.close()
    return recovered


async def busy_store(path: Path, resume: threading.Event) -> SqliteStore:
    """Open a store whose writer thread is blocked until *resume* is set."""
    store, _ = await open_sqlite(path, found=FOUNDING)
    store._writer.submit(lambda: resume.wait(10))
    return store


async def test_a_write_in_flight_finishes_before_the_store_closes(tmp_path: Path) -> None:
    resume = threading.Event()
    store = await busy_store(tmp_path, resume)
    acknowledged: list[int] = []

    async def write(index: int) -> None:
        await store.write((Persist(index, entries=commands(index, 1)),))
        acknowledged.append(index)

    async with anyio.create_task_group() as group:
        group.start_soon(write, 2)
        await anyio.wait_all_tasks_blocked()
        group.start_soon(store.close)
        await anyio.wait_all_tasks_blocked()
        resume.set()
    assert acknowledged == [2]
    with pytest.raises(StorageFailed, match="it is closed"):
        await write(3)
    assert (await recovered_from(tmp_path)).entries[1:] == commands(2, 1)


async def test_a_write_after_close_was_called_is_refused_and_changes_nothing(
    tmp_path: Path,
) -> None:
    resume = threading.Event()
    store = await busy_store(tmp_path, resume)

    async def write_too_late() -> None:
        with pytest.raises(StorageFailed, match="it is closed"):
            await store.write((Persist(1, entries=commands(2, 1)),))

    async with anyio.create_task_group() as group:
        group.start_soon(store.close)
        await anyio.wait_all_tasks_blocked()
        group.start_soon(write_too_late)
        await anyio.wait_all_tasks_blocked()
        resume.set()
    assert len((await recovered_from(tmp_path)).entries) == 1


async def test_a_second_call_to_close_waits_until_the_store_is_closed(tmp_path: Path) -> None:
    resume = threading.Event()
    store = await busy_store(tmp_path, resume)

    async def close_and_claim() -> None:
        await store.close()
        DataDirectory.claim(tmp_path).release()

    async with anyio.create_task_group() as group:
        group.start_soon(close_and_claim)
        group.start_soon(close_and_claim)
        await anyio.wait_all_tasks_blocked()
        resume.set()


async def test_a_cancelled_close_still_finishes(tmp_path: Path) -> None:
    resume = threading.Event()
    store = await busy_store(tmp_path, resume)
    async with anyio.create_task_group() as group:
        group.start_soon(store.close)
        await anyio.wait_all_tasks_blocked()
        group.cancel_scope.cancel()
        resume.set()
    assert (await recovered_from(tmp_path)).boot == 2


async def test_a_store_whose_thread_died_fails_instead_of_waiting_for_it(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    store._writer._jobs.put(None)
    store._writer._thread.join(10)
    with anyio.fail_after(10):
        with pytest.raises(StorageFailed, match="the writer thread has exited"):
            await store.write((Persist(1, entries=commands(2, 1)),))
        await store.close()
    assert "the database could not be closed" in caplog.text


async def test_a_cancelled_open_closes_the_store_cleanly(tmp_path: Path) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    await store.write((Persist(1, entries=commands(2, 5)),))
    await store.close()
    with anyio.CancelScope() as scope:
        scope.cancel()
        await open_sqlite(tmp_path)
    assert scope.cancelled_caught
    recovered = await recovered_from(tmp_path)
    assert recovered.entries[1:] == commands(2, 5)


async def test_a_cancelled_bootstrap_either_completes_or_does_not_start(tmp_path: Path) -> None:
    async with anyio.create_task_group() as group:
        group.start_soon(partial(open_sqlite, tmp_path, found=FOUNDING))
        await anyio.wait_all_tasks_blocked()
        group.cancel_scope.cancel()
    assert len((await recovered_from(tmp_path)).entries) == 1
