"""Tracks each attempt at a write, from the client's call to the log of any node.

An error that promises "no effect" is checked against the logs at once. A false promise is therefore
caught even if the entry is never committed and the write is never retried.
"""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft.core import Entry
from huffleraft.core.invariants import require
from huffleraft.errors import HuffleraftError


@dataclass(slots=True)
class _Attempt:
    command: bytes
    is_appended: bool = False
    refusal: HuffleraftError | None = None

    def check(self) -> None:
        require(not (self.is_appended and self.refusal), "RefusedHasNoEffect", "{}", self)


class Attempts:
    """Distinguishes equal commands by object identity, which the simulated network preserves."""

    def __init__(self) -> None:
        self._known: dict[int, _Attempt] = {}
        self.are_encoded = False
        """Whether the network encodes commands, so that a forwarded one cannot be recognized."""

    def begin(self, command: bytes) -> bytes:
        """Register a new attempt, and return its own copy of *command*."""
        own = bytes(bytearray(command))
        self._known[id(own)] = _Attempt(own)
        return own

    def failed(self, command: bytes, error: HuffleraftError) -> None:
        """Record that the attempt *command* failed with *error*."""
        attempt = self._known[id(command)]
        attempt.refusal = error if error.definite else None
        attempt.check()

    def appended(self, entry: Entry) -> None:
        """Record that a leader has appended a client's command to its log."""
        if self.are_encoded and id(entry.payload) not in self._known:
            return
        require(id(entry.payload) in self._known, "OnlyWhatWasAsked", "{}", entry)
        attempt = self._known[id(entry.payload)]
        require(not attempt.is_appended, "AppendedOnce", "{}", entry)
        attempt.is_appended = True
        attempt.check()
