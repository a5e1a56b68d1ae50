"""Check a whole history for linearizability, and describe the result in English and as JSON.

Each key is checked separately and the verdicts are merged. A single non-linearizable key makes the
overall verdict false, even if the verdicts for other keys are unknown. Independent code verifies
every linearization that the search finds. A false verdict comes with a small counterexample.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from jepsen_lite.checkers.evidence import observed_a_value
from jepsen_lite.checkers.linearizability.calls import Call, calls_by_key
from jepsen_lite.checkers.linearizability.decide import decide
from jepsen_lite.checkers.linearizability.search import NODES_MAX, Exhausted, Found, Refuted
from jepsen_lite.checkers.linearizability.violation import Violation, build_violation
from jepsen_lite.history import Event, EventType, History, Operation
from jepsen_lite.history.models import KV, Model
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.support.values import Key, counted, show


@dataclass(frozen=True, slots=True)
class KeyResult:
    """The result of the linearizability check for one key.

    - *operations* is the number of operations on the key.
    - *calls* has one call for each operation that constrains the linearization.
    - *nodes* is the number of states that the search visited.
    - *order* is the linearization, as indexes into *calls*, if the verdict is true.
    - *furthest* is the operation at which the search got stuck, if the verdict is not true.
    """

    key: Key
    valid: Verdict
    operations: int
    nodes: int
    calls: Sequence[Call] = field(repr=False)
    order: Sequence[int] = field(repr=False)
    furthest: Operation | None

    def to_json(self) -> dict[str, object]:
        """Return the result as JSON, without the linearization itself."""
        furthest = None
        if self.furthest is not None:
            furthest = {"invoke_line": self.furthest.invoked_at, "event": _describe(self.furthest)}
        return {
            "key": self.key,
            "valid": self.valid.to_json(),
            "operations": self.operations,
            "calls": len(self.calls),
            "nodes": self.nodes,
            "furthest": furthest,
        }


@dataclass(frozen=True, slots=True)
class LinearizableResult:
    """The result of the linearizability check for a history. *message* is a summary in English.

    If several keys are not linearizable, *violation* describes the one that failed earliest in the
    history.
    """

    valid: Verdict
    message: str
    per_key: tuple[KeyResult, ...]
    violation: Violation | None = None
    warnings: tuple[str, ...] = ()

    def to_json(self) -> dict[str, object]:
        """Return the result in the form that is stored in `results.json`."""
        return {
            "valid": self.valid.to_json(),
            "message": self.message,
            "per_key": [result.to_json() for result in self.per_key],
            "violation": None if self.violation is None else self.violation.to_json(),
            "warnings": list(self.warnings),
        }


def search_history(
    history: History | Iterable[Event], model: Model = KV, *, nodes_max: int = NODES_MAX
) -> LinearizableResult:
    """Search for an order that explains *history*. Even an empty history has one.

    If *history* is an iterable of events, it is interpreted with *model*, and `MalformedHistory` is
    raised if the events do not form a valid history. *nodes_max* limits the number of states that
    the search visits for each key.
    """
    if not isinstance(history, History):
        history = History.of(history, model)
    counts = Counter([operation.invoke.key for operation in history.operations])
    by_key = calls_by_key(history.operations)
    failed = _failed_by_key(history.operations)
    results: list[KeyResult] = []
    violations: list[Violation] = []
    for key, calls in by_key.items():
        plain = [call for call, _ in calls]
        outcome, core = decide(plain, nodes_max)
        furthest = None if isinstance(outcome, Found) else calls[outcome.furthest][1]
        order = outcome.order if isinstance(outcome, Found) else ()
        valid = _VERDICTS[type(outcome)]
        results.append(KeyResult(key, valid, counts[key], outcome.nodes, plain, order, furthest))
        if core is not None:
            violations.append(build_violation(calls, core, failed.get(key, [])))
    violation = min(violations, key=lambda each: each.line, default=None)
    return LinearizableResult(
        valid=Verdict.worst(result.valid for result in results),
        message=_message(results, violation) + _caveats(history, violation),
        per_key=tuple(results),
        violation=violation,
        warnings=history.warnings,
    )


def _failed_by_key(operations: Iterable[Operation]) -> dict[Key, list[Operation]]:
    """Return the failed operations on each key.

    They can explain a violation: if a client read a value that should not exist, a supposedly
    failed operation may have written it.
    """
    failed: dict[Key, list[Operation]] = defaultdict(list)
    for operation in operations:
        if operation.completion and operation.completion.type is EventType.FAIL:
            failed[operation.key].append(operation)
    return failed


_VERDICTS = {Found: Verdict.TRUE, Refuted: Verdict.FALSE, Exhausted: Verdict.UNKNOWN}


def _message(results: Sequence[KeyResult], violation: Violation | None) -> str:
    """Summarize the per-key results in a few sentences, starting with the violation, if any."""
    if not results:
        return "Linearizable: the history has no operations to check."
    total = sum(result.operations for result in results)
    summary = counted(total, "operation")
    if [result.key for result in results] != [None]:
        summary += f" on {counted(len(results), 'key')}"
    unknown = [result for result in results if result.valid is Verdict.UNKNOWN]
    unknown_text = "".join(f" {_describe_unknown(result)}" for result in unknown[:3])
    if len(unknown) > 3:
        unknown_text += f" The search also gave up on {counted(len(unknown) - 3, 'more key')}."
    if violation is not None:
        false = sum(result.valid is Verdict.FALSE for result in results)
        keys = "" if len(results) == 1 else f" on {false} of {len(results)} keys"
        return f"Not linearizable{keys}: {violation.sentence}.{unknown_text}"
    if unknown:
        return f"Unknown whether {summary} are linearizable.{unknown_text}"
    return f"Linearizable: found and verified a valid order for {summary}."


def _caveats(history: History, violation: Violation | None) -> str:
    """Return sentences that state the limitations of the verdict, to append to its message."""
    operations = history.operations
    text = ""
    if operations and violation is None:
        definite = {EventType.OK, EventType.FAIL}
        known = [one for one in operations if one.completion and one.completion.type in definite]
        if indefinite := len(operations) - len(known):
            text += f" The outcome of {indefinite} of the operations is unknown."
        if not any(map(observed_a_value, operations)):
            text += " No operation read a value, so the check could not have failed."
    if history.torn is not None:
        text += f" Line {history.torn} is truncated and was skipped."
    return text


def _describe_unknown(result: KeyResult) -> str:
    assert result.furthest is not None, "an unknown result must have a furthest operation"
    where = "The search" if result.key is None else f"Key {show(result.key)}: the search"
    nodes = counted(result.nodes, "state")
    return (
        f"{where} gave up after visiting {nodes}; it could not get past "
        f"line {result.furthest.completed_at}, {_describe(result.furthest)}."
    )


def _describe(operation: Operation) -> str:
    """Describe the completion of *operation*, for example "process 1 ok read 5"."""
    completion = operation.completion
    assert completion is not None, "the furthest operation must have completed"
    return (
        f"process {show(operation.process)} {completion.type.value} {operation.f} "
        f"{show(completion.value)}"
    )
