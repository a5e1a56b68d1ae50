"""What to search, and when to stop."""

import math
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from tests.verification.search.table import Search

COMMAND = "python -m tests.verification.search"
TIMEOUT_SECONDS = 600


@dataclass(frozen=True, slots=True)
class Plan:
    """The arguments of the command, whose help describes them."""

    searches: Sequence[Search]
    seed: int
    count: float = math.inf
    seconds: float = math.inf
    real_seconds: float = math.inf
    images: float = math.inf
    limits: bool = False
    complete: bool = False
    keep_going: bool = False
    timeout: float = TIMEOUT_SECONDS
    jobs: int = 1
    verbose: bool = False
    counts: bool = False
    options: Mapping[str, object] = field(default_factory=dict)
    """The options that change a run: `bug`, and those of `Search.options`."""

    def options_of(self, search: Search) -> dict[str, object]:
        """Return the options that apply to *search*."""
        names = {"bug", *search.options}
        return {name: value for name, value in self.options.items() if name in names}

    def command(self, search: Search, seed: int) -> str:
        """Return the command that repeats one run."""
        words = [search.name, "--seed", str(seed), "--count", "1"]
        for name, value in self.options_of(search).items():
            words += [f"--{name}"] if value is True else [f"--{name}", str(value)]
        if self.timeout != TIMEOUT_SECONDS:
            words += ["--timeout", f"{self.timeout:g}"]
        return f"{COMMAND} {shlex.join(words)}"
