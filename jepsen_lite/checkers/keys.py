"""Check each key of a history separately, and merge the results."""

from collections import defaultdict
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from jepsen_lite.checkers.evidence import as_sentences
from jepsen_lite.history import Event, EventType, History, MalformedHistory, Operation
from jepsen_lite.history.keyed import split_keyed
from jepsen_lite.outcome.gaps import GapCode, in_order
from jepsen_lite.outcome.verdict import Check, Finding, Verdict
from jepsen_lite.support.values import Key, show

_KEYS_SHOWN: Final = 5
"""How many keys contribute their findings to the merged result."""


def check_each_key(
    history: History, check: Callable[[History], Check], *, one_suffices: bool = False
) -> Check:
    """Apply *check* to the operations on each key. The worst verdict is that of the history.

    If *one_suffices*, a key that lacks evidence counts only if all keys do.
    """
    by_key: dict[Key, list[Operation]] = defaultdict(list)
    for operation in history.operations:
        by_key[operation.invoke.key].append(operation)
    if by_key.keys() <= {None}:
        return check(history)
    checks = {
        key: check(_of_operations(history, [_without_key(one) for one in operations]))
        for key, operations in by_key.items()
    }
    tested = {key: one for key, one in checks.items() if not _lacks_evidence(one)}
    counting = tested if tested and one_suffices else checks
    valid = Verdict.worst(one.valid for one in counting.values())
    worst = [(key, one) for key, one in counting.items() if one.valid is valid]
    key, first = worst[0]
    message = f"The verdict is {valid.value} on {len(worst):,} of {len(checks):,} keys."
    if valid is not Verdict.TRUE:
        message += f" Key {show(key)}: {first.message}"
    elif len(tested) < len(checks):
        message += " The other keys had nothing to check."
    elif unread := sum(one.details.get("reads") == 0 for one in checks.values()):
        message += f" Nothing was checked on {unread:,} of them, which had no reads."
    gaps = in_order(gap for _, result in worst for gap in result.gaps)
    message = " ".join((message, *as_sentences(gaps if valid is Verdict.TRUE else ())))
    per_key = [{"key": key, **one.to_json()} for key, one in checks.items()]
    findings = [_on_key(key, found) for key, one in worst[:_KEYS_SHOWN] for found in one.findings]
    missing = sum(result.missing for result in checks.values())
    return Check(first.name, valid, message, {"per_key": per_key}, tuple(findings), gaps, missing)


def _lacks_evidence(check: Check) -> bool:
    return any(gap.code is GapCode.NOTHING_OBSERVED for gap in check.gaps)


def _on_key(key: Key, finding: Finding) -> Finding:
    return replace(finding, message=f"Key {show(key)}: {finding.message}")


def _without_key(operation: Operation) -> Operation:
    completion = operation.completion and replace(operation.completion, key=None)
    return replace(operation, invoke=replace(operation.invoke, key=None), completion=completion)


def has_keyed_values(history: History) -> bool:
    """Return whether the values in *history* have the form `[key, value]`.

    Every invocation must have that form. So must some result, if any operation has a result.
    """
    operations = history.operations
    if not all(one.key is None and split_keyed(one.f, one.invoke.value) for one in operations):
        return False
    results = [
        split_keyed(one.f, one.completion.value)
        for one in operations
        if one.completion
        and one.completion.type is EventType.OK
        and one.completion.value != one.invoke.value
    ]
    return not results or any(results)


def with_keys_from_values(history: History) -> History:
    """Return *history* with the key of each `[key, value]` moved to its event's field `key`."""
    operations = []
    for operation in history.operations:
        invoke = _with_key(operation.invoke, operation.invoked_at)
        completion, line = operation.completion, operation.completed_at or 0
        if completion is not None and completion.type is EventType.OK:
            completion = _with_key(completion, line)
            if completion.key != invoke.key:
                reason = f"line {operation.invoked_at} invoked it on key {show(invoke.key)}"
                raise MalformedHistory(
                    line, f"this is for key {show(completion.key)}, but {reason}"
                )
        elif completion is not None:
            completion = replace(completion, key=invoke.key, value=invoke.value)
        operations.append(replace(operation, invoke=invoke, completion=completion))
    return _of_operations(history, operations)


def _with_key(event: Event, line: int) -> Event:
    keyed = split_keyed(event.f, event.value)
    if keyed is None:
        raise MalformedHistory(line, f"expected [key, value], not {show(event.value)}")
    return replace(event, key=keyed[0], value=keyed[1])


def _of_operations(history: History, operations: list[Operation]) -> History:
    events = {one.invoked_at: one.invoke for one in operations}
    events |= {one.completed_at or 0: one.completion for one in operations if one.completion}
    ordered = tuple(events[line] for line in sorted(events))
    return replace(history, events=ordered, operations=tuple(operations))
