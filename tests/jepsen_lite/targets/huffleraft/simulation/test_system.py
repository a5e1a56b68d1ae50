"""The simulated system below nodes: time that jumps, nodes that stop for good, streams."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable, Coroutine, Iterator
from contextlib import closing
from contextvars import copy_context
from typing import Any

import anyio
import pytest
from anyio.abc import ByteStream, SocketAttribute, SocketListener

from jepsen_lite.machine.proxy.links import CLIENTS, Fate, Link
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from jepsen_lite.targets.huffleraft.simulation.loop import SimulatedLoop
from jepsen_lite.targets.huffleraft.simulation.machine_clock import MachineClock
from jepsen_lite.targets.huffleraft.simulation.network import SimulatedNetwork
from jepsen_lite.targets.huffleraft.simulation.sockets import SimulatedSocket
from jepsen_lite.targets.huffleraft.simulation.system import Clock

TO_N1, FROM_N1 = Link(CLIENTS, "n1"), Link("n1", CLIENTS)


class World:
    """A loop, and a network with the node n1, whose code echoes what it is sent."""

    def __init__(self) -> None:
        self.clock = Clock()
        self.loop = SimulatedLoop(self.clock)
        self.network = SimulatedNetwork(self.loop, 1)
        SimulatedSocket.network = self.network
        self.life = Incarnation("n1", 1, MachineClock(0.0))
        self.done: list[str] = []
        self.listeners: list[SocketListener] = []
        self._writers: list[asyncio.StreamWriter] = []

    def run(self, coroutine: Coroutine[Any, Any, None]) -> None:
        self.loop.run_until_complete(coroutine)

    def as_node(self, coroutine: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        context = copy_context()
        context.run(NODE.set, self.life)
        return self.loop.create_task(coroutine, context=context)

    async def serve(self, *, accepts: bool = True) -> None:
        """Let n1 listen from now on, and echo what it is sent if it *accepts* anybody."""
        await self.network.add("n1")

        async def echo(stream: ByteStream) -> None:
            async with stream:
                async for data in stream:
                    await stream.send(data)

        async def listen() -> None:
            listener = await anyio.create_tcp_listener(local_host="127.0.0.1")
            if accepts:
                self.loop.create_task(listener.serve(echo))
            self.listeners.append(listener)
            port = listener.extra(SocketAttribute.local_port)
            await self.network.point("n1", port)

        await self.as_node(listen())

    async def call(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        host, _, port = self.network.addresses["n1"].partition(":")
        reader, writer = await asyncio.open_connection(host, int(port))
        self._writers.append(writer)
        return reader, writer

    async def clean_up(self) -> None:
        """End all that is left, also of a node that was killed."""
        self.life.is_dead = False
        self.life.resume()
        for writer in self._writers:
            writer.transport.abort()
        await asyncio.sleep(60)  # so that n1 notices, and closes its own ends
        left = asyncio.all_tasks() - {asyncio.current_task()}
        for task in left:
            task.cancel()
        await asyncio.gather(*left, return_exceptions=True)


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> Iterator[World]:
    world = World()
    monkeypatch.setattr(socket, "socket", SimulatedSocket)
    with closing(world.loop):
        yield world
        world.run(world.clean_up())


def test_an_hour_is_over_at_once(world: World) -> None:
    world.run(asyncio.sleep(3600))
    assert world.clock.seconds == pytest.approx(3600)


def test_who_waits_for_nothing_is_told(world: World) -> None:
    with pytest.raises(RuntimeError, match="no timer is pending"):
        world.run(asyncio.Event().wait())  # type: ignore[arg-type]


async def work(world: World) -> None:
    try:
        for number in range(10):
            world.done.append(str(number))
            await asyncio.sleep(1)
    finally:
        world.done.append("cleaned up")


def test_a_killed_node_does_nothing_more_not_even_clean_up(world: World) -> None:
    async def kill() -> None:
        task = world.as_node(work(world))
        await asyncio.sleep(2.5)
        world.life.kill()
        task.cancel()
        await asyncio.sleep(100)

    world.run(kill())
    assert world.done == ["0", "1", "2"]


def test_a_paused_node_goes_on_from_where_it_stood(world: World) -> None:
    async def pause() -> None:
        task = world.as_node(work(world))
        await asyncio.sleep(2.5)
        world.life.pause()
        await asyncio.sleep(100)
        assert world.done == ["0", "1", "2"]
        world.life.resume()
        await task

    world.run(pause())
    assert world.done == [*map(str, range(10)), "cleaned up"]
    assert world.clock.seconds == pytest.approx(109.5, abs=0.1)


def talk(*lines: bytes) -> Callable[[World], Coroutine[Any, Any, None]]:
    async def talking(world: World) -> None:
        await world.serve()
        reader, writer = await world.call()
        for line in lines:
            writer.write(line)
            assert await reader.readexactly(len(line)) == line
        writer.write_eof()
        assert await reader.read() == b""

    return talking


def test_a_stream_carries_all_in_order_and_its_end(world: World) -> None:
    world.run(talk(b"one", b"two" * 100_000, bytes(3 << 20))(world))


def test_nobody_listens_where_no_node_is(world: World) -> None:
    async def call() -> None:
        await world.network.add("n1")
        with pytest.raises(ConnectionRefusedError):
            await world.call()

    world.run(call())


@pytest.mark.parametrize("fate", Fate)
def test_a_cut_link_holds_what_it_carries(world: World, fate: Fate) -> None:
    async def cut() -> None:
        await world.serve()
        reader, writer = await world.call()
        await world.network.cut([FROM_N1])
        writer.write(b"hello")
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(60):
                await reader.read(100)
        await world.network.heal({FROM_N1: fate})
        if fate is Fate.DELIVER:
            assert await reader.read(100) == b"hello"
        else:
            with pytest.raises(ConnectionResetError):
                await reader.read(100)
        report = (await world.network.report()).of(FROM_N1)
        assert (report.bytes_held, report.resets) == (5, fate is Fate.RESET)

    world.run(cut())


def test_a_slow_link_is_slow_one_way(world: World) -> None:
    async def delay() -> None:
        await world.serve()
        reader, writer = await world.call()
        await world.network.delay({TO_N1: 7.0})
        writer.write(b"hello")
        begun = world.clock.seconds
        assert await reader.read(100) == b"hello"
        assert world.clock.seconds - begun == pytest.approx(7, abs=0.1)

    world.run(delay())


def test_the_end_of_a_process_ends_its_connections(world: World) -> None:
    async def kill() -> None:
        await world.serve(accepts=False)
        reader, _ = await world.call()
        world.life.kill()
        assert await reader.read(100) == b""

    world.run(kill())


def test_a_node_has_time_by_a_clock_of_its_own_which_never_wakes_it_early(world: World) -> None:
    world.life.clock.set_rate(0.5, 0.0)
    elapsed = []

    async def sleep() -> None:
        for seconds in (0.001, 1.0, 1000.0):
            begun = world.loop.time()
            await asyncio.sleep(seconds)
            elapsed.append(world.loop.time() - begun)

    async def both() -> None:
        await world.as_node(sleep())

    world.run(both())
    assert elapsed == pytest.approx([0.001, 1.0, 1000.0], abs=1e-6)
    assert all(one >= asked for one, asked in zip(elapsed, (0.001, 1.0, 1000.0), strict=True))
    assert world.clock.seconds == pytest.approx(2002.002, abs=1e-3)


def test_no_two_clocks_run_apart_by_more_than_is_promised_and_walls_jump() -> None:
    clocks = [MachineClock(0.1) for _ in range(100)]

    rates = [clock.local_time(1.0) - clock.local_time(0.0) for clock in clocks]
    assert max(rates) * 0.9 < min(rates) < 1 < max(rates)
    jumps = [clocks[0].wall(at + 10.0) - clocks[0].wall(at) for at in range(0, 1000, 10)]
    assert min(jumps) < 0 < max(jumps)
