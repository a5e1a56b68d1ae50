"""Runs a progress check on one seed after another, and reports the results."""

from __future__ import annotations

import sys
import traceback
from collections import Counter
from collections.abc import Callable, Collection, Iterable

LONG_RUN = 50
"""From this many runs on, each situation must be reached at least once."""

INTERRUPTED = 130


def check_seeds(
    simulator: str,
    run: Callable[[int], Iterable[str]],
    situations: Collection[str],
    seeds: range,
    *,
    bug: str = "",
    verbose: bool = False,
) -> int:
    """Call *run* with each seed, print the failures and a summary, and return the exit code.

    Only the runs that pass count towards the *situations*. *bug* names the planted bug, if any.
    """
    options = f"--simulator {simulator} --bug {bug}" if bug else f"--simulator {simulator}"
    reached, done, failed = Counter[str](), 0, 0
    try:
        for seed in seeds:
            _show_status(f"{simulator}: run {done + 1} of {len(seeds)}, {failed} failed")
            try:
                found = set(run(seed)).intersection(situations)
            except Exception as error:  # noqa: BLE001  # a crash fails this run, but not the next
                failed += 1
                _print_failure(options, seed, error, verbose=verbose)
            else:
                reached.update(found)
                if verbose:
                    _print(f"seed {seed} passed: {', '.join(sorted(found))}")
            done += 1
    except KeyboardInterrupt:
        _print(f"interrupted in the run with seed {seeds.start + done}")
    _print(f"{simulator}: {done - failed} of {done} runs passed, from seed {seeds.start}")
    for situation in situations:
        _print(f"{reached[situation]:>7} reached: {situation}")
    if done < len(seeds):
        return INTERRUPTED
    missed = [one for one in situations if not reached[one]] if done >= LONG_RUN else []
    if missed:
        _print(f"FAILED: no run that passed reached: {', '.join(missed)}")
    return 1 if failed or missed else 0


def _print_failure(options: str, seed: int, error: Exception, *, verbose: bool) -> None:
    lines = traceback.format_exception(error) if verbose else traceback.format_exception_only(error)
    _print(f"seed {seed} FAILED: {''.join(lines).rstrip()}")
    _print(f"  again: python -m tests.tools.progress {options} --seed {seed} --count 1 --verbose")


def _print(line: str) -> None:
    _show_status("")
    _write(f"{line}\n")


def _show_status(text: str) -> None:
    """Replace the terminal's last line with *text*. Do nothing if the output is redirected."""
    if sys.stdout.isatty():
        _write(f"\r\x1b[K{text}")


def _write(text: str) -> None:
    sys.stdout.write(text)
    sys.stdout.flush()
