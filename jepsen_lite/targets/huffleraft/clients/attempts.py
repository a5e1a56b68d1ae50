"""Combine the results of an operation's attempts into a single outcome.

An operation is recorded as `fail` only if *every* attempt definitely had no effect. If any attempt
may have had an effect, the outcome is `info`, even if later attempts are rejected.

A client with a session can resolve that uncertainty by retrying. The server applies each operation
of a session at most once, so the response to a retry gives the outcome of the whole operation,
including its earlier attempts.
"""

from __future__ import annotations

from jepsen_lite.history import MISMATCH, EventType
from jepsen_lite.support.values import Observed
from jepsen_lite.targets.huffleraft.clients.http_api import (
    Answer,
    Denied,
    Done,
    Mismatched,
    Redirected,
    Refused,
    Unclear,
)
from jepsen_lite.workload.clients.request import Outcome, Request


class Attempts:
    """Tracks the attempts of one operation. *session* is the client's session id, or None."""

    def __init__(self, request: Request, session: int | None = None) -> None:
        self.request = request
        self.session = session
        self.count = 0
        self.all_definite = True
        self.code: str | None = None
        self.served_by: str | None = None
        self.term: int | None = None
        self.index: int | None = None

    def record_origin(self, headers: dict[str, str]) -> None:
        """Record the node, term and log index from the *headers* of the latest response."""
        self.served_by = headers.get("huffleraft-node")
        self.term = _number(headers.get("huffleraft-term"))
        self.index = _number(headers.get("huffleraft-index"))

    def record(self, answer: Answer) -> Outcome | None:
        """Record *answer*. Return the outcome if the operation is finished, or None to retry."""
        match answer:
            case Done(value, body):
                return self._outcome(EventType.OK, value=value, told=body)
            case Denied(code, problem):
                self.code = code
                return self._outcome(EventType.FAIL, error=code, told=problem)
            case Mismatched(observed):
                return self._mismatch(Observed(observed))
            case Redirected(code=code) | Refused(code):
                self.code = code
                return None
            case Unclear(code):
                self.code = code
                self.all_definite = False
                return None if self.may_repeat else self.give_up(code)

    @property
    def may_repeat(self) -> bool:
        """Whether a retry is safe, meaning that it cannot apply the operation a second time."""
        return self.all_definite or not self.request.changes or self.session is not None

    def give_up(self, why: str) -> Outcome:
        """Stop retrying. Return `fail` if every attempt was definite, and `info` otherwise."""
        kind = EventType.FAIL if self.all_definite else EventType.INFO
        return self._outcome(kind, error=self.code or why)

    def time_out(self, *, in_flight: bool) -> Outcome:
        """Return the outcome after a client-side timeout.

        If an attempt was still *in_flight*, it may have taken effect and counts as indefinite.
        """
        if in_flight:
            self.all_definite = False
            self.code = "deadline"
        return self.give_up("deadline")

    def _mismatch(self, observed: Observed) -> Outcome:
        """Return the outcome of a compare-and-set that found an unexpected value.

        Normally the outcome is `fail`. But if the client has no session and an earlier attempt was
        indefinite, that attempt may have succeeded and caused the mismatch. The outcome is then
        `info`.
        """
        if not self.all_definite and self.session is None:
            return self._outcome(EventType.INFO, error="mismatch after an indefinite attempt")
        return self._outcome(EventType.FAIL, error=MISMATCH, observed=observed)

    def _outcome(
        self,
        kind: EventType,
        *,
        value: str | int | None = None,
        error: str | None = None,
        observed: Observed | None = None,
        told: object = None,
    ) -> Outcome:
        return Outcome(
            type=kind,
            value=value,
            error=error,
            observed=observed,
            told=told,
            code=None if kind is EventType.OK else self.code,
            served_by=self.served_by,
            term=self.term,
            index=self.index,
            attempts=self.count,
            session=self.session if self.request.changes else None,
        )


def _number(text: str | None) -> int | None:
    return int(text) if text is not None and text.isascii() and text.isdigit() else None
