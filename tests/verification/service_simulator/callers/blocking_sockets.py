"""Simulated blocking sockets: while a call waits, the event loop runs the rest of the simulation.

This is enough to run `SyncClient` and its transport, except for the parts that start a thread.
"""

import asyncio
from types import SimpleNamespace

from jepsen_lite.targets.huffleraft.simulation.sockets import SimulatedSocket


def sleep(seconds):
    """Replace `time.sleep`: run the simulation for *seconds*."""
    _wait(asyncio.sleep(seconds), None)


def _wait(awaitable, seconds):
    return SimulatedSocket.network.loop.run_until_complete(asyncio.wait_for(awaitable, seconds))


class BlockingSocket(asyncio.Protocol):
    def __init__(self, address, _deadline):
        self._timeout = None
        self._received = bytearray()
        self._error = None
        self.readable = asyncio.Event()
        loop = SimulatedSocket.network.loop
        self._transport, _ = _wait(loop.create_connection(lambda: self, *address), None)

    def data_received(self, data):
        self._received += data
        self.readable.set()

    def connection_lost(self, exc):
        self._error = exc
        self.readable.set()

    def setsockopt(self, *_):
        pass

    def settimeout(self, seconds):
        self._timeout = seconds

    def sendall(self, data):
        self._transport.write(data)

    def recv(self, size):
        _wait(self.readable.wait(), self._timeout)
        if self._error is not None and not self._received:
            raise self._error
        data, self._received = bytes(self._received[:size]), self._received[size:]
        if not (self._received or self._transport.is_closing()):
            self.readable.clear()
        return data

    def close(self):
        self._transport.close()


class _Poll:
    def register(self, socket, _events):
        self._socket = socket

    def poll(self, milliseconds):
        assert milliseconds == 0, "it never waits"
        return self._socket.readable.is_set()


SELECT = SimpleNamespace(poll=_Poll, POLLIN=1)
"""Replaces the module `select`."""
