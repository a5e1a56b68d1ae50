"""Classify the results of requests, and count them."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from enum import Flag, auto
from itertools import dropwhile
from math import sqrt
from typing import Final, NamedTuple

from jepsen_lite.support.shares import Share
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.clients.target_client import NO_RESPONSE, PATIENT_FACTOR

_ABORT: Final = re.compile(
    r"serializ\w* ?(access|fail|error)|deadlock|conflict|contention|restart(ing)? transaction"
    r"|concurrent (update|modif|transaction|write)|(http|error|status) 409\b"
    r"|^refused: (the )?(transaction |txn )?(was )?abort",
    re.IGNORECASE,
)
"""The words with which systems reject a request because of a concurrent one."""

_SQL_CONFLICT: Final = re.compile(r"\bon conflict\s*(\(|do |on )", re.IGNORECASE)
"""A clause of an SQL statement, which an error may quote although there was no conflict."""

_TIMEOUT: Final = re.compile(
    r"(\w*timeout\w*|urlerror)($|: .*\b(timed? ?out|deadline)\b)"
    rf"|{NO_RESPONSE}|.*\(connect_seconds",
    re.IGNORECASE,
)
"""The errors of a client that stopped waiting, as opposed to a server that reports a timeout."""

_PROMPT: Final = 0.1
"""An error within this share of a timeout is not due to slowness, whatever its name."""

RARE_REFUSALS: Final = 0.1
"""Up to this share, refusals are taken for contention, which varies with the machine's load."""


FEW: Final = 5
MANY: Final = 300
"""The fewest results that prove anything, and the most that a comparison needs."""


class Result(Flag):
    """The kind of result that a request had."""

    SERVED = auto()
    """The node handled the request, or aborted it by design."""
    NEW_REFUSAL = auto()
    KNOWN_REFUSAL = auto()
    """One whose message has already narrowed the pass. It must not hide new ones."""
    ERROR = auto()
    TIMED_OUT = auto()
    """The client stopped waiting, so the node may only be slow."""
    HUNG = auto()
    """There was no response, although the client waited much longer than usual."""
    REFUSED = NEW_REFUSAL | KNOWN_REFUSAL
    FAILED = ERROR | TIMED_OUT | HUNG
    UNSERVED = REFUSED | FAILED

    @classmethod
    def counted(cls) -> tuple[Result, ...]:
        """Return the kinds of result that are each compared with their own baseline."""
        return cls.FAILED, cls.NEW_REFUSAL, cls.KNOWN_REFUSAL

    @classmethod
    def of(cls, outcome: Outcome, timeouts: float) -> Result:
        """Classify an *outcome* that took so many *timeouts* of an operation."""
        error = str(outcome.error)
        without_sql = _SQL_CONFLICT.sub("", error)
        if outcome.is_response or (outcome.refusal and _ABORT.search(without_sql)):
            return cls.SERVED
        if outcome.refusal or _ABORT.search(error):  # An error may only quote such a word.
            return cls.NEW_REFUSAL
        if is_timeout(error) and timeouts >= _PROMPT:
            return cls.HUNG if timeouts >= PATIENT_FACTOR - _PROMPT else cls.TIMED_OUT
        return cls.ERROR


class Sample(NamedTuple):
    """A request that has ended."""

    sent_ns: int
    ended_ns: int
    request: Request
    result: Result
    error: str
    is_write: bool
    """Whether it was a successful write."""
    refusal: bool | None = None
    """Whether the client raised `Refused`."""

    @property
    def failed(self) -> bool:
        """Whether the node did not serve it."""
        return self.result is not Result.SERVED

    @property
    def is_evidence(self) -> bool:
        """False after the run's own timeout, which says nothing unless it was extended."""
        return not (self.result is Result.TIMED_OUT and NO_RESPONSE in self.error)

    @property
    def message(self) -> str:
        """The error, without what differs from one request to the next."""
        return shape_of(self.error.replace(str(self.request.key), ""))


def share_of(samples: Iterable[Sample], kind: Result = Result.UNSERVED) -> Share:
    """Count the results of *kind* among *samples*."""
    results = [one.result for one in samples]
    return Share(len([result for result in results if result in kind]), len(results))


def are_few_refused(samples: Sequence[Sample], kind: Result, margin: float = 0) -> bool:
    """Return whether *kind* means refusals that are rare, and block no kind of operation.

    They may exceed `RARE_REFUSALS` by *margin* standard deviations.
    """
    if kind not in Result.REFUSED:
        return False
    rare = RARE_REFUSALS * len(samples)
    is_rare = share_of(samples, kind).failed <= rare + margin * sqrt(rare)
    return is_rare and not _blocks_an_operation(samples, kind)


def _blocks_an_operation(samples: Sequence[Sample], kind: Result) -> bool:
    """Return whether some kind of operation is never served. Contention would let some through."""
    refused = Counter(one.request.f for one in samples if one.result in kind)
    served = {one.request.f for one in samples if not one.failed}
    return any(count >= FEW and f not in served for f, count in refused.items())


def repeated_messages(samples: Iterable[Sample], kind: Result) -> set[str]:
    """Return the messages of *kind*. One that never repeats has an unknown variable part."""
    counts = Counter(one.message for one in samples if one.result in kind)
    return {message for message, count in counts.items() if count > 1}


def since_first_success(samples: Iterable[Sample]) -> list[Sample]:
    """Return *samples* without the failures of a node that was still starting or reconnecting."""
    return list(dropwhile(lambda one: one.failed, samples))


def later_half(samples: Sequence[Sample]) -> Sequence[Sample]:
    """Return the requests that show how a node ended up, rather than how it began to recover."""
    return samples[len(samples) // 2 :]


def is_timeout(error: str) -> bool:
    """Return whether *error* means only that the client stopped waiting."""
    return bool(_TIMEOUT.match(error))


def shape_of(text: str) -> str:
    """Return *text* without the numbers and IDs in which messages of one kind differ."""
    return re.sub(r"\b[^\W\d]*\d\w*", "", text)
