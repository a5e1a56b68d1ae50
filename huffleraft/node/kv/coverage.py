"""Counts what a whole transaction covers, because all other writes wait while it is applied."""

from __future__ import annotations

from typing import Final

from huffleraft.node.kv.limits import (
    TRANSACTION_KEPT_BYTES_MAX,
    TRANSACTION_KEYS_MAX,
    TRANSACTION_VALUE_BYTES_MAX,
)
from huffleraft.node.kv.refusals import CannotRun

COVERAGE_SINCE: Final = 8
"""The cluster version from which a transaction has limits as a whole, not only for each step."""


class Coverage:
    """The totals of one transaction, in a cluster of the version *level*."""

    __slots__ = ("_is_limited", "_kept_bytes", "_keys", "_value_bytes")

    def __init__(self, level: int) -> None:
        self._is_limited = level >= COVERAGE_SINCE
        self._keys = self._value_bytes = self._kept_bytes = 0

    def add(self, *, keys: int = 0, value_bytes: int = 0, kept_bytes: int = 0) -> None:
        """Add to the totals. Raise CannotRun if one of them now exceeds its limit."""
        self._keys += keys
        self._value_bytes += value_bytes
        self._kept_bytes += kept_bytes
        if self._is_limited and (
            self._keys > TRANSACTION_KEYS_MAX
            or self._value_bytes > TRANSACTION_VALUE_BYTES_MAX
            or self._kept_bytes > TRANSACTION_KEPT_BYTES_MAX
        ):
            raise CannotRun("too-much")
