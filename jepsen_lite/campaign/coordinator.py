"""Give seeds to the workers of an executor, and record their results.

The campaign's folder holds `campaign.jsonl`, which has one line per run, so that a campaign can be
resumed later. For each check that fails, the campaign also keeps the folder of the lowest seed.
"""

from __future__ import annotations

import asyncio
import pickle
import secrets
import time
from collections.abc import Callable
from concurrent.futures import BrokenExecutor, Executor
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.campaign.archive import unpack
from jepsen_lite.campaign.process_pool import ProcessPool
from jepsen_lite.campaign.results import HARNESS, WORKER, FinishedRun, run_without_verdict, totals
from jepsen_lite.campaign.version import read_version
from jepsen_lite.campaign.worker import Request, Response, run_on_worker, stop_simulations
from jepsen_lite.support.jsonl import Lines, read_lines
from jepsen_lite.targets.huffleraft.plan import Plan

FILE: Final = "campaign.jsonl"

FIRST_SEED: Final = "first-seed"
"""The file that holds the first seed, whose run may be interrupted after later ones finished."""

DEATHS_MAX: Final = 4
"""How many workers must die during a run before the run is blamed."""

_POLL_SECONDS: Final = 0.5


class CampaignStopped(Exception):  # noqa: N818  # our style omits the Error suffix
    """A worker was refused, or the executor no longer works. The campaign can be resumed."""


class _WorkerDied(Exception):  # noqa: N818  # our style omits the Error suffix
    """The worker of a request died, or its simulation did."""

    def __init__(self, how: str, deaths: int = 1) -> None:
        super().__init__(how)
        self.deaths = deaths


class Campaign(AbstractAsyncContextManager["Campaign"]):
    """A series of simulated runs. Up to *jobs* runs execute in parallel.

    If *folder* already holds a campaign, that campaign resumes with the seeds that it has not
    finished. Otherwise a new campaign starts with *first_seed*. *make_plan* returns the plan for a
    seed. The field `replicated_class` must be the same in every plan.

    The runs execute on *executor*, which the caller shuts down, or by default in a process pool.
    If the number of workers changes over time, *jobs* can be a function that returns it.
    """

    def __init__(
        self,
        folder: Path,
        first_seed: int,
        jobs: int | Callable[[], int],
        make_plan: Callable[[int], Plan],
        executor: Executor | None = None,
    ) -> None:
        self.runs = list(read_lines(folder / FILE, FinishedRun))
        finished = {run.seed for run in self.runs}
        if not finished:
            folder.mkdir(parents=True, exist_ok=True)
            (folder / FIRST_SEED).write_text(f"{first_seed}\n")
        elif (folder / FIRST_SEED).exists():
            first_seed = int((folder / FIRST_SEED).read_text())
        else:
            first_seed = min(finished)
        self.first_seed = first_seed
        self._seeds = (seed for seed in count(first_seed) if seed not in finished)
        self._failed_runs = [run for run in self.runs if run.failed]
        self._suspects: list[Plan] = []
        self._folder = folder
        self._jobs = jobs if callable(jobs) else lambda: jobs
        self._make_plan = make_plan
        self._machine = make_plan(first_seed).replicated_class
        self._version = read_version(self._machine)
        self._id = secrets.token_hex(8)
        self._attempts = count()
        self._lines = Lines(folder / FILE)
        self._executor = executor or ProcessPool()
        self._owns_executor = executor is None

    async def __aexit__(self, *_: object) -> None:
        stop_simulations(self._id)  # in case the workers are threads of this process
        if self._owns_executor:
            self._executor.shutdown()
        self._lines.close()

    async def run_for(
        self, seconds: float, on_progress: Callable[[str], None] = lambda _: None
    ) -> None:
        """Keep starting runs for *seconds*, then wait for the runs in progress to finish.

        After each run, call *on_progress* with a line of running totals. Raise CampaignStopped if
        a worker has another version, or if the executor no longer works.
        """
        now = time.monotonic()
        end = now + seconds
        running: set[asyncio.Task[None]] = set()
        try:
            while True:
                jobs = max(1, self._jobs())
                while not self._suspects and len(running) < jobs and now < end:
                    running.add(asyncio.create_task(self._run(self._make_plan(next(self._seeds)))))
                if self._suspects and not running:
                    running.add(asyncio.create_task(self._run_first_suspect()))
                if not running:
                    return
                done, _ = await asyncio.wait(
                    running, timeout=_POLL_SECONDS, return_when=asyncio.FIRST_COMPLETED
                )
                for task in done:
                    task.result()
                    running.remove(task)
                    on_progress(totals(self.runs))
                now = time.monotonic()
        finally:
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)

    def kept_folder(self, seed: int) -> Path:
        """Return the destination for the run folder of *seed*, in case the campaign keeps it."""
        return self._folder / str(seed)

    async def _run(self, plan: Plan) -> None:
        """Run *plan*, and try again if its worker dies. Leave the last attempt for later."""
        deaths = 0
        while deaths < DEATHS_MAX - 1:
            try:
                return self._record(plan, await self._request(plan))
            except _WorkerDied as death:
                deaths += death.deaths
        return self._suspects.append(plan)

    async def _run_first_suspect(self) -> None:
        """Make the last attempt at a run. It runs alone, so no other run can kill its worker."""
        plan = self._suspects[0]
        try:
            self._record(plan, await self._request(plan))
        except _WorkerDied as death:
            try:
                await self._request(None)
            except _WorkerDied:
                raise CampaignStopped(f"the workers die even without a run: {death}") from None
            message = f"seed {plan.seed} killed its worker in every attempt: {death}"
            self._append(run_without_verdict(plan, WORKER, message))
        del self._suspects[0]

    async def _request(self, plan: Plan | None) -> Response:
        """Send *plan* to a worker and return the response. Raise _WorkerDied or CampaignStopped."""
        earlier = (run for run in self._failed_runs if plan is not None and run.seed < plan.seed)
        request = Request(
            campaign=self._id,
            attempt=next(self._attempts),
            plan=plan,
            known_failures=frozenset(check for run in earlier for check in run.failed),
        )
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
        if response.killed:
            raise _WorkerDied(response.killed)
        return response

    def _refusal(self, worker: str, version: str) -> CampaignStopped:
        return CampaignStopped(
            f"refused {worker}: it has {version}, but this campaign has {self._version}; "
            "install the same code there and restart the worker, or remove it"
        )

    def _record(self, plan: Plan, response: Response) -> None:
        """Record the run in *response*. Keep its folder unless lower seeds failed the same way."""
        run = response.run
        assert run is not None, "a worker responds to a plan with a run, or `_request` raises"
        known = {check for one in self._failed_runs if one.seed < run.seed for check in one.failed}
        if run.failed.keys() - known:
            try:
                unpack(response.files, self.kept_folder(plan.seed))
            except (OSError, ValueError) as error:
                message = f"cannot keep the folder from {response.host}: {error}"
                run = msgspec.structs.replace(run, failed=run.failed | {HARNESS: message})
        self._append(run)

    def _append(self, run: FinishedRun) -> None:
        self._lines.append(run)
        self.runs.append(run)
        if run.failed:
            self._failed_runs.append(run)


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
