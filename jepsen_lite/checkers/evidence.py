"""Helpers for all checkers: what an operation shows, and which verdict follows from that."""

import json
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final, NoReturn, cast

from jepsen_lite.history import EventType, History, MalformedHistory, Operation
from jepsen_lite.history.models import Cas, Mismatch, Read
from jepsen_lite.model_table import NEEDS, Need
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding, Verdict
from jepsen_lite.support.values import show

SAMPLE_MAX: Final = 100
"""The maximum number of values that a check lists in its details."""

ATTEMPTS_MIN: Final = 5
"""A kind of operation must succeed at least once if it was tried this often."""


def is_ok(operation: Operation) -> bool:
    """Return whether *operation* definitely took effect."""
    return operation.completion is not None and operation.completion.type is EventType.OK


def is_failed(operation: Operation) -> bool:
    """Return whether *operation* definitely had no effect."""
    return operation.completion is not None and operation.completion.type is EventType.FAIL


def is_final(operation: Operation) -> bool:
    """Return whether a run sent *operation* after it had healed the last fault."""
    return operation.invoke.extra.get("final") is True


def is_interim(operation: Operation) -> bool:
    """Return whether a run sent *operation* as a final request between two faults or trials."""
    return "interim" in operation.invoke.extra


def result_of(operation: Operation) -> object:
    """Return the value of the completion of *operation*, or None if it has no completion."""
    return None if operation.completion is None else operation.completion.value


def end_of(operation: Operation) -> int:
    """Return the line on which *operation* completed. It must have a completion."""
    assert operation.completed_at is not None
    return operation.completed_at


def last_line_of(writes: Iterable[Operation]) -> int:
    """Return the last line on which one of *writes* began or was acknowledged, or 0.

    Only a read that begins after that line can show the final state.
    """
    return max((end_of(one) if is_ok(one) else one.invoked_at for one in writes), default=0)


def observed_a_value(operation: Operation) -> bool:
    """Return whether *operation* completed and revealed something about the register's value."""
    return operation.definite and isinstance(operation.action(), Read | Cas | Mismatch)


def named(history: History, *functions: str) -> list[Operation]:
    """Return the operations whose `f` is one of *functions*, in order of invocation."""
    return [operation for operation in history.operations if operation.f in functions]


def last_at_each_node(operations: Iterable[Operation]) -> list[Operation]:
    """Return the last of *operations* at each node, or of each process if no node is recorded."""
    last = {
        identity(operation.invoke.extra.get("node", operation.process)): operation
        for operation in operations
    }
    return sorted(last.values(), key=lambda operation: operation.invoked_at)


def identity(value: object) -> Hashable:
    """Return a hashable form of the JSON *value*. Unlike in Python, 1, 1.0 and true all differ."""
    if type(value) is int or type(value) is str:
        return value
    return (json.dumps(value, sort_keys=True, default=str),)


def value_of(key: Hashable) -> object:
    """Return the JSON value whose `identity` is *key*."""
    return json.loads(key[0]) if isinstance(key, tuple) else key


def sample(keys: Iterable[Hashable]) -> list[object]:
    """Return the values of the first few of the identities *keys*, for the details of a check."""
    return [value_of(key) for key in list(keys)[:SAMPLE_MAX]]


def reject_result(operation: Operation, expected: str) -> NoReturn:
    """Raise `MalformedHistory` because *operation* did not return *expected*."""
    reason = f"a {operation.f} must return {expected}, not {show(result_of(operation))}"
    raise MalformedHistory(end_of(operation), reason)


def how_often(number: int) -> str:
    """Return "once", or a phrase such as "3 times"."""
    return "once" if number == 1 else f"{number:,} times"


def mention(operation: Operation) -> str:
    """Return a phrase such as "the read at n2 on line 12"."""
    node = operation.invoke.extra.get("node")
    place = f" at {node}" if isinstance(node, str) and node.isprintable() else ""
    final = "final " if is_final(operation) else ""
    noun = "request" if operation.f == "generate" else operation.f
    return f"the {final}{noun}{place} on line {operation.invoked_at}"


def finding(
    kind: str,
    message: str,
    proof: Iterable[Operation],
    *sentences: str,
    instances: Iterable[Operation] = (),
) -> Finding:
    """Return a finding. The last operation of *proof* is the one whose result is wrong.

    *instances* are all the operations that *message* counts.
    """
    lines = [operation.invoked_at for operation in proof]
    once_each = tuple(reversed(dict.fromkeys(reversed(lines))))
    explanation = tuple(sentence[0].upper() + sentence[1:] for sentence in sentences)
    every = tuple(sorted({operation.invoked_at for operation in instances}))
    return Finding(kind, message, once_each, explanation, instances=every)


def conclude(
    name: str,
    operations: Sequence[Operation],
    findings: Sequence[Finding],
    *,
    needs: Sequence[Need] | None = None,
    failed: str | None = None,
    unknown: str | None = None,
    passed: str,
    details: Mapping[str, object],
    gaps: Sequence[Gap] = (),
    missing: int = 0,
) -> Check:
    """Return the check *name* of *operations*, which is unknown until there is evidence.

    It is false if there are *findings*, or if *failed* gives a message in place of theirs. It is
    true only if some operation succeeded, the counts in *details* meet the *needs*, and *unknown*
    gives no other reason for doubt. It then has the message *passed*, and the *gaps*.

    *needs* defaults to those of the model *name* in `model_table`.
    """
    check = Check(name, Verdict.UNKNOWN, unknown or "", details, missing=missing)
    if findings or failed:
        message = failed or " ".join(found.message for found in findings)
        return replace(check, valid=Verdict.FALSE, message=message, findings=tuple(findings))
    if not any(map(is_ok, operations)):
        return without_evidence(check, "no request succeeded")
    for need in NEEDS[name] if needs is None else needs:
        if cast("int", details[need.count]) >= need.least:
            continue
        if not need.waiver or sum(one.f == need.waiver[0] for one in operations) > need.waiver[1]:
            return without_evidence(check, need.lack, need.remedy)
        gaps = (partly_checked(f"{need.waiver[0]}s", need.lack), *gaps)
        break  # The later needs build on this one.
    if unknown is not None:
        return check
    return replace(check, valid=Verdict.TRUE, message=passed, gaps=tuple(gaps))


def without_evidence(check: Check, reason: str, remedy: str = "") -> Check:
    """Return *check* as unknown, because the history lacks evidence for the given *reason*."""
    message = f"Unknown: {reason}, so there is nothing to check."
    gap = Gap(GapCode.NOTHING_OBSERVED, "the history", reason, remedy)
    return replace(check, valid=Verdict.UNKNOWN, message=message, gaps=(gap,))


def partly_checked(subject: str, reason: str, remedy: str = "") -> Gap:
    """Return the gap of a pass that has no evidence about *subject*."""
    return Gap(GapCode.PARTLY_CHECKED, subject, reason, remedy or GapCode.NOTHING_OBSERVED.remedy)


def as_sentences(gaps: Iterable[Gap]) -> list[str]:
    """Return a sentence for each of *gaps*, for a message or for the detail `incomplete`."""
    clauses = ("; ".join(filter(None, (gap.reason, gap.remedy))) for gap in gaps)
    return [f"{clause[0].upper()}{clause[1:]}." for clause in clauses]
