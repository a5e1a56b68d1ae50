"""Give the `At` of the running call to the methods that it calls in turn."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from contextvars import ContextVar
from functools import wraps
from typing import Any, Final

from huffleraft.machine.methods import At

RUNNING: Final = ContextVar("the running call", default=At.FILLED_IN)
"""Set during a call, from cluster version 9 on."""

_WRAPPED: Final = "__fills_in_at__"


def fill_in_at(kind: type) -> None:
    """Wrap each method of *kind* that has a parameter with the default `At.FILLED_IN`.

    The classes that define the methods are changed, because a subclass would not see calls through
    `super()`. Outside a call, a wrapper does nothing.
    """
    for base in kind.__mro__:
        for name, member in list(vars(base).items()):
            is_bound = isinstance(member, staticmethod | classmethod)
            function = member.__func__ if is_bound else member
            is_due = inspect.isfunction(function) and not hasattr(function, _WRAPPED)
            if is_due and (wrapper := _wrapped(function)) is not None:
                setattr(base, name, type(member)(wrapper) if is_bound else wrapper)


def _wrapped(function: Callable[..., Any]) -> Callable[..., Any] | None:
    parameters = inspect.signature(function).parameters.values()
    for position, one in enumerate(parameters):
        if one.default is At.FILLED_IN and one.kind is not one.POSITIONAL_ONLY:
            return _filling(function, one.name, None if one.kind is one.KEYWORD_ONLY else position)
    return None


def _filling(function: Callable[..., Any], name: str, position: int | None) -> Callable[..., Any]:
    @wraps(function)
    def wrapper(*arguments: Any, **named: Any) -> Any:
        is_by_position = position is not None and position < len(arguments)
        if not is_by_position and named.get(name, At.FILLED_IN) is At.FILLED_IN:
            named[name] = RUNNING.get()
        return function(*arguments, **named)

    setattr(wrapper, _WRAPPED, True)
    return wrapper
