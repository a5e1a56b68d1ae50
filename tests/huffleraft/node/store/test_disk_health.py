"""A node reports a slow disk, a hung disk and a failing path, and can be stopped meanwhile."""

import logging
import threading
from itertools import count
from pathlib import Path
from time import monotonic

import anyio
import pytest

from huffleraft import RaftStore
from huffleraft.errors import MemberRemoved, StorageFailed
from huffleraft.node.http.metrics import RequestCounts, render_metrics
from huffleraft.node.service import status
from huffleraft.node.settings import NodeSettings
from huffleraft.node.store import disk_health, sqlite, wal, writer
from huffleraft.node.store.directory import WAL
from huffleraft.node.store.disk_health import DiskHealth
from tests.huffleraft.node.store.strategies import FOUNDING
from tests.huffleraft.node.store.test_file_guard import anyio_backend, append, node  # noqa: F401

# ruff: noqa: F811  # the imported fixtures

pytestmark = pytest.mark.anyio

UNFLUSHED = NodeSettings(flush_interval=3600, verify_interval=None)
"""With these settings, a node still has rows to write when it stops."""


@pytest.fixture
def hang(monkeypatch):
    """An event to wait for in place of the disk. The health checks run often during the test."""
    monkeypatch.setattr(writer, "_WATCH_EVERY", 0.01)
    monkeypatch.setattr(disk_health, "_STALLED_AFTER", 0.02)
    event = threading.Event()
    yield event
    event.set()


def next_call(thread, name):
    """Return an event that is set once the writer's callback *name* has run from start to end."""
    callback, has_run = getattr(thread, name), anyio.Event()

    def notifying(*arguments):
        setattr(thread, name, callback)
        result = callback(*arguments)
        thread.call_on_loop(has_run.set)
        return result

    setattr(thread, name, notifying)
    return has_run


async def until(store, condition):
    """Wait until *condition* holds after a new check of the disk's health."""
    with anyio.fail_after(20):
        while True:
            await next_call(store._opened.store._writer, "on_watch").wait()
            if condition():
                return


def metrics(store):
    return render_metrics(store.local_api.facts(), RequestCounts()).decode()


def test_a_disk_is_slow_while_most_of_its_recent_writes_are(caplog):
    health, verdicts = DiskHealth(Path("/data")), []
    for seconds in (9, 0, 0.5, 0.5, 0.5, 0, 0, 0):
        health.wrote(monotonic() - seconds, monotonic())
        health.update(0, None)
        verdicts.append(health.slow is not None)
    assert verdicts == [False] * 3 + [True] * 4 + [False]
    assert caplog.text.count("the disk of /data is slow") == 1
    for _ in range(5):
        health.wrote(monotonic() - 100, monotonic() - 99)
    health.update(0, None)
    assert health.slow is None


@pytest.mark.long
async def test_a_slow_disk_is_reported_by_a_node_that_stays_ready(node, monkeypatch):
    monkeypatch.setattr(writer, "_WATCH_EVERY", 0.01)
    monkeypatch.setattr(sqlite, "monotonic", count(monotonic(), 0.5).__next__)
    async with RaftStore.open(node, listen=None) as store:
        for key in "abc":
            await store.set(key, b"1")
        await until(store, lambda: "huffleraft_disk_slow 1" in metrics(store))
        shown, facts = await store.status(), store.local_api.facts()
    assert shown["ready"]
    assert shown["disk_slow"] == f"the disk of {node} is slow: a write takes 0.50 s"
    assert facts.disk_write_seconds / facts.disk_writes == pytest.approx(0.5)


@pytest.mark.long
@pytest.mark.parametrize("where", ["a job", "idle work"])
async def test_a_hung_disk_is_reported_until_it_responds(where, node, hang, caplog):
    caplog.set_level(logging.INFO)
    async with RaftStore.open(node, listen=None) as store:
        await store.set("a", b"1")
        thread, has_begun = store._opened.store._writer, anyio.Event()

        def stall():
            thread.call_on_loop(has_begun.set)
            hang.wait()

        if where == "idle work":
            thread.on_idle = stall
        thread.submit(stall if where == "a job" else int)
        await has_begun.wait()
        await until(store, lambda: "huffleraft_disk_stalled 1" in metrics(store))
        shown = await store.status()
        hang.set()
        await until(store, lambda: "huffleraft_disk_stalled 0" in metrics(store))
        await store.set("a", b"2")
    assert not shown["ready"]
    assert shown["disk_stalled"].startswith(f"the disk of {node} has not responded")
    assert "has not responded" in caplog.text
    assert "is no longer stalled" in caplog.text


@pytest.mark.long
@pytest.mark.parametrize("anyio_backend", ["asyncio", "trio"])
@pytest.mark.parametrize("is_removed", [False, True])
async def test_a_hung_disk_does_not_keep_a_node_from_stopping(is_removed, node, hang, monkeypatch):
    expected = MemberRemoved if is_removed else StorageFailed
    with monkeypatch.context() as patch, pytest.raises(expected):  # noqa: PT012
        async with RaftStore.open(node, listen=None) as store:
            await store.set("a", b"1")
            await store._opened.machine.flush()
            thread = store._opened.store._writer
            patch.setattr(sqlite, "_ABANDON_AFTER", 0.03)
            thread.submit(hang.wait)
            if is_removed:
                store._opened.node.told_to_leave()
                await anyio.sleep_forever()
    hang.set()
    thread._thread.join()
    async with RaftStore.open(node, listen=None) as store:
        assert (await store.get("a")).value == b"1"


@pytest.mark.usefixtures("hang")
async def test_a_long_job_is_not_abandoned_while_its_operations_return(node, monkeypatch):
    monkeypatch.setattr(sqlite, "_ABANDON_AFTER", 0.035)
    async with RaftStore.open(node, listen=None) as opened:
        store, watched = opened._opened.store, threading.Semaphore(0)
        close, on_watch = store._close, store._writer.on_watch
        busy = []

        def watch(seconds):  # the watcher sees each slow operation once, whatever the load
            if store._closing is None:
                return
            on_watch(seconds)
            busy.append(opened.local_api.is_using_disk)
            watched.release()
            returned.acquire(timeout=5 if len(busy) < 10 else 0)

        def close_slowly():
            for _ in range(10):
                with store._database.errors():
                    assert watched.acquire(timeout=20)
                returned.release()
            store._writer.on_watch = lambda _: None
            close()

        returned = threading.Semaphore(0)
        store._close, store._writer.on_watch = close_slowly, watch
    assert store.close_error is None
    assert busy[1:10] == 9 * [True]
    store._writer._thread.join()
    assert not opened.local_api.is_using_disk


@pytest.mark.long
@pytest.mark.usefixtures("hang")
async def test_a_node_names_the_path_that_it_waits_for_and_can_be_stopped(node):
    with pytest.raises(StorageFailed, match="was deleted or moved"):  # noqa: PT012
        async with RaftStore.open(node, listen=None, settings=UNFLUSHED) as store:
            await store.set("a", b"1")
            node.rename(node.with_name("moved"))
            await until(store, lambda: "No such file" in str(store._opened.store.health.stalled))
            shown = await store.status()
    assert not shown["ready"]
    assert f"{node}/huffleraft.db" in shown["disk_stalled"]
    assert not node.exists()


async def test_scrapes_share_a_hung_measurement_and_keep_their_gauges(node, hang, monkeypatch):
    monkeypatch.setattr(status, "_DISK_TIMEOUT", 0.001)
    async with RaftStore.open(node, listen=None) as store:
        known, began = store.local_api.facts().disk_bytes, []
        sizes = store._opened.store.sizes
        monkeypatch.setattr(sizes, "_measure", lambda: (began.append(1), hang.wait(20)))
        for _ in range(3):
            assert (await store.local_api.measured_facts()).disk_bytes == known
        await store.set("a", b"1")
    assert known["database"]
    assert len(began) <= 1


@pytest.mark.parametrize("has_reads", [False, True])
async def test_the_last_write_is_padded_only_after_a_pause_in_writes(has_reads, node, monkeypatch):
    now = 100.0
    for module in (writer, sqlite):
        monkeypatch.setattr(module, "monotonic", lambda: now)
    monkeypatch.setattr(writer, "_IDLE_AFTER", 0.001)
    monkeypatch.setattr(writer, "_QUIET_EVERY", 3600 if has_reads else 0.002)
    store, _ = await sqlite.open_sqlite(node, found=FOUNDING)
    await append(store, 2)
    frames, rested = wal.scan(node / WAL).good, next_call(store._writer, "on_idle")
    await store.fetch(["a"])
    await rested.wait()
    assert wal.scan(node / WAL).good == frames
    settled = next_call(store._writer, "on_quiet")  # it follows the idle work of a quiet store
    now += 3600
    if has_reads:
        await store.fetch(["a"])
    await settled.wait()
    assert wal.scan(node / WAL).good == frames + 3
    await store.close()
