"""Classify the results of requests, and compare how often they fail in two periods."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from enum import Enum, auto
from math import comb
from typing import Final, NamedTuple, Self

from jepsen_lite.errors import Refused
from jepsen_lite.workload.clients import Outcome, Request
from jepsen_lite.workload.clients.target_client import NO_RESPONSE, PATIENT_FACTOR

_ABORT: Final = re.compile(
    r"serializ\w* ?(access|fail|error)|deadlock|conflict|contention|restart(ing)? transaction"
    r"|concurrent (update|modif|transaction|write)|(http|error|status) 409\b"
    r"|^refused: (the )?(transaction |txn )?(was )?abort",
    re.IGNORECASE,
)
"""The words with which systems reject a request because of a concurrent one."""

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


class Result(Enum):
    """What a request shows about its node."""

    SERVED = auto()
    """The node handled the request, or aborted it by design."""
    REFUSED = auto()
    ERROR = auto()
    LATE = auto()
    """The client stopped waiting, so the node may only be slow."""
    HUNG = auto()
    """There was no response, although the client waited much longer than usual."""

    @classmethod
    def of(cls, outcome: Outcome, timeouts: float) -> Result:
        """Classify an *outcome* that took so many *timeouts* of an operation."""
        error = str(outcome.error)
        if outcome.is_response or _ABORT.search(error):
            return cls.SERVED
        if is_timeout(error) and timeouts >= _PROMPT:
            return cls.HUNG if timeouts >= PATIENT_FACTOR - _PROMPT else cls.LATE
        return cls.REFUSED if error.startswith(Refused.__name__) else cls.ERROR


class Sample(NamedTuple):
    """A request that has ended."""

    sent_ns: int
    request: Request
    result: Result
    error: str
    is_write: bool
    """Whether it was a successful write."""

    @property
    def failed(self) -> bool:
        """Whether the node did not serve it."""
        return self.result is not Result.SERVED


class Share(NamedTuple):
    """Of *total* requests, *failed* were not served."""

    failed: int = 0
    total: int = 0

    @classmethod
    def of(cls, samples: Iterable[Sample]) -> Self:
        """Count *samples*."""
        failures = [one.failed for one in samples]
        return cls(sum(failures), len(failures))

    @property
    def rate(self) -> float:
        """The share as a number from 0 to 1."""
        return self.failed / (self.total or 1)

    @property
    def tolerance(self) -> float:
        """The highest rate that is still about the same: twice the odds of a failure."""
        return 2 * self.rate / (1 + self.rate)

    def exceeds(self, before: Share, chance: float) -> bool:
        """Return whether this is clearly above *before*, by Fisher's exact test at *chance*."""
        if self.rate <= before.tolerance:
            return False
        failed, total = self.failed + before.failed, self.total + before.total
        as_uneven = sum(
            comb(failed, count) * comb(total - failed, before.total - count)
            for count in range(before.failed + 1)
        )
        return as_uneven / comb(total, before.total) < chance


def without_rare_refusals(samples: Sequence[Sample]) -> Sequence[Sample]:
    """Return *samples*, but leave out the refusals if there are few of them."""
    others = [one for one in samples if one.result is not Result.REFUSED]
    return others if len(others) >= (1 - RARE_REFUSALS) * len(samples) else samples


def is_timeout(error: str) -> bool:
    """Return whether *error* means only that the client stopped waiting."""
    return bool(_TIMEOUT.match(error))


def shape_of(text: str) -> str:
    """Return *text* without the numbers and IDs in which messages of one kind differ."""
    return re.sub(r"\b[^\W\d]*\d\w*", "", text)
