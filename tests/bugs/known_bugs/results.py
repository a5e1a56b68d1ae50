"""The saved results of `make mutants`: one line of JSON for each bug and kind of test.

A result is appended as soon as it is known, so an interrupted run can resume.
"""

import json
import math
import threading
from dataclasses import asdict, dataclass
from pathlib import Path

from tests.bugs.known_bugs import digests
from tests.bugs.known_bugs.catalogue import MATRIX
from tests.bugs.known_bugs.outcome import Verdict

RESULTS = Path(__file__).with_name("results.jsonl")


@dataclass(frozen=True, slots=True)
class Result:
    """The outcome of running one kind of test (*layer*) on one planted bug (*row*).

    *limit* is the time limit in CPU seconds. *core* and *tests* are hashes of the code that was
    run, and *commit* is its Git commit. *seed* is the seed that caught the bug, if the test uses
    seeds.
    """

    row: str
    layer: str
    core: str
    tests: str
    limit: float
    verdict: str
    by: str
    steps: int
    seconds: float
    seed: int | None = None
    commit: str = "unknown"


class Results:
    """The latest result for each bug and kind of test, optionally backed by a file."""

    def __init__(self, path: Path | None = None) -> None:
        """Load *path*. Skip incomplete lines, and results for bugs that no longer exist."""
        self.path = path
        self.latest: dict[tuple[str, str], Result] = {}
        self._lock = threading.Lock()
        if path is not None and path.exists():
            for line in path.read_text("utf-8").splitlines():
                try:
                    one = Result(**json.loads(line))
                except (TypeError, ValueError):
                    continue
                if one.row in MATRIX and one.layer in MATRIX[one.row].layers:
                    self.latest[one.row, one.layer] = one

    def verdict(self, row: str, layer: str) -> Verdict | None:
        """Return the latest verdict for a bug (*row*) and a kind of test (*layer*), or None."""
        one = self.latest.get((row, layer))
        return Verdict(one.verdict) if one else None

    def killed(self, row: str, layer: str) -> bool:
        """Return whether a kind of test (*layer*) caught a bug (*row*)."""
        return self.verdict(row, layer) is Verdict.KILLED

    def seconds_to_kill(self, row: str, layer: str) -> float:
        """Return how long a kind of test (*layer*) took to catch a bug (*row*), or infinity."""
        return self.latest[row, layer].seconds if self.killed(row, layer) else math.inf

    def seed(self, row: str, layer: str) -> int | None:
        """Return the seed with which a kind of test (*layer*) caught a bug (*row*), or None."""
        return self.latest[row, layer].seed if self.killed(row, layer) else None

    def is_current(self, row: str, layer: str) -> bool:
        """Return whether the saved result for a bug and a kind of test is up to date."""
        one = self.latest[row, layer]
        return one.core == digests.of_core() and one.tests == digests.of_tests(row, layer)

    def suffices(self, row: str, layer: str, limit: float) -> bool:
        """Return whether the saved result makes a new run of *limit* seconds unnecessary."""
        one = self.latest.get((row, layer))
        if one is None or one.verdict == Verdict.BROKEN.value:
            return False
        ran_long_enough = one.verdict != Verdict.SURVIVED.value or one.limit >= limit
        return ran_long_enough and self.is_current(row, layer)

    def add(self, one: Result) -> None:
        """Record a result, and append it to the results file."""
        with self._lock:
            self.latest[one.row, one.layer] = one
            self._write([one], "a")

    def forget(self, pairs: list[tuple[str, str]]) -> None:
        """Drop the saved results for the given (bug, kind of test) pairs."""
        for pair in pairs:
            self.latest.pop(pair, None)

    def compact(self) -> None:
        """Rewrite the file in sorted order, with only the latest results."""
        self._write([self.latest[pair] for pair in sorted(self.latest)], "w")

    def _write(self, results: list[Result], mode: str) -> None:
        if self.path is not None:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            with self.path.open(mode, encoding="utf-8") as file:
                file.writelines(json.dumps(asdict(one)) + "\n" for one in results)
