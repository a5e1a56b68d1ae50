"""Explain a linearizability violation in one English sentence.

The sentence names the operation that observed an impossible value, and the node that served it. It
then gives the first reason from this list that applies:

- Nobody wrote the value in time: there was no such write, the write failed, or the write was
  invoked after the operation returned.
- A different value had been acknowledged or read before the operation began.
- The operation is a cas, and another cas replaced the same value.
- The operations of the proof have no valid order. This always applies.
"""

from collections.abc import Mapping, Sequence

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.checkers.linearizability.shrink import Core
from jepsen_lite.history import Operation
from jepsen_lite.history.models import INITIAL, Action, Cas, Delete, Mismatch, Read, Write
from jepsen_lite.support.values import show


def explain_violation(
    calls: Sequence[tuple[Call, Operation]], core: Core, refused: Sequence[Operation]
) -> str:
    """Return a sentence that names the impossible observation and explains why it is impossible.

    *calls* are all the calls on one key, *core* is the subset that proves the violation, and
    *refused* are the failed operations on that key.
    """
    observer = _observer(core)
    if observer is None:
        text = f"these {len(core.calls)} operations have no valid order"
        return _with_key(calls[core.culprit][1], text)
    operation = calls[observer][1]
    text = _describe_observation(operation, core.calls[observer].action)
    for reason in (
        _without_a_writer(calls, core, observer, refused),
        _after_conflicting_call(calls, core, observer),
        _conflicting_cas(calls, core, observer),
    ):
        if reason is not None:
            return _with_key(operation, f"{text}, {reason}")
    return _with_key(operation, f"{text}, but the listed operations have no valid order")


def explain_miss(write: Operation, read: Operation) -> str:
    """Return a sentence about a *read* that returned a value older than an acknowledged *write*."""
    written, seen = write.action(), read.action()
    assert written is not None, "an acknowledged write has an action"
    assert seen is not None, "a read that returned a value has an action"
    earlier = _describe_earlier(write, written) + _time_between(write, read)
    return _with_key(read, f"{_describe_observation(read, seen)}, although {earlier}")


def refused_writer(
    calls: Sequence[tuple[Call, Operation]], core: Core, refused: Sequence[Operation]
) -> Operation | None:
    """Return the failed operation that tried to write the impossible value that was observed.

    Return None if there is no such operation, or if one of *calls* also writes that value.
    """
    observer = _observer(core)
    if observer is None:
        return None
    value = _required(core.calls[observer].action)
    if value in {INITIAL, _ANY} or any(_makes(call.action, value) for call, _ in calls):
        return None
    return next(
        (one for one in refused if (change := one.change()) and _makes(change, value)), None
    )


def _without_a_writer(
    calls: Sequence[tuple[Call, Operation]], core: Core, observer: int, refused: Sequence[Operation]
) -> str | None:
    """Return an explanation if the observed value was never written, or was written too late."""
    call, operation = calls[observer]
    value = _required(call.action)
    if value in {INITIAL, _ANY}:
        return None
    writers = [other for other, _ in calls if _makes(other.action, value)]
    if not writers:
        writer = refused_writer(calls, core, refused)
        if writer is None:
            hint = " (a key that has no value must read as absent, not as 0)" * (value == 0)
            return f"a value that was never written{hint}"
        return f"although {_describe_failure(writer, operation)}"
    if all(other.invoked > (call.returned or 0) for other in writers):
        return "before any write of that value was invoked"
    return None


def _after_conflicting_call(
    calls: Sequence[tuple[Call, Operation]], core: Core, observer: int
) -> str | None:
    """Return an explanation if a conflicting call returned before call *observer* was invoked."""
    observing = core.calls[observer]
    before = [
        (call.returned, at)
        for at, call in core.calls.items()
        if call.returned is not None
        and call.returned < observing.invoked
        and _forbids(call.action, observing.action)
    ]
    if not before:
        return None
    at = max(before)[1]
    text = _describe_earlier(calls[at][1], core.calls[at].action)
    return f"although {text}{_time_between(calls[at][1], calls[observer][1])}"


def _conflicting_cas(
    calls: Sequence[tuple[Call, Operation]], core: Core, observer: int
) -> str | None:
    """Return an explanation if call *observer* is a cas and another cas replaced the same value."""
    action = core.calls[observer].action
    for at, call in core.calls.items():
        other = call.action
        if (
            at != observer
            and isinstance(action, Cas)
            and isinstance(other, Cas)
            and (other.old == action.old != other.new)
            and call.returned is not None
        ):
            rival = _describe_observation(calls[at][1], other)
            return f"and {rival}, but only one of the two can have succeeded"
    return None


_ANY = object()
"""Returned by `_required` for an action that requires no specific value."""


def _observer(core: Core) -> int | None:
    """Return the index of the definite read or cas in *core* that returned last, if any."""
    observers = [
        (call.returned, at)
        for at, call in core.calls.items()
        if call.returned is not None and isinstance(call.action, Read | Cas | Mismatch)
    ]
    return max(observers)[1] if observers else None


def _forbids(earlier: Action, later: Action) -> bool:
    """Return whether *later* would be illegal directly after *earlier*."""
    if isinstance(earlier, Mismatch):
        return False
    if isinstance(later, Mismatch) and later.observed is None:
        return _makes(earlier, later.old) or earlier == Read(later.old)
    required = _required(later)
    saw_it = isinstance(earlier, Read) and earlier.value == required
    return not saw_it and not _makes(earlier, required)


def _required(action: Action) -> object:
    match action:
        case Read(value) | Cas(old=value):
            return value
        case Mismatch(_, observed) if observed is not None:
            return observed.value
        case _:
            return _ANY


def _makes(action: Action, value: object) -> bool:
    """Return whether *action* writes *value*."""
    match action:
        case Write(new) | Cas(new=new):
            return new == value
        case Delete():
            return value is None
        case _:
            return False


def _describe_observation(operation: Operation, action: Action) -> str:
    """Describe what *operation* observed, for example "process 1 read 5 from n2"."""
    who = f"process {show(operation.process)}"
    match action:
        case Read(value):
            return f"{who} read {show(value)}{_where(operation, 'from')}"
        case Cas(old, new):
            return f"{who} replaced {show(old)} with {show(new)}{_where(operation, 'on')}"
        case Mismatch(old, observed):
            saw = f"did not find {show(old)}"
            if observed is not None:
                saw = f"found {show(observed.value)} instead of {show(old)}"
            return f"{who}'s cas {saw}{_where(operation, 'on')}"
        case _:
            return f"{who} did a {operation.f}"


def _describe_earlier(operation: Operation, action: Action) -> str:
    """Describe an earlier operation: a write that was acknowledged, or a read that returned."""
    who = f"process {show(operation.process)}"
    if isinstance(action, Read):
        return f"{who} had read {show(action.value)}{_where(operation, 'from')}"
    return f"{who}'s {_effect(action)} had been acknowledged{_where(operation, 'by')}"


def _describe_failure(operation: Operation, observer: Operation) -> str:
    """Describe the failed *operation* by its process, attempted write, node and error."""
    change = operation.change()
    assert operation.completion is not None, "a failed operation must have a completion"
    assert change is not None, "an operation whose value was observed must be a write"
    error = operation.completion.error
    why = "" if error is None else f" ({show(error)})"
    who = f"process {show(operation.process)}"
    text = f"{who}'s {_effect(change)} was rejected{_where(operation, 'by')}{why}"
    return f"{text}{_time_between(operation, observer)}"


def _effect(action: Action) -> str:
    match action:
        case Write(value):
            return f"write of {show(value)}"
        case Cas(old, new):
            return f"cas from {show(old)} to {show(new)}"
        case _:
            return "delete"


def _where(operation: Operation, preposition: str) -> str:
    """Return a phrase such as " from n2 in term 3". Omit the node or term if it is unknown."""
    extra: Mapping[str, object] = operation.completion.extra if operation.completion else {}
    node, term = extra.get("served_by", extra.get("node")), extra.get("term")
    by = "" if node is None else f" {preposition} {_name(node)}"
    return by + ("" if term is None else f" in term {show(term)}")


def _name(node: object) -> str:
    """Return a node's name in a form that is safe to print. Unusual names are quoted as JSON."""
    plain = isinstance(node, str) and node.isascii() and node.replace("-", "").isalnum()
    return str(node) if plain and len(str(node)) <= _NAME_MAX else show(node)


_NAME_MAX = 40


def _time_between(earlier: Operation, later: Operation) -> str:
    """Return a phrase such as ", 3.0 ms before that read began".

    The duration is left out if the events have no usable timestamps. The phrase is empty unless
    *earlier* completed before *later* was invoked.
    """
    assert earlier.completion is not None, "an acknowledged operation must have a completion"
    if earlier.completed_at is None or earlier.completed_at > later.invoked_at:
        return ""
    ended, began = earlier.completion.time, later.invoke.time
    gap_ns = began - ended
    if not 0 < ended <= began:
        return f" before that {later.f} began"
    gap = f"{gap_ns / 1e6:.1f} ms" if gap_ns < 1_000_000_000 else f"{gap_ns / 1e9:,.1f} s"
    return f", {gap} before that {later.f} began"


def _with_key(operation: Operation, sentence: str) -> str:
    return sentence if operation.key is None else f"key {show(operation.key)}: {sentence}"
