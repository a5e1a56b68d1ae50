"""Measure how often jepsen-lite catches each bug of nine small services.

The exit code is 1 if the aim is missed, and 130 after Ctrl-C. See benchmarks/detection/README.md.
"""

import argparse
import os
import shutil
import signal
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from tempfile import mkdtemp
from threading import Event

from benchmarks.detection.cases import CASES, CONTROLS, CORRECT, CORRECT_SLOW, Case
from benchmarks.detection.records import FILE, record, recorded
from benchmarks.detection.runner import ROOT, burning, run_all
from benchmarks.detection.table import meets_aim, report


def _cases(text: str) -> list[Case]:
    known = dict.fromkeys([case.service for case in CASES] + [case.name for case in CASES])
    names = text.split(",")
    for name in names:
        if name not in known:
            raise argparse.ArgumentTypeError(f"{name!a} is not one of {', '.join(known)}")
    return [case for case in CASES if case.name in names or case.service in names]


def _count(text: str) -> int:
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"expected a whole number, not {text!a}")
    return int(text)


def _command(text: str) -> list[str]:
    if (found := shutil.which(text)) is None:
        raise argparse.ArgumentTypeError(f"{text!a} is not an executable file")
    return [str(Path(found).absolute())]


def _parse(arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.detection", description=__doc__)
    add = parser.add_argument
    add("--jobs", type=_count, default=6, metavar="N", help="runs at once (default: 6)")
    add("--seeds", type=_count, default=3, metavar="N", help="runs for each bug (default: 3)")
    add("--first-seed", type=_count, default=1, metavar="N", help="the first seed (default: 1)")
    add(
        "--only", type=_cases, default=CASES, metavar="NAME,...", help="only these bugs or services"
    )
    add("--correct", type=_count, default=20, metavar="N", help="runs without a bug (default: 20)")
    add("--thorough", action="store_true", help="pass --thorough to every run")
    add("--resume", type=Path, metavar="FOLDER", help="skip the runs that this measurement has")
    add("--busy", action="store_true", help="add one process for each core that only uses the CPU")
    add(
        "--command",
        type=_command,
        default=[sys.executable, "-m", "jepsen_lite"],
        metavar="PATH",
        help="another jepsen-lite executable",
    )
    add("--runs", type=Path, default=ROOT / "runs" / "detection", help="where to keep the runs")
    options = parser.parse_args(arguments)
    if options.jobs == 0:
        parser.error("--jobs must be at least 1")
    if options.seeds == options.correct == 0:
        parser.error("--seeds or --correct must be at least 1")
    return options


def plan(
    cases: Sequence[Case], seeds: int, correct: int, first: int, *, thorough: bool = False
) -> list[tuple[Case, int]]:
    """Return each run's case and seed. The services of the *cases* share the *correct* runs.

    Of the Raft service's correct runs, every sixth is slow, from the third on. Without *thorough*,
    it also gets each special fault that one of the *cases* needs.
    """
    services = list(dict.fromkeys(case.service for case in cases)) or ["raft"]
    planned = [(case, first + n) for n in range(seeds) for case in cases]
    for run in range(correct):
        n, service = run // len(services), services[run % len(services)]
        is_slow = service == "raft" and n % 6 == 2
        planned.append((CORRECT_SLOW if is_slow else CORRECT._replace(service=service), first + n))
    if thorough:
        planned = [(case.thoroughly(), seed) for case, seed in planned]
    else:
        controls = [one for one in CONTROLS if any(case.needs == one.needs for case in cases)]
        planned += [(case, first + n) for n in range(min(seeds, correct)) for case in controls]
    return sorted(planned, key=lambda run: _start_order(run[0]))


def _start_order(case: Case) -> tuple[bool, ...]:
    """Return a key that puts long runs first: those without a bug, and those that wait a lot."""
    return case.bug is not None, not case.slow_failover, case.service not in {"feed", "workers"}


def _new_folder(runs: Path) -> Path:
    runs.mkdir(parents=True, exist_ok=True)
    folder = Path(mkdtemp(prefix=time.strftime("%Y%m%dT%H%M%SZ-", time.gmtime()), dir=runs))
    (folder / FILE).touch()
    return folder


def _show(progress: str) -> None:
    if sys.stderr.isatty():
        print(progress, file=sys.stderr)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the benchmark, print its table, and return the exit code."""
    options = _parse(arguments)
    planned = plan(
        options.only, options.seeds, options.correct, options.first_seed, thorough=options.thorough
    )
    folder = (options.resume or _new_folder(options.runs)).resolve()
    try:
        results = recorded(folder, planned)
    except (OSError, ValueError) as error:
        print(f"Cannot resume the measurement in {folder}: {error}", file=sys.stderr)
        return 2
    finished = {(result.case, result.seed) for result in results}
    waiting = [run for run in planned if run not in finished]
    interrupted = Event()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda *_: interrupted.set())
    _show(f"Starting {len(waiting)} runs, {options.jobs} at once, in {folder}")
    with burning((os.cpu_count() or 1) if options.busy else 0):
        for result in run_all(options.command, waiting, folder, options.jobs, interrupted.is_set):
            results.append(result)
            record(result, folder)
            verdict = {0: "true", 1: "false", 2: "unknown"}.get(result.exit_code, "no verdict")
            run = f"{result.case.name}, seed {result.seed}"
            _show(f"[{len(results)}/{len(planned)}] {run}: {verdict} in {result.seconds:.0f} s")
    if results:
        print(report(results))
    if interrupted.is_set():
        print(f"Interrupted after {len(results)} of {len(planned)} runs.", file=sys.stderr)
        print(f"To continue, add --resume {folder}", file=sys.stderr)
        return 130
    return 0 if meets_aim(results) else 1


if __name__ == "__main__":
    sys.exit(main())
