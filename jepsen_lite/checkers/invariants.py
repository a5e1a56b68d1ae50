"""Check a user's invariant, which is a plain function of the history.

The function passes by returning None or True. It fails by returning False, with an `assert`, or by
raising `Illegal("message", *operations)`. Anything else is a mistake in the function, which proves
nothing about the system, so the verdict is unknown.
"""

import inspect
import pickle
import sys
import traceback
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Final, TypeAlias

from jepsen_lite.checkers.evidence import conclude, finding
from jepsen_lite.history import History, Operation
from jepsen_lite.history.models import Illegal
from jepsen_lite.outcome.verdict import CannotCheck, Check, Verdict
from jepsen_lite.support.values import printable

Invariant: TypeAlias = Callable[[History], object]

_TEXT_MAX: Final = 300


def by_name(invariants: Iterable[Invariant]) -> dict[str, Invariant]:
    """Return *invariants* by their names. A name that repeats, such as `<lambda>`, is numbered."""
    named: dict[str, Invariant] = {}
    for invariant in invariants:
        function = getattr(invariant, "func", invariant)  # A partial has no name of its own.
        base = getattr(function, "__name__", type(function).__name__)
        names = (base if number == 1 else f"{base} #{number}" for number in count(1))
        named[next(name for name in names if name not in named)] = invariant
    return named


def check_invariant(history: History, name: str, invariant: Invariant) -> Check:
    """Call *invariant* with a copy of *history*, so that it cannot affect any other check."""
    copy = pickle.loads(pickle.dumps(history))  # noqa: S301  # several times faster than deepcopy
    try:
        result = invariant(copy)
    except (AssertionError, Illegal) as error:
        is_packed = len(error.args) == 1 and isinstance(error.args[0], tuple)
        return _failed(name, error.args[0] if is_packed else error.args, _place(error))
    except CannotCheck as error:
        return Check(name, Verdict.UNKNOWN, f"{name} cannot be decided: {_short(error)}")
    except (Exception, SystemExit) as error:  # noqa: BLE001  # a user's function may raise anything
        return _mistake(name, f"it raised {type(error).__name__}: {_short(error)}{_place(error)}")
    return _returned(name, result)


def _returned(name: str, result: object) -> Check:
    if result is False:
        return _failed(name, ["it returned False"], "")
    if result is None and sys.flags.optimize:
        return _mistake(name, "it returned None, and python -O skips every assert")
    if result is None or result is True:
        return Check(name, Verdict.TRUE, f"{name} holds")
    if inspect.iscoroutine(result) or inspect.isgenerator(result):
        result.close()
        return _mistake(name, "it must be a plain function, without async or yield")
    return _mistake(name, f"it returned {_short(repr(result))} instead of True, False or None")


def _failed(name: str, arguments: Sequence[object], place: str) -> Check:
    proof = [one for one in arguments if isinstance(one, Operation)]
    reason = _short(" ".join(str(one) for one in arguments if not isinstance(one, Operation)))
    message = f"{name} does not hold" + (f": {reason.removesuffix('.')}" if reason else "")
    sentences = [f"It failed{place}."] if place else []
    found = finding("invariant", f"The invariant {message}.", proof, *sentences)
    return Check(name, Verdict.FALSE, message, findings=(found,))


def _mistake(name: str, what: str) -> Check:
    return Check(name, Verdict.UNKNOWN, f"the invariant {name} has a mistake: {what}")


def _place(error: BaseException) -> str:
    """Return a phrase that names the last line of the invariant's file that *error* passed."""
    frames = traceback.extract_tb(error.__traceback__)[1:]
    if not frames:
        return ""
    last = [frame for frame in frames if frame.filename == frames[0].filename][-1]
    code = f" (`{_short(last.line)}`)" if last.line else ""
    return f" at {_short(Path(last.filename).name)}:{last.lineno}{code}"


def _short(thing: object) -> str:
    text = " ".join(str(thing).split())
    return printable(text[:_TEXT_MAX]) + "..." * (len(text) > _TEXT_MAX)


def combine(checks: Sequence[Check]) -> Check:
    """Return the check `invariants`, which has the worst verdict and all findings of *checks*."""
    ordered = sorted(checks, key=lambda check: -check.valid.gravity)
    return Check(
        "invariants",
        ordered[0].valid,
        "; ".join(check.message for check in ordered),
        {"invariants": {check.name: check.valid.to_json() for check in checks}},
        tuple(found for check in ordered for found in check.findings),
    )


def with_invariants(
    check: Check | None, history: History, invariants: Iterable[Invariant]
) -> Check:
    """Return the result of *invariants*, merged with the *check* of a model if there is one."""
    own = combine([check_invariant(history, *one) for one in by_name(invariants).items()])
    own = replace(own, message=f"Invariants: {own.message}.")
    if check is None:
        return conclude(
            own.name,
            history.operations,
            own.findings,
            needs=(),
            failed=own.message if own.valid is Verdict.FALSE else None,
            unknown=own.message if own.valid is Verdict.UNKNOWN else None,
            passed=own.message,
            details=own.details,
        )
    worse, better = sorted((check, own), key=lambda one: -one.valid.gravity)
    message = f"{worse.message} {better.message}"
    details = {**check.details, **own.details}
    return Check(
        check.name, worse.valid, message, details, check.findings + own.findings, check.gaps
    )
