"""Decide what became of the jobs that did not finish, from the reads after the last submit.

One read proves nothing about such a job. It may be running, or it may have moved from one of the
queue's lists to another while the client was reading them. A verdict therefore needs two reads in a
row, and workers that have stopped finishing jobs.
"""

from collections.abc import Hashable, Iterator, Mapping, Sequence

from jepsen_lite.checkers.evidence import end_of, finding, is_ok, last_at_each_node, mention
from jepsen_lite.checkers.jobs.listings import Listing
from jepsen_lite.checkers.stalls import is_advancing
from jepsen_lite.history import Operation
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.values import counted, show


class Unfinished:
    """The accepted jobs among *submits* that the last of *reads* do not list as finished.

    *reads* began after the last submit, and must not be empty.
    """

    def __init__(self, submits: Mapping[Hashable, Operation], reads: Sequence[Listing]) -> None:
        self._submits, self._reads = submits, reads
        self.latest = _last_round(reads)
        last_ones = {one.operation.invoked_at for one in self.latest}
        earlier = [one for one in reads if one.operation.invoked_at not in last_ones]
        self._recent = [*_last_round(earlier), *self.latest]
        self._last = reads[-1].operation
        self.waited = self._time_of(reads[-1])
        self.jobs = [
            job
            for job, submit in submits.items()
            if not any(one.has_finished(job) for one in self.latest)
            and (is_ok(submit) or any(one.is_pending(job) for one in reads))
        ]

    def _time_of(self, read: Listing) -> float:
        return seconds(read.operation.invoke.time - self._reads[0].operation.invoke.time)

    def is_confirmed(self) -> bool:
        """Return whether the last read began after another one had completed."""
        return any(end_of(one.operation) < self._last.invoked_at for one in self._reads)

    def is_shrinking(self) -> bool:
        """Return whether the workers were still finishing jobs when the reads ended."""
        seen: set[Hashable] = set()
        progress = []
        for read in self._reads:
            before = len(seen)
            seen.update(*read.runs.values())
            if len(seen) > before and read.operation.invoked_at > end_of(self._reads[0].operation):
                progress.append(self._time_of(read))
        return is_advancing(progress, self.waited)

    def by_kind(self) -> dict[str, list[Hashable]]:
        """Return the jobs under the kinds of finding that they are if no more of them finish."""
        kinds: dict[str, list[Hashable]] = {"lost": [], "stuck": [], "unfinished": []}
        absent = "unfinished" if any(one.pending is None for one in self._recent) else "lost"
        for job in self.jobs:
            is_held = any(one.is_pending(job) for one in self._recent)
            kinds["stuck" if is_held else absent].append(job)
        return kinds

    def describe_backlog(self) -> str:
        """Return a clause about the jobs, for workers that have not stopped."""
        queued = len(self.by_kind()["stuck"])
        states = {"still queued": queued, "not finished": len(self.jobs) - queued}
        parts = (
            f"{counted(n, 'job was', 'jobs were')} {state}" for state, n in states.items() if n
        )
        return f"{' and '.join(parts)} {_period('after', self.waited)}"

    def _age(self, jobs: Sequence[Hashable]) -> float:
        """Return how long each of *jobs* has had at least, from its submit to the last read."""
        submits = (self._submits[job] for job in jobs)
        accepted = max((one.completion or one.invoke).time for one in submits)
        return seconds(max(0, self._last.invoke.time - accepted))

    def findings(self, listings: Sequence[Listing]) -> Iterator[Finding]:
        """Yield a finding for each kind of unfinished job. *listings* are all reads and polls."""
        wording = {
            "lost": (
                "lost",
                (
                    "lists it neither as finished nor as pending. Check the queue's failed jobs, "
                    "and that finished() includes every worker."
                ),
            ),
            "stuck": (
                "stuck in the queue",
                "lists it as pending, but no worker finished it.",
            ),
            "unfinished": (
                "not finished",
                "does not list it. Give the client pending() to see whether it is lost or stuck.",
            ),
        }
        for kind, jobs in self.by_kind().items():
            if not jobs:
                continue
            (state, evidence), job = wording[kind], jobs[0]
            if kind != "lost":
                state += f" {_period('for' if kind == 'stuck' else 'within', self._age(jobs))}"
            submit = self._submits[job]
            holders = [one.operation for one in self._recent if one.is_pending(job)]
            read = holders[-1] if holders else self._last
            undone = [one.operation for one in listings if one.has_finished(job)][:1]
            accepted = "and was acknowledged" if is_ok(submit) else "which the queue then listed"
            yield finding(
                kind,
                f"{counted(len(jobs), 'accepted job was', 'accepted jobs were')} {state}.",
                (submit, *undone, read),
                f"{mention(submit)} sent job {show(submit.invoke.value)}, {accepted}.",
                *(f"{mention(one)} saw it finished, but that record vanished." for one in undone),
                f"{mention(read)} {evidence}",
                instances=(self._submits[one] for one in jobs),
            )


def _period(preposition: str, duration: float) -> str:
    shown = round(duration, 1 if duration < 10 else 0)
    return f"{preposition} {shown:g} s" if shown else "at the end"


def _last_round(reads: Sequence[Listing]) -> list[Listing]:
    by_line = {one.operation.invoked_at: one for one in reads}
    return [by_line[one.invoked_at] for one in last_at_each_node(one.operation for one in reads)]
