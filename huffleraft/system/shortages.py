"""Recognizes that a call failed because this process or machine lacks a resource."""

from __future__ import annotations

import errno
from typing import Final

from huffleraft.system.threads import OutOfThreadsError

_LACKING: Final[dict[int | None, str]] = {
    errno.EMFILE: "file descriptors",
    errno.ENFILE: "file descriptors",
    errno.ENOBUFS: "memory",
    errno.ENOMEM: "memory",
}


def lacking(error: BaseException | None) -> str | None:
    """Return the resource for lack of which *error* or one of its causes was raised, if any."""
    if error is None:
        return None
    if isinstance(error, OutOfThreadsError):
        return "threads"
    if isinstance(error, BaseExceptionGroup):
        return next(filter(None, map(lacking, error.exceptions)), None)
    if isinstance(error, OSError) and error.errno in _LACKING:
        return _LACKING[error.errno]
    return lacking(error.__cause__)
