"""The checker of a generator of IDs, which must never return the same ID twice."""

from collections import defaultdict
from collections.abc import Hashable

from jepsen_lite.checkers.evidence import (
    conclude,
    end_of,
    finding,
    identity,
    is_ok,
    mention,
    named,
    reject_result,
    result_of,
    sample,
    value_of,
)
from jepsen_lite.history import History, Operation
from jepsen_lite.outcome.verdict import Check
from jepsen_lite.support.values import counted, show


def check(history: History) -> Check:
    """Check that all successful `generate` operations returned different values."""
    receivers: defaultdict[Hashable, list[Operation]] = defaultdict(list)
    generated = sorted(filter(is_ok, named(history, "generate")), key=end_of)
    for operation in generated:
        if result_of(operation) is None:
            reject_result(operation, "an ID")
        receivers[identity(result_of(operation))].append(operation)
    duplicated = [key for key, operations in receivers.items() if len(operations) > 1]
    findings = []
    if duplicated:
        first, second, *_ = receivers[duplicated[0]]
        findings.append(
            finding(
                "duplicated",
                f"{counted(len(duplicated), 'ID was', 'IDs were')} returned more than once.",
                (first, second),
                f"{mention(first)} returned {show(value_of(duplicated[0]))}.",
                f"{mention(second)} returned the same ID.",
                instances=(receivers[key][1] for key in duplicated),
            )
        )
    return conclude(
        "unique-ids",
        history.operations,
        findings,
        passed=f"{counted(len(generated), 'ID was', 'IDs were')} generated, with no duplicates.",
        details={
            "acknowledged_count": len(generated),
            "duplicated_count": len(duplicated),
            "duplicated": sample(duplicated),
        },
    )
