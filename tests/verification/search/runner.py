"""Hands out seeds to workers, and collects the results.

The next seed goes to the search that has used the least CPU time. So all get equal shares, even if
the runner is interrupted.
"""

import signal
import time
from collections import defaultdict
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from multiprocessing.connection import wait

from tests.verification.search import output
from tests.verification.search.plan import Plan
from tests.verification.search.result import Result
from tests.verification.search.totals import Totals
from tests.verification.search.worker import CRASHED, Shrink, Worker

PASSED, FAILED, INTERRUPTED = 0, 1, 130
HUNG = "hung"


@dataclass(frozen=True, slots=True, eq=False)
class _Run:
    totals: Totals
    seed: int
    worker: Worker
    deadline: float
    is_shrinking: bool = False


class Runner:
    def __init__(self, plan: Plan) -> None:
        self.plan = plan
        self.totals = [Totals(search, plan) for search in plan.searches]
        self._began = time.monotonic()
        self._idle: dict[str, list[Worker]] = defaultdict(list)
        self._running: list[_Run] = []
        self._is_interrupted = False

    def run(self) -> int:
        """Search, print the totals, and return the exit code."""
        subject = f"{output.describe_commit()}, from seed {self.plan.seed}"
        if bug := self.plan.options.get("bug"):
            subject += f", with the planted bug {bug}"
        output.print_line(f"searching {subject}")
        with ExitStack() as stack:
            for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
                if signal.getsignal(number) != signal.SIG_IGN or number != signal.SIGHUP:  # nohup
                    stack.callback(signal.signal, number, signal.signal(number, self._interrupt))
            stack.callback(self._close_workers)
            self._search()
        output.print_totals(self.totals)
        if self._is_interrupted:
            verdict, code = "interrupted", INTERRUPTED
        elif any(one.problems for one in self.totals):
            verdict, code = "FAILED", FAILED
        else:
            verdict, code = "passed", PASSED
        output.print_line(f"{verdict} after {self._elapsed():,.0f} s: {subject}")
        return code

    def _search(self) -> None:
        while not self._is_interrupted:
            while len(self._running) < self.plan.jobs and (totals := self._next_search()):
                self._start(totals)
            if not self._running:
                return
            self._show_status()
            wait([run.worker.connection for run in self._running], timeout=0.25)
            for run in list(self._running):
                if (result := self._collect(run)) is not None:
                    self._report(run, result)

    def _report(self, run: _Run, result: Result) -> None:
        """Count and print a failure before it is shrunk, which can take minutes."""
        if run.is_shrinking:
            run.totals.seconds += result.seconds
            output.print_shrunk(run.totals, run.seed, result)
            return
        run.totals.add(run.seed, result)
        output.print_run(run.totals, run.seed, result)
        if result.can_shrink:
            output.print_line("shrinking; an interrupt keeps the failure above")
            self._idle[run.totals.search.name].remove(run.worker)
            deadline = self._elapsed() + self.plan.timeout
            self._running.append(replace(run, deadline=deadline, is_shrinking=True))
            with suppress(ConnectionError):
                run.worker.connection.send(Shrink(run.seed, next(iter(result.failures))))

    def _next_search(self) -> Totals | None:
        has_time = self._elapsed() < self.plan.real_seconds
        ready = [totals for totals in self.totals if totals.wants_more(has_time=has_time)]
        return min(ready, key=lambda one: (one.seconds, one.started), default=None)

    def _start(self, totals: Totals) -> None:
        search, seed = totals.search, self.plan.seed + totals.started
        idle = self._idle[search.name]
        worker = idle.pop() if idle else Worker(search, self.plan.options_of(search))
        self._running.append(_Run(totals, seed, worker, self._elapsed() + self.plan.timeout))
        totals.started += 1
        with suppress(ConnectionError):  # `_collect` reports a worker that has died
            worker.connection.send(seed)

    def _collect(self, run: _Run) -> Result | None:
        """Return the result of *run*, or None if it is still running."""
        if not run.worker.connection.poll():
            if self._elapsed() < run.deadline:
                return None
            return self._abandon(run, HUNG, f"there was no result after {self.plan.timeout:g} s")
        try:
            result, run.totals.required, run.totals.completes = run.worker.connection.recv()
        except (EOFError, OSError):
            return self._abandon(run, CRASHED, "the search could not start, or its worker died")
        self._running.remove(run)
        self._idle[run.totals.search.name].append(run.worker)
        return result

    def _abandon(self, run: _Run, check: str, message: str) -> Result:
        """Stop the search of *run*, which would otherwise use up the time of the others."""
        self._running.remove(run)
        run.worker.close()
        run.totals.is_stopped = True
        return Result(failures={check: message})

    def _show_status(self) -> None:
        passed = sum(one.passed for one in self.totals)
        failed = sum(len(one.failed) for one in self.totals)
        name = self._running[0].totals.search.name
        if not self.plan.options.get("steps"):
            output.show_status(f"{self._elapsed():.0f} s: {passed} passed, {failed} failed; {name}")

    def _close_workers(self) -> None:
        for workers in ([run.worker for run in self._running], *self._idle.values()):
            for worker in workers:
                worker.close()

    def _interrupt(self, *_: object) -> None:
        self._is_interrupted = True

    def _elapsed(self) -> float:
        return time.monotonic() - self._began
