"""The exception that leaves the block of a blocking node that has halted."""

from __future__ import annotations

from functools import cache

from huffleraft.errors import Halted, HuffleraftError
from huffleraft.node.runtime.halts import refusal_after


def exception_to_raise(cause: BaseException, error: BaseException | None) -> BaseException | None:
    """Return what to raise in place of the body's *error*, or None if that error wins.

    A body normally learns of the halt from a request that raises Halted. Programs catch either that
    or the *cause* around the block, so the result is then an instance of both.
    """
    if error is None:
        return cause
    if type(error) is not Halted or not isinstance(cause, HuffleraftError):
        return None
    # A request that was in flight gets the default reason. Any other is not from this node.
    if error.reason not in (refusal_after(cause).reason, Halted().reason):
        return None
    if isinstance(cause, Halted):
        return cause
    both = _also_halted(type(cause), cause.args)
    vars(both).update(vars(error) | vars(cause))
    both.__cause__ = cause.__cause__ or error
    return both


def _also_halted(kind: type, args: tuple[object, ...]) -> Halted:
    subclass = _subclass(kind)
    return subclass.__new__(subclass, *args)


@cache
def _subclass(kind: type[HuffleraftError]) -> type[Halted]:
    members = {
        "__module__": kind.__module__,
        "__str__": kind.__str__,
        "__reduce__": lambda self: (_also_halted, (kind, self.args), vars(self)),
    }
    return type(kind.__name__, (kind, Halted), members)
