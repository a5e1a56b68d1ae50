"""What a run records about each call of a replicated class."""

from __future__ import annotations

from typing import Final, TypeAlias

import msgspec

FILE: Final = "calls.jsonl"
"""The file in the run folder that records the method calls.

Its first line names the class as MODULE:CLASS, and every other line is a `CallRecord`.
"""

Mark: TypeAlias = tuple[int, int]
"""How many commands have taken effect in a state, and the `CallRecord.number` of the last."""


class Response(msgspec.Struct, frozen=True):
    """The response to a method call, with the log index and the time at which the call ran.

    It holds either the result as JSON or the name of the exception that the method raised.
    """

    index: int
    time: float
    result: str = ""
    raised: str = ""
    timestamp: float = 0.0
    mark: Mark | None = None
    """The mark of the state that the call found. Releases before 0.12.0 did not record it."""
    found: str = ""
    left: str = ""
    """Hashes of the attributes before the call and after a command, or "" if there is none."""

    def __str__(self) -> str:
        return f"{self.raised or self.result} at {self.time:.3f} s"

    @classmethod
    def from_text(cls, text: str) -> Response | None:
        """Decode the result of an `observed_` method, or the name of its exception.

        Return None for an error of the node, such as StateNotSaved. Such a call changes nothing.
        """
        return msgspec.json.decode(text, type=cls) if text.startswith("{") else None


class CallRecord(msgspec.Struct, frozen=True):
    """The record of one method call. `told` is its response, if it got one.

    *arguments* is a JSON list. Times are in nanoseconds on the run's clock.
    """

    method: str
    arguments: str
    is_command: bool
    begin_ns: int
    end_ns: int
    told: Response | None
    number: int = 0
    """The calls of a run are numbered from 1."""
    refused: str = ""
    """The name of an error which says that the call had no effect."""

    def __str__(self) -> str:
        return f"{self.method}({self.arguments[1:-1]})"


Answered: TypeAlias = tuple[CallRecord, Response]
