"""Check a history of registers, and report lost writes, stale reads and other violations."""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from jepsen_lite.checkers.evidence import conclude, observed_a_value
from jepsen_lite.checkers.linearizability.linearizable import LinearizableResult, search_history
from jepsen_lite.checkers.linearizability.lost_writes import Miss, find_misses
from jepsen_lite.checkers.linearizability.mutation import mutation_score
from jepsen_lite.checkers.linearizability.search import NODES_MAX
from jepsen_lite.checkers.linearizability.sentence import explain_miss
from jepsen_lite.checkers.linearizability.violation import Violation
from jepsen_lite.history import Event, EventType, History, Operation
from jepsen_lite.history.models import KV, Action, Illegal, Model, step
from jepsen_lite.model_table import NEEDS
from jepsen_lite.outcome.verdict import CannotCheck, Check, Finding, Verdict
from jepsen_lite.support.values import Key, Value, counted, is_value, show


def check(
    history: History,
    *,
    budget: int = NODES_MAX,
    initial: Value = None,
    ignore_null_reads: bool = False,
    mutants: int = 0,
    seed: int = 0,
) -> Check:
    """Check that *history* is linearizable, visiting at most *budget* states for each key.

    Each register starts with the value *initial*. With *ignore_null_reads*, a read that returned
    null is legal in every state, as it is in Knossos. If the history is linearizable, *mutants*
    copies of it are checked too (see `mutation`).
    """
    if not is_value(initial):
        raise CannotCheck(f"the initial value must be an integer or a string, not {show(initial)}")
    reads = _count_reads(history)
    if ignore_null_reads:
        kept = tuple(one for one in history.operations if not _is_null_read(one))
        history = replace(history, operations=kept)
    written = _count_reads_of_writes(history, initial)
    if initial is not None:
        history = replace(history, operations=_with_initial_writes(history, initial))
    result = search_history(history, nodes_max=budget)
    score = None
    if mutants and result.valid is Verdict.TRUE:
        score = mutation_score(result, seed=seed, copies=mutants)
    details = result.to_json()
    del details["valid"], details["message"]
    mutation = score.to_json() if score else None
    details |= {"reads": reads, "reads_of_writes": written, "mutation": mutation}
    return _conclude(history, result, details, f"\n{score.message}" if score else "")


def check_linearizable(
    history: History | Iterable[Event], model: Model = KV, *, nodes_max: int = NODES_MAX
) -> LinearizableResult:
    """Check whether *history* is linearizable. It is unknown if no read returned a written value.

    If *history* is an iterable of events, it is interpreted with *model*, and `MalformedHistory` is
    raised if the events do not form a valid history. *nodes_max* limits the number of states that
    the search visits for each key.
    """
    if not isinstance(history, History):
        history = History.of(history, model)
    result = search_history(history, nodes_max=nodes_max)
    if result.valid is not Verdict.TRUE:
        return result
    seen = {
        "reads": _count_reads(history),
        "reads_of_writes": _count_reads_of_writes(history, None),
    }
    found = _conclude(history, result, seen)
    return replace(result, valid=found.valid, message=found.message)


def _count_reads(history: History) -> int:
    return sum(map(observed_a_value, history.operations))


def _count_reads_of_writes(history: History, initial: Value) -> int:
    actions = (one.action() for one in history.operations if observed_a_value(one))
    return sum(not _allows(initial, action) for action in actions if action is not None)


def _allows(state: Value, action: Action) -> bool:
    """Return whether a register that holds *state* could have given the result of *action*."""
    try:
        step(state, action)
    except Illegal:
        return False
    return True


def _is_null_read(operation: Operation) -> bool:
    completion = operation.completion
    return operation.f == "read" and completion is not None and completion.value is None


def _with_initial_writes(history: History, initial: Value) -> tuple[Operation, ...]:
    """Return the operations of *history*, after a write of *initial* to each key before line 1."""
    writes = []
    for key in dict.fromkeys(operation.key for operation in history.operations):
        invoke = Event(
            process="setup", type=EventType.INVOKE, f="write", key=key, value=initial, time=0
        )
        writes.append(Operation(invoke, -1, replace(invoke, type=EventType.OK), 0))
    return (*writes, *history.operations)


def _conclude(
    history: History, result: LinearizableResult, details: Mapping[str, object], note: str = ""
) -> Check:
    """Convert *result*, the search's verdict on *history*, to the check named "linearizable"."""
    return conclude(
        "linearizable",
        history.operations,
        findings(history, result),
        needs=NEEDS["register"],
        failed=result.message if result.valid is Verdict.FALSE else None,
        unknown=result.message if result.valid is Verdict.UNKNOWN else None,
        passed=result.message + note,
        details=details,
    )


def findings(history: History, result: LinearizableResult) -> tuple[Finding, ...]:
    """Return what is wrong with *history*: lost writes, then stale reads, then other violations."""
    if result.violation is None:
        return ()
    by_key: dict[Key, list[Operation]] = {
        one.key: [] for one in result.per_key if one.valid is Verdict.FALSE
    }
    for operation in history.operations:
        if operation.invoke.key in by_key:
            by_key[operation.invoke.key].append(operation)
    lost: list[Miss] = []
    stale: list[Miss] = []
    others: list[Key] = []
    for key, operations in by_key.items():
        lost_here, stale_here = find_misses(operations)
        lost += lost_here
        stale += stale_here
        if not lost_here and not stale_here:
            others.append(key)
    found = []
    if lost:
        found.append(_missed("lost", lost, "acknowledged write was", "acknowledged writes were"))
    if stale:
        found.append(_missed("stale", stale, "read was", "reads were"))
    if others:
        violation: Violation | None = result.violation
        if result.violation.key not in others:
            violation = search_history(
                replace(history, operations=tuple(by_key[others[0]]))
            ).violation
        if violation is not None:
            found.append(_not_linearizable(violation, len(others)))
    return tuple(found)


def _missed(kind: str, misses: list[Miss], singular: str, plural: str) -> Finding:
    by_line = {(miss.write if kind == "lost" else miss.read).invoked_at: miss for miss in misses}
    first = by_line[min(by_line)]
    explanation = [f"{explain_miss(first.write, first.read)}."]
    if kind == "lost":
        explanation.append("Every final read of the key returned a value older than that write.")
    return Finding(
        kind,
        f"{counted(len(misses), singular, plural)} {kind}.",
        _lines(first.source, first.write, first.read),
        _capitalized(explanation),
        instances=tuple(sorted(by_line)),
    )


def _not_linearizable(violation: Violation, keys: int) -> Finding:
    others = list(violation.operations)
    culprit = others.pop(violation.culprit)
    where = "" if violation.key is None else f" on {counted(keys, 'key')}"
    return Finding(
        "not-linearizable",
        f"The operations{where} are not linearizable.",
        _lines(violation.refused, *others, culprit),
        _capitalized([f"{violation.sentence}."]),
    )


def _lines(*operations: Operation | None) -> tuple[int, ...]:
    """Return the lines of those *operations* that are in the file."""
    return tuple(one.invoked_at for one in operations if one is not None and one.invoked_at > 0)


def _capitalized(sentences: list[str]) -> tuple[str, ...]:
    return tuple(sentence[0].upper() + sentence[1:] for sentence in sentences)
