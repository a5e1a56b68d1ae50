"""The stream of an accepted connection behaves the same on every event loop."""

import asyncio
import socket
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import anyio
import pytest
from anyio.abc import ByteStream, SocketAttribute, SocketListener, SocketStream

from huffleraft.system.binding import bind
from huffleraft.system.socket_stream import AsyncioStream, bytes_unsent, wrap_accepted

pytestmark = pytest.mark.anyio

UVLOOP = pytest.param(("asyncio", {"use_uvloop": True}), id="uvloop")


@pytest.fixture(scope="module", params=["asyncio", UVLOOP, "trio"])
def anyio_backend(request: pytest.FixtureRequest) -> object:
    """`huffleraft serve` runs on uvloop, an embedded node on its application's loop."""
    return request.param


@asynccontextmanager
async def both_ends() -> AsyncIterator[tuple[ByteStream, SocketStream]]:
    """Yield the accepted end and the caller's end of a connection."""
    async with await SocketListener.from_socket(bind("127.0.0.1:0")) as listener:
        caller = await anyio.connect_tcp("127.0.0.1", listener.extra(SocketAttribute.local_port))
        listening = listener.extra(SocketAttribute.raw_socket)
        await anyio.wait_readable(listening)
        stream = await wrap_accepted(listening.accept()[0])
    with anyio.fail_after(30):
        async with caller:
            try:
                yield stream, caller
            finally:
                await anyio.aclose_forcefully(stream)


async def test_the_system_probes_an_idle_connection() -> None:
    async with both_ends() as (stream, _):
        raw = stream.extra(SocketAttribute.raw_socket)
        assert raw.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)


def reset(caller: SocketStream) -> None:
    """Make the caller reset the connection when it closes."""
    raw = caller.extra(SocketAttribute.raw_socket)
    raw.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


@pytest.mark.parametrize("anyio_backend", ["asyncio", UVLOOP])
async def test_a_connection_that_was_reset_early_has_no_remote_port(anyio_backend) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        caller = socket.create_connection(listener.getsockname())
        accepted, _ = listener.accept()
    caller.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    caller.close()
    await anyio.wait_readable(accepted)
    async with await wrap_accepted(accepted) as stream:
        assert stream.extra(SocketAttribute.remote_port, None) is None
    assert stream.extra(SocketAttribute.remote_port, None) is None


async def test_receive_returns_at_most_the_requested_size_and_then_end_of_stream() -> None:
    async with both_ends() as (stream, caller):
        await caller.send(b"0123456789")
        pieces = [await stream.receive(4) for _ in range(3)]
        assert pieces == [b"0123", b"4567", b"89"]
        await caller.send_eof()
        with pytest.raises(anyio.EndOfStream):
            await stream.receive(4)
        await stream.send(b"an answer")
        assert await caller.receive() == b"an answer"


@pytest.mark.long
async def test_large_data_arrives_intact_in_both_directions() -> None:
    data = bytes(range(256)) * 40_000
    async with both_ends() as (stream, caller), anyio.create_task_group() as tasks:
        tasks.start_soon(caller.send, data)
        received = bytearray()
        while len(received) < len(data):
            received += await stream.receive(65_536)
        assert received == data

        tasks.start_soon(stream.send, data)
        received = bytearray()
        while len(received) < len(data):
            received += await caller.receive()
        assert received == data


@pytest.mark.long
async def test_a_send_waits_for_a_peer_that_does_not_read_and_fails_if_the_connection_breaks() -> (
    None
):
    async with both_ends() as (stream, caller):
        with anyio.move_on_after(0.05) as scope:
            await stream.send(bytes(50_000_000))
        assert scope.cancelled_caught

    async with both_ends() as (stream, caller), anyio.create_task_group() as tasks:
        tasks.start_soon(a_broken_send, stream)
        await caller.receive()
        reset(caller)
        await caller.aclose()


async def test_the_number_of_unsent_bytes_is_known_until_the_stream_is_closed() -> None:
    async with both_ends() as (stream, _), anyio.create_task_group() as tasks:
        assert bytes_unsent(stream) == 0
        tasks.start_soon(stream.send, bytes(50_000_000))
        while not bytes_unsent(stream):
            await anyio.lowlevel.checkpoint()
        tasks.cancel_scope.cancel()
    assert bytes_unsent(stream) is None


async def a_broken_send(stream: ByteStream) -> None:
    with pytest.raises(anyio.BrokenResourceError):
        await stream.send(bytes(50_000_000))


async def test_a_reset_fails_both_receive_and_send() -> None:
    async with both_ends() as (stream, caller):
        reset(caller)
        await caller.aclose()
        with pytest.raises(anyio.BrokenResourceError):
            await stream.receive(1)
        with pytest.raises(anyio.BrokenResourceError):
            await stream.send(b"x")


async def test_a_closed_stream_raises_closed_resource_error() -> None:
    async with both_ends() as (stream, _):
        await stream.aclose()
        with pytest.raises(anyio.ClosedResourceError):
            await stream.receive(1)
        with pytest.raises(anyio.ClosedResourceError):
            await stream.send(b"x")


class RecordingTransport(asyncio.Transport):
    """A transport that records when reading is paused and resumed."""

    def __init__(self) -> None:
        super().__init__()
        self.calls: list[str] = []

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Do nothing, because this transport never writes."""

    def pause_reading(self) -> None:
        self.calls.append("pause")

    def resume_reading(self) -> None:
        self.calls.append("resume")


def deliver(stream: AsyncioStream, data: bytes) -> None:
    """Deliver *data* as the event loop would after a read from the socket."""
    stream.get_buffer(-1)[: len(data)] = data
    stream.buffer_updated(len(data))


def test_reading_pauses_only_when_bytes_arrive_that_no_task_waits_for() -> None:
    async def scenario() -> list[str]:
        transport, stream = RecordingTransport(), AsyncioStream(asyncio.get_running_loop())
        stream.connection_made(transport)
        for _ in range(3):
            waiting = asyncio.ensure_future(stream.receive())
            await asyncio.sleep(0)
            deliver(stream, b"awaited")
            assert await waiting == b"awaited"
        assert transport.calls == []

        deliver(stream, b"early")
        assert transport.calls == ["pause"]
        assert await stream.receive() == b"early"
        waiting = asyncio.ensure_future(stream.receive())
        await asyncio.sleep(0)
        deliver(stream, b"awaited again")
        assert await waiting == b"awaited again"
        return transport.calls

    assert asyncio.run(scenario()) == ["pause", "resume"]


async def test_read_ahead_is_limited_by_the_requested_size_however_much_has_arrived() -> None:
    """libuv reads repeatedly before any task runs."""
    async with both_ends() as (stream, caller):
        with caller.extra(SocketAttribute.raw_socket).dup() as sending:
            sending.send(bytes(10_000))
        assert len(await stream.receive(100)) == 100

        with stream.extra(SocketAttribute.raw_socket).dup() as accepted:
            assert len(accepted.recv(10_000, socket.MSG_PEEK)) >= 9_800


async def test_a_cancelled_send_does_not_cancel_the_next() -> None:
    async with both_ends() as (stream, _):
        for _ in range(2):
            with anyio.move_on_after(0.05) as scope:
                while True:
                    await stream.send(bytes(1 << 20))
            assert scope.cancel_called


@pytest.mark.long
def test_a_stream_can_be_closed_again_after_its_buffer_drained_while_it_closed() -> None:
    async def main() -> None:
        async with both_ends() as (stream, caller):
            stream._transport.write(bytes(1 << 25))
            assert stream._transport.get_write_buffer_size()
            stream._transport.close()  # the first step of `aclose`
            async for _ in caller:
                pass
            await stream.aclose()

    asyncio.run(main())
