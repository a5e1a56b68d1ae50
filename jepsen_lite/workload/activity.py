"""The responses that the clients have had so far, which show how the system reacts to a fault."""

from __future__ import annotations

import asyncio
from collections import Counter, deque
from collections.abc import Callable, Collection
from contextlib import suppress
from itertools import takewhile
from typing import Final, NamedTuple, TypeAlias

from jepsen_lite.workload.clients.request import Outcome, Request

ATTEMPTS: Final = 3
"""A kind of operation is stuck if this many requests in a row were not handled."""

WRITES_KEPT: Final = 10_000
"""How many of the latest writes are remembered, which is half a minute at the highest rate."""

Listener: TypeAlias = Callable[[str, int, Request, Outcome, bool], None]
"""Gets a node, the time of sending, the request and its outcome, and whether that was a write."""


class Write(NamedTuple):
    """A request of a kind that has written before. It may be handled without making progress."""

    node: str
    sent_ns: int
    ended_ns: int
    is_handled: bool
    is_progress: bool


class Activity:
    """Remembers when the latest successful requests were sent. *now* returns the run's time.

    A response says something about a period only if its request was also sent in that period, so
    every query is about the time of sending. *is_progress* decides which outcomes count as writes.
    *advice* ends the description of a system that does not recover.
    """

    def __init__(
        self,
        now: Callable[[], int],
        is_progress: Callable[[Request, Outcome], bool],
        advice: str = "",
    ) -> None:
        self._advice = advice
        self._now = now
        self._is_progress = is_progress
        self._in_flight: dict[int, tuple[int, str | None]] = {}
        self._writing: set[str] = set()
        """The kinds of operation that have written."""
        self._latest: deque[Write] = deque(maxlen=WRITES_KEPT)
        self.nodes: set[str] = set()
        """The nodes whose clients have tried to write."""
        self._written_ns: dict[str, int] = {}
        self._handled_ns: dict[str, int] = {}
        self._unhandled: Counter[str] = Counter()
        """For each kind of operation, how many requests have failed since one was handled."""
        self._written = asyncio.Event()
        self.completed = 0
        self.writes = 0
        self.wants_writes = True
        """False while a fault needs the clients to leave the data alone."""
        self._error = ""
        self._listeners: list[Listener] = []

    def subscribe(self, listener: Listener) -> None:
        """Call *listener* for each request that ends from now on."""
        self._listeners.append(listener)

    def sent(self, process: int, node: str | None = None) -> None:
        """Note that *process* is about to send a request, to *node* if that is known."""
        self._in_flight[process] = self._now(), node

    def received(self, process: int, node: str, request: Request, outcome: Outcome) -> None:
        """Note the *outcome* of the request that *process* sent to *node*."""
        sent_ns, _ = self._in_flight.pop(process)
        self.completed += 1
        is_write = outcome.is_response and self._is_progress(request, outcome)
        if is_write:
            self._writing.add(request.f)
        if request.f in self._writing:
            self.nodes.add(node)
            self._latest.append(Write(node, sent_ns, self._now(), outcome.is_response, is_write))
        for listener in self._listeners:
            listener(node, sent_ns, request, outcome, is_write)
        if not outcome.is_response:
            self._unhandled[request.f] += 1
            self._error = f'; the last error was "{outcome.error}", for {request.f} at {node}'
            return
        del self._unhandled[request.f]
        self._handled_ns[request.f] = max(sent_ns, self._handled_ns.get(request.f, sent_ns))
        if is_write:
            self.writes += 1
            self._written_ns[node] = max(sent_ns, self._written_ns.get(node, sent_ns))
            self._written.set()

    def writers_since(self, time_ns: int) -> set[str]:
        """Return the nodes whose clients had a write acknowledged that they sent from *time_ns*."""
        return {node for node, sent_ns in self._written_ns.items() if sent_ns >= time_ns}

    def writes_since(self, time_ns: int) -> list[Write]:
        """Return the writes that were sent from *time_ns* and have ended, with any outcome."""
        ended = takewhile(lambda one: one.ended_ns >= time_ns, reversed(self._latest))
        return [one for one in ended if one.sent_ns >= time_ns]

    def is_waiting(self, nodes: Collection[str], since_ns: int, end_ns: int) -> bool:
        """Return whether a request that was sent to one of *nodes* in that time has not ended."""
        waiting = self._in_flight.values()
        return any(node in nodes and since_ns <= sent_ns < end_ns for sent_ns, node in waiting)

    def stuck_since(self, time_ns: int, attempts: int = ATTEMPTS) -> list[str]:
        """Return the kinds of operation that were handled only before *time_ns*.

        A kind counts only if *attempts* requests have failed since one was last handled.
        """
        return [
            f
            for f, sent_ns in self._handled_ns.items()
            if sent_ns < time_ns and self._unhandled[f] >= attempts
        ]

    def never_handled(self) -> list[str]:
        """Return the kinds of operation that were tried, but have not been handled even once."""
        return [f for f in self._unhandled if f not in self._handled_ns]

    def explain(self, problem: str) -> str:
        """Add the latest error to the description of a system that does not recover."""
        return "; ".join(filter(None, (problem + self._error, self._advice)))

    async def next_write(self, within: float) -> None:
        """Return as soon as another write is acknowledged, or after *within* seconds."""
        self._written.clear()
        with suppress(TimeoutError):
            async with asyncio.timeout(within):
                await self._written.wait()
