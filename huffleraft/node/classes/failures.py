"""Decide whether an exception from the user's code is the result of a call, or stops the node."""

from __future__ import annotations

import signal
from traceback import walk_tb

from huffleraft.node.classes.values.encoding import BATCHES_SINCE


# Not an Exception, so that `except Exception` in a user's method does not catch it.
class RowsMissing(BaseException):
    """Interrupts a method that needs rows from disk. The method runs again once they are read."""


def is_outcome(error: BaseException, level: int = BATCHES_SINCE, *, is_replayed: bool) -> bool:
    """Return whether *error* is the outcome of a call, and not a reason for the node to stop."""
    if isinstance(error, Exception):
        return not (is_replayed and is_local_failure(error))
    if is_replayed or level < BATCHES_SINCE or isinstance(error, RowsMissing | KeyboardInterrupt):
        return False
    # A library such as argparse raises SystemExit for bad input, which would stop one leader after
    # another. But a signal handler may have raised it too.
    handlers = {getattr(signal.getsignal(one), "__code__", None) for one in signal.valid_signals()}
    return handlers.isdisjoint(frame.f_code for frame, _ in walk_tb(error.__traceback__))


def is_local_failure(error: Exception) -> bool:
    """Return whether *error* is specific to this node, so that other nodes might not raise it.

    These errors count as local:

    - MemoryError and RecursionError.
    - An OSError that has an errno, which means that it came from the operating system. If the class
      itself raises `PermissionError("...")`, that error has no errno and is not local.
    """
    is_system_error = isinstance(error, OSError) and error.errno is not None
    return is_system_error or isinstance(error, MemoryError | RecursionError)
