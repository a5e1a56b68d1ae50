"""The text that ends a run of stages."""

import re
from collections.abc import Iterator, Sequence

from tests.stages.runner import Result
from tests.stages.table import Stage


def summarize(
    stages: Sequence[Stage], earlier: Sequence[Stage], results: Sequence[Result]
) -> Iterator[str]:
    """Yield the summary's lines. *earlier* are the stages that passed in a previous run."""
    for stage in earlier:
        yield f"passed earlier  {stage.name}"
    for result in sorted(results, key=lambda result: not result.passed):
        stage, outcome = result.stage, "passed" if result.passed else "FAILED"
        over = f" (over its budget of {stage.budget} s)" if result.seconds > stage.budget else ""
        yield f"{outcome} {result.seconds:5.0f} s  {stage.name}{over}"
    finished = [*earlier, *(result.stage for result in results)]
    unfinished = [stage for stage in stages if stage not in finished]
    for stage in unfinished:
        yield f"not finished    {stage.name}"
    # The failures come last, because a CI service may keep only the end of the output.
    failures = [result for result in results if not result.passed]
    for result in failures:
        yield f"\n=== why {result.stage.name} failed (see {result.log})"
        yield from (line[:240] for line in _excerpt(result.log.read_text("utf-8", "replace")))
    rest = f", {len(unfinished)} not finished" if unfinished else ""
    yield f"stages: {len(finished) - len(failures)} passed, {len(failures)} failed{rest}"


def _excerpt(log: str) -> list[str]:
    """Return the first errors and the names of the failed tests, or else the last lines."""
    if failed := re.findall(r"(?m)^(?:FAILED|ERROR) .*\.py.*", log):
        errors = [
            line
            for section in re.split(r"(?m)^_+ .* _+$", log)[1:]
            for line in re.findall(r"(?m)^(?:E  |CI may not skip).*", section)[:6]
        ]
        return errors[:18] + failed[:15]
    lines = log.splitlines()
    return [line for line in lines[:-15] if re.search("FAILED|: error: ", line)][:5] + lines[-15:]
