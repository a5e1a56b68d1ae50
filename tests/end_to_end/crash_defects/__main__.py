"""Run `make crash-defects`, which installs the stores first.

Each case gets a new process, so its CPU time includes the start of Python and the imports.
"""

import argparse
import os
import sqlite3
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.machine.disks.client import why_unavailable
from jepsen_lite.outcome.gaps import GapEffect, with_effect
from tests.end_to_end.crash_defects.cases import CASES, DEFECTS, perform
from tests.end_to_end.crash_defects.releases import provide

RECORDERS = ("fuse", "ptrace")
CPU_SECONDS_MAX = 10
CPU_SECONDS_OF_SLOW_CASES = {"leveldb_full_disk": 20}  # It is run again for each of its many calls.
ROW = "{:<21}{:<10}{:<9}{:>7}{:>8}{:>8}{:>8}  {}"


def main():
    parser = argparse.ArgumentParser(prog="make crash-defects ARGS=", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="CASE", help=", ".join(CASES))
    parser.add_argument("--recorder", choices=RECORDERS, help="use only this one")
    arguments = parser.parse_args()
    names = arguments.names or CASES
    recorders = [arguments.recorder] if arguments.recorder else RECORDERS
    if unknown := [name for name in names if name not in CASES]:
        parser.error(f"there is no case {unknown[0]}; choose from {', '.join(CASES)}")
    if "fuse" in recorders and (why := why_unavailable()):
        parser.error(f"{why}; use --recorder ptrace")
    git = subprocess.getoutput("git --version")
    print(f"SQLite {sqlite3.sqlite_version}, {git}")
    if "git_ref" in names and not git.startswith("git version 2.39."):
        print("git's defect is known for 2.39. To test that release, put it first on the PATH.")
    print(
        ROW.format(
            "case", "recorder", "verdict", "points", "states", "failed", "CPU s", ""
        ).rstrip()
    )
    results = [report(name, recorder) for name in names for recorder in recorders]
    print(f"{sum(results)} of {len(results)} cases went as expected.")
    return 0 if all(results) else 1


def report(name, recorder):
    """Run the case *name*, print its row, and return whether it went as expected."""
    try:
        provide(name)
        before = sum(os.times()[2:4])
        with ProcessPoolExecutor(1, get_context("spawn")) as pool:
            result, problems = pool.submit(perform, name, recorder).result()
    except (ImportError, ValueError, FaultUnavailable) as error:
        print(f"{name} could not run: {error}")
        return False
    seconds, remark = sum(os.times()[2:4]) - before, "ok"
    if problems:
        print(result)
    if result.passed and (gaps := with_effect(result.gaps, GapEffect.NARROWS)):
        remark = f"ok, but only in part: {'; '.join(gap.reason for gap in gaps)}"
    if name in DEFECTS:
        limit = CPU_SECONDS_OF_SLOW_CASES.get(name, CPU_SECONDS_MAX)
        remark = f"ok, within {limit} s: {'; '.join(one.name for one in DEFECTS[name])}"
        if seconds > limit:
            problems.append(f"took more than {limit} CPU seconds")
    if problems:
        remark = f"WRONG: {'; '.join(problems)}"
    counts = len(result.points), result.states, sum(one.states for one in result.failures)
    print(
        ROW.format(name, recorder, result.verdict.value, *counts, f"{seconds:.1f}", remark),
        flush=True,
    )
    return not problems


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
