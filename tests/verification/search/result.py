"""What a search gives to the runner."""

import traceback
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path

LONG_RUN = 50
"""A search that passes this many seeds must have reached everything that it requires."""

IMAGES = "disk images"
"""The count that `--images` limits."""


@dataclass(frozen=True, slots=True)
class Result:
    """The result of one seed."""

    counts: Mapping[str, int] = field(default_factory=dict)
    """How much work the run did, and how often it reached each situation or limit."""
    failures: Mapping[str, str] = field(default_factory=dict)
    """The name and the message of each check that failed."""
    description: str = ""
    is_complete: bool = True
    """False if the run was cut short or a check was inconclusive. Such a run does not pass."""
    goes_on: bool = False
    """Whether the search goes on after these failures, because it may yet find a worse one."""
    seconds: float = 0.0
    """CPU time, which the worker fills in."""
    can_shrink: bool = False
    """Whether `Prepared.shrink` can look for a smaller run with the first of these failures."""


def describe(error: BaseException) -> str:
    """Return the message of a failure: the first line of *error*, and then its traceback."""
    summary = str(error).partition("\n")[0]
    return f"{summary}\n{''.join(traceback.format_exception(error)).rstrip()}"


@dataclass(frozen=True, slots=True)
class Prepared:
    """A search whose modules are imported."""

    run: Callable[[int, Path], Result]
    """Runs one seed in a fork, with an empty temporary folder. An exception is a failure."""
    required: Collection[str] = ()
    """The counts that must not be zero after `LONG_RUN` seeds."""
    completes: Collection[str] = ()
    """Like `required`, but so common that `--complete` can wait for them in a short search."""
    shrink: Callable[[str, int, Path], Result] | None = None
    """Gets a check that has failed and the arguments of `run`, and returns a smaller failure."""
