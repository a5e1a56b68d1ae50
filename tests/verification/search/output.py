"""Prints the progress, the failures and the totals of searches."""

import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from tests.verification.search.result import Result
from tests.verification.search.totals import Totals


def describe_commit() -> str:
    """Name the code that is being searched."""
    command = ["git", "describe", "--always", "--exclude=*", "--dirty= with uncommitted changes"]
    try:
        name = subprocess.check_output(
            command, cwd=Path(__file__).parent, text=True, stderr=subprocess.DEVNULL
        )
    except (OSError, subprocess.CalledProcessError):
        return "an unknown commit"
    return f"commit {name.strip()}"


def print_run(totals: Totals, seed: int, result: Result) -> None:
    """Print a run that failed, or any run with `--verbose`."""
    if not (result.failures or totals.plan.verbose):
        return
    outcome = "FAILED" if result.failures else "passed" if result.is_complete else "is incomplete"
    _print_result(f"{totals.search.name}: seed {seed} {outcome}", result)
    if result.failures:
        print_line(f"to repeat: {totals.plan.command(totals.search, seed)}\n")


def print_shrunk(totals: Totals, seed: int, result: Result) -> None:
    """Print the smallest form of a failure that has been printed before."""
    _print_result(f"{totals.search.name}: seed {seed}, shrunk", result)
    print_line("")


def _print_result(title: str, result: Result) -> None:
    print_line(f"{title}: {result.description}".rstrip(": "))
    for check, message in result.failures.items():
        print_line(f"{check}: {message.removeprefix(f'{check}: ')}")


def print_totals(searches: Sequence[Totals]) -> None:
    """Print one row for each search, and then each problem. A single search adds its counts."""
    for one in searches:
        if len(searches) == 1 or one.plan.counts:
            for name in sorted({*one.counts, *one.required, *one.completes}):
                print_line(f"{one.search.name:16}{one.counts[name]:>12,}  {name}")
    rows = {
        one.search.name: (one.passed, len(one.failed), one.incomplete, one.seconds)
        for one in searches
    }
    if len(rows) > 1:
        rows["total"] = tuple(map(sum, zip(*rows.values(), strict=True)))
    print_line(f"\n{'search':16}{'passed':>12}{'failed':>12}{'incomplete':>12}{'CPU seconds':>12}")
    for name, numbers in rows.items():
        print_line(f"{name:16}" + "".join(f"{number:>12,.0f}" for number in numbers))
    for one in searches:
        if one.search.conclude and not one.failed:
            for line in one.search.conclude(one.counts).splitlines():
                print_line(f"{one.search.name}: {line}")
        for problem in one.problems:
            print_line(f"{one.search.name}: {problem}")


def print_line(line: str) -> None:
    show_status("")
    print(line, flush=True)  # noqa: T201


def show_status(text: str) -> None:
    """Replace the terminal's last line with *text*. Do nothing if the output is redirected."""
    if sys.stdout.isatty():
        print(f"\r\x1b[K{text}", end="", flush=True)  # noqa: T201
