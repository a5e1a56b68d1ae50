"""Formulas for the solver, on which Python cannot branch.

Z3 gives its term ``a == b`` the truth value False. Python would evaluate ``a == b or c`` to ``c``,
and the solver would never see the first case. A `Formula` wraps a term of Z3, and has only the
operations that mean the same on Python values. Z3 itself is not changed.

The names `And`, `Or` and so on are those of Z3.
"""

from __future__ import annotations

import operator
import traceback
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, NoReturn

import z3

from spec.proof.logic import Bool, HiddenBranchError

_MACHINERY = (__file__, str(Path(__file__).with_name("symbolic.py")))


def refuse(problem: str) -> NoReturn:
    """Raise `HiddenBranchError` for the line that is building a formula."""
    caller = next(one for one in traceback.extract_stack()[::-1] if one.filename not in _MACHINERY)
    raise HiddenBranchError(caller.filename, caller.lineno or 0, problem)


def _unwrap(value: object) -> Any:
    """Return the Z3 term of a formula. An integer is the only Python value that can replace one."""
    if isinstance(value, Formula):
        return value.ast
    if type(value) is not int:
        refuse(f"Python has computed {value!r} where the solver needs a formula")
    return z3.IntVal(value)


def lift(operation: Callable[..., Any]) -> Callable[..., Any]:
    """Turn an operation on terms of Z3 into one on formulas."""

    def lifted(*operands: object) -> Formula:
        return Formula(operation(*map(_unwrap, operands)))

    return lifted


class Formula:
    """A term of any sort. *ast* is the term of Z3."""

    __slots__ = ("ast",)

    def __init__(self, ast: Any) -> None:
        self.ast = ast

    __eq__ = lift(operator.eq)
    __ne__ = lift(operator.ne)
    __lt__ = lift(operator.lt)
    __le__ = lift(operator.le)
    __gt__ = lift(operator.gt)
    __ge__ = lift(operator.ge)
    __add__ = __radd__ = lift(operator.add)
    __sub__ = lift(operator.sub)
    __rmul__ = lift(operator.mul)
    __and__ = __rand__ = lift(z3.And)
    __or__ = __ror__ = lift(z3.Or)

    def _decide(self, *_: object) -> NoReturn:
        refuse("Python needs the value of a formula here, which only the solver knows")

    # `if`, `and`, `or`, `not`, `in`, chained comparisons, `any`, `min` and `sorted` use `__bool__`.
    # Sets and dictionaries use `__hash__`, `range` uses `__index__`, and `str` uses `__repr__`.
    __bool__ = __hash__ = __index__ = __iter__ = __len__ = __contains__ = __repr__ = _decide


And, Or, Not, Implies, If = map(lift, (z3.And, z3.Or, z3.Not, z3.Implies, z3.If))


def Int(name: str) -> Any:  # noqa: N802
    """Return an integer constant, which a quantifier may bind."""
    return Formula(z3.Int(name))


def ForAll(  # noqa: N802
    variables: Iterable[Any], body: Bool, triggers: Iterable[Iterable[Any]] = ()
) -> Bool:
    """Whether *body* holds for all values of the *variables*.

    The solver instantiates the formula when it meets all terms of one of the *triggers*.
    """
    terms = ([_unwrap(term) for term in trigger] for trigger in triggers)
    patterns = [z3.MultiPattern(*one) if len(one) > 1 else one[0] for one in terms]
    return Formula(z3.ForAll(list(map(_unwrap, variables)), _unwrap(body), patterns=patterns))


def Exists(variable: Any, body: Bool) -> Bool:  # noqa: N802
    """Whether *body* holds for some value of the *variable*."""
    return Formula(z3.Exists(_unwrap(variable), _unwrap(body)))
