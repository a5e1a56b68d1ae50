"""A node without threads or descriptors says so, blames no peer, and serves what it can."""

import resource
import signal
import socket
import textwrap
import threading

import anyio
import pytest

from huffleraft import RaftStore, errors
from huffleraft.node.runtime.peers.dialling import identify
from huffleraft.node.runtime.peers.handshake import Member
from huffleraft.system.connecting import connect
from huffleraft.system.threads import OutOfThreadsError
from tests.huffleraft.node.runtime.peers import Peer, running_peers
from tests.support import nodes
from tests.support.processes import TIMEOUT, Running
from tests.support.shortages import forbid_threads, no_descriptors

pytestmark = pytest.mark.anyio


async def get(connection, address, path):
    """Connect the socket *connection* to *address*, and return the whole response for *path*."""
    host, port = address.rsplit(":", 1)
    connection.connect((host, int(port)))
    connection.sendall(f"GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n".encode())
    response = b""
    with anyio.fail_after(TIMEOUT):
        while True:
            await anyio.wait_readable(connection)
            if not (received := connection.recv(1 << 16)):
                return response.decode()
            response += received


async def test_a_node_without_threads_serves_its_metrics_hashes_and_lookups(tmp_path, monkeypatch):
    async with RaftStore.open(tmp_path, listen="127.0.0.1:0", create=True) as store:
        forbid_threads(monkeypatch)
        await store.set("a", b"1")
        (tmp_path / "notes").write_bytes(bytes(1_000_000))
        with socket.socket() as connection:
            metrics = await get(connection, store.address, "/metrics")
        assert 'huffleraft_disk_bytes{file="other"} 1.00' in metrics
        assert (await store.status(hash=True))["hash"]
        await (await connect("localhost", int(store.address.rpartition(":")[2]))).aclose()


@pytest.mark.parametrize("allowed", range(3))
def test_a_start_without_threads_names_the_cause_and_leaves_nothing(tmp_path, monkeypatch, allowed):
    before = set(threading.enumerate())
    with monkeypatch.context() as patch:
        forbid_threads(patch, after=allowed)
        with pytest.raises(OutOfThreadsError, match="ulimit -u"), RaftStore.open(tmp_path):
            pass
    for thread in set(threading.enumerate()) - before:
        thread.join(TIMEOUT)
        assert not thread.is_alive()


async def test_a_node_without_descriptors_serves_its_metrics_and_pages(tmp_path, caplog):
    async with RaftStore.open(tmp_path, listen="127.0.0.1:0", create=True) as store:
        await store.set("a", b"1")
        with socket.socket() as first, socket.socket() as second, no_descriptors():
            metrics = await get(first, store.address, "/metrics")
            page = await get(second, store.address, "/v1/openapi.html")
    assert metrics.count("\nhuffleraft_disk_bytes{") == 3
    assert page.startswith("HTTP/1.1 200")
    assert caplog.text.count("this node is out of file descriptors") == 1


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
async def test_a_node_without_descriptors_does_not_blame_its_peer(host, caplog):
    ours, theirs = Peer("n1"), Peer("n2")
    async with running_peers(ours, theirs):
        address = theirs.address.replace("127.0.0.1", host)
        host.encode("idna")  # a lookup imports this codec
        await anyio.wait_all_tasks_blocked()
        with no_descriptors():
            ours.network.connect({"n2": address})
            with pytest.raises(errors.MemberUnreachable, match="asked is out of file descriptors"):
                await identify(Member("c1", "n1", 1), address, TIMEOUT)
            while "no link" not in caplog.text:  # noqa: ASYNC110
                await anyio.sleep(0.001)
    assert f"no link to n2 at {address}: this node is out of file descriptors" in caplog.text


@pytest.mark.long
@pytest.mark.skipif(not hasattr(resource, "prlimit"), reason="only Linux has prlimit")
def test_serve_stops_cleanly_without_any_descriptor(tmp_path):
    with nodes.alone(tmp_path) as (running, _):
        resource.prlimit(running.process.pid, resource.RLIMIT_NOFILE, (0, 0))
        nodes.stop(running)


@pytest.mark.long
def test_serve_stops_cleanly_without_another_thread(tmp_path):
    # SIGUSR1 gets no handler, because uvloop reports a signal twice if it arrives during another's.
    program = textwrap.dedent("""
        import os, signal, threading, huffleraft.cli

        def limit():
            signal.sigwait([signal.SIGUSR1])
            threading.stack_size(1 << 60)
            os.write(2, b"limited\\n")

        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
        threading.Thread(target=limit, daemon=True).start()
        huffleraft.cli.main()
    """)
    options = "serve", "--data-dir", tmp_path, *nodes.ALONE
    with Running(*options, module=("-c", program)) as running:
        running.ready()
        running.send(signal.SIGUSR1)
        running.line("limited")
        nodes.stop(running)
