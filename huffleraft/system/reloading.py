"""Reloads configuration files, such as certificates and tokens, when their contents change.

Changes are detected by comparing contents, because the timestamps of mounted secrets are not
reliable. If the new contents are invalid, the error is logged once and the previous value stays in
use.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from typing import Final, Generic, TypeVar

from huffleraft.errors import ConfigurationInvalid

Contents = TypeVar("Contents")
Value = TypeVar("Value")

POLL_SECONDS: Final = 5.0
"""The interval between checks for changed files."""


class Reloaded(Generic[Contents, Value]):
    """A value that is built from files, and rebuilt when their contents change.

    *read* returns the files' contents, and *make* builds the value from them. If *first* is given,
    it replaces *make* for the initial load.

    All three callbacks may raise ConfigurationInvalid. During a reload, the error is logged to
    *log* with the prefix *log_prefix*. During the initial load, the constructor raises the error,
    since there is no previous value to fall back on.
    """

    def __init__(
        self,
        read: Callable[[], Contents],
        make: Callable[[Contents], Value],
        log: logging.Logger,
        log_prefix: str,
        *,
        first: Callable[[Contents], Value] | None = None,
    ) -> None:
        self._read = read
        self._make = make
        self._log = log
        self._log_prefix = log_prefix
        self.error: str | None = None
        """Why the latest reload failed, or None if `value` was built from the present files."""
        self._checked_at = time.monotonic()
        contents = read()
        # Keep the contents and the value in one tuple, so that other threads always see a matching
        # pair.
        self._loaded = contents, (first or make)(contents)

    @property
    def contents(self) -> Contents:
        """The contents of the files at the last successful load."""
        return self._loaded[0]

    @property
    def value(self) -> Value:
        """The value that was built at the last successful load."""
        return self._loaded[1]

    def reload(self) -> bool:
        """Read the files again. Return True if they changed and the new value is now in use."""
        try:
            contents = self._read()
            if contents == self.contents:
                self.error = None
                return False
            # Retry even if `_make` rejected the same contents earlier. Its result can change over
            # time, for example when a certificate's validity period begins.
            value = self._make(contents)
        except ConfigurationInvalid as error:
            if error.why != self.error:
                self._log.warning("%s: %s", self._log_prefix, error.why)
            self.error = error.why
            return False
        self._loaded, self.error = (contents, value), None
        return True

    def current(self) -> Value:
        """Return the value, reloading first if `POLL_SECONDS` have passed since the last check."""
        now = time.monotonic()
        if now - self._checked_at >= POLL_SECONDS:
            self._checked_at = now
            self.reload()
        return self.value
