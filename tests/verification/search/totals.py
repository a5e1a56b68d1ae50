"""The results of one search so far, which decide whether it goes on and whether it has passed."""

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass, field

from tests.verification.search.plan import Plan
from tests.verification.search.result import IMAGES, LONG_RUN, Result
from tests.verification.search.table import Search


@dataclass(slots=True)
class Totals:
    search: Search
    plan: Plan
    started: int = 0
    passed: int = 0
    incomplete: int = 0
    failed: dict[int, list[str]] = field(default_factory=dict)
    """The names of the checks that failed, for each seed."""
    seconds: float = 0.0
    counts: Counter[str] = field(default_factory=Counter)
    """The sum of the counts of the runs that did not fail."""
    required: Collection[str] = ()
    completes: Collection[str] = ()
    is_stopped: bool = False

    def add(self, seed: int, result: Result) -> None:
        self.seconds += result.seconds
        if result.failures:
            self.failed[seed] = list(result.failures)
            wanted = self.plan.options_of(self.search).get("check")
            if not (self.plan.keep_going or result.goes_on) and wanted in (None, *result.failures):
                self.is_stopped = True
        else:
            self.passed += result.is_complete
            self.incomplete += not result.is_complete
            self.counts.update(result.counts)

    @property
    def never_reached(self) -> list[str]:
        return [name for name in self.required if not self.counts[name]]

    @property
    def never_completed(self) -> list[str]:
        return [name for name in self.completes if not self.counts[name]]

    def wants_more(self, *, has_time: bool) -> bool:
        """Whether to start another seed. *has_time* is false once `--for` has run out."""
        plan = self.plan
        if plan.complete and self.never_completed and not self.failed and self.started < LONG_RUN:
            return True  # so that the verdict does not depend on the speed of the machine
        return not (
            self.is_stopped
            or (self.started and not has_time)
            or self.started >= plan.count
            or self.seconds >= plan.seconds
            or self.counts[IMAGES] >= plan.images
            or (plan.limits and self.passed and not self.never_reached)
        )

    @property
    def problems(self) -> list[str]:
        """The reasons why the search has not passed."""
        found = [
            f"{', '.join(checks)}; to repeat: {self.plan.command(self.search, seed)}"
            for seed, checks in sorted(self.failed.items())
        ]
        if not (self.passed or self.failed):
            found.append("no run was completed")
        if self.never_reached and (self.plan.limits or self.passed >= LONG_RUN):
            found.append(f"never reached: {', '.join(self.never_reached)}")
        is_due = (self.plan.complete and not self.failed) or self.passed >= LONG_RUN
        if self.never_completed and is_due:
            found.append(f"these counts are zero: {', '.join(self.never_completed)}")
        return found
