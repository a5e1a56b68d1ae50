"""The outcome of running one kind of test against one planted bug."""

from __future__ import annotations

import traceback
from dataclasses import dataclass
from enum import Enum

from hypothesis.errors import Flaky

from huffleraft.core.invariants import InvariantViolation

OWN_CODE = "/huffleraft/core/"


class Verdict(Enum):
    """Whether a test caught a planted bug, missed it, crashed or could not run."""

    KILLED = "killed"
    SURVIVED = "survived"
    CRASHED = "crashed"
    """An exception other than an assertion: the bug was noticed, but not by a check."""
    BROKEN = "broken"
    """The run itself failed, so it says nothing about the bug."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of one search for a bug: the verdict, the check that failed, and the cost."""

    verdict: Verdict
    by: str
    steps: int
    seconds: float
    seed: int | None = None
    """The seed that killed the bug, in a layer that has seeds."""


def judge(error: BaseException) -> tuple[Verdict, str]:
    """Classify the *error* that a test raised, and return the verdict and a description.

    A violated invariant or a failed assertion, even one in the core itself, means that the bug was
    caught (killed). An error in the patch or the harness means that the run is broken. Any other
    exception is a crash.
    """
    if isinstance(error, Flaky | ImportError | SyntaxError | NameError | MemoryError):
        return Verdict.BROKEN, _said(error)
    if isinstance(error, InvariantViolation):
        return Verdict.KILLED, error.name
    if isinstance(error, AssertionError):
        last = traceback.extract_tb(error.__traceback__)[-1].filename
        return Verdict.KILLED, ("the core: " if OWN_CODE in last else "") + _said(error)
    return Verdict.CRASHED, _said(error)


def _said(error: BaseException) -> str:
    first = (str(error).splitlines() or [""])[0]
    if isinstance(error, AssertionError) and first:
        return first[:80]
    return f"{type(error).__name__}: {first}"[:80]
