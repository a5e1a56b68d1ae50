"""The ways in which a large request, a connection or a snapshot can end.

An ending is a coroutine function that makes it happen once in a `Scene`, and checks that it did.
"""

from __future__ import annotations

import errno
import json
import os
import socket
import struct
from base64 import b64encode
from contextlib import nullcontext, suppress
from itertools import count
from unittest.mock import patch

import anyio
from anyio.abc import ByteStream, SocketAttribute

from huffleraft.core import InstallSnapshotRequest, Snapshot
from huffleraft.node.codec.peer_messages import SnapshotOffer, SnapshotWanted, Standing
from huffleraft.node.ports import Flush, Row
from huffleraft.node.runtime.peers.dialling import LOST, read_opening
from huffleraft.node.runtime.peers.frames import framed
from huffleraft.node.runtime.peers.handshake import VERSIONS, Hello, Welcome, decode_answer, opening
from huffleraft.node.runtime.peers.message_frames import snapshot_chunk
from huffleraft.node.store.snapshots import files
from huffleraft.system.socket_stream import bytes_unsent
from tests.huffleraft.node.memory.scenes import MB, VALUE, Scene, until

ENCODED = b64encode(VALUE).decode()

CHUNK_BYTES = MB // 4
"""About the largest chunk of a snapshot that a node accepts."""

_numbers = count(1)


def request(line: str, body: bytes | dict = b"", *headers: str) -> bytes:
    """Return an HTTP request. It has a Content-Length unless *headers* say that it is chunked."""
    body = body if isinstance(body, bytes) else json.dumps(body).encode()
    length = () if "Transfer-Encoding: chunked" in headers else (f"Content-Length: {len(body)}",)
    return (
        "\r\n".join((f"{line} HTTP/1.1", "Host: localhost", *length, *headers, "", "")).encode()
        + body
    )


async def _receive(stream: ByteStream, status: int | tuple[int, ...], at_least: int) -> None:
    first = await stream.receive()
    assert int(first[9:12]) in (status if isinstance(status, tuple) else (status,)), first[:500]
    received = len(first)
    while received < at_least:
        received += len(await stream.receive())


async def _send(stream: ByteStream, data: bytes) -> None:
    """Send *data* in slices, so that the test's own end of the connection keeps no copy."""
    for start in range(0, len(data), 64 << 10):
        await stream.send(data[start : start + (64 << 10)])


async def _close(stream: ByteStream, *, resets: bool) -> None:
    if resets:
        raw = stream.extra(SocketAttribute.raw_socket)
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    await anyio.aclose_forcefully(stream)


def answered(sent: bytes, status: int | tuple[int, ...], *, reads: int = 0):
    """The client reads at least *reads* bytes of the response, and keeps its connection open."""

    async def end(scene: Scene) -> None:
        stream = await scene.connect()
        await _send(stream, sent)
        await _receive(stream, status, reads)

    return end


def abandoned(sent: bytes, *, resets: bool = False, reads: int | None = None):
    """The client closes its connection, after it has read *reads* bytes of the response."""

    async def end(scene: Scene) -> None:
        stream = await scene.connect()
        await _send(stream, sent)
        if reads is not None:
            await _receive(stream, 200, reads)
        else:
            await _until_read(stream)
        await _close(stream, resets=resets)

    return end


def reset_at_once(sent: bytes):
    """The client resets its connection while the node handles a write, so that sending fails."""

    async def end(scene: Scene) -> None:
        stream, applied = await scene.connect(), scene.node.local_api.applied
        await _until_read(stream)
        raw = stream.extra(SocketAttribute.raw_socket)
        os.write(raw.fileno(), sent)
        raw.shutdown(socket.SHUT_WR)  # the node stops reading, so only its write notices the reset
        await _close(stream, resets=True)
        await until(lambda: scene.node.local_api.applied > applied)

    return end


async def _until_read(stream: ByteStream) -> None:
    """Wait until the node has had the chance to read what was sent."""
    await until(lambda: not bytes_unsent(stream))
    for _ in range(50):
        await anyio.lowlevel.checkpoint()


def returns(call):
    """A call of the program that embeds the node succeeds."""

    async def end(scene: Scene) -> None:
        await call(scene.node, bytes(MB))

    return end


def raises(kind: type[Exception] | tuple[type[Exception], ...], call):
    """Such a call fails. This avoids `pytest.raises`, which makes a reference cycle."""

    async def end(scene: Scene) -> None:
        with suppress(kind):
            await call(scene.node, bytes(MB))
            raise AssertionError("the call succeeded")

    return end


def cancelled(call):
    """The program gives up such a call."""

    async def end(scene: Scene) -> None:
        with anyio.move_on_after(0.02):
            await call(scene.node, bytes(MB))
            raise AssertionError("the call succeeded")

    return end


async def retried_on_a_full_disk(scene: Scene) -> None:
    """The node fails once more to write the entry that is waiting."""
    database = scene.node._opened.store._database
    before = database.failed_writes
    await until(lambda: database.failed_writes > before)


def flush(node, value: bytes):
    """Write *value* as many small rows, which the store defers through SQLAlchemy."""
    rows = {f"k{at}": Row(value[at : at + 200], 1, 1) for at in range(0, len(value), 200)}
    return node._opened.store.flush(Flush(1, rows, {}))


async def _send_as_a_peer(scene: Scene, sent: bytes) -> ByteStream:
    stream = await scene.connect()
    await stream.send(opening(Hello(VERSIONS, scene.node._opened.cluster_id, "n9", 1)))
    assert isinstance(decode_answer((await read_opening(stream))[0]), Welcome)
    await _send(stream, sent)
    return stream


async def bad_frame(scene: Scene) -> None:
    """A peer sends a frame that cannot be decoded, and the node closes the connection."""
    stream = await _send_as_a_peer(scene, framed(b"\xc1" + VALUE))
    with suppress(*LOST):
        await stream.receive()
        raise AssertionError("the node responded")


def partial_frame(*, closes: bool, resets: bool = False):
    """A peer stops within a frame. Unless it *closes*, its next connection replaces this one."""
    sent = framed(VALUE)[:-1]

    async def end(scene: Scene) -> None:
        stream = await _send_as_a_peer(scene, sent)
        await _until_read(stream)
        if closes:
            await _close(stream, resets=resets)

    return end


def snapshot(standing: Standing, *, size: int = 10 * MB, before_chunk=nullcontext):
    """The leader offers a snapshot of *size* bytes and sends one chunk, until it has sent 1 MB."""

    async def end(scene: Scene) -> None:
        for _ in range(MB // CHUNK_BYTES):
            await transfer(scene)

    async def transfer(scene: Scene) -> None:
        number, server = next(_numbers), scene.leader.server
        metadata = Snapshot(1000 + number, server.current_term, server.configuration)
        install = InstallSnapshotRequest("n1", server.current_term, metadata)
        sender, receiver = scene.leader._opened.network, scene.node._opened.network
        responses, send = [], receiver.send

        def record(to: str, message: object) -> bool:
            if isinstance(message, SnapshotWanted):
                responses.append(message.standing)
            return send(to, message)

        with patch.object(receiver, "send", record):
            assert sender.send("n2", SnapshotOffer(number, install, size, bytes(32)))
            await until(lambda: responses)
            with before_chunk():
                chunk_of = number + 1 if standing is Standing.REFUSED else number
                assert sender.send("n2", snapshot_chunk(chunk_of, 0, bytes(CHUNK_BYTES)))
                await until(lambda: len(responses) > 1)
        assert responses == [Standing.MORE, standing]

    return end


def no_space():
    """Make the next chunk of a snapshot meet a full disk when it is synced."""

    def fail(_descriptor: int) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    return patch.multiple(files, sync_file=fail, SYNC_BYTES=1)
