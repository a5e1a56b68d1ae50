"""The check that a given share of the requests succeeded, like Maelstrom's `--availability`."""

from collections.abc import Sequence
from contextlib import suppress

from jepsen_lite.checkers.evidence import conclude, finding, is_final, is_ok, mention
from jepsen_lite.history import Operation
from jepsen_lite.outcome.verdict import CannotCheck, Check, Verdict
from jepsen_lite.support.values import counted, show


def parse_availability(given: str | float) -> float:
    """Return the share that "total" or a number from 0 to 1 means, or raise `CannotCheck`."""
    with suppress(ValueError):
        share = 1.0 if given == "total" else float(given)
        if 0 <= share <= 1:
            return share
    raise CannotCheck(f"availability must be total or a number from 0 to 1, not {given!a}")


def check_availability(operations: Sequence[Operation], share: float) -> Check:
    """Check that at least *share* of *operations* completed with `ok`.

    A run's final reads are left out, because it repeats them until they succeed. The verdict is
    unknown if it depends on requests that were still in flight when the history ended.
    """
    requests = [one for one in operations if not is_final(one)]
    if not requests:
        return Check("availability", Verdict.UNKNOWN, "No request was sent.")
    succeeded = sum(map(is_ok, requests))
    failed = [one for one in requests if one.completion and not is_ok(one)]
    summary = (
        f"{succeeded:,} of {counted(len(requests), 'request')} succeeded, and the required "
        f"availability is {'total' if share == 1 else share}."
    )
    findings = []
    if (len(requests) - len(failed)) / len(requests) < share:
        example = describe_failure(failed[0])
        findings.append(finding("unavailable", summary, failed[:1], example, instances=failed))
    is_open = succeeded / len(requests) < share
    return conclude(
        "availability",
        operations,
        findings,
        needs=(),
        unknown=f"{summary} Some requests never completed." if is_open else None,
        passed=summary,
        details={"ok_fraction": succeeded / len(requests), "required": share},
    )


def with_availability(result: Check, operations: Sequence[Operation], share: float) -> Check:
    """Return *result*, combined with the check that *share* of *operations* succeeded."""
    available = check_availability(operations, share)
    worst_first = sorted((result, available), key=lambda check: -check.valid.gravity)
    return Check(
        result.name,
        worst_first[0].valid,
        " ".join(check.message for check in worst_first),
        {**result.details, "availability": available.to_json()},
        result.findings + available.findings,
        result.gaps,
    )


def describe_failure(operation: Operation) -> str:
    """Return a sentence about an *operation* that completed without success."""
    error = operation.completion and operation.completion.error
    return f"{mention(operation)} did not succeed{f': {show(error)}' if error else ''}."
