"""The workloads for background jobs, which clients submit and the system's own workers finish.

A `read` records every finished and pending job. A `poll` records only the news, so that the history
stays small although the clients keep watching the workers.
"""

import asyncio
import itertools
from collections.abc import Collection, Iterable, Mapping
from math import inf
from random import Random
from typing import Final

from jepsen_lite.checkers.jobs.listings import ANY_WORKER
from jepsen_lite.checkers.registry import checker_named
from jepsen_lite.history import EventType
from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.catalogue.base import Call, Paced, Workload, is_integer, ok, wrong_result
from jepsen_lite.workload.catalogue.job_ledger import PASSED_OVER_SECONDS, JobLedger
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.generators import Generator

POLL_SECONDS: Final = 0.1
POLLED_JOBS_PER_SECOND: Final = 50_000
"""Polls become rarer as the list of finished jobs grows, because each one goes through it all."""

TURN_PROBABILITY: Final = 0.3
"""How likely a client is to take a scarce turn. Otherwise the same one could get them all."""

_FINISHED: Final = "a collection of integers, or a dict from node names to such collections"


class Jobs(Workload):
    """Submits jobs as fast as the workers finish them. Each must finish at least once."""

    name = "jobs"
    model = "jobs"
    methods = ("submit", "finished")
    final_only_reads = True

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self._checker = checker_named(self.model)
        self._numbers = itertools.count()
        self._ledger = JobLedger()
        self._last_submit = -inf
        self._is_queue_busy = False

    def request(self, rolls: Random) -> Request:  # noqa: ARG002
        """Return a submit of a new job."""
        return Request("submit", None, next(self._numbers))

    def generator(self, rolls: Random, client: int) -> Generator:  # noqa: ARG002
        """Return a generator of submits that slows down while there is a backlog."""

        def take_turn() -> bool:
            now = _now()
            pause = self._ledger.pause(now)
            if pause and (now < self._last_submit + pause or rolls.random() > TURN_PROBABILITY):
                return False
            self._last_submit = now
            return True

        def return_unused_turn(_: Request, outcome: Outcome) -> None:
            if outcome.type is not EventType.OK:
                self._last_submit = -inf

        return Paced(lambda: self.request(rolls), take_turn, return_unused_turn)

    def reader(self, rolls: Random) -> Generator:  # noqa: ARG002
        """Return a generator of polls."""
        due = -inf

        def take_turn() -> bool:
            nonlocal due
            if _now() < due:
                return False
            listed = sum(map(len, self._ledger.runs.values()))
            due = _now() + max(POLL_SECONDS, listed / POLLED_JOBS_PER_SECOND)
            return True

        return Paced(lambda: Request("poll"), take_turn)

    async def perform(self, call: Call, request: Request) -> Outcome:
        """Call the client's methods."""
        if request.f == "submit":
            await call("submit", request.value)
            self._ledger.note_accepted(request.value, _now())
            return ok(request.value)
        # In the other order, a job that finished between the two calls would be in neither list.
        pending = await self._pending(call) if request.f == "read" else None
        finished = await _finished(call)
        news = self._ledger.note_finished(finished, _now())
        self._is_queue_busy = bool(pending)
        shown = finished if request.f == "read" else news
        result = {"finished": shown.get(ANY_WORKER, []) if ANY_WORKER in finished else shown}
        return ok(result if pending is None else {**result, "pending": pending})

    async def _pending(self, call: Call) -> list[int] | None:
        if "pending" not in self.offered:
            return None
        return _integers("pending", await call("pending"), "a collection of integers")

    async def backlog(self, call: Call) -> Backlog:
        """List the jobs. If the model allows a loss, only the pending ones are outstanding."""
        ledger = self._ledger
        due = set(ledger.unfinished)
        if not self._checker.may_lag:
            due.intersection_update(await self._pending(call) or ())
        ledger.note_finished(await _finished(call), _now())
        counts = {worker: jobs.total() for worker, jobs in ledger.runs.items()}
        outstanding = frozenset(due.intersection(ledger.unfinished))
        ledger.note_awaited(outstanding, _now())
        return Backlog(
            outstanding=outstanding,
            finished=sum(counts.values()),
            by_node={worker: count for worker, count in counts.items() if worker != ANY_WORKER},
        )

    def is_progress(self, request: Request, outcome: Outcome) -> bool:
        """Count only submits, because a listing may not involve the queue at all."""
        return request.f == "submit" and outcome.type is EventType.OK

    def final(self) -> Iterable[Request]:
        """Return one read."""
        return [Request("read")]

    def expects_more(self) -> bool:
        """Return whether a job should still finish, or may still finish once too often."""
        if self._is_queue_busy and not self._checker.redelivers:
            return True
        since = -inf if self._checker.may_lag else _now() - PASSED_OVER_SECONDS
        return any(time > since for time in self._ledger.unfinished.values())


class JobsAtMostOnce(Jobs):
    """Submits jobs that may be lost, but must not finish twice."""

    name = model = "jobs-at-most-once"
    final_only_reads = True


class JobsExactlyOnce(Jobs):
    """Submits jobs that must finish exactly once."""

    name = model = "jobs-exactly-once"
    final_only_reads = True


def _now() -> float:
    return asyncio.get_running_loop().time()


async def _finished(call: Call) -> dict[str, list[int]]:
    """Return the finished jobs by worker."""
    result = await call("finished")
    if not isinstance(result, Mapping):
        return {ANY_WORKER: _integers("finished", result, _FINISHED)}
    if not all(isinstance(worker, str) and worker != ANY_WORKER for worker in result):
        raise wrong_result("finished", result, _FINISHED)
    return {worker: _integers("finished", jobs, _FINISHED) for worker, jobs in result.items()}


def _integers(method: str, result: object, expected: str) -> list[int]:
    if isinstance(result, Iterable) and not isinstance(result, str | bytes | Mapping):
        jobs = result = list(result)
        if set(map(type, jobs)) <= {int} or all(map(is_integer, jobs)):  # The first is faster.
            return sorted(jobs)
    raise wrong_result(method, result, expected)
