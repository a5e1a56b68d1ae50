"""Test systems with known anomalies, and compare the outcomes with the documented ones.

The expected outcomes are in docs/defects.md. The exit code is 1 if a case has a
different outcome, and 2 if a case could not run, for example because its system is not installed.
"""
# ruff: noqa: T201  # it prints a table

import argparse
import json
import os
import secrets
import shlex
import shutil
import subprocess
import sys
import textwrap
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from fnmatch import fnmatchcase
from pathlib import Path

from jepsen_lite.nemeses import journal
from jepsen_lite.plan import read_settings
from jepsen_lite.support.folders import LATEST, remove_data
from tests.end_to_end.targets.cases import CASES, QUICK
from tests.end_to_end.targets.install import install, obstacle

OUTCOMES = {0: "clean", 1: "caught", 2: "unknown"}
"""The name of the outcome for each exit code of `jepsen-lite run`."""


def run(case, seed, runs):
    """Run *case* once, and store its files in the folder *runs*.

    Return whether the outcome was the expected one, and a summary.
    """
    shutil.rmtree(runs, ignore_errors=True)
    arguments = [*case.command_line(), "--seed", str(seed)]
    command = [sys.executable, "-m", "jepsen_lite", "run", *arguments, "--runs", runs]
    environment = os.environ | ({"PYTHONPATH": str(case.library)} if case.library else {})
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    output = "\n" + textwrap.indent((done.stdout + done.stderr).strip(), "    | ")
    folder = runs / LATEST
    if done.returncode not in OUTCOMES or not (folder / "results.json").exists():
        return False, f"exit code {done.returncode} from {shlex.join(arguments)}{output}"
    results = json.loads((folder / "results.json").read_text())
    version = read_settings(folder).get("version", "")
    model_check, *_ = results["checks"].values()
    message = model_check["message"] if done.returncode == 0 else results["headline"]
    summary = f"{OUTCOMES[done.returncode]} ({f'{case.target} {version}'.strip()}). {message}"
    faults = journal.read_faults(folder / journal.FILE)
    outages = sum(one.did_bite and one.kind.startswith("power-loss") for one in faults)
    if case.cuts_power:
        summary += f" Power losses with an effect: {outages}."
    if not case.is_expected(results, outages):
        return False, summary if case.once else summary + output
    remove_data(folder)
    return True, summary


def as_they_finish(futures):
    """Yield each of the *futures* when it is done. On a terminal, report long waits."""
    pending = set(futures)
    while pending:
        done, pending = wait(pending, timeout=20, return_when=FIRST_COMPLETED)
        if not done and sys.stdout.isatty():
            running = (futures[one] for one in pending if one.running())
            print("still running:", *sorted(f"{case.name}-{n + 1}" for case, n in running))
        yield from done


def run_all(cases, first_seed, jobs, runs):
    """Run every case, printing a line per run. Return the cases whose outcome was unexpected."""
    began = time.monotonic()
    expected = {case: [] for case in cases}
    pool = ThreadPoolExecutor(jobs)
    try:
        futures = {
            pool.submit(run, case, first_seed + n, runs / f"{case.name}-{n + 1}"): (case, n)
            for case in cases
            for n in range(case.seeds)
        }
        print(f"{len(futures)} runs, {jobs} at a time, from seed {first_seed}", flush=True)
        for count, future in enumerate(as_they_finish(futures), 1):
            (case, n), (is_expected, summary) = futures[future], future.result()
            expected[case].append(is_expected)
            progress = f"[{count:2}/{len(futures)}, {time.monotonic() - began:3.0f} s]"
            print(f"{progress} {case.name}-{n + 1}: {summary}", flush=True)
    finally:
        pool.shutdown(cancel_futures=True)  # The runs in progress get Ctrl-C too.
    print()
    width = max(len(case.name) for case in cases)
    for case, outcomes in expected.items():
        verdict = "ok" if case.holds(outcomes) else "FAILED"
        print(f"{case.name:{width}}  {verdict:6}  {sum(outcomes)} of {len(outcomes)} {case.wanted}")
    return [case for case in cases if not case.holds(expected[case])]


def select(cases, patterns):
    """Return the *cases* that *patterns* name. Raise ValueError for a pattern that names none."""
    names = [case.name for case in cases]
    chosen = set()
    for pattern in patterns:
        matches = [one for one in names if fnmatchcase(one, f"{pattern}*")]
        if not matches:
            raise ValueError(f"--only {pattern} matches none of {', '.join(names)}")
        chosen.update([pattern] if pattern in names else matches)
    return [case for case in cases if case.name in chosen]


def parse(arguments):
    """Return the options, and the cases that they select."""
    parser = argparse.ArgumentParser(prog="python -m tests.end_to_end.targets", description=__doc__)
    parser.add_argument("--quick", action="store_true", help="run only the cases for CI")
    parser.add_argument(
        "--only",
        action="append",
        metavar="NAME",
        help="run this case, or those whose names start like this; may contain * and be repeated",
    )
    parser.add_argument("--list", action="store_true", help="print the cases, and run nothing")
    parser.add_argument("--seeds", type=int, help="the number of runs of each case")
    parser.add_argument("--seed", type=int, help="the first seed (default: a new one)")
    parser.add_argument("--jobs", type=int, default=5, help="the number of concurrent runs")
    parser.add_argument("--runs", type=Path, default=Path("runs/targets"), help="the output folder")
    options = parser.parse_args(arguments)
    try:
        cases = select(QUICK if options.quick else CASES, options.only or [""])
    except ValueError as error:
        parser.error(str(error))
    if options.jobs < 1 or (options.seeds is not None and options.seeds < 1):
        parser.error("--jobs and --seeds must be at least 1")
    return options, [case._replace(seeds=options.seeds or case.seeds) for case in cases]


def main(arguments=None):
    options, cases = parse(arguments)
    if options.list:
        for case in cases:
            path = f"PYTHONPATH={case.library} " if case.library else ""
            print(f"{case.name}: {path}jepsen-lite run {shlex.join(case.command_line())}")
        return 0
    if problems := install(cases):
        print(*problems, "To test the other systems, use --only.", sep="\n", file=sys.stderr)
        return 2
    seed = secrets.randbelow(1_000_000) if options.seed is None else options.seed
    left_out = {case: reason for case in cases if (reason := obstacle(case))}
    failed = []
    if possible := [case for case in cases if case not in left_out]:
        failed = run_all(possible, seed, options.jobs, options.runs)
        print(f"\nThe reports are {options.runs}/*/{LATEST}/report.html.")
    for reason in dict.fromkeys(left_out.values()):
        names = ", ".join(case.name for case in left_out if left_out[case] == reason)
        print(f"NOT SHOWN: {names}, because {reason}")
    for case in failed:
        quick = " QUICK=1" if options.quick else ""
        print(f"To repeat: make targets{quick} SEED={seed} ARGS='--only {case.name}'")
    return 1 if failed else 2 if left_out else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
