"""Send one operation, and inject one fault at one of its messages."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.machine.proxy.messages.keys import Message, MessageKey, Release, Search
from jepsen_lite.nemeses.faults import AtMessage
from jepsen_lite.nemeses.inject import ActiveFault
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.messages.budget import BRIEF_SECONDS
from jepsen_lite.nemeses.messages.parts import Cast
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE, VICTIMS, Aim, Arrow, Trial
from jepsen_lite.run.sweep.bench import QUIET_SECONDS, Bench
from jepsen_lite.run.sweep.tracing import LATE_SECONDS, TAIL_MARGIN, TAIL_SECONDS, Tracing
from jepsen_lite.support.clock import seconds
from jepsen_lite.workload.clients.request import Outcome
from jepsen_lite.workload.processes import Process

ATTEMPTS_MIN: Final = 10
ATTEMPTS_MAX: Final = 24
"""How many operations may be sent for one trial, because each may take another path."""

RARE_FACTOR: Final = 6
"""A message on a rare path gets this many times the attempts that it needed in the traces."""

DOUBTFUL_ATTEMPTS_MAX: Final = 4
"""The attempts for a message that may not belong to the operation."""

SEARCH_SECONDS: Final = 10.0
"""After this time, `ATTEMPTS_MIN` attempts are enough."""

ATTEMPTS_PER_ENTRY: Final = 2
"""How many attempts in a row go to one node. A later message needs one to see which comes first."""

RIVAL_SEARCHES_MAX: Final = 3
"""How many operations are prepared in search of one whose key another client is about to write."""

RIVAL_SECONDS: Final = 0.4
"""How long a message waits for a single other write, which may need a lock that it holds."""

BLOCKED_FACTOR: Final = 3
"""By how many times its length a fault is extended while it blocks all writes."""

WORK_SECONDS: Final = 0.2
REST_SECONDS: Final = 0.4
"""The other clients work in bursts, because the history is checked after each trial."""


@dataclass
class TrialRunner:
    """Performs the trial *aim* on *bench*."""

    bench: Bench
    tracing: Tracing
    aim: Aim
    _first: MessageKey | None = field(default=None, init=False)
    """The message that came first in an earlier attempt, if the point is a later one."""

    async def perform(self) -> Trial | None:
        """Return the trial once its fault is undone, or None if the message did not come."""
        now = asyncio.get_running_loop().time
        least, search_seconds = self._effort()
        deadline = now() + search_seconds
        for attempt in range(max(least, ATTEMPTS_MAX)):
            if attempt >= least and now() >= deadline:
                break
            # A message may need a cold key, so only the first attempts look for contended data.
            takes_any_key = attempt >= min(least, ATTEMPTS_MIN) / 2
            await self.bench.clients.rest()
            cast = self._cast(await self.bench.parts(), attempt)
            if cast and (trial := await self._attempt(cast, takes_any_key=takes_any_key)):
                return trial
        return None

    def _effort(self) -> tuple[int, float]:
        """Return the least number of attempts, and for how many seconds there may be more."""
        sighting = self.tracing.points.sightings.get(self.aim.point)
        if sighting is None:
            return ATTEMPTS_MIN, SEARCH_SECONDS
        if sighting.is_doubtful:
            return DOUBTFUL_ATTEMPTS_MAX, 0
        return max(ATTEMPTS_MIN, RARE_FACTOR * sighting.total // sighting.count), SEARCH_SECONDS

    def _cast(self, parts: dict[str, str], attempt: int) -> Cast | None:
        """Choose the node that gets the operation of *attempt*. Return None if none can."""
        entry = self.aim.point.entry
        part = parts.get(entry, entry)
        nodes = [node for node in self.bench.cluster.with_clients() if parts[node] == part]
        if not nodes:
            return None
        # The system may have a leader that the target does not name, and that has moved.
        nodes.sort(key=lambda node: node != entry)
        return Cast(parts, nodes[attempt // ATTEMPTS_PER_ENTRY % len(nodes)])

    async def _attempt(self, cast: Cast, *, takes_any_key: bool) -> Trial | None:
        bench, aim, network = self.bench, self.aim, self.bench.cluster.proxy
        keys = cast.concrete(aim.point.key)
        if not keys:
            return None
        process, rival = await self._prepare(cast.entry, takes_any_key=takes_any_key)
        if process is None:
            return None
        requests = [one.peek() for one in (process, rival) if one]
        await bench.read_before(requests[0])
        sending: dict[Process, asyncio.Task[Outcome]] = {}
        try:
            async with bench.cluster.unpolled():
                await network.trap(set(keys) - {self._first}, VICTIMS.get(aim.action))
                sending[process] = asyncio.create_task(process.once())
                caught = await self._catch(sending[process])
            traced = await network.traced()
            if caught is None:
                return None
            if aim.point.is_later and _first_of(keys, traced) == caught:
                self._first = caught
                return None
            if rival is not None:
                sending[rival] = asyncio.create_task(rival.once())
                if aim.has_one_rival:
                    await asyncio.wait([sending[rival]], timeout=RIVAL_SECONDS)
            record = await self._strike(caught, sending)
        finally:
            await network.release(Release.DELIVER)
            await asyncio.shield(asyncio.gather(*sending.values()))
        await bench.clients.pause()
        await bench.read_back(*requests)
        arrows, at = self._arrows(cast, caught, traced)
        return Trial(
            point=aim.point,
            action=aim.action,
            entry=cast.entry,
            parts=dict(cast.parts),
            arrows=tuple(Arrow(one.link.source, one.link.target, one.label) for one in arrows),
            at=at,
            killed=next(iter(record.nodes), None),
            seconds=round(seconds((record.end_ns or 0) - record.begin_ns), 2),
            outcome=sending[process].result().type.value,
            begin_ns=record.begin_ns,
            end_ns=bench.cluster.now(),
        )

    async def _prepare(
        self, entry: str, *, takes_any_key: bool
    ) -> tuple[Process | None, Process | None]:
        """Return the process that will send the operation, and one that will write the same key.

        After a kill, such a write would only hide that the operation was lost.
        """
        aim, clients = self.aim, self.bench.clients
        contended = not (aim.is_alone or aim.action in VICTIMS or takes_any_key)
        process = None
        for _ in range(RIVAL_SEARCHES_MAX):
            process = await clients.prepare(aim.point.operation, entry, contended=contended)
            if process is None or not contended:
                break
            if process.peek().key is None:
                return process, await clients.twin(process) if aim.has_one_rival else None
            if rival := await clients.rival(process, self.bench.is_write):
                return process, rival
        return process, None

    async def _catch(self, operation: asyncio.Task[Outcome]) -> MessageKey | None:
        """Wait for the message until *operation* and the work that follows it are over."""
        network = self.bench.cluster.proxy
        while not operation.done():
            if caught := await network.caught(QUIET_SECONDS):
                return caught
        sighting = self.tracing.points.sightings.get(self.aim.point)
        tail = max(self.bench.tail, sighting.trace.tail if sighting else 0)
        window = QUIET_SECONDS + TAIL_MARGIN * tail
        if tail > LATE_SECONDS:
            window += TAIL_SECONDS
        return await network.caught(window)

    async def _strike(
        self, caught: MessageKey, sending: dict[Process, asyncio.Task[Outcome]]
    ) -> FaultRecord:
        """Inject the fault at the message that is held, while the other clients work."""
        aim, series, link = self.aim, self.bench.series, caught.link
        killed = (VICTIMS[aim.action].of(link),) if aim.action in VICTIMS else ()
        ends = [end for end in (link.source, link.target) if end != CLIENTS]
        if killed:
            await asyncio.sleep(QUIET_SECONDS)  # A premature acknowledgement reaches its client.
        fault = AtMessage(killed, aim, link)
        async with series.fault(EVERY_MESSAGE, fault, killed or ends) as active:
            working = asyncio.create_task(self._work(sending))
            try:
                await self._outlast(active)
            finally:
                working.cancel()
                self.bench.clients.hold()
        return active.record

    async def _outlast(self, active: ActiveFault) -> None:
        """Wait for the fault's length. A slow one also lasts until the others have moved on."""
        aim, observer, killed = self.aim, self.bench.series.observer, active.record.nodes
        middle_ns = self.bench.cluster.now() + int(aim.seconds / 2 * 1e9)
        await asyncio.sleep(aim.seconds)
        is_slow = aim.seconds > BRIEF_SECONDS and not aim.is_alone
        if is_slow and (not killed or observer.can_spare(killed)):
            await self.bench.await_write(middle_ns, BLOCKED_FACTOR * aim.seconds)
        observer.note_leader(active)

    async def _work(self, sending: dict[Process, asyncio.Task[Outcome]]) -> None:
        clients = self.bench.clients
        while not (self.aim.is_alone or self.aim.has_one_rival):
            clients.resume(besides=[one for one, task in sending.items() if not task.done()])
            await asyncio.sleep(WORK_SECONDS)
            clients.hold()
            await asyncio.sleep(REST_SECONDS)

    def _arrows(
        self, cast: Cast, caught: MessageKey, traced: Sequence[Message]
    ) -> tuple[list[MessageKey], int]:
        """Return the messages up to *caught*, with those that usually follow, and its index."""
        search = Search(caught)
        end = next((at for at, one in enumerate(traced) if search.finds(one)), 0)
        keys = [*self.tracing.keys(traced[:end], cast), caught]
        sighting = self.tracing.points.sightings.get(self.aim.point)
        usual = sighting.keys_for(cast, caught)[sighting.at + 1 :] if sighting else []
        return [*keys, *(key for key in usual if key not in keys)], len(keys) - 1


def _first_of(keys: Iterable[MessageKey], traced: Iterable[Message]) -> MessageKey | None:
    searches = [Search(key) for key in keys]
    return next((one.key for message in traced for one in searches if one.finds(message)), None)
