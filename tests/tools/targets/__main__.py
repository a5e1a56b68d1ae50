"""Test etcd, Redis, PySyncObj and PostgreSQL, and compare the outcomes with the documented ones.

The expected outcomes are in docs/jepsen-lite/known-anomalies.md. The exit code is 1 if a case has a
different outcome, and 2 if a system is not installed.
"""
# ruff: noqa: T201  # it prints a table

import argparse
import json
import secrets
import shlex
import shutil
import subprocess
import sys
import textwrap
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from importlib.util import find_spec
from pathlib import Path

from jepsen_lite.doctor import try_target
from jepsen_lite.plan import read_settings
from jepsen_lite.support.folders import LATEST, remove_data
from tests.tools.targets.cases import CASES, LIBRARIES, QUICK

OUTCOMES = {0: "clean", 1: "caught", 2: "unknown"}
"""The name of the outcome for each exit code of `jepsen-lite run`."""


def install(cases):
    """Install the libraries that *cases* need. Return a message for each missing system."""
    problems = []
    for target in dict.fromkeys(case.target for case in cases):
        is_installed, message = try_target(target)
        if not is_installed:
            problems.append(f"{target}: {message}")
    for folder, requirement in LIBRARIES.items():
        if problems or not any(str(folder) in case.arguments for case in cases):
            continue
        print(f"installing {requirement} into {folder}", flush=True)
        pip = ["uv", "pip", "install", "--python", sys.executable]
        pip = pip if find_spec("uv") else ["pip", "install"]
        command = [sys.executable, "-m", *pip, "--upgrade", "--target", folder, requirement]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode and (folder / "pysyncobj").is_dir():
            print("that failed, so the release that is already there is tested", flush=True)
        elif done.returncode:
            problems.append(f"cannot install {requirement}:\n{done.stderr.strip()}")
    return problems


def run(case, seed, runs):
    """Run *case* once, and store its files in the folder *runs*.

    Return whether the outcome was the expected one, and a summary.
    """
    shutil.rmtree(runs, ignore_errors=True)
    arguments = ["--target", case.target, *shlex.split(case.arguments), "--seed", str(seed)]
    command = [sys.executable, "-m", "jepsen_lite", "run", *arguments, "--runs", runs]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    output = "\n" + textwrap.indent((done.stdout + done.stderr).strip(), "    | ")
    folder = runs / LATEST
    if done.returncode not in OUTCOMES or not (folder / "results.json").exists():
        return False, f"exit code {done.returncode} from {shlex.join(arguments)}{output}"
    results = json.loads((folder / "results.json").read_text())
    version = read_settings(folder)["version"]
    model_check, *_ = results["checks"].values()
    message = model_check["message"] if done.returncode == 0 else results["headline"]
    summary = f"{OUTCOMES[done.returncode]} ({case.target} {version}). {message}"
    if not case.is_expected(results):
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
        wanted = f"caught ({' or '.join(case.finds)})" if case.finds else "clean"
        verdict = "ok" if case.holds(outcomes) else "FAILED"
        print(f"{case.name:{width}}  {verdict:6}  {sum(outcomes)} of {len(outcomes)} {wanted}")
    return [case for case in cases if not case.holds(expected[case])]


def main(arguments=None):
    parser = argparse.ArgumentParser(prog="python -m tests.tools.targets", description=__doc__)
    parser.add_argument("--quick", action="store_true", help="run one clean and one caught case")
    parser.add_argument("--only", default="", help="run the cases whose names start with this")
    parser.add_argument("--seed", type=int, help="the first seed (default: a new one)")
    parser.add_argument("--jobs", type=int, default=5, help="the number of concurrent runs")
    parser.add_argument("--runs", type=Path, default=Path("runs/targets"), help="the output folder")
    options = parser.parse_args(arguments)
    offered = QUICK if options.quick else CASES
    cases = [case for case in offered if case.name.startswith(options.only)]
    if not cases:
        parser.error(f"--only matches none of {', '.join(case.name for case in offered)}")
    if options.jobs < 1:
        parser.error("--jobs must be at least 1")
    if problems := install(cases):
        print(*problems, "To test the other systems, use --only.", sep="\n", file=sys.stderr)
        return 2
    seed = secrets.randbelow(1_000_000) if options.seed is None else options.seed
    failed = run_all(cases, seed, options.jobs, options.runs)
    print(f"\nThe reports are {options.runs}/*/{LATEST}/report.html.")
    for case in failed:
        quick = " QUICK=1" if options.quick else ""
        print(f"To repeat: make targets{quick} SEED={seed} ARGS='--only {case.name}'")
    return 1 if failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
