"""Find the messages of each kind of operation, by sending a few of them one at a time."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import permutations
from statistics import median_low
from typing import Final

from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.machine.proxy.messages.background import operation_keys
from jepsen_lite.machine.proxy.messages.keys import Message, MessageKey
from jepsen_lite.machine.proxy.messages.tracer import MESSAGES_MAX
from jepsen_lite.nemeses.messages.parts import FOLLOWER, LEADER, Cast
from jepsen_lite.nemeses.messages.points import Points, Trace
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.sweep.bench import QUIET_SECONDS, Bench
from jepsen_lite.user_code.added_names import added

IDLE_SECONDS: Final = 2.2
"""How long the idle cluster is watched. Many systems poll or send a heartbeat every two seconds."""

TAIL_SECONDS: Final = 1.5
"""How long a trace waits after the response to a write, in case its work continues."""

TRACES_MIN: Final = 3
TRACES_MAX: Final = 16
UNCHANGED_MAX: Final = 6
"""An operation is traced until this many traces in a row have shown no new shape."""

ENTRY_SECONDS: Final = 3.0
"""After this time at one node, `TRACES_MIN` traces of an operation are enough."""


class Tracing:
    """Collects the `points` of the operations on *bench*, and the `gaps` in them."""

    def __init__(self, bench: Bench) -> None:
        self._bench = bench
        self.points = Points()
        self.gaps: list[Gap] = []
        self._idle: set[Message] = set()
        """The sorts of message that an idle cluster sends. Their links connect parts."""
        self._tails: dict[str, list[float]] = {}

    async def watch_idle(self) -> None:
        """Learn the heartbeats and polls. The clients must be paused."""
        bench, network = self._bench, self._bench.cluster.proxy
        await bench.fall_quiet()
        await asyncio.sleep(self._long_tail())  # Late work must not be taken for a heartbeat.
        parts = {**await bench.parts(), CLIENTS: CLIENTS}
        async with bench.cluster.unpolled():
            await network.trace()
            await asyncio.sleep(IDLE_SECONDS)
            for one in await self._traced():
                link = Link(parts[one.link.source], parts[one.link.target])
                self._idle.add(Message(0, 0, link, one.label, one.size, one.is_opaque))

    def keys(self, traced: Sequence[Message], cast: Cast) -> dict[MessageKey, Message]:
        """Return those of the *traced* messages that an idle cluster would not have sent."""
        return operation_keys(_between_nodes(self._idle, cast.parts), traced)

    def untraced(self) -> list[str]:
        """Return the kinds of operation that `trace` has not been called for."""
        return [kind for kind in self._bench.clients.kinds() if kind not in self._tails]

    async def trace(self, kind: str) -> None:
        """Trace operations of *kind* at the leader and at a follower, or else at each node."""
        bench, parts = self._bench, await self._bench.parts()
        tails, count = self._tails.setdefault(kind, []), 0
        entries = {
            parts[node] if parts[node] in {LEADER, FOLLOWER} else node: node
            for node in bench.cluster.with_clients()
        }
        for entry, node in entries.items():
            traces = await self._trace_at(kind, node)
            count += len(traces)
            self.points.add(entry, [one for one in traces if one.cast.parts[node] == parts[node]])
        if not count:
            reason = f"no {kind} got a response on the quiet cluster, so it was not traced"
            remedy = "make the workload send it more often, or look at its errors in the report"
            self.gaps.append(Gap(GapCode.NOT_REACHED, EVERY_MESSAGE, reason, remedy))
        bench.tail = max(bench.tail, median_low(tails or [0]))

    async def _trace_at(self, kind: str, node: str) -> list[Trace]:
        now = asyncio.get_running_loop().time
        traces: list[Trace] = []
        deadline, unchanged = now() + ENTRY_SECONDS, 0
        for number in range(1, TRACES_MAX + 1):
            unchanged += 1
            if trace := await self._trace_one(kind, node):
                unchanged *= any(trace.shape == one.shape for one in traces)
                traces.append(trace)
            if unchanged >= UNCHANGED_MAX or (number >= TRACES_MIN and now() > deadline):
                break
        return traces

    async def _trace_one(self, kind: str, node: str) -> Trace | None:
        bench, tails, now = self._bench, self._tails[kind], asyncio.get_running_loop().time
        await bench.clients.rest()
        cast = Cast(await bench.parts(), node)
        if (process := await bench.clients.prepare(kind, node)) is None:
            return None
        request = process.peek()
        await bench.read_back(request)
        job_seconds = await bench.fall_quiet()
        may_go_on = not tails or sorted(tails)[len(tails) // 2] > QUIET_SECONDS
        if may_go_on:
            await asyncio.sleep(max(tails, default=0))
        async with bench.cluster.unpolled():
            await bench.cluster.proxy.trace()
            outcome, responded = await process.once(), now()
            is_write = bool(added(bench.workload).is_progress(request, outcome))
            window = self._long_tail() if is_write and may_go_on else 2 * QUIET_SECONDS
            await asyncio.sleep(max(window, 2 * job_seconds * is_write))
            keys = self.keys(await self._traced(), cast)
        await bench.read_back(request)
        if not outcome.is_response:
            return None
        tail = max((0, *(message.seconds - responded for message in keys.values())))
        tails += [tail] * is_write
        return Trace(kind, cast, tuple(keys), is_write, tail)

    def _long_tail(self) -> float:
        return max(TAIL_SECONDS, self._bench.cluster.target.settle_seconds)

    async def _traced(self) -> Sequence[Message]:
        messages = await self._bench.cluster.proxy.traced()
        if len(messages) >= MESSAGES_MAX:
            reason = f"a trace was cut off after {MESSAGES_MAX:,} messages"
            remedy = "make the nodes poll less often"
            self.gaps.append(Gap(GapCode.OUT_OF_REACH, EVERY_MESSAGE, reason, remedy))
        return messages


def _between_nodes(idle: Iterable[Message], parts: Mapping[str, str]) -> Iterator[Message]:
    """Yield each of the *idle* messages for every pair of nodes that have its parts."""
    ends = {**parts, CLIENTS: CLIENTS}
    for message in idle:
        for source, target in permutations(ends, 2):
            if (ends[source], ends[target]) == (message.link.source, message.link.target):
                yield replace(message, link=Link(source, target))
