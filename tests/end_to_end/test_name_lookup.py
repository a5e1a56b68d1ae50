"""A slow or silent name server delays connections, but prevents neither them nor an exit.

The name server is a mock. Every name in these tests resolves to loopback addresses.
"""

import os
import socket
import threading
import time
from collections.abc import Iterator
from types import SimpleNamespace

import anyio
import pytest
from anyio.abc import SocketAttribute

from huffleraft import Client, OperationFailed, SyncClient
from huffleraft.client import Patience, sync_transport
from huffleraft.system import connecting, name_lookup
from huffleraft.system.connecting import connect
from huffleraft.system.name_lookup import is_ip, look_up
from huffleraft.system.shortages import lacking
from huffleraft.system.threads import Workers

NAME = "n1.test"
TIMEOUT = 20


@pytest.fixture(params=["asyncio", "trio"])
def anyio_backend(request):
    return request.param


class NameServer:
    """Holds each lookup until `respond` is called. Time passes only when a test changes `now`."""

    def __init__(self):
        self.now = 0.0
        self.result = ["127.0.0.1"]
        self.threads = []
        self._asked, self._responding = threading.Event(), threading.Event()
        self._numeric = socket.getaddrinfo

    def getaddrinfo(self, host, port, *arguments, **options):
        if is_ip(host):
            return self._numeric(host, port, *arguments, **options)
        self.threads.append(threading.current_thread())
        self._asked.set()
        self._responding.wait()
        if isinstance(self.result, Exception):
            raise self.result
        return [self._numeric(ip, port, *arguments, **options)[0] for ip in self.result]

    def await_lookup(self):
        assert self._asked.wait(TIMEOUT)
        self._asked.clear()

    def respond(self, *, after=0.0):
        """Finish the running lookups *after* some seconds, and later ones at once."""
        self.now += after
        self._responding.set()
        for thread in self.threads:
            thread.join(TIMEOUT)


@pytest.fixture
def server(monkeypatch) -> Iterator[NameServer]:
    server = NameServer()
    monkeypatch.setattr(socket, "getaddrinfo", server.getaddrinfo)
    monkeypatch.setattr(name_lookup, "monotonic", lambda: server.now)
    monkeypatch.setattr(name_lookup, "_LOOKUPS", name_lookup._Lookups())
    yield server
    server.respond()


@pytest.fixture
def port() -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0)) as listening:
        yield listening.getsockname()[1]


async def give_up_connecting(port):
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(connect, NAME, port)
        await anyio.wait_all_tasks_blocked()
        tasks.cancel_scope.cancel()


async def connect_and_close(port):
    with anyio.fail_after(TIMEOUT):
        async with await connect(NAME, port) as stream:
            return stream.extra(SocketAttribute.raw_socket).getpeername()[0]


@pytest.mark.anyio
async def test_callers_share_a_lookup_although_the_first_has_given_up(server, port):
    await give_up_connecting(port)
    server.await_lookup()
    async with anyio.create_task_group() as tasks:
        for _ in range(10):
            tasks.start_soon(connect_and_close, port)
        await give_up_connecting(port)
        server.respond()
    assert len(server.threads) == 1


@pytest.mark.anyio
async def test_a_lookup_that_finishes_between_two_attempts_serves_the_second(server, port):
    await give_up_connecting(port)
    server.await_lookup()
    server.respond(after=5)
    server.now += 7  # a client tries its other endpoints
    await connect_and_close(port)
    sync_transport._connected((NAME, port), time.monotonic() + TIMEOUT).close()
    assert len(server.threads) == 1


def test_a_loop_exits_during_a_lookup_and_another_loop_uses_the_result(
    server, port, anyio_backend, caplog
):
    anyio.run(give_up_connecting, port, backend=anyio_backend)
    server.await_lookup()
    assert server.threads[0].daemon  # so the interpreter does not wait either
    server.respond(after=5)
    anyio.run(connect_and_close, port, backend=anyio_backend)
    assert len(server.threads) == 1
    assert not caplog.records


def test_both_clients_give_up_in_time_and_leave_one_thread(server, port):
    endpoint, patience = f"{NAME}:{port}", Patience(total=0.05)

    async def get():
        async with Client(endpoint, patience=patience) as client:
            await client.get("k")

    with SyncClient(endpoint, patience=patience) as client:
        for _ in range(2):
            with pytest.raises(OperationFailed):
                client.get("k")
    with pytest.raises(OperationFailed):
        anyio.run(get)
    with pytest.raises(TimeoutError, match=f"the DNS lookup of {NAME} timed out"):
        sync_transport._connected((NAME, port), 0.0)
    assert len(server.threads) == 1


@pytest.mark.parametrize("took, reused", [(0.001, 0.01), (1, 10), (5, 30), (100, 30)])
def test_a_new_address_is_found_once_the_result_has_expired(server, took, reused):
    look_up(NAME)
    server.await_lookup()
    server.respond(after=took)
    server.result = ["127.0.0.2"]
    server.now = took + 0.99 * reused
    assert look_up(NAME).result(TIMEOUT) == ["127.0.0.1"]
    server.now = took + 1.01 * reused
    assert look_up(NAME).result(TIMEOUT) == ["127.0.0.2"]


@pytest.mark.parametrize(
    "result", [socket.gaierror(socket.EAI_AGAIN, "try again"), UnicodeError("label too long"), []]
)
def test_a_failure_is_an_os_error_and_is_not_reused(server, result):
    server.result = result
    lookup = look_up(NAME)
    server.await_lookup()
    server.respond(after=5)
    assert isinstance(lookup.exception(TIMEOUT), OSError)
    server.result = ["127.0.0.1"]
    assert look_up(NAME).result(TIMEOUT) == ["127.0.0.1"]


def test_a_lookup_that_gets_no_thread_is_tried_again(server, monkeypatch):
    def refuse(_):
        raise RuntimeError("can't start new thread")

    server.respond()
    with monkeypatch.context() as patched:
        patched.setattr(name_lookup, "WORKERS", Workers())
        patched.setattr("threading.Thread.start", refuse)
        assert isinstance(error := look_up(NAME).exception(0), OSError)
    assert lacking(error) == "threads"
    assert look_up(NAME).result(TIMEOUT) == ["127.0.0.1"]


def test_a_lookup_that_never_returns_is_replaced_after_a_minute(server):
    stuck = look_up(NAME)
    server.now = 59
    assert look_up(NAME) is stuck
    server.now = 61
    assert look_up(NAME) is not stuck


@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_does_not_wait_for_a_lookup_of_its_parent(server):
    inherited = look_up(NAME)
    server.await_lookup()
    if not (child := os.fork()):
        is_shared = True
        try:
            is_shared = look_up(NAME) is inherited
        finally:
            os._exit(is_shared)
    assert os.waitpid(child, 0)[1] == 0


def test_the_families_alternate_and_a_link_local_address_keeps_its_interface(server):
    server.result = ["::1", "fe80::1%1", "::2", "127.0.0.1"]
    server.respond()
    assert look_up(NAME).result(TIMEOUT) == ["::1", "127.0.0.1", "fe80::1%1", "::2"]


@pytest.fixture
def broken_addresses(server, monkeypatch):
    """Make 127.0.0.2 refuse connections, and 127.0.0.3 ignore them. Neither is really called."""
    connect_to_ip, create_connection = connecting.connect_to_ip, socket.create_connection

    async def connect_async(ip, port):
        if ip == "127.0.0.2":
            raise ConnectionRefusedError
        if ip == "127.0.0.3":
            await anyio.sleep_forever()
        return await connect_to_ip(ip, port)

    def connect_blocking(address, seconds):
        if address[0] != "127.0.0.1":
            raise ConnectionRefusedError if address[0] == "127.0.0.2" else TimeoutError
        return create_connection(address, seconds)

    monkeypatch.setattr(connecting, "connect_to_ip", connect_async)
    monkeypatch.setattr(connecting, "_HEAD_START_SECONDS", 0.01)
    monkeypatch.setattr(socket, "create_connection", connect_blocking)
    server.respond()


@pytest.mark.anyio
@pytest.mark.usefixtures("broken_addresses")
async def test_every_address_of_a_name_is_tried(server, port):
    server.result = ["127.0.0.2", "127.0.0.3", "127.0.0.1"]
    assert await connect_and_close(port) == "127.0.0.1"
    sync_transport._connected((NAME, port), time.monotonic() + TIMEOUT).close()
    server.result = ["127.0.0.2", "127.0.0.2"]
    with pytest.raises(ConnectionRefusedError):
        await connect(NAME, port)


@pytest.mark.parametrize("seconds", [0.3, 1.0, 60.0])
def test_silent_addresses_leave_the_blocking_client_time_for_the_last(monkeypatch, server, seconds):
    def connect_blocking(address, timeout):
        if address[0] == "127.0.0.1":
            return timeout
        server.now += timeout
        raise TimeoutError

    server.result = ["127.0.0.2", "127.0.0.3", "127.0.0.1"]
    server.respond()
    (lookup := look_up(NAME)).result(TIMEOUT)
    monkeypatch.setattr(sync_transport, "look_up", lambda _: lookup)
    monkeypatch.setattr(socket, "create_connection", connect_blocking)
    monkeypatch.setattr(sync_transport, "time", SimpleNamespace(monotonic=lambda: server.now))

    assert sync_transport._connected((NAME, 1), seconds) == pytest.approx(min(seconds / 3, 1))


@pytest.mark.anyio
@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_connections_that_are_not_returned_are_closed(monkeypatch, is_cancelled):
    opened, closed, both_began = [], [], anyio.Event()

    async def connect_at_once(ip, _port):
        async def aclose():
            closed.append(ip)
            await anyio.lowlevel.checkpoint()

        opened.append(ip)
        if len(opened) == 2:
            both_began.set()
            if is_cancelled:
                scope.cancel()
        with anyio.CancelScope(shield=True):
            await both_began.wait()
        return SimpleNamespace(ip=ip, aclose=aclose)

    monkeypatch.setattr(connecting, "connect_to_ip", connect_at_once)
    monkeypatch.setattr(connecting, "_HEAD_START_SECONDS", 0)
    returned = []
    with anyio.CancelScope() as scope:
        returned.append((await connecting._connect_to_any(["a", "b"], 1)).ip)
    assert sorted(returned + closed) == ["a", "b"]
