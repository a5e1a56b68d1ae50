"""Embedded nodes on loopback, in the states in which large requests can end."""

from __future__ import annotations

import socket
import ssl
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from pathlib import Path

import anyio
from anyio.abc import ByteStream, SocketAttribute

from huffleraft import MemoryDisk, NodeSettings, RaftMachine, RaftStore, command, query
from huffleraft.node.tls.files import TlsFiles
from huffleraft.node.tls.stream import TlsStream
from huffleraft.system.socket_stream import wrap_accepted
from tests.huffleraft.node.http.callers import Callers
from tests.huffleraft.node.tls import certificates

MB = 1_000_000
VALUE = b"x" * MB

SETTINGS = NodeSettings(
    election_min=300,
    election_max=400,
    request_timeout=300,
    dial_timeout=300,
    link_dead=300,
    redial_min=0.005,
    redial_max=0.02,
    founding_patience=0.01,
    stop_timeout=0.1,
    lease_reads=True,
    verify_interval=None,
    flush_interval=300,
)
"""No election, flush or default timeout comes during a test, however busy the machine is."""


class Shelf:
    @command
    def reject(self, item: bytes) -> None:
        raise ValueError("no room")

    @command
    def make(self, size: int) -> str:
        return "x" * size

    @query
    def show(self, size: int) -> str:
        return "x" * size

    @query
    def measure(self, item: bytes) -> int:
        return len(item)

    @query
    def refuse(self, item: bytes) -> int:
        raise ValueError("no such item")


@dataclass
class Scene:
    """Opens nodes and connections, which stay open until the test has measured the memory.

    Each method that opens nodes sets `node`, to which requests go.
    """

    stack: AsyncExitStack
    folder: Path
    node: RaftStore = None
    leader: RaftStore = None
    context: ssl.SSLContext | None = None

    async def _open(self, disk=None, kind=None, settings=SETTINGS, **options) -> RaftStore:
        arguments = (disk or MemoryDisk(),) if kind is None else (kind, MemoryDisk())
        options = {"listen": "127.0.0.1:0", "create": True, **options}
        opening = (RaftMachine if kind else RaftStore).open(
            *arguments, settings=settings, **options
        )
        self.node = await self.stack.enter_async_context(opening)
        return self.node

    async def alone(self, disk=None, **options) -> None:
        """A cluster of one node, whose key `big` has a large value."""
        self.leader = await self._open(disk, node_id="n1", **options)
        await self.leader.set("big", b"")  # each reader of an overwritten value gets its own copy
        await self.leader.set("big", VALUE)

    async def alone_with(self, kind: type) -> None:
        self.leader = await self._open(kind=kind, node_id="n1")

    async def guarded(self) -> None:
        await self.alone(access=Callers(self.folder).file)

    async def encrypted(self, **options) -> None:
        files, client = certificates.node("n1"), certificates.client("backup.example")
        await self.alone(
            tls=TlsFiles(files.authority, files.certificate, files.key),
            cluster=certificates.CLUSTER,
            **options,
        )
        self.context = ssl.create_default_context(cafile=client.authority)
        self.context.load_cert_chain(client.certificate, client.key)

    async def authorized(self) -> None:
        await self.encrypted(access=Callers(self.folder).file)

    async def overloaded(self) -> None:
        self.leader = await self._open(node_id="n1", settings=replace(SETTINGS, bytes_waiting=1000))

    async def full(self) -> None:
        """A leader on SQLite that keeps retrying a large write, for which it has no space."""
        settings = replace(SETTINGS, storage_retry=0.001)
        self.leader = await self._open(self.folder / "n1", node_id="n1", settings=settings)
        await self.leader.set("small", b"")
        await self.leader._opened.store.limit_pages(100)
        with anyio.CancelScope() as writing:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(self.leader.set, "big", VALUE)
                await until(lambda: self.leader.local_api.facts().disk_full)
                writing.cancel()

    def _without_peer(self) -> dict:
        """Return the options for one node of two. The other one's port refuses connections."""
        absent = self.stack.enter_context(socket.socket())
        absent.bind(("127.0.0.1", 0))
        members = {"n1": "127.0.0.1:1", "n2": f"127.0.0.1:{absent.getsockname()[1]}"}
        return {"node_id": "n1", "listen": "127.0.0.1:0", "bootstrap": members}

    async def leaderless(self) -> None:
        await self._open(**self._without_peer())

    async def blocking(self) -> None:
        """A `SyncRaftStore` without a leader."""
        opening = RaftStore.open(MemoryDisk(), settings=SETTINGS, **self._without_peer())
        self.node = await anyio.to_thread.run_sync(opening.__enter__)
        self.stack.push_async_callback(anyio.to_thread.run_sync, opening.__exit__, None, None, None)

    async def follower(self, disk=None, kind=None, *, learner: bool = True) -> None:
        """A leader, and a node that has joined it."""
        if self.leader is None:
            await self.alone()
        await self._open(disk, kind, node_id="n2", join=self.leader.address, learner=learner)
        await self.node.joined()
        await until(lambda: self.node._opened.network.reaches("n1"))

    async def follower_on_sqlite(self) -> None:
        await self.follower(self.folder / "n2")

    async def follower_of_an_overloaded_leader(self) -> None:
        await self.overloaded()
        await self.follower()

    async def follower_of_a_class(self) -> None:
        await self.alone_with(Shelf)
        await self.follower(kind=Shelf)

    async def follower_of_a_stuck_leader(self) -> None:
        """Nothing commits, because the follower is a voter whose disk is full."""
        disk = MemoryDisk()
        await self.follower(disk, learner=False)
        disk.full = True

    async def stuck_leader(self) -> None:
        await self.follower_of_a_stuck_leader()
        self.node = self.leader

    def shrink_send_buffers(self) -> None:
        """Keep the kernel from taking a large response off `node`, on connections from now on."""
        self.node._opened.listening.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 64 << 10)

    async def connect(self) -> ByteStream:
        """Connect to `node`, with a small receive buffer."""
        raw = socket.socket()
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
        raw.connect(("127.0.0.1", int(self.node.address.rpartition(":")[2])))
        stream = await wrap_accepted(raw)  # anyio's stream would read before it is asked to
        kept = stream.extra(SocketAttribute.raw_socket)
        kept.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 0)
        self.stack.push_async_callback(anyio.aclose_forcefully, stream)
        if self.context is None:
            return stream
        return await TlsStream.connect(stream, self.context, "localhost")


async def until(holds) -> None:
    while not holds():  # noqa: ASYNC110
        await anyio.sleep(0.002)
