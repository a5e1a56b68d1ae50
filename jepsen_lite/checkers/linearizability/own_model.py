"""Check that a history is linearizable with respect to a user's model, which is a function.

    def counter(state, call):
        if call.f == "add":
            return state + call.value
        if call.ok and call.result != state:
            raise Illegal
        return state

    check_model(history, counter, initial=0)

Nothing is known about such a model, and one that rejects nothing accepts every history. So the
check asks the model whether it would have noticed if the system had returned to an earlier state.
"""

from collections import Counter, deque
from collections.abc import Collection, Hashable
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

from jepsen_lite.checkers.evidence import ATTEMPTS_MIN, is_ok, partly_checked, without_evidence
from jepsen_lite.checkers.keys import check_each_key
from jepsen_lite.checkers.linearizability.any_model import (
    Linearization,
    calls_of,
    frozen,
    shortened,
)
from jepsen_lite.checkers.linearizability.any_search import Call, Step
from jepsen_lite.checkers.linearizability.search import NODES_MAX
from jepsen_lite.history import History
from jepsen_lite.history.models import Illegal
from jepsen_lite.model_table import Need
from jepsen_lite.outcome.verdict import CannotCheck, Check, Verdict
from jepsen_lite.support.values import join_names, printable, show

_EARLIER_STATES: Final = 16
"""In how many of the latest states a call is tried, besides the first. This bounds the cost."""

_CHECK_NAMES: Final = "check that the model uses the history's names of operations"


def check_model(
    history: History,
    step: Step,
    initial: Hashable = None,
    *,
    read_only: Collection[str] = (),
    budget: int = NODES_MAX,
) -> Check:
    """Check that *history* is linearizable for an object that starts in the state *initial*.

    `step(state, call)` returns the state after the call, or raises `Illegal` if the call cannot
    have had its result in that state. It must be a pure function, and states must be hashable.
    Operations that failed are left out. Operations with different keys act on different objects.

    A pass needs a successful call that *step* rejects in an earlier state, on at least one key.

    *read_only* may name the operations that never change the state, which speeds up the search.
    The verdict is unknown if the search needs more than *budget* states for one key. Raise
    `CannotCheck` if *step* raises any other exception.
    """
    guarded, start = _guarded(step, read_only), frozen(initial)
    modelled: set[str] = set()

    def check_one(part: History) -> Check:
        found = Linearization(calls_of(part), guarded, start, read_only, budget)
        if found.outcome.valid is not Verdict.TRUE:
            return found.conclude(part, ())
        changing = {found.calls[at][0].f for at in found.changes}
        constrained = _constrained_kinds(found, start, changing)
        modelled.update(changing, constrained)
        return found.conclude(part, [_rejection(part, changing)], constrained=len(constrained))

    check = check_each_key(history, check_one, one_suffices=True)
    return _require_each_kind(check, history, modelled) if check.valid is Verdict.TRUE else check


def _constrained_kinds(found: Linearization, initial: Hashable, changing: set[str]) -> set[str]:
    """Return the kinds with a successful call that the model rejects in an earlier state.

    Once there is one, the kinds that are *changing* the state need no more trials.
    """
    kinds: set[str] = set()
    earlier: deque[Hashable] = deque(maxlen=_EARLIER_STATES)
    for at in found.outcome.order:
        call = found.calls[at][0]
        is_settled = call.f in kinds or (kinds and call.f in changing)
        states = (*earlier, initial) if call.ok and earlier and not is_settled else ()
        if any(_rejects(found.step, state, call) for state in states):
            kinds.add(call.f)
        if at in found.changes:
            earlier.appendleft(found.changes[at])
    return kinds


def _rejects(step: Step, state: Hashable, call: Call) -> bool:
    try:
        with suppress(CannotCheck):  # A model may fail in a state in which the call never ran.
            step(state, call)
    except Illegal:
        return True
    return False


def _rejection(history: History, changing: set[str]) -> Need:
    """Return the need for a rejected call, with the likely cause if *history* has none."""
    lack = "the model would accept every result even if the writes were lost"
    remedy = "add an operation whose result shows the state, and raise Illegal if it is wrong"
    if not changing:
        lack = "no operation changed the model's state"
        remedy = f"{_CHECK_NAMES} and that writes succeed; a rule without a state is an invariant"
    elif others := {one.f for one in history.operations if is_ok(one)} - changing:
        names = join_names(sorted(map(printable, others)), "or")
        lack = f"the model would accept every {names} even if the writes were lost"
        remedy = f"{_CHECK_NAMES}, and that some read comes after a write"
    return Need("constrained", lack, remedy=remedy)


def _require_each_kind(check: Check, history: History, modelled: set[str]) -> Check:
    """Narrow or void a pass for each kind that never succeeded, or is not among *modelled*."""
    succeeded = {one.f for one in history.operations if is_ok(one)}
    gaps = []
    for f, attempts in Counter(one.f for one in history.operations).items():
        name = printable(f)
        if f not in succeeded:
            if attempts >= ATTEMPTS_MIN:
                return without_evidence(check, f"no {name} succeeded")
            gaps.append(partly_checked(name, f"no {name} succeeded"))
        elif f not in modelled:
            reason = f"no {name} changed the model's state or depended on it"
            gaps.append(partly_checked(name, reason, _CHECK_NAMES))
    return replace(check, gaps=(*gaps, *check.gaps))


def _guarded(step: Step, read_only: Collection[str]) -> Step:
    """Wrap a user's *step*, so that a mistake in it raises `CannotCheck` with an explanation."""

    def guarded(state: Any, call: Call) -> Hashable:
        try:
            after = step(state, call)
        except (Illegal, MemoryError):
            raise
        except Exception as error:
            what = f"{type(error).__name__}: {shortened(error)}"
            where = f"{shortened(call)} in the state {shortened(repr(state))}"
            raise CannotCheck(f"the model failed on {where}: {what}") from error
        try:
            hash(after)
        except TypeError:
            raise CannotCheck(
                f"the model returned the unhashable state {shortened(repr(after))}; "
                "use tuples and frozensets instead of lists, dicts and sets"
            ) from None
        if call.f in read_only and after != state:
            raise CannotCheck(f"{show(call.f)} is declared read-only, but it changed the state")
        return after

    return guarded
