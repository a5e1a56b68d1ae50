"""What became of one mutant in one layer."""

from __future__ import annotations

import traceback
from dataclasses import dataclass
from enum import Enum

from hypothesis.errors import Flaky

from huffleraft.core.invariants import InvariantViolation

OWN_CODE = "/huffleraft/core/"


class Verdict(Enum):
    """What one layer says of one mutant."""

    KILLED = "killed"
    SURVIVED = "survived"
    CRASHED = "crashed"
    """It raised what is no assertion: it is noticed, but no property has seen what is wrong."""
    BROKEN = "broken"
    """The run itself came to nothing: it says nothing of the mutant."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """The verdict, by which property, after how many steps of the core and seconds of CPU."""

    verdict: Verdict
    by: str
    steps: int
    seconds: float
    seed: int | None = None
    """The seed that killed the bug, in a layer that has seeds."""


def judge(error: BaseException) -> tuple[Verdict, str]:
    """What it means that a layer ended with *error*.

    A property that does not hold has a name.  An assertion of the core itself is one too: it says
    that this program is wrong.  Whatever else is raised is a crash.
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
