"""A node frees the watch of a client that has vanished, but not of one that has stopped reading.

A socket filter makes the client's kernel drop every packet, as a lost machine would.
"""

from __future__ import annotations

import ctypes
import socket
import struct
import sys
from contextlib import AsyncExitStack
from pathlib import Path

import anyio
import pytest
from anyio.abc import ByteStream, SocketAttribute

from huffleraft.node.http.server import connection
from huffleraft.system import liveness
from tests.huffleraft.node.memory.endings import request
from tests.huffleraft.node.memory.scenes import Scene, until
from tests.huffleraft.raftstore.stores import TIMEOUT

pytestmark = [
    pytest.mark.anyio,
    pytest.mark.long,
    pytest.mark.skipif(sys.platform != "linux", reason="it needs Linux's TCP_INFO and filters"),
]

WINDOW_PROBE_TIMER = "04:"
SO_ATTACH_FILTER = 26
RETURN_NOTHING = struct.pack("HBBI", 0x06, 0, 0, 0)


def vanish(stream: ByteStream) -> None:
    program = ctypes.create_string_buffer(RETURN_NOTHING)
    raw = stream.extra(SocketAttribute.raw_socket)
    raw.setsockopt(
        socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(program))
    )


def has_closed_its_window(stream: ByteStream) -> bool:
    """Return whether the kernel has begun to probe the window of the client *stream*."""
    port = f":{stream.extra(SocketAttribute.raw_socket).getsockname()[1]:04X}"
    sockets = map(str.split, Path("/proc/net/tcp").read_text().splitlines())
    return any(
        remote.endswith(port) and timer.startswith(WINDOW_PROBE_TIMER)
        for _, _, remote, _, _, timer, *_ in sockets
    )


def watches(key: str) -> list[bytes]:
    """Return a request for a native stream and one for an etcd stream of the one-letter *key*."""
    encoded = {"i": "aQ==", "b": "Yg==", "p": "cA=="}[key]
    return [
        request(f"GET /v1/watch?key={key}"),
        request("POST /v3/watch", {"create_request": {"key": encoded}}),
    ]


@pytest.mark.full
@pytest.mark.parametrize("opening", [Scene.alone, Scene.encrypted], ids=["plain", "TLS"])
async def test_only_the_watches_of_vanished_clients_are_freed(
    opening, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The key `i` stays idle, `b` changes later, and `p` fills its readers' windows first."""
    if not hasattr(socket, "TCP_INFO"):
        pytest.skip("this system does not report the state of a connection")
    monkeypatch.setattr(liveness, "SILENCE_SECONDS", 3)
    monkeypatch.setattr(liveness, "_PROBES", 2)
    monkeypatch.setattr(liveness, "_PROBE_SECONDS", 1)
    monkeypatch.setattr(connection, "_LIVENESS_SECONDS", 0)
    monkeypatch.setattr("huffleraft.node.http.etcd.watches.TIMEOUT_SECONDS", 300)
    monkeypatch.setattr("huffleraft.node.http.etcd.node.TIMEOUT_SECONDS", 300)
    sent = [*watches("i"), *watches("b"), *watches("p"), request("GET /v1/watch?key=i&timeout=300")]
    with anyio.fail_after(2 * TIMEOUT):
        async with AsyncExitStack() as stack:
            scene = Scene(stack, tmp_path)
            await opening(scene)
            open_watches = scene.node._opened.machine.watches
            streams = [await scene.connect() for _ in 2 * sent]
            for stream, one in zip(streams, 2 * sent, strict=True):
                await stream.send(one)
            await until(lambda: len(open_watches) == len(streams))
            await scene.node.set("p", bytes(200_000))
            readers = [
                one for one, asked in zip(streams, 2 * sent, strict=True) if asked in watches("p")
            ]
            await until(lambda: all(map(has_closed_its_window, readers)))

            for stream in streams[: len(sent)]:
                vanish(stream)
            await scene.node.set("b", b"")
            await until(lambda: len(open_watches) <= len(sent))
            await anyio.sleep(1.5)  # the live clients have now been silent for longer still
            assert len(open_watches) == len(sent)
