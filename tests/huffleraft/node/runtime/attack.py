"""Sends malformed openings and frames to a running node, and counts how it handles them.

The node runs in a separate process, so that its resources can be measured. Connections are made one
at a time. Each ends with its first invalid frame, and the node must then close it. A connection
that stays open reveals a stuck task.
"""

from __future__ import annotations

import socket
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from huffleraft.node.runtime.peers.frames import MAGIC, FrameReader
from huffleraft.node.runtime.peers.handshake import HELLO_BYTES_MAX, Welcome, decode_answer, opening
from tests.huffleraft.node.runtime.frame_checker import FrameChecker, is_current, is_later_boot
from tests.huffleraft.node.runtime.hostile import NO_DEFECT, Fuzzer
from tests.support.processes import TIMEOUT

GROWTH_MAX = 64 << 20
"""The most bytes by which a node's peak memory may grow, whatever it receives."""

_FRAMES_PER_CONNECTION = 50
_TRUNCATED_MAX = 2
"""The most truncated frames per connection. The bytes after such a frame complete it."""
_OPENINGS = 10
"""A malformed opening is sent once per this many connections."""


@dataclass
class Tally:
    """Counts of what was sent, and of how the node handled it."""

    frames: Counter[str] = field(default_factory=Counter)
    """Frames, by their defect."""
    outcomes: Counter[str] = field(default_factory=Counter)
    """Frames, by how the node handled them."""
    openings: Counter[str] = field(default_factory=Counter)
    """Openings, by the node's response."""
    withheld: int = 0
    """Valid messages that were generated but not sent, because Raft would have to act on them."""

    @property
    def malformed(self) -> int:
        """The number of frames with a defect."""
        return self.frames.total() - self.frames[NO_DEFECT]

    def report(self) -> str:
        """Return all counts as human-readable lines."""
        sent = f"{self.frames.total()} frames on the wire, {self.malformed} of them malformed"
        lines = [f"{sent}; {self.withheld} withheld as valid"]
        for heading, counts in (
            ("frames, by defect", self.frames),
            ("frames, by outcome", self.outcomes),
            ("openings, by response", self.openings),
        ):
            lines.append(f"{heading}:")
            lines += [f"  {count:7} {what}" for what, count in counts.most_common()]
        return "\n".join(lines)


class Attack:
    """Connects to the node at *address*, and sends the malformed input that *fuzzer* generates."""

    def __init__(self, address: str, fuzzer: Fuzzer, *, timeout: float = TIMEOUT) -> None:
        host, _, port = address.rpartition(":")
        self._where = (host, int(port))
        self._fuzzer = fuzzer
        self._timeout = timeout
        self.tally = Tally()

    def run(self, frames: int) -> None:
        """Send *frames* malformed frames, with valid ones between them."""
        connections, goal = 0, self.tally.malformed + frames
        while self.tally.malformed < goal:
            self._frames()
            connections += 1
            if connections % _OPENINGS == 0:
                self._opening()

    def _connect(self) -> socket.socket:
        connection = socket.create_connection(self._where, timeout=self._timeout)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    def _frames(self) -> None:
        """Connect as a member, and send frames until the node refuses one."""
        checker = FrameChecker(self._fuzzer.hello.node_id)
        sent, refusal, truncated = b"", None, 0
        for _ in range(_FRAMES_PER_CONNECTION):
            sample = self._fuzzer.frame()
            trial = FrameChecker(self._fuzzer.hello.node_id) if not checker.waiting else None
            if trial is not None and any(map(is_current, trial.feed(sample.sent)[0])):
                self.tally.withheld += 1
                continue
            messages, refusal = checker.feed(sample.sent)
            if any(map(is_current, messages)):
                # It completes the previous truncated frame into a valid message, so stop here.
                self.tally.withheld += 1
                break
            sent += sample.sent
            self.tally.frames[sample.wrong] += 1
            if refusal is not None:
                self.tally.outcomes[f"refused: {refusal}"] += 1
                break
            truncated += checker.waiting
            self.tally.outcomes["incomplete" if checker.waiting else "accepted"] += 1
            if truncated == _TRUNCATED_MAX:
                break
        with self._connect() as connection:
            connection.sendall(opening(self._fuzzer.hello))
            self._welcome(connection)
            _send(connection, sent)
            if refusal is None:
                _shut_down_writing(connection)
            self._until_closed(connection, f"frames that end with {sent[-80:]!r}")

    def _welcome(self, connection: socket.socket) -> None:
        reader, received_bytes = FrameReader(HELLO_BYTES_MAX), b""
        while len(received_bytes) < len(MAGIC):
            received_bytes += _received(connection)
        bodies = reader.feed(received_bytes[len(MAGIC) :])
        while not bodies:
            bodies = reader.feed(_received(connection))
        response = decode_answer(bodies[0])
        assert isinstance(response, Welcome), f"a member was refused: {response}"

    def _opening(self) -> None:
        sample = self._fuzzer.opening()
        if is_later_boot(sample.sent, self._fuzzer.hello):
            self.tally.withheld += 1
            return
        with self._connect() as connection:
            _send(connection, sample.sent)
            _shut_down_writing(connection)
            received_bytes = self._until_closed(connection, f"the opening {sample.sent[:80]!r}")
        self.tally.openings[f"{sample.wrong}: {describe_response(received_bytes)}"] += 1

    def _until_closed(self, connection: socket.socket, after: str) -> bytes:
        received_bytes = b""
        try:
            while piece := connection.recv(65_536):
                received_bytes += piece
        except ConnectionError:  # the node closed the connection before it had read everything
            pass
        except TimeoutError:
            raise AssertionError(f"the node left a connection open after {after}") from None
        return received_bytes


def _send(connection: socket.socket, sent: bytes) -> None:
    with suppress(ConnectionError):  # the node may already have closed the connection
        connection.sendall(sent)


def _shut_down_writing(connection: socket.socket) -> None:
    with suppress(OSError):  # a closed connection can raise many different errors
        connection.shutdown(socket.SHUT_WR)


def _received(connection: socket.socket) -> bytes:
    received = connection.recv(4_096)
    assert received, "the node closed the connection of a member before it was welcomed"
    return received


def describe_response(received_bytes: bytes) -> str:
    if not received_bytes:
        return "closed"
    if received_bytes.startswith(b"HTTP/1.1 "):
        return f"HTTP {received_bytes[9:12].decode()}"
    assert received_bytes.startswith(MAGIC), f"the node sent {received_bytes[:80]!r}"
    (body,) = FrameReader(HELLO_BYTES_MAX).feed(received_bytes[len(MAGIC) :])
    return "welcomed" if isinstance(decode_answer(body), Welcome) else "refused by name"


# The node's resources, as the operating system reports them.


class Resources:
    """Measures how a process's use of resources has grown since this object was created."""

    def __init__(self, pid: int) -> None:
        self._at = Path(f"/proc/{pid}")
        (self._at / "clear_refs").write_text("5")  # resets the peak to the current size
        self._resident = self._kib("VmRSS")
        self._descriptors = self._count("fd")
        self._threads = self._count("task")

    @property
    def growth(self) -> int:
        """The growth of the peak resident memory, in bytes."""
        return (self._kib("VmHWM") - self._resident) << 10

    def left_behind(self) -> tuple[int, int]:
        """Return how many more descriptors and threads the process has now."""
        return self._count("fd") - self._descriptors, self._count("task") - self._threads

    def _kib(self, name: str) -> int:
        for line in (self._at / "status").read_text().splitlines():
            if line.startswith(f"{name}:"):
                return int(line.split()[1])
        raise AssertionError(f"/proc does not report {name}")

    def _count(self, kind: str) -> int:
        return len(list((self._at / kind).iterdir()))
