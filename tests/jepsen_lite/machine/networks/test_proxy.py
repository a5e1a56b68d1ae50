"""The proxy identifies callers by their process."""

import asyncio
import errno
import os
import signal
import socket
import sys
from contextlib import contextmanager
from functools import partial

import pytest

from jepsen_lite.machine.networks import NetworkUnavailable, open_network
from jepsen_lite.machine.proxy import node_server
from jepsen_lite.machine.proxy.callers import GONE, Arrival, Caller
from jepsen_lite.machine.proxy.commands import Running
from jepsen_lite.machine.proxy.connection import _Socket
from jepsen_lite.machine.proxy.links import CLIENTS, Fate, Link
from jepsen_lite.machine.proxy.owners import Owners
from tests.jepsen_lite.machine.networks.toys import toys_in, until

pytestmark = pytest.mark.anyio
linux = pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")


@pytest.fixture
async def toys(tmp_path):
    async with toys_in("proxy", tmp_path) as toys:
        yield toys


@contextmanager
def paused(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def has_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


@pytest.mark.long
@linux
async def test_a_node_that_dials_itself_is_not_refused_while_it_restarts(toys):
    await toys.call("n1", "dial", *toys.public("n1"))
    assert await toys.call("n1", "greeting") == "n1"
    await toys.kill("n1")
    await toys.network.withdraw("n1")
    assert await toys.exchange("n1") is None

    await toys.start("n1", listen=False)
    assert await toys.call("n1", "dial", *toys.public("n1")) is None
    assert await toys.exchange("n1", port="client") is None
    await toys.call("n1", "listen", *toys.own("n1"))

    assert await toys.call("n1", "greeting") == "n1"


@pytest.mark.long
async def test_a_child_in_a_new_session_belongs_to_its_node(toys):
    await toys.call("n1", "dial_from_new_session", *toys.public("n2"))
    await toys.wait_for_count(Link("n1", "n2"), "connections")


@pytest.mark.long
async def test_a_daemon_belongs_to_the_node_whose_tag_it_has(toys):
    await toys.call("n1", "set_tag", 2**61)
    await toys.network.started("n1", [toys.processes["n1"].pid])
    await toys.call("n1", "dial_from_daemon", *toys.public("n2"))
    await toys.wait_for_count(Link("n1", "n2"), "connections")


@pytest.mark.long
async def test_a_node_that_dials_before_its_session_is_known_is_not_a_client(toys):
    await toys.network.add("n3")
    await toys.spawn("n3")
    await toys.call("n3", "dial", *toys.public("n2"))
    client = asyncio.create_task(toys.exchange("n2", b" later"))
    for _ in range(10):  # each response takes an iteration of the proxy's event loop
        await toys.network.report()
    await toys.network.started("n3", [toys.processes["n3"].pid])
    assert await toys.call("n3", "greeting") == "n2"
    assert await client == b"n2 later"
    assert (await toys.network.report()).of(Link("n3", "n2")).connections == 1


@pytest.mark.long
async def test_the_message_of_a_caller_that_is_gone_never_crosses_a_cut(toys):
    async def rejected():
        return (await toys.network.report()).strangers

    await toys.network.cut([Link("n1", "n2")])
    with paused(toys.network.pid):
        await toys.call("n1", "send_and_close", *toys.public("n2"), "during")
    assert await until(rejected) == 1
    await toys.network.heal({Link("n1", "n2"): Fate.DELIVER})
    with paused(toys.network.pid):
        await toys.call("n1", "send_and_close", *toys.public("n2"), "after")
    assert await toys.wait_for_message("n2", "after") == ["after"]


@pytest.mark.long
@pytest.mark.skipif(not has_ipv6(), reason="needs IPv6")
async def test_nodes_may_use_ipv6_sockets(toys):
    for node, host in (("n1", "::1"), ("n2", "::")):
        await toys.call(node, "listen", host, toys.own(node, "client")[1])
        assert await until(partial(toys.exchange, node, port="client")) == node.encode()
    await toys.call("n1", "dial", "::ffff:127.0.0.1", toys.public("n2")[1])  # as Java does
    await toys.wait_for_count(Link("n1", "n2"), "connections")


@linux
@pytest.mark.long
async def test_another_run_cannot_take_the_port_of_a_node_that_is_down(tmp_path):
    async with open_network("proxy", ["n1"], ["peer"], tmp_path) as network:
        port = network.listen("n1")["peer"]
        program = (
            "from jepsen_lite.machine.proxy import ports; "
            f"ports.LOWEST = {port}; ports.os.getpid = lambda: 0; print(*ports.claim_ports(1))"
        )
        other = await asyncio.create_subprocess_exec(
            sys.executable, "-c", program, stdout=asyncio.subprocess.PIPE
        )
        assert int((await other.communicate())[0]) != port


@linux
def test_a_socket_that_closes_during_the_search_is_not_attributed_to_a_client():
    class Closing:
        inodes = iter([7, None])

        def inode(self, local, remote):
            return next(self.inodes)

    assert Owners(Closing()).identify(Arrival(("127.0.0.1", 1), ("127.0.0.1", 2), b"")) == GONE


async def test_a_socket_can_be_closed_as_soon_as_its_buffer_has_drained():
    loop, errors = asyncio.get_running_loop(), []
    near, far = socket.socketpair()
    transport, _ = await loop.create_connection(
        lambda: _Socket(bool, bool, bool, lambda full: full or transport.close()), sock=near
    )
    transport.set_write_buffer_limits(0)
    transport.write(bytes(1 << 20))
    handler = loop.get_exception_handler()
    loop.set_exception_handler(lambda _, context: errors.append(context))
    with far:
        far.setblocking(False)
        while await loop.sock_recv(far, 1 << 20):
            pass
    await asyncio.sleep(0)
    loop.set_exception_handler(handler)
    assert errors == []


async def test_without_sock_diag_every_caller_is_a_client(monkeypatch):
    def unsupported():
        raise OSError(errno.EAFNOSUPPORT, "not supported")

    async def greet(_, writer):
        writer.write(b"hello")
        writer.close()

    monkeypatch.setattr(node_server, "SocketTable", unsupported)
    server = node_server.NodeServer(1)
    server.add(["n1"])
    place = server.placements["n1"]
    assert "needs Linux's sock_diag" in server.cannot_cut
    assert server._identify(None) == Caller(CLIENTS)
    async with await asyncio.start_server(greet, place.host, place.listen[0]):
        server.execute(Running(1, "n1", ()))
        reader, writer = await asyncio.open_connection(place.host, place.public[0])
        assert await reader.read() == b"hello"
        writer.close()
        server.close()


@pytest.mark.parametrize(
    "kind, ports, message",
    [
        ("docker", ["peer"], "unknown network 'docker'; choose proxy or namespaces"),
        ("proxy", "peer", "must be distinct names"),
        ("proxy", ["peer", "peer"], "must be distinct names"),
        ("proxy", [], "must be distinct names"),
    ],
)
async def test_bad_arguments_are_explained(tmp_path, kind, ports, message):
    with pytest.raises(NetworkUnavailable, match=message):
        async with open_network(kind, ["n1"], ports, tmp_path):
            pass
