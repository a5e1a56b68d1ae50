"""One process of `benchmarks.classes`. It measures a new cluster for each line of its input."""

from __future__ import annotations

import heapq
import json
import logging
import sys
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import Final

import anyio
import pydantic

from huffleraft import MemoryCluster, NodeSettings, Table, command, query

_JOB_BYTES: Final = 79
_SETTINGS: Final = NodeSettings(election_min=2.0, election_max=3.0, request_timeout=60.0)


@dataclass
class Job:
    """A job that is due at the time *until*."""

    owner: str
    runs: int
    until: float


def _jobs(count: int) -> dict[str, Job]:
    return {f"job-{n:08}": Job(f"owner-{n}", 0, n * 7919 % count + 0.5) for n in range(count)}


class Attributes:
    """Jobs in a dict and a heap."""

    jobs: dict[str, Job]
    heap: list[tuple[float, str]]

    def __init__(self) -> None:
        self.jobs, self.heap = {}, []

    @command
    def fill(self, count: int) -> None:
        """Create *count* jobs."""
        self.jobs = _jobs(count)
        self.heap = sorted((job.until, key) for key, job in self.jobs.items())

    @command
    def step(self, number: int) -> int:
        """Run the next job, and schedule it again."""
        until, key = heapq.heappop(self.heap)
        job = self.jobs[key]
        job.runs, job.until = job.runs + 1, until + number % len(self.jobs) + 1
        heapq.heappush(self.heap, (job.until, key))
        return job.runs

    @query
    def peek(self, number: int) -> int:
        """Read both attributes."""
        return self.jobs[self.heap[0][1]].runs + number


class JobModel(pydantic.BaseModel):
    """A `Job` as a pydantic model."""

    owner: str
    runs: int = 0
    until: float


class Models(Attributes):
    """The same class, with models in place of dataclasses."""

    jobs: dict[str, JobModel]  # type: ignore[assignment]

    @command
    def fill(self, count: int) -> None:
        """Create *count* jobs."""
        self.jobs = {key: JobModel(**vars(job)) for key, job in _jobs(count).items()}
        self.heap = sorted((job.until, key) for key, job in self.jobs.items())


class Unannotated:
    """The same class without annotations, so each save takes the full check."""

    def __init__(self) -> None:
        self.jobs = self.heap = None

    fill, step, peek = Attributes.fill, Attributes.step, Attributes.peek


class OnEveryNode(Attributes):
    """The same class, which has chosen the other way."""

    __runs_on__ = "every-node"


class Rows:
    """Jobs in a table."""

    jobs: Table[Job]

    @command
    def fill(self, count: int) -> None:
        """Create *count* jobs."""
        self.jobs.update(_jobs(count))

    @command
    def step(self, number: int) -> int:
        """Run one of the jobs."""
        job = self.jobs[key := f"job-{number % 5000:08}"]
        job.runs += 1
        self.jobs[key] = job
        return job.runs

    @query
    def peek(self, number: int) -> int:
        """Read one of the jobs."""
        return self.jobs[f"job-{number % 5000:08}"].runs


async def _milliseconds(
    call: Callable[[int], Awaitable[object]], callers: int, seconds: float
) -> float:
    """Return the CPU time of one *call*, while so many *callers* repeat it."""
    done, began = 0, time.process_time()

    async def repeat() -> None:
        nonlocal done
        while time.process_time() - began < seconds or done < 4 * callers:
            done += 1
            await call(7919 * done)

    async with anyio.create_task_group() as tasks:
        for _ in range(callers):
            tasks.start_soon(repeat)
    return 1000 * (time.process_time() - began) / done


async def _measure(kind: type[object], kilobytes: int, seconds: float) -> dict[str, float]:
    async with MemoryCluster.of_machines(kind, settings=_SETTINGS) as cluster:
        leader = await cluster.leader()
        await leader.call("fill", 1000 * kilobytes // _JOB_BYTES)
        step, peek = partial(leader.call, "step"), partial(leader.read, "peek", consistency="stale")
        figures = {
            "1 caller": await _milliseconds(step, 1, seconds),
            "64 callers": await _milliseconds(step, 64, seconds),
            "A query": await _milliseconds(peek, 1, seconds / 4),
        }
        async with anyio.create_task_group() as tasks:
            for node in cluster.nodes:
                tasks.start_soon(partial(node.wait_for, "peek", 0, until=lambda _: False))
            figures["1 caller, `wait_for` on each node"] = await _milliseconds(step, 1, seconds)
            tasks.cancel_scope.cancel()
        return figures


if __name__ == "__main__":
    logging.disable(logging.CRITICAL)
    for line in sys.stdin:
        name, size, length = json.loads(line)
        print(json.dumps(anyio.run(_measure, globals()[name], size, length)), flush=True)
