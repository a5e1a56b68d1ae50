"""Watch responses, as a client sees them on its socket."""

import json
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from typing import Any

import anyio
import pytest
from anyio.abc import SocketStream
from anyio.lowlevel import checkpoint

from huffleraft import RaftStore
from huffleraft.client import Put, long_polls
from huffleraft.naming import parse_endpoint
from huffleraft.node.http import change_streams
from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.service.coordination import Coordination
from huffleraft.node.store.memory import MemoryDisk
from tests.huffleraft.raftstore.stores import TIMEOUT

pytestmark = pytest.mark.anyio


class Watcher:
    """An HTTP/1.1 client that reads one chunk at a time."""

    def __init__(self, stream: SocketStream) -> None:
        self.stream = stream
        self._read = b""

    async def until(self, end: bytes) -> bytes:
        while end not in self._read:
            self._read += await self.stream.receive()
        found, _, self._read = self._read.partition(end)
        return found

    async def chunk(self) -> list[dict[str, Any]]:
        """Return the JSON lines of the next chunk. The final chunk has none."""
        size = int(await self.until(b"\r\n"), 16)
        body = await self.until(b"\r\n")
        assert len(body) == size
        return [json.loads(line) for line in body.splitlines()]


@asynccontextmanager
async def open_watch(store: RaftStore, target: str, version: str = "1.1") -> AsyncIterator[Watcher]:
    address = parse_endpoint(store.address)
    async with await anyio.connect_tcp(address.host, address.port) as stream:
        await stream.send(f"GET {target} HTTP/{version}\r\nHost: localhost\r\n\r\n".encode())
        yield Watcher(stream)


def watches_of(store: RaftStore) -> int:
    machine = store._opened.machine
    assert isinstance(machine, KvStateMachine)
    assert machine.watches is not None
    return len(machine.watches)


async def test_a_stream_from_now_names_the_index_to_resume_from(monkeypatch) -> None:
    watch_from = Coordination.watch_from

    async def overtaken(self, after, **options):
        start = await watch_from(self, after, **options)
        await store.set("a", b"1")
        return start

    monkeypatch.setattr(Coordination, "watch_from", overtaken)
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
            await store.set("b", b"")
            async with open_watch(store, "/v1/watch?key=a") as watcher:
                await watcher.until(b"Huffleraft-Index: ")
                start = int((await watcher.until(b"\r\n\r\n")).split()[0])
                assert start < (await watcher.chunk())[0]["index"]


async def test_a_node_at_its_limit_still_serves_short_polls(monkeypatch) -> None:
    monkeypatch.setattr(change_streams, "HttpSettings", partial(HttpSettings, streams=0))
    async with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
        await store.set("a", b"1")
        for timeout, status in ((4, b"503"), (long_polls.SHORT_POLL_SECONDS, b"200")):
            async with open_watch(store, f"/v1/watch?after_index=0&timeout={timeout}") as watcher:
                assert (await watcher.until(b"\r\n")).split()[1] == status


async def test_each_change_is_a_line_and_the_stream_closes_with_the_node() -> None:
    with anyio.fail_after(TIMEOUT):
        async with AsyncExitStack() as watching:
            async with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
                await store.set("a", b"1")
                watched = open_watch(store, "/v1/watch?prefix=a&after_index=0")
                watcher = await watching.enter_async_context(watched)
                head = await watcher.until(b"\r\n\r\n")
                assert head.startswith(b"HTTP/1.1 200 ")
                assert b"Transfer-Encoding: chunked" in head
                assert b"X-Accel-Buffering: no" in head
                (first,) = await watcher.chunk()
                assert [(one["key"], one["value"]) for one in first["keys"]] == [("a", "MQ==")]
                await store.transact(Put("a/1", b""), Put("b", b""), Put("a/2", b""))
                (second,) = await watcher.chunk()
                assert [one["key"] for one in second["keys"]] == ["a/1", "a/2"]
            with pytest.raises((anyio.EndOfStream, anyio.BrokenResourceError)):
                await watcher.chunk()


async def test_a_poll_returns_at_once_or_when_its_timeout_expires() -> None:
    target = "/v1/watch?key=a&timeout=9&after_index="
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
            done = await store.set("a", b"1")
            async with open_watch(store, f"{target}0") as watcher:
                await watcher.until(b"\r\n\r\n")
                body = json.loads(await watcher.until(b"\n"))
                assert [change["index"] for change in body["changes"]] == [done.index]
                again = f"{target}{body['index']}".replace("timeout=9", "timeout=0.01")
                await watcher.stream.send(
                    f"GET {again} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode()
                )
                await watcher.until(b"\r\n\r\n")
                body["changes"] = []
                assert json.loads(await watcher.until(b"\n")) == body


async def test_a_watch_of_quiet_keys_reports_the_index_up_to_which_nothing_changed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("huffleraft.node.http.change_streams.MARK_SECONDS", 0.01)
    with anyio.fail_after(TIMEOUT):
        async with (
            RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store,
            open_watch(store, "/v1/watch?key=a") as quiet,
        ):
            await quiet.until(b"\r\n\r\n")
            last = (await store.set("other", b"")).index
            while await quiet.chunk() != [{"index": last}]:
                pass
            last = (await store.set("a", b"")).index
            while "keys" not in (body := (await quiet.chunk())[0]):
                assert body["index"] < last


async def test_a_client_that_disconnects_leaves_no_watch_behind() -> None:
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
            async with (
                open_watch(store, "/v1/watch") as first,
                open_watch(store, "/v1/watch", "1.0") as second,
            ):
                await first.until(b"\r\n\r\n")
                await second.until(b"\r\n\r\n")
                while watches_of(store) < 2:
                    await checkpoint()
            while watches_of(store):
                await checkpoint()


@pytest.mark.long
async def test_a_client_that_reads_too_slowly_gets_history_gone(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("huffleraft.node.kv.history.HISTORY_BYTES", 1 << 20)
    with anyio.fail_after(TIMEOUT):
        async with (
            RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store,
            open_watch(store, "/v1/watch") as watcher,
        ):
            await watcher.until(b"\r\n\r\n")
            while not watches_of(store):
                await checkpoint()
            for _ in range(30):  # more than sockets hold
                await store.set("a", bytes(1 << 20))
            body: list[dict[str, Any]] = []
            while "error" not in (body or [{}])[-1]:
                body += await watcher.chunk()
            assert body[-1]["error"]["code"] == "history-gone"
            assert watches_of(store) == 0


async def test_a_watch_beyond_the_limit_gets_503(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("huffleraft.node.http.limits.clients_allowed", lambda: 2)
    async with (
        RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store,
        open_watch(store, "/v1/watch") as first,
    ):
        await first.until(b"\r\n\r\n")
        while not watches_of(store):
            await checkpoint()
        async with open_watch(store, "/v1/watch") as second:
            assert b" 503 " in await second.until(b"\r\n\r\n")
            assert json.loads(await second.until(b"\n"))["code"] == "too-many-watches"
