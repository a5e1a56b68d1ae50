"""A name server that never answers keeps nobody from ending."""

import socket
import threading
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import anyio
import pytest

from huffleraft import OperationFailed, SyncClient
from huffleraft.client import Patience, sync_transport
from huffleraft.system.asyncio_loop import ASYNCIO_OPTIONS


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> Iterator[threading.Event]:
    """Set once a name is looked up, which takes until the test is over."""
    asked, answered = threading.Event(), threading.Event()

    def never(*_: object, **__: object) -> list[object]:
        asked.set()
        answered.wait()
        return []

    monkeypatch.setattr(socket, "getaddrinfo", never)
    before = set(threading.enumerate())
    yield asked
    left = set(threading.enumerate()) - before
    answered.set()
    assert [thread.daemon for thread in left] == [True]  # so the interpreter does not wait


def test_a_loop_ends_while_a_name_is_looked_up(asked: threading.Event) -> None:
    async def leave_a_lookup() -> None:
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(anyio.connect_tcp, "n1.example", 1)
            while not asked.is_set():
                await anyio.lowlevel.checkpoint()
            tasks.cancel_scope.cancel()

    anyio.run(leave_a_lookup, backend_options=ASYNCIO_OPTIONS)


def test_who_asks_for_a_name_that_is_being_looked_up_takes_no_thread(
    asked: threading.Event,
) -> None:
    async def ask_ten_times() -> None:
        async with anyio.create_task_group() as tasks:
            for _ in range(10):
                tasks.start_soon(anyio.getaddrinfo, "n1.example", 1)
            await anyio.wait_all_tasks_blocked()
            assert asked.wait(20)
            tasks.cancel_scope.cancel()

    anyio.run(ask_ten_times, backend_options=ASYNCIO_OPTIONS)  # `asked` counts the threads


def test_a_client_gives_up_in_time_while_a_name_is_looked_up(asked: threading.Event) -> None:
    silent = pytest.raises(OperationFailed, match="the DNS lookup of")
    with SyncClient("n1.example:1", patience=Patience(total=0.2)) as client, silent:
        client.get("k")
    assert asked.is_set()


def test_a_connection_that_is_made_after_its_asker_has_given_up_is_closed(
    monkeypatch: pytest.MonkeyPatch, recwarn: pytest.WarningsRecorder
) -> None:
    given_up, look_up = threading.Event(), socket.getaddrinfo

    def late(*args: Any) -> Any:
        given_up.wait()
        return look_up(*args)

    monkeypatch.setattr(socket, "getaddrinfo", late)
    monkeypatch.setattr(sync_transport, "time", SimpleNamespace(monotonic=lambda: 0.0))
    before = set(threading.enumerate())
    with socket.create_server(("127.0.0.1", 0)) as node:
        with pytest.raises(TimeoutError, match="the DNS lookup of"):
            sync_transport._connected(node.getsockname(), deadline=0.1)
        (connecting,) = set(threading.enumerate()) - before
        given_up.set()
        connecting.join()
        connection, _ = node.accept()
        with connection:
            assert connection.recv(1) == b""
    assert [str(one.message) for one in recwarn] == []


def test_a_name_is_looked_up_and_one_that_is_none_is_told() -> None:
    async def look_up() -> None:
        ((*_, place),) = await anyio.getaddrinfo("127.0.0.1", 7201, type=socket.SOCK_STREAM)
        assert place == ("127.0.0.1", 7201)
        with pytest.raises(socket.gaierror):
            await anyio.getaddrinfo("a name", 7201, flags=socket.AI_NUMERICHOST)

    anyio.run(look_up, backend_options=ASYNCIO_OPTIONS)
