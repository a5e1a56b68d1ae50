"""The TCP examples recover from connections that die silently, and replacing one does no harm."""

import asyncio
import sys
from contextlib import ExitStack, closing
from importlib import import_module

import pytest

from tests.end_to_end.embeddings.cluster import EXAMPLES, TIMEOUT, Cluster
from tests.end_to_end.embeddings.test_members import finish
from tests.support.forgetful_proxy import ForgetfulProxy


class ProxiedCluster(Cluster):
    """A cluster whose members reach each other only through `proxies`."""

    def __enter__(self):
        self._stack = ExitStack()
        self.proxies = {
            node: self._stack.enter_context(ForgetfulProxy(self.addresses[node]))
            for node in ("n1", "n2", "n3")
        }
        return super().__enter__()

    def __exit__(self, *_):
        with self._stack:
            super().__exit__()

    def start(self, node):
        members = ",".join(f"{one}={proxy.address}" for one, proxy in self.proxies.items())
        command = [sys.executable, EXAMPLES / "run.py", self._examples[node], node, self.directory]
        self._launch(node, [*command, "--members", members, "--listen", self.addresses[node]])


@pytest.mark.full
@pytest.mark.parametrize("example", ["tcp", "sqlite"])
def test_a_cluster_commits_again_after_a_proxy_has_forgotten_its_connections(example, tmp_path):
    with ProxiedCluster(tmp_path, example) as cluster:
        cluster.commit()
        cluster.agree()
        for proxy in cluster.proxies.values():
            proxy.forget()
        cluster.commit()
        assert any(proxy.swallowed.is_set() for proxy in cluster.proxies.values())
        finish(cluster)


class Peer:
    """Receives connections, and has a `Link` to itself, whose clock the test sets."""

    def __init__(self, over_tcp):
        self.now, self.over_tcp = 0.0, over_tcp
        self.accepted = asyncio.Queue()

    async def run(self, scenario):
        def accept(reader, writer):
            self.accepted.put_nowait((reader, writer))

        async with asyncio.timeout(TIMEOUT):
            with closing(await asyncio.start_server(accept, "127.0.0.1")) as server:
                address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
                with closing(self.over_tcp.Link(address)) as self.link:
                    await scenario()

    async def send(self, packet):
        (await self.link.writer_for(packet)).write(packet)

    async def next_connection(self):
        """Return everything that arrives on the next connection."""
        reader, writer = await self.accepted.get()
        with closing(writer):
            return await reader.read()


@pytest.fixture
def peer(monkeypatch):
    monkeypatch.syspath_prepend(EXAMPLES)
    peer = Peer(import_module("over_tcp"))
    monkeypatch.setattr(peer.over_tcp, "now", lambda: peer.now)
    return peer


def test_the_old_connection_is_used_until_the_new_one_is_open_and_delivers_everything(peer):
    large = bytes(12 << 20)  # more than the kernel buffers

    async def scenario():
        await peer.send(large)
        peer.now += len(large) / peer.over_tcp.SLOW_LINK - 1
        await peer.send(b"a")
        assert peer.link.dialling is None

        peer.now += 1
        await peer.send(b"b")
        await peer.link.dialling
        await peer.send(b"c")
        peer.link.close()
        assert await peer.next_connection() == large + b"ab"
        assert await peer.next_connection() == b"c"

    asyncio.run(peer.run(scenario))


def test_a_working_connection_is_kept_while_no_new_one_can_be_opened(peer):
    async def scenario():
        await peer.send(b"a")
        peer.link.address = "not an address"
        peer.now += peer.over_tcp.REPLACE_AFTER
        await peer.send(b"b")
        await peer.link.dialling
        await peer.send(b"c")
        peer.link.close()
        assert await peer.next_connection() == b"abc"

    asyncio.run(peer.run(scenario))
