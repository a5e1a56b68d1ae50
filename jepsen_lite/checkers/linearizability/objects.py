"""The models of Knossos and Porcupine that are not a single register, as step functions."""

from bisect import bisect_left
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Any

from jepsen_lite.checkers.linearizability.any_model import Linearization, calls_of
from jepsen_lite.checkers.linearizability.any_search import Call
from jepsen_lite.checkers.linearizability.search import NODES_MAX
from jepsen_lite.history import History, MalformedHistory, Operation
from jepsen_lite.history.models import Illegal
from jepsen_lite.model_table import NEEDS
from jepsen_lite.outcome.verdict import Check, Verdict
from jepsen_lite.support.values import is_value, show


def check_mutex(history: History, *, budget: int = NODES_MAX) -> Check:
    """Check Knossos's mutex, which starts free. Any process may release it."""
    calls = calls_of(history)
    acquired = sum(call.ok and call.f == "acquire" for call, _ in calls)
    found = Linearization(calls, _mutex, "free", (), budget)
    return found.conclude(history, NEEDS["mutex"], acquired=acquired)


def _mutex(state: str, call: Call) -> str:
    after = "held" if call.f == "acquire" else "free"
    if state == after:
        raise Illegal(f"the mutex is already {state}")
    return after


def check_multi_register(
    history: History, *, budget: int = NODES_MAX, initial: dict[str, Any] | None = None
) -> Check:
    """Check Knossos's transactions on several registers. A read of null is always legal."""
    calls = calls_of(history)
    for call, operation in calls:
        steps = call.result if call.ok else call.value
        if not isinstance(steps, tuple) or not all(map(_is_step, steps)):
            reason = f'expected a list of ["read" or "write", key, value], not {show(steps)}'
            raise MalformedHistory(operation.completed_at or operation.invoked_at, reason)
    start = _Registers(dict(initial or {}).items())
    done = (step for call, _ in calls if call.ok for step in _steps(call))
    reads = [(str(key), value) for f, key, value in done if f in {"read", "r"}]
    written = sum(value is not None and (key, value) not in start for key, value in reads)
    calls = [(replace(call, f=_kind_of(call)), operation) for call, operation in calls]
    found = Linearization(calls, _multi_register, start, {"read"}, budget)
    result = found.conclude(
        history, NEEDS["multi-register"], reads=len(reads), reads_of_writes=written
    )
    if result.valid is Verdict.FALSE and initial is None and (early := _early_reads(calls)):
        hint = (
            f"If the registers do not start empty, set the option initial, such as {show(early)}."
        )
        return replace(result, message=f"{result.message} {hint}")
    return result


class _Registers(frozenset[tuple[str, Hashable]]):
    """The state of several registers, as (key, value) pairs."""

    def __repr__(self) -> str:
        return show(dict(sorted(self, key=lambda pair: pair[0])))


def _early_reads(calls: Sequence[tuple[Call, Operation]]) -> dict[str, object]:
    """Return, for each key, a value that was read before any write of it had begun."""
    first_write: dict[tuple[str, object], int] = {}
    for call, operation in reversed(calls):
        for f, key, value in _steps(call):
            if f in {"write", "w"}:
                first_write[str(key), value] = operation.invoked_at
    early: dict[str, object] = {}
    for call, operation in calls:
        end = operation.completed_at or 0
        for _, key, value in _steps(call) if call.ok else ():
            if value is not None and first_write.get((str(key), value), end + 1) > end:
                early.setdefault(str(key), value)
    return early


def _steps(call: Call) -> Iterable[tuple[str, Hashable, Hashable]]:
    return call.result if call.ok else call.value  # type: ignore[no-any-return]


def _kind_of(call: Call) -> str:
    return "write" if any(f in {"write", "w"} for f, _, _ in _steps(call)) else "read"


def _is_step(step: object) -> bool:
    match step:
        case ["read" | "r" | "write" | "w", key, value]:
            return is_value(key) and is_value(value)
        case _:
            return False


class _Holds(Illegal):
    """A key and its real value. The search raises many, so the text is made only on demand."""

    def __str__(self) -> str:
        return f"the register {show(self.args[0])} holds {show(self.args[1])}"


def _multi_register(state: _Registers, call: Call) -> Hashable:
    registers = dict(state)
    for f, key, value in _steps(call):
        if f in {"write", "w"}:
            registers[str(key)] = value
        elif value is not None and registers.get(str(key)) != value:
            raise _Holds(key, registers.get(str(key)))
    return _Registers(registers.items())


class _Unseen:
    """Stands for every string that is not the start of any result of a get."""

    def __repr__(self) -> str:
        return "a string that no get returned"


_UNSEEN = _Unseen()


def check_kv_append(history: History, *, budget: int = NODES_MAX) -> Check:
    """Check the gets, puts and appends on one key of Porcupine's store, which starts as "".

    Each order of n appends gives a different string, so a plain search would visit n! states. But
    a string that is not the start of any result makes every get illegal until the next put. All
    such strings therefore behave alike, and they are merged into one state.
    """
    calls = calls_of(history)
    for call, operation in calls:
        text = call.value if call.f != "get" else "" if call.result is None else call.result
        if not isinstance(text, str):
            reason = f"the value of this {call.f} must be a string, not {show(text)}"
            raise MalformedHistory(operation.invoked_at, reason)
    gets = [call.result or "" for call, _ in calls if call.f == "get" and call.ok]
    results, written = sorted(set(gets)), sum(map(bool, gets))

    def step(state: str | _Unseen, call: Call) -> str | _Unseen:
        if call.f == "get":
            if state != (call.result or ""):
                raise Illegal
            return state
        before = "" if call.f == "put" else state
        if isinstance(before, _Unseen) or call.value is None:
            return _UNSEEN
        after: str = before + call.value
        at = bisect_left(results, after)
        return after if at < len(results) and results[at].startswith(after) else _UNSEEN

    # All changes whose text is in no result have the same effect. Making them equal lets the search
    # try only one of them at a time.
    everything = "\n".join(_longest(results))
    for at, (call, operation) in enumerate(calls):
        if call.f != "get" and call.value not in everything:
            calls[at] = replace(call, f="put", value=None, result=None), operation
    found = Linearization(calls, step, "", {"get"}, budget)
    return found.conclude(history, NEEDS["kv-append"], reads=len(gets), reads_of_writes=written)


def _longest(results: list[str]) -> list[str]:
    """Return those of the sorted *results* that are not the start of another one."""
    return [one for one, after in pairwise(results) if not after.startswith(one)] + results[-1:]
