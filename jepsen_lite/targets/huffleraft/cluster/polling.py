"""Poll every node's status, and wait for conditions on the results.

Polls bypass the proxy and go to each node's real port, so that the harness can still observe a node
whose links are cut.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from http import HTTPStatus
from typing import Final, Protocol

import msgspec

from jepsen_lite.machine.cluster.process import State
from jepsen_lite.targets.huffleraft.clients.connection import Broken, Connections, NoConnection
from jepsen_lite.targets.huffleraft.clients.http_api import HttpResponse
from jepsen_lite.targets.huffleraft.cluster.status import Status, StatusSample
from jepsen_lite.targets.huffleraft.transport import Transport

POLL_SECONDS: Final = 0.2
TIMEOUT_SECONDS: Final = 1.0
FRESH_NS: Final = 1_500_000_000
"""A status sample older than this no longer counts as the node's current state."""


_decoder = msgspec.json.Decoder(Status)


class Pollable(Protocol):
    """What the poller needs of a `NodeProcess`."""

    node: str
    port: int
    boot: int

    @property
    def state(self) -> State:
        """Whether the process is up, paused or down."""

    async def status(self, connections: Connections, *, with_hash: bool) -> HttpResponse:
        """Request `/v1/status` from the node."""


class StatusPoller:
    """Polls the status of every running node and passes each sample to *on_sample*.

    The polling interval and timeout are multiplied by *slowness*.
    """

    def __init__(
        self,
        nodes: Mapping[str, Pollable],
        now: Callable[[], int],
        on_sample: Callable[[StatusSample], None],
        *,
        hash_every: int | None,
        slowness: float,
        transport: Transport,
    ) -> None:
        self.samples: list[StatusSample] = []
        self.latest: dict[str, StatusSample] = {}
        self._nodes = nodes
        self._now = now
        self._on_sample = on_sample
        self._hash_every = hash_every
        self._slowness = slowness
        self._timeout = TIMEOUT_SECONDS * slowness
        self._connections = Connections(transport.context)
        self._sampled = asyncio.Condition()
        self._tasks: dict[str, asyncio.Task[None]] = {}

    def follow(self, node: str) -> None:
        """Start polling *node* periodically, whenever it is running."""
        self._tasks[node] = asyncio.create_task(self._follow(self._nodes[node]))

    async def forget(self, node: str) -> None:
        """Stop polling *node* and remove its sample from `latest`."""
        self.latest.pop(node, None)
        if (task := self._tasks.pop(node, None)) is not None:
            await _cancel_and_wait(task)

    async def stop(self) -> None:
        """Stop polling all nodes and close the connections."""
        while self._tasks:
            _, task = self._tasks.popitem()
            await _cancel_and_wait(task)
        await self._connections.close()

    async def poll_now(self, process: Pollable, *, with_hash: bool) -> StatusSample:
        """Poll the node of *process* immediately, then record and return the sample."""
        node = process.node
        sample = await self._poll(process, with_hash=with_hash)
        self.samples.append(sample)
        if node in self._nodes:  # the node may have been retired during the poll
            self.latest[node] = sample
        self._on_sample(sample)
        async with self._sampled:
            self._sampled.notify_all()
        return sample

    async def until(self, predicate: Callable[[], bool], within: float) -> bool:
        """Wait up to *within* seconds for *predicate* to hold, and return whether it did."""
        try:
            async with asyncio.timeout(within), self._sampled:
                await self._sampled.wait_for(predicate)
        except TimeoutError:
            return False
        return True

    async def settled(self, within: float) -> int | None:
        """Wait like `Cluster.settled`, for *within* seconds on this host."""
        since = self._now()
        goal: int | None = None

        def is_settled() -> bool:
            nonlocal goal
            if (leader := self.leader()) is None or leader.status is None:
                return False
            if goal is None and leader.begin_ns >= since:
                goal = leader.status.commit_index
            if goal is None or not self.all_ready(since):
                return False
            config = leader.status.configuration
            all_vote = config is None or set(config.voters) == config.named == set(self._nodes)
            statuses = (self.latest[node].status for node in self._nodes)
            return all_vote and all(status and status.last_applied >= goal for status in statuses)

        return self._now() - since if await self.until(is_settled, within) else None

    def leader(self) -> StatusSample | None:
        """Return the latest sample of the leader with the highest term, or None if none is known.

        A node that has been killed or paused does not count, even if it last reported being leader.
        """
        leaders = [
            sample
            for sample in self.fresh()
            if sample.status is not None and sample.status.role == "leader"
        ]
        return max(leaders, key=_term, default=None)

    def all_ready(self, since: int) -> bool:
        """Return whether there is a leader and all nodes are ready.

        Only status samples taken after the time *since* count as evidence that a node is ready.
        """
        return self.leader() is not None and not self.unready(since)

    def unready(self, since: int) -> dict[str, str]:
        """Map each node that is not ready to the reason why.

        Only status samples taken after the time *since* count as evidence that a node is ready.
        """
        return {
            node: _unready_reason(self.latest.get(node), since, process.state)
            for node, process in self._nodes.items()
            if not _is_ready(self.latest.get(node), since) or process.state is not State.UP
        }

    def fresh(self) -> Iterable[StatusSample]:
        """Return the latest sample of each running node.

        Omit samples that are older than `FRESH_NS`, and samples that were taken before the node
        last restarted.
        """
        oldest = self._now() - FRESH_NS * self._slowness
        return (
            sample
            for node, sample in self.latest.items()
            if self._nodes[node].state is State.UP
            and sample.end_ns >= oldest
            and sample.status is not None
            and sample.status.boot == self._nodes[node].boot
        )

    async def _poll(self, process: Pollable, *, with_hash: bool) -> StatusSample:
        """Request the node's status. If the request fails, return a sample that holds the error."""
        begin = self._now()
        status: Status | None = None
        error: str | None = None
        try:
            async with asyncio.timeout(self._timeout):
                response = await process.status(self._connections, with_hash=with_hash)
            if response.status == HTTPStatus.OK:
                status = _decoder.decode(response.body)
            else:
                error = f"status {response.status}"
        except (NoConnection, Broken, TimeoutError, msgspec.DecodeError) as failure:
            error = str(failure) or type(failure).__name__
        return StatusSample(
            node=process.node, begin_ns=begin, end_ns=self._now(), status=status, error=error
        )

    async def _follow(self, process: Pollable) -> None:
        poll = 0
        while True:
            if process.state is State.UP and process.port:
                poll += 1
                with_hash = self._hash_every is not None and poll % self._hash_every == 0
                await self.poll_now(process, with_hash=with_hash)
            await asyncio.sleep(POLL_SECONDS * self._slowness)


async def _cancel_and_wait(task: asyncio.Task[None]) -> None:
    """Cancel a polling *task* and wait for it to finish."""
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


def _term(sample: StatusSample) -> int:
    return sample.status.term if sample.status is not None else 0


def _is_ready(sample: StatusSample | None, since: int) -> bool:
    return (
        sample is not None
        and sample.begin_ns >= since
        and sample.status is not None
        and sample.status.ready
    )


def _unready_reason(sample: StatusSample | None, since: int, state: State) -> str:
    if state is not State.UP:
        return f"is {state.value}"
    if sample is None or sample.begin_ns < since:
        return "has not responded"
    if sample.status is None:
        return f"failed its status poll: {sample.error}"
    return f"is not ready ({sample.status.role} in term {sample.status.term})"
