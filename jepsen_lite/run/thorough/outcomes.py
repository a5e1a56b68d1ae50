"""Pure functions that classify how one part ended. `Tally.add` applies them in this order.

| The part | Its outcome |
|--|--|
| `could_not_start` with its added fault | left out |
| raised any other error | The test raises that error. |
| was aborted | stopped |
| has a gap from `why_left_out` | left out |
| `had_no_effect` with its added fault | passed in part |
| ended in any other way | the verdict of its run |

The user did not ask for an added fault. So if it cannot be tested, the test can still pass in part.
"""

from __future__ import annotations

from jepsen_lite.errors import TargetError
from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect, with_effect
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.plan import InvalidPlan
from jepsen_lite.run.result import RunResult
from jepsen_lite.run.thorough.execution import Completion
from jepsen_lite.run.thorough.part import Part


def could_not_start(part: Part, completion: Completion) -> bool:
    """Return whether *part* had an error before its start, which its added fault may explain."""
    is_refusal = isinstance(completion.error, TargetError | InvalidPlan)
    return bool(part.added_fault) and is_refusal and not completion.has_started


def why_left_out(part: Part, completion: Completion, result: RunResult) -> Gap | None:
    """Return why the system did not allow the added fault, or why that does not apply to it."""
    if not _may_be_excused(part, completion, result):
        return None
    if completion.obstacle and not result.passed:
        return completion.obstacle
    if not _lacks_only_effect(result):
        return None
    gaps = (gap for gap in result.gaps if gap.code is GapCode.NOT_APPLICABLE)
    return next((gap for gap in gaps if gap.subject == part.added_fault), None)


def had_no_effect(part: Part, completion: Completion, result: RunResult) -> bool:
    """Return whether the run is unknown only because its added fault had no effect."""
    return _may_be_excused(part, completion, result) and _lacks_only_effect(result)


def shows_harm(result: RunResult) -> bool:
    """Return whether the system failed in a run, which is more than a lack of evidence.

    A node may stay down because of what its disk cannot model, so that is not counted.
    """
    failed = {one.name for one in result.checks if one.valid is not Verdict.TRUE}
    is_down = bool(failed & {"alive", "recovery", "final"}) and "disks" not in failed
    return is_down or result.verdict is Verdict.FALSE


def did_not_come_back(part: Part, result: RunResult) -> bool:
    """Return whether the only finding, besides crashes, is that an added fault left it down.

    That is a finding, but often one about a database that asks for a repair. The application on top
    of it still deserves the other parts.
    """
    kinds = {finding.kind for finding in result.findings}
    return bool(part.added_fault) and kinds - {"crash"} == {"no-recovery"}


def is_violation(part: Part, result: RunResult) -> bool:
    """Return whether *part* has a finding that settles the test."""
    return result.verdict is Verdict.FALSE and not did_not_come_back(part, result)


def is_inconclusive(result: RunResult) -> bool:
    """Return whether *result* is unknown for another reason than `--fail-on-gaps`."""
    return result.verdict is Verdict.UNKNOWN and bool(with_effect(result.gaps, GapEffect.VOIDS))


def _may_be_excused(part: Part, completion: Completion, result: RunResult) -> bool:
    """Return whether the verdict may be set aside. That must hide neither harm nor a Ctrl-C."""
    return bool(part.added_fault) and not (completion.was_stopped or shows_harm(result))


def _lacks_only_effect(result: RunResult) -> bool:
    return {gap.code for gap in with_effect(result.gaps, GapEffect.VOIDS)} == {GapCode.NO_EFFECT}
