"""An asyncio event loop in simulated time. Instead of sleeping, it jumps to the next timer.

A node's callbacks run in a context whose `NODE` variable holds the node's `Incarnation`. The loop
never runs the callbacks of a killed node, not even for cleanup. It defers those of a paused node
until the node resumes.
"""

from __future__ import annotations

import asyncio
import io
import itertools
import math
import socket
import sys
from collections import deque
from collections.abc import Callable
from contextvars import Context, copy_context
from functools import partial
from heapq import heappop, heappush
from typing import Any, Final, TypeVarTuple

import anyio

from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from jepsen_lite.targets.huffleraft.simulation.sockets import SimulatedSocket
from jepsen_lite.targets.huffleraft.simulation.system import Clock

Arguments = TypeVarTuple("Arguments")

_CALLS_MAX: Final = 200_000
"""The limit on callbacks per 0.1 simulated seconds. A normal run makes at most about 1,000."""


class TimeStandsStill(RuntimeError):  # noqa: N818  # our style omits the Error suffix
    """A task is stuck in a busy loop.

    A timeout cannot detect this, because simulated time does not advance while a task is busy.
    """


class StandardError(io.TextIOBase):
    """Replaces `sys.stderr`, and sends each simulated node's output to its own log file."""

    def write(self, text: str) -> int:
        """Append *text* to the running node's log, or to the real stderr if no node is running."""
        if (incarnation := NODE.get()) is None:
            assert sys.__stderr__ is not None, "this process was started with a stderr"
            return sys.__stderr__.write(text)
        with incarnation.log.open("a", encoding="utf-8") as log:
            log.write(text)
        incarnation.on_output()
        return len(text)


class Call(asyncio.TimerHandle):
    """A scheduled callback. This replaces `asyncio.Handle`, which costs three times as much CPU."""

    __slots__ = ("arguments", "callback", "context")

    def __init__(
        self, callback: Callable[..., object], arguments: tuple[Any, ...], context: Context
    ) -> None:
        self.callback: Callable[..., object] | None = callback
        self.arguments = arguments
        self.context = context

    def cancel(self) -> None:
        """Prevent the callback from running."""
        self.callback, self.arguments = None, ()

    def cancelled(self) -> bool:
        """Return whether the callback was cancelled."""
        return self.callback is None


class SimulatedLoop(asyncio.BaseEventLoop):
    """An asyncio event loop that uses simulated time and simulated sockets."""

    # Every new future calls `get_debug()`, so it must be fast. Calling the built-in `bool` without
    # arguments returns False faster than a Python method could.
    get_debug = staticmethod(bool)

    _stopping: bool

    def __init__(self, clock: Clock) -> None:
        super().__init__()
        self._clock = clock
        self.calls: deque[Call] = deque()
        """The callbacks that are ready to run."""
        self._timers: list[tuple[float, int, Call]] = []
        """A heap of timers. Timers with the same deadline fire in the order of their creation."""
        self._numbers = itertools.count()
        self._counted_until, self._calls_left = -math.inf, 0

    def time(self) -> float:
        """Return the time on the calling node's clock.

        If the caller is not a node, return the simulation's reference time, which does not drift.
        """
        return self._clock.now()

    @property
    def now(self) -> float:
        """The reference time (the true time), in seconds since the simulation began."""
        return self._clock.seconds

    def call_soon(
        self,
        callback: Callable[[*Arguments], object],
        *args: *Arguments,
        context: Context | None = None,
    ) -> Call:
        """Schedule *callback* to run after the callbacks that are already ready."""
        call = Call(callback, args, copy_context() if context is None else context)
        self.calls.append(call)
        return call

    call_soon_threadsafe = call_soon  # a simulation has only one thread

    def call_at(
        self,
        when: float,
        callback: Callable[[*Arguments], object],
        *args: *Arguments,
        context: Context | None = None,
    ) -> Call:
        """Schedule *callback* for the time *when* on the clock of the callback's node."""
        call = Call(callback, args, copy_context() if context is None else context)
        if (incarnation := call.context.get(NODE)) is not None:
            when = incarnation.clock.true_time(when)
        heappush(self._timers, (when, next(self._numbers), call))
        return call

    def call_later(
        self,
        delay: float,
        callback: Callable[[*Arguments], object],
        *args: *Arguments,
        context: Context | None = None,
    ) -> Call:
        """Schedule *callback* to run after *delay* seconds."""
        return self.call_at(self._clock.now() + delay, callback, *args, context=context)

    def _run_once(self) -> None:
        """Run all ready callbacks, then advance the clock to the next timer.

        Raise TimeStandsStill if too many callbacks run without the clock advancing.
        """
        if self.now > self._counted_until:
            self._counted_until, self._calls_left = self.now + 0.1, _CALLS_MAX
        while self.calls:
            call = self.calls.popleft()
            self._calls_left -= 1
            if self._calls_left < 0:
                culprit = getattr(call.context.get(NODE), "node", "a client")
                raise TimeStandsStill(
                    f"{culprit} is stuck in a busy loop, {self.now:.2f} s into the run"
                )
            if call.callback is None:
                continue
            incarnation = call.context.get(NODE)
            if incarnation is not None and not incarnation.is_running:
                incarnation.deferred.append(partial(self.calls.append, call))
                continue
            try:
                call.context.run(call.callback, *call.arguments)
            except Exception as error:  # noqa: BLE001  # report it and continue, as asyncio does
                self.call_exception_handler({"message": "a callback failed", "exception": error})
            if self._stopping:
                return
        while self._timers:
            when, _, call = heappop(self._timers)
            if call.callback is not None:
                self._clock.seconds = max(self._clock.seconds, when)
                self.calls.append(call)
                return
        raise RuntimeError("deadlock: every task is waiting and no timer is pending")

    async def create_connection(  # type: ignore[override]  # supports only the arguments in use
        self, protocol_factory: Callable[[], asyncio.BaseProtocol], _host: str, port: int, **_: Any
    ) -> tuple[SimulatedSocket, asyncio.BaseProtocol]:
        """Connect to *port*. The host is ignored, because ports are unique in a simulation."""
        connection = SimulatedSocket()
        try:
            await connection.connect(port)
        except BaseException:
            connection.close()
            raise
        return connection, connection.attach(protocol_factory())

    async def connect_accepted_socket(  # type: ignore[override]  # takes a simulated socket
        self, protocol_factory: Callable[[], asyncio.BaseProtocol], sock: SimulatedSocket, **_: Any
    ) -> tuple[SimulatedSocket, asyncio.BaseProtocol]:
        """Attach a new protocol to the accepted socket *sock*."""
        return sock, sock.attach(protocol_factory())

    async def sock_accept(  # type: ignore[override]  # takes a simulated socket
        self, sock: SimulatedSocket
    ) -> tuple[SimulatedSocket, tuple[str, int]]:
        """Wait for a connection to the listening socket *sock*, and accept it."""
        while True:
            try:
                return sock.accept()
            except BlockingIOError:
                await anyio.wait_readable(sock)

    def add_reader(  # type: ignore[override]  # supports only the arguments in use
        self, fd: int, callback: Callable[[], object]
    ) -> None:
        """Run *callback* when the listening socket *fd* has a connection to accept."""
        listening = SimulatedSocket.network.listener(fd)
        assert listening is not None, "only listening sockets can be watched"
        listening.watch(partial(self.calls.append, Call(callback, (), copy_context())))

    def remove_reader(self, fd: Any) -> bool:
        """Stop watching the listening socket *fd*. Return whether it was being watched."""
        number = fd if isinstance(fd, int) else fd.fileno()
        listening = SimulatedSocket.network.listener(number)
        return listening is not None and listening.watch(None)

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> Any:
        """Resolve *host* without a thread.

        Simulations use only IP addresses, so it cannot block.
        """
        return socket.getaddrinfo(host, port, **options)

    def run_in_executor(self, *_: Any) -> Any:  # type: ignore[override]  # accepts any arguments
        """Raise RuntimeError, because a thread would make the run nondeterministic."""
        raise RuntimeError("a simulation cannot use threads, which are not deterministic")
