"""Limits the memory that a node uses for large request bodies and large responses.

A request body is read only when there is memory for all of it. Until then the client waits, and its
data stays in the socket buffers at both ends. An overloaded node thus applies backpressure to its
clients instead of buffering their requests. Waiting clients are served in order of arrival,
but a small body or response passes them, into room that larger ones cannot use.

A slow client must not hold up faster ones. A body that arrives slowly therefore loses its
reservation, and the bytes received so far are counted against a separate budget.
"""

from __future__ import annotations

import math
import time
from collections import deque
from enum import Enum
from typing import Final

import anyio
from anyio.abc import ByteStream

from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.http.server.excess_log import ExcessLog
from huffleraft.node.kv.limits import SMALL_BYTES
from huffleraft.node.runtime.requests.admission import Throughput
from huffleraft.system.socket_stream import bytes_unsent

_BODIES_MIN: Final = 1 << 20
"""The adaptive budget for large request bodies never drops below this many bytes."""

_RESERVED_SECONDS: Final = 0.5
"""How long memory stays reserved for an incomplete body before its client counts as slow."""

_STALLED_SECONDS: Final = 5.0
"""How long a client may go without reading a large response before it is disconnected.

This limit applies only while memory is short.
"""


class Overdraft(Enum):
    """The share of its capacity by which a reservation may exceed a budget, passing all waiters.

    Each kind of response leaves room for the next, so neither large results nor thousands of
    watches can keep a small response out.
    """

    RESULT = 0.5
    """For a large response that cannot be computed again."""
    SMALL_CHANGE = 0.625
    SMALL_RESPONSE = 0.75
    SMALL_BODY = 1.0


class MemoryBudget:
    """A first-come, first-served semaphore that counts bytes, up to a limit.

    The limit is normally *capacity*. If *minimum* is given, the limit adapts to the load: it is the
    number of bytes released per second, clamped between *minimum* and *capacity*. Admitting more
    bytes than that would not increase throughput. They would just wait in the node's memory instead
    of in the socket buffers.

    A reservation that is larger than the limit is granted when no other bytes are in use.
    """

    def __init__(self, capacity: int, minimum: int | None = None) -> None:
        self._capacity = capacity
        self._minimum = capacity if minimum is None else minimum
        self._throughput = Throughput()
        self._waiting: deque[tuple[int, anyio.Event]] = deque()
        self._requested = 0
        self.used = 0
        """The number of bytes that are in use or reserved."""

    @property
    def expected_wait(self) -> float:
        """The estimated seconds until all current holders and waiters have released their bytes."""
        return (self.used + self._requested) / self._throughput.value

    @property
    def has_waiters(self) -> bool:
        """Whether any task is waiting to acquire bytes."""
        return bool(self._waiting)

    @property
    def is_exceeded(self) -> bool:
        """Whether more bytes are in use than the capacity allows."""
        return self.used > self._capacity

    def acquire_nowait(self, size: int, overdraft: Overdraft | None = None) -> bool:
        """Try to reserve *size* bytes. Without an *overdraft*, this fails if others are waiting."""
        free = not self._waiting and self._fits(size)
        if overdraft is not None and not free:
            free = self.used + size <= self._capacity * (1 + overdraft.value)
        if free:
            self.used += size
        return free

    async def acquire(self, size: int) -> None:
        """Reserve *size* bytes, waiting until they are available."""
        if not self.acquire_nowait(size):
            await self._wait(size, place=len(self._waiting))

    async def wait_while_exceeded(self) -> None:
        """Wait, ahead of all others, until what `add` has counted is within the capacity."""
        if self.is_exceeded:
            await self._wait(0, place=0)

    async def _wait(self, size: int, place: int) -> None:
        granted = anyio.Event()
        self._waiting.insert(place, (size, granted))
        self._requested += size
        try:
            await granted.wait()
        except BaseException:
            if granted.is_set():  # cancelled just after the bytes were granted
                self.release_unused(size)
            else:
                self._waiting.remove((size, granted))
                self._requested -= size
                self._admit()
            raise

    def add(self, size: int) -> None:
        """Count *size* bytes that are already in memory, even if they exceed the capacity."""
        self.used += size

    def release(self, size: int) -> None:
        """Release *size* bytes, and count them toward the measured throughput."""
        self._throughput.record(time.monotonic(), size, more=bool(self._waiting))
        self.release_unused(size)

    def release_unused(self, size: int) -> None:
        """Release *size* bytes without counting them toward the measured throughput."""
        self.used -= size
        self._admit()

    def _fits(self, size: int) -> bool:
        capacity = min(self._capacity, max(self._minimum, self._throughput.value))
        return not self.used or self.used + size <= capacity

    def _admit(self) -> None:
        while self._waiting and self._fits(self._waiting[0][0]):
            size, granted = self._waiting.popleft()
            self._requested -= size
            self.used += size
            granted.set()


class MemoryBudgets:
    """The budgets for large requests and responses, shared by all of a node's connections."""

    def __init__(self, settings: HttpSettings) -> None:
        self.bodies = MemoryBudget(settings.bodies_bytes, _BODIES_MIN)
        self.slow_bodies = MemoryBudget(settings.slow_bodies_bytes)
        self.responses = MemoryBudget(settings.responses_bytes)
        self.read_turn, self.write_turn = anyio.Lock(), anyio.Lock()
        """Let one large read and one large transaction run at a time."""
        self.pace = anyio.Lock()
        """Lets one connection go on in each iteration of the event loop, after a large send."""
        self.log = ExcessLog()


class BodyMemory:
    """The memory reservation for one connection's current request body.

    The body's full size is reserved in the *regular* budget until the request has been handled. A
    body that arrives too slowly is counted against the *slow* budget instead, until it is complete.
    The slow budget counts only the bytes received so far.
    """

    __slots__ = ("_held", "_is_complete", "_is_slow", "_regular", "_since", "_slow", "size")

    def __init__(self, regular: MemoryBudget, slow: MemoryBudget) -> None:
        self._regular = regular
        self._slow = slow
        self._held = 0
        self._is_slow = self._is_complete = False
        self._since = math.inf
        self.size = 0
        """The maximum size of the body in bytes, or 0 if no body has a reservation."""

    def may_read(self, bytes_read: int, size: int) -> bool:
        """Try to reserve memory for reading more of a body. Return False if the caller must wait.

        The body has at most *size* bytes, of which *bytes_read* have been received.
        """
        if self._is_slow:
            self._slow.add(bytes_read - self._held)
            self._held = bytes_read
            return not self._slow.is_exceeded
        if not self.size and self._acquire_nowait(size):
            self._begin(size)
        return self.size > 0

    def _acquire_nowait(self, size: int) -> bool:
        overdraft = Overdraft.SMALL_BODY if size <= SMALL_BYTES else None
        return self._regular.acquire_nowait(size, overdraft)

    async def wait(self, size: int) -> None:
        """Wait until there is memory to go on with a body of *size* bytes."""
        if self._is_slow and self._is_complete:
            await self._regular.acquire(self.size)
            self._leave_slow_budget()
        elif self._is_slow:
            await self._slow.wait_while_exceeded()
        else:
            await self._regular.acquire(size)
            self._begin(size)

    def _begin(self, size: int) -> None:
        self.size = self._held = size
        self._since = time.monotonic()

    def release_if_slow(self, now: float) -> None:
        """Move the body to the slow budget if it is still incomplete after `_RESERVED_SECONDS`."""
        if now - self._since > _RESERVED_SECONDS:
            self._since = math.inf
            self._is_slow = True
            self._regular.release(self._held)  # counts toward throughput, like a handled request
            self._held = 0

    def complete(self) -> bool:
        """Note that the whole body has arrived. Return False if the caller must `wait`.

        A slow body has to move back to the regular budget. Otherwise many that end together would
        all be queued for the log, ahead of small writes.
        """
        self._since, self._is_complete = math.inf, True
        if self._is_slow and self._acquire_nowait(self.size):
            self._leave_slow_budget()
        return not self._is_slow

    def _leave_slow_budget(self) -> None:
        self._slow.release_unused(self._held)
        self._is_slow, self._held = False, self.size

    def release(self) -> None:
        """Release the body's memory, once its request has been handled or abandoned."""
        if self._held:
            (self._slow.release_unused if self._is_slow else self._regular.release)(self._held)
        self._held = self.size = 0
        self._is_slow = self._is_complete = False
        self._since = math.inf


class ResponseMemory:
    """The memory that one connection has reserved in *budget* for its unsent responses."""

    __slots__ = ("_budget", "_progress_at", "_unsent", "size")

    def __init__(self, budget: MemoryBudget) -> None:
        self._budget = budget
        self._unsent: int | None = None
        # When the client last read something, or infinity if we are not checking for a stall.
        self._progress_at = math.inf
        self.size = 0

    def resize(self, size: int, *, is_result: bool = False, is_watch: bool = False) -> bool:
        """Try to hold exactly *size* bytes, without waiting. If that fails, hold none.

        *is_result* is true for a response that cannot be computed again.
        """
        overdraft = Overdraft.RESULT if is_result else None
        if size <= SMALL_BYTES:
            overdraft = Overdraft.SMALL_CHANGE if is_watch else Overdraft.SMALL_RESPONSE
        fits = size <= self.size or self._budget.acquire_nowait(size - self.size, overdraft)
        held, self.size = self.size, size if fits else 0
        if held > self.size:
            self._budget.release_unused(held - self.size)
        return fits

    async def acquire(self, size: int) -> None:
        """Reserve *size* more bytes, waiting until they are available."""
        await self._budget.acquire(size)
        self.size += size

    def sending(self) -> None:
        """Note that sending has started, so that `is_stalled` can begin to time the client."""
        self._progress_at = time.monotonic()

    def is_stalled(self, now: float, stream: ByteStream) -> bool:
        """Return whether the client has stalled while memory is short.

        The client has stalled if the number of unsent bytes in *stream* has not changed for
        `_STALLED_SECONDS`. A very slow reader can appear to have stalled, because TCP reopens a
        full receive window only when there is space for many segments.
        """
        if self._progress_at == math.inf:
            return False
        unsent = bytes_unsent(stream)
        if unsent is None or unsent != self._unsent:
            self._unsent, self._progress_at = unsent, now
        budget = self._budget
        is_short = budget.has_waiters or (budget.is_exceeded and budget.used > self.size)
        return is_short and now - self._progress_at > _STALLED_SECONDS

    def release(self) -> None:
        """Release the reserved memory, once the responses have been sent or abandoned."""
        if self.size:
            self._budget.release(self.size)
        self.size, self._progress_at = 0, math.inf
