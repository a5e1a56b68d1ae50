"""The arguments of a crash test."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final, TypeAlias

from jepsen_lite.crashes.result import CrashResult
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import CrashModel, InvalidPlan

Action: TypeAlias = str | Callable[[], object]
"""A shell command, or a function."""

UserCheck: TypeAlias = str | Callable[[list[str]], object]
"""A shell command, or a function of the acknowledged lines."""

STATES: Final = 2000
"""The default budget."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """The arguments of `crash_test`. Raises InvalidPlan if one is wrong."""

    run: Action | None
    check: UserCheck
    setup: Action | None
    directory: Path | None
    crash_model: str
    states: int
    jobs: int | None
    timeout: float | None
    every_call: bool
    during_recovery: bool
    errors: tuple[str, ...]
    replay: Path | None
    runs: Path
    progress: Callable[[str], None]
    fail_on_gaps: bool = False
    recorder: str = "auto"
    on_report: Callable[[CrashResult], None]

    def __post_init__(self) -> None:
        if (self.replay is None) == (self.run is None):
            raise InvalidPlan("give either --run or --replay")
        if self.replay and (self.setup or self.errors):
            raise InvalidPlan("--replay runs no program, so it excludes --setup and --errors")
        for name, one in {"run": self.run, "check": self.check, "setup": self.setup}.items():
            if not (_is_program(one) or (one is None and name != "check")):
                raise InvalidPlan(f"the {name} must be a command or a plain function, not {one!r}")
        if self.crash_model not in tuple(CrashModel):
            raise InvalidPlan(f"the crash model must be ext4 or strict, not {self.crash_model!r}")
        if self.recorder not in {"auto", "fuse", "ptrace"}:
            raise InvalidPlan(f"the recorder must be auto, fuse or ptrace, not {self.recorder!r}")
        if unknown := set(self.errors) - {"ENOSPC", "EIO"}:
            raise InvalidPlan(f"the errors can be ENOSPC and EIO, but not {min(unknown)!r}")
        for name, most in {"states": 10**9, "jobs": 256, "timeout": 10**6}.items():
            if (number := getattr(self, name)) is not None and not 0 < number <= most:
                raise InvalidPlan(f"--{name} must be above 0 and at most {most:,}, not {number}")

    def untested(self, recorder: str) -> Iterator[Gap]:
        """Yield what any pass with these options leaves open, if *recorder* recorded the run."""
        for subject in ("other ways to tear data", "other thread schedules"):
            yield Gap(GapCode.METHOD_LIMIT, subject, "no crash test covers these")
        is_strict = self.crash_model == CrashModel.STRICT
        for subject, option, is_used in (
            ("crashes between other calls", "--every-call", self.every_call),
            ("crashes during recovery", "--during-recovery", self.during_recovery),
            ("failing calls", "--errors ENOSPC,EIO", bool(self.errors)),
            ("other file systems", "--crash-model strict", is_strict),
            ("the order of stores through mmap", "--recorder ptrace", recorder == "ptrace"),
        ):
            if not is_used:
                yield Gap(GapCode.NOT_SELECTED, subject, remedy=f"add {option}")


def _is_program(thing: object) -> bool:
    """Return whether *thing* is a command, or a function whose body runs when it is called."""
    lazy = inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction
    return isinstance(thing, str) or (callable(thing) and not any(test(thing) for test in lazy))
