"""Check that each submitted job was finished at least once, at most once, or exactly once."""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from jepsen_lite.checkers.evidence import (
    conclude,
    end_of,
    finding,
    identity,
    is_failed,
    is_ok,
    last_line_of,
    mention,
    named,
    sample,
    value_of,
)
from jepsen_lite.checkers.jobs.listings import ANY_WORKER, Listing, parse_listing
from jepsen_lite.checkers.jobs.unfinished import Unfinished
from jepsen_lite.history import History, MalformedHistory, Operation
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding
from jepsen_lite.support.values import counted, join_names, printable, show

_LATE_REPEATS: Final = "jobs that run again after the test"


def check_at_least_once(history: History) -> Check:
    """Check that every accepted job was finished, and no job that was refused or never sent."""
    return _check("jobs", history, may_drop=False, may_repeat=True)


def check_at_most_once(history: History) -> Check:
    """Check that no job was finished twice, and none that was refused or never sent."""
    return _check("jobs-at-most-once", history, may_drop=True, may_repeat=False)


def check_exactly_once(history: History) -> Check:
    """Check both of the other guarantees."""
    return _check("jobs-exactly-once", history, may_drop=False, may_repeat=False)


def _check(name: str, history: History, *, may_drop: bool, may_repeat: bool) -> Check:
    submits = _submits(history)
    listings = [parse_listing(one) for one in named(history, "read", "poll") if is_ok(one)]
    runs = _Runs(submits, listings)
    findings = [*runs.unexpected_findings(), *(() if may_repeat else runs.duplicate_findings())]
    possible = {job: submit for job, submit in submits.items() if not is_failed(submit)}
    if not (reads := _reads_after(submits.values(), listings)):
        details = {"final_reads": 0, **runs.details({})}
        return conclude(name, history.operations, findings, passed="", details=details)

    left = Unfinished(possible, reads)
    missing = 0 if may_drop else len(left.jobs)
    unknown, backlog, kinds = None, None, {}
    if missing and not left.is_confirmed():
        unknown = f"{left.describe_backlog()}, but one read cannot show whether that would last."
    elif missing and left.is_shrinking():
        unknown = f"{left.describe_backlog()}, and the workers were still finishing jobs"
        backlog = Gap(GapCode.STILL_CONVERGING, "the final state", unknown)
    elif missing:
        findings += left.findings(listings)
        kinds = left.by_kind()
    check = conclude(
        name,
        history.operations,
        findings,
        unknown=unknown,
        passed=runs.summary(dropped=len(left.jobs), may_repeat=may_repeat),
        details={"final_reads": len(reads), **runs.details(kinds or {"unfinished": left.jobs})},
        gaps=() if may_repeat else _late_repeats(left.latest),
        missing=missing,
    )
    if backlog and not findings:  # The backlog also explains it if no job is finished yet.
        return replace(check, message=f"{backlog.reason}.", gaps=(backlog,))
    return check


def _submits(history: History) -> dict[Hashable, Operation]:
    """Return the submit of each job. Only a job that was refused may be submitted again."""
    submits: dict[Hashable, Operation] = {}
    for submit in named(history, "submit"):
        job = identity(submit.invoke.value)
        if job in submits and not is_failed(submits[job]):
            reason = (
                f"line {submits[job].invoked_at} already submitted the job {show(value_of(job))}"
            )
            raise MalformedHistory(submit.invoked_at, f"{reason}; give each job its own value")
        submits[job] = submit
    return submits


def _reads_after(submits: Iterable[Operation], listings: Sequence[Listing]) -> list[Listing]:
    last = last_line_of(submits)
    return [
        one for one in listings if one.operation.f == "read" and one.operation.invoked_at > last
    ]


def _late_repeats(reads: Sequence[Listing]) -> list[Gap]:
    """Return a gap unless the last *reads* show that the queue has nothing left to deliver."""
    if any(read.pending is None for read in reads):
        reason, remedy = "the queue may still hold some", "give the client pending()"
        return [Gap(GapCode.METHOD_LIMIT, _LATE_REPEATS, reason, remedy)]
    if held := {job for read in reads for job in read.pending or ()}:
        reason = f"{counted(len(held), 'job was', 'jobs were')} still pending"
        return [Gap(GapCode.PARTLY_CHECKED, _LATE_REPEATS, reason, GapCode.STILL_CONVERGING.remedy)]
    return []


class _Runs:
    """Counts the runs of each job. A run that several listings show is counted once."""

    def __init__(self, submits: Mapping[Hashable, Operation], listings: Sequence[Listing]) -> None:
        self._submits = submits
        self.totals: Counter[Hashable] = Counter()
        self._by_worker: defaultdict[str, Counter[Hashable]] = defaultdict(Counter)
        self._unexpected: dict[Hashable, Operation] = {}
        self._duplicated: dict[Hashable, Operation] = {}
        self._first: dict[Hashable, Operation] = {}
        for listing in sorted(listings, key=lambda one: end_of(one.operation)):
            for worker, jobs in listing.runs.items():
                known = self._by_worker[worker]
                for job, times in jobs.items():
                    if times > known[job]:
                        known[job] = times
                        self._count(job, listing.operation)

    def _count(self, job: Hashable, listing: Operation) -> None:
        times = {worker: jobs[job] for worker, jobs in self._by_worker.items()}
        self.totals[job] = max(times.pop(ANY_WORKER, 0), sum(times.values()))
        self._first.setdefault(job, listing)
        submit = self._submits.get(job)
        if submit is None or is_failed(submit) or submit.invoked_at > end_of(listing):
            self._unexpected.setdefault(job, listing)
        elif self.totals[job] > 1 and job not in self._unexpected:
            self._duplicated.setdefault(job, listing)

    def unexpected_findings(self) -> Iterator[Finding]:
        for job, listing in list(self._unexpected.items())[:1]:
            submit = self._submits.get(job)
            reason = "No client submitted it."
            if submit is not None:
                reason = f"{mention(submit)} {'failed' if is_failed(submit) else 'began later'}."
            jobs = counted(len(self._unexpected), "job")
            yield finding(
                "unexpected",
                f"The workers finished {jobs} that the queue had not accepted.",
                (listing,) if submit is None else (submit, listing),
                f"{mention(listing)} lists job {show(value_of(job))} as finished.",
                reason,
                instances=(self._submits.get(one, at) for one, at in self._unexpected.items()),
            )

    def duplicate_findings(self) -> Iterator[Finding]:
        for job, listing in list(self._duplicated.items())[:1]:
            names = [printable(one) for one, jobs in self._by_worker.items() if one and jobs[job]]
            workers = f", by {join_names(names, 'and')}" if names else ""
            yield finding(
                "duplicated",
                f"{self._describe_duplicates()}.",
                (self._submits[job], self._first[job], listing),
                f"{mention(self._submits[job])} sent job {show(value_of(job))}.",
                f"It was finished {self.totals[job]} times{workers}.",
                f"{mention(listing)} shows the second time.",
                instances=(self._submits[one] for one in self._duplicated),
            )

    def _describe_duplicates(self) -> str:
        return f"{counted(len(self._duplicated), 'job was', 'jobs were')} finished more than once"

    def summary(self, dropped: int, *, may_repeat: bool) -> str:
        """Return the message of a check that passed, although *dropped* jobs did not finish.

        A client may be unable to list a job twice, so this claims nothing about repeats.
        """
        finished = f"{counted(len(self.totals), 'job was', 'jobs were')} finished"
        if dropped:
            rest = f"{counted(dropped, 'accepted job was', 'accepted jobs were')} not finished"
            return f"{finished}, and none was listed twice. {rest}, which this model allows."
        if self._duplicated:
            rest = self._describe_duplicates()
            return f"{finished}, and none was lost. {rest}, which this model allows."
        return f"{finished}, and none was lost{'' if may_repeat else ' or listed twice'}."

    def details(self, unfinished: Mapping[str, Sequence[Hashable]]) -> dict[str, object]:
        """Return the counts, and some of the jobs of each kind."""
        by_worker = {name: jobs.total() for name, jobs in self._by_worker.items() if name}
        details: dict[str, object] = {"finished_count": len(self.totals), "by_worker": by_worker}
        surplus = {"unexpected": list(self._unexpected), "duplicated": list(self._duplicated)}
        for kind, jobs in {**unfinished, **surplus}.items():
            details |= {f"{kind}_count": len(jobs), kind: sample(jobs)}
        return details
