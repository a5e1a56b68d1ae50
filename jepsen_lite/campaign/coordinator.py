"""Give seeds to the workers of an executor, and record their results.

The campaign's folder holds `campaign.jsonl`, which has one line per run, so that a campaign can be
resumed later. For each kind of problem, the campaign also keeps the folder of at least one run.
"""

from __future__ import annotations

import asyncio
import pickle
import secrets
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from concurrent.futures import BrokenExecutor, Executor
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Final, Generic, Self, TypeVar

import msgspec

from jepsen_lite.campaign.conclusion import FILE as SUMMARY
from jepsen_lite.campaign.process_pool import ProcessPool
from jepsen_lite.campaign.results import WORKER, FinishedRun, run_without_verdict
from jepsen_lite.campaign.target_plans import TargetPlan
from jepsen_lite.campaign.version import read_version
from jepsen_lite.campaign.worker import Request, Response, run_on_worker, stop_runs
from jepsen_lite.support.jsonl import Lines, read_lines
from jepsen_lite.support.platforms import refuse_on_windows
from jepsen_lite.targets.huffleraft.plan import Plan

FILE: Final = "campaign.jsonl"

FIRST_SEED: Final = "first-seed"
"""The file that holds the first seed, whose run may be interrupted after later ones finished."""

DEATHS_MAX: Final = 4
"""How many workers must die during a run before the run is blamed."""

_POLL_SECONDS: Final = 0.5

PlanT = TypeVar("PlanT", Plan, TargetPlan)


class CampaignStopped(Exception):  # noqa: N818  # our style omits the Error suffix
    """A worker was refused, or the executor no longer works. The campaign can be resumed."""


class _WorkerDied(Exception):  # noqa: N818  # our style omits the Error suffix
    """The worker of a request died, or its simulation did."""

    def __init__(self, how: str, deaths: int = 1) -> None:
        super().__init__(how)
        self.deaths = deaths


class BaseCampaign(ABC, Generic[PlanT]):
    """A series of runs. Up to *jobs* runs execute in parallel.

    If *folder* already holds a campaign, that campaign resumes with the seeds that it has not
    finished. Otherwise a new campaign starts with *first_seed*. *make_plan* returns the plan for a
    seed.

    The runs execute on *executor*, which the caller shuts down, or by default in a process pool.
    If the number of workers changes over time, *jobs* can be a function that returns it.
    """

    def __init__(
        self,
        folder: Path,
        first_seed: int,
        jobs: int | Callable[[], int],
        make_plan: Callable[[int], PlanT],
        executor: Executor | None = None,
    ) -> None:
        refuse_on_windows("a campaign")
        self.runs = list(read_lines(folder / FILE, FinishedRun))
        finished = {run.seed for run in self.runs}
        if (folder / SUMMARY).exists() and not (folder / FILE).exists():
            raise ValueError(f"it holds a {SUMMARY} that no campaign wrote; choose another folder")
        if not finished:
            folder.mkdir(parents=True, exist_ok=True)
            (folder / FIRST_SEED).write_text(f"{first_seed}\n")
        elif (folder / FIRST_SEED).exists():
            first_seed = int((folder / FIRST_SEED).read_text())
        else:
            first_seed = min(finished)
        self.first_seed = first_seed
        self._next_seed, self._finished_earlier = first_seed, finished
        self._suspects: list[PlanT] = []
        self._folder = folder
        self._jobs = jobs if callable(jobs) else lambda: jobs
        self._make_plan: Callable[[int], PlanT] = make_plan
        self._machine = self._prepare(make_plan(first_seed))
        self._version = read_version(self._machine)
        self._id = secrets.token_hex(8)
        self._attempts = count()
        self._lines = Lines(folder / FILE)
        self._executor = executor or ProcessPool()
        self._owns_executor = executor is None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        stop_runs(self._id)  # in case the workers are threads of this process
        if self._owns_executor:
            self._executor.shutdown()
        self._lines.close()

    async def run_for(
        self,
        seconds: float,
        on_progress: Callable[[str], None] = lambda _: None,
        *,
        seeds: int | None = None,
    ) -> None:
        """Keep starting runs for *seconds*, then wait for the runs in progress to finish.

        With *seeds*, run only that many seeds, counted from the campaign's first. After each run,
        call *on_progress* with a line of running totals. Raise CampaignStopped if a worker has
        another version, or if the executor no longer works.
        """
        now = time.monotonic()
        end = now + seconds
        running: set[asyncio.Task[None]] = set()
        try:
            while True:
                jobs = max(1, self._jobs())
                while self._may_start() and len(running) < jobs and now < end:
                    if (seed := self._take_seed(seeds)) is None:
                        break
                    running.add(asyncio.create_task(self._run(self._make_plan(seed))))
                if self._suspects and not running:
                    running.add(asyncio.create_task(self._run_first_suspect()))
                if not running:
                    return self._on_idle()
                done, _ = await asyncio.wait(
                    running, timeout=_POLL_SECONDS, return_when=asyncio.FIRST_COMPLETED
                )
                for task in done:
                    task.result()
                    running.remove(task)
                    on_progress(self._totals())
                now = time.monotonic()
        finally:
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)

    def kept_folder(self, seed: int) -> Path:
        """Return the destination for the run folder of *seed*, in case the campaign keeps it."""
        return self._folder / str(seed)

    @abstractmethod
    def _prepare(self, plan: PlanT) -> str | None:
        """Prepare for plans like *plan*, and return the class that they replicate, if any."""

    @abstractmethod
    def _describe(self, plan: PlanT, request: Request) -> Request:
        """Add *plan* and the known failures to *request*."""

    @abstractmethod
    def _record(self, run: FinishedRun, response: Response | None) -> None:
        """Record *run*, and keep its folder from *response* if it is needed."""

    @abstractmethod
    def _totals(self) -> str:
        """Return one line about the runs so far."""

    def _may_start(self) -> bool:
        return not self._suspects

    def _on_idle(self) -> None:  # optional
        """Raise CampaignStopped if there is a reason why no run is in progress."""

    def _take_seed(self, seeds: int | None) -> int | None:
        while self._next_seed in self._finished_earlier:
            self._next_seed += 1
        if seeds is not None and self._next_seed >= self.first_seed + seeds:
            return None
        self._next_seed += 1
        return self._next_seed - 1

    async def _attempt(self, plan: PlanT) -> None:
        response = await self._request(plan)
        assert response.run is not None, "a worker responds with a run, or `_request` raises"
        self._record(response.run, response)

    async def _run(self, plan: PlanT) -> None:
        """Run *plan*, and try again if its worker dies. Leave the last attempt for later."""
        deaths = 0
        while deaths < DEATHS_MAX - 1:
            try:
                return await self._attempt(plan)
            except _WorkerDied as death:
                deaths += death.deaths
        return self._suspects.append(plan)

    async def _run_first_suspect(self) -> None:
        """Make the last attempt at a run. It runs alone, so no other run can kill its worker."""
        plan = self._suspects[0]
        try:
            await self._attempt(plan)
        except _WorkerDied as death:
            try:
                await self._request(None)
            except _WorkerDied:
                raise CampaignStopped(f"the workers die even without a run: {death}") from None
            message = f"seed {plan.seed} killed its worker in every attempt: {death}"
            self._record(run_without_verdict(plan, WORKER, message), None)
        del self._suspects[0]

    async def _request(self, plan: PlanT | None) -> Response:
        """Send *plan* to a worker and return the response. Raise _WorkerDied or CampaignStopped."""
        request = Request(campaign=self._id, attempt=next(self._attempts))
        if plan is not None:
            request = self._describe(plan, request)
        call = _Call((self._version, self._machine, msgspec.msgpack.encode(request)))
        try:
            future = self._executor.submit(pickle.loads, pickle.dumps(call))
        except Exception as error:
            raise CampaignStopped(f"the executor accepts no more runs: {error}") from error
        try:
            encoded = await asyncio.wrap_future(future)
        except asyncio.CancelledError:
            if (task := asyncio.current_task()) is not None and task.cancelling():
                raise
            message = "the executor cancelled a run; its scheduler may have stopped or restarted"
            raise CampaignStopped(message) from None
        except BrokenExecutor:
            raise _WorkerDied("the worker's process exited") from None
        except ImportError as error:
            raise self._refusal("a worker", f"another version or none ({error})") from error
        except Exception as error:
            if type(error).__name__ == "KilledWorker":  # Dask has already tried several workers
                raise _WorkerDied("the worker's process exited", DEATHS_MAX - 1) from None
            raise
        response = msgspec.msgpack.decode(encoded, type=Response)
        if response.version != self._version:
            raise self._refusal(f"a worker on {response.host}", response.version)
        if response.difference:
            raise CampaignStopped(
                f"refused a worker on {response.host}: {response.difference}; "
                "put the same file there, or remove the worker"
            )
        if response.killed:
            raise _WorkerDied(response.killed)
        return response

    def _refusal(self, worker: str, version: str) -> CampaignStopped:
        return CampaignStopped(
            f"refused {worker}: it has {version}, but this campaign has {self._version}; "
            "install the same code there and restart the worker, or remove it"
        )

    def _append(self, run: FinishedRun) -> None:
        self._lines.append(run)
        self.runs.append(run)


@dataclass(frozen=True, slots=True)
class _Call:
    """A call of `run_on_worker` that is made by unpickling this object.

    The task that an executor sees is `pickle.loads` with some bytes, which any Python can receive.
    A scheduler therefore does not need huffleraft. A worker without it raises ImportError inside
    the task, instead of crashing when it receives the task.
    """

    arguments: tuple[str, str | None, bytes]

    def __reduce__(self) -> tuple[object, ...]:
        return run_on_worker, self.arguments
