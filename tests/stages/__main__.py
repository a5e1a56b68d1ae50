"""Run the stages of .ci/stages.toml. A failed stage does not stop the others.

The exit code is 0 if all passed, 1 if any failed, 2 for wrong usage, and 130 after an interruption.
"""

import argparse
import os
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from tests.stages.resuming import Passes
from tests.stages.runner import Runner
from tests.stages.summary import summarize
from tests.stages.table import Stage, load_stages


def main() -> int:
    stages = load_stages(Path())
    names = [stage.name for stage in stages]
    parser = argparse.ArgumentParser(prog=".ci/run", description=__doc__)
    about = "`full` for the full run, or the names of stages; by default, the stages of CI"
    parser.add_argument("names", nargs="*", metavar="NAME", help=about)
    parser.add_argument("--list", action="store_true", help="print the stages, and run none")
    options = parser.parse_args()
    for name in options.names:
        if name not in {"full", *names}:
            parser.error(f"there is no stage {name!r}; choose from: full {' '.join(names)}")
    is_full = "full" in options.names
    if options.names:
        chosen = [one for one in stages if one.name in options.names or (is_full and one.full)]
    else:
        chosen = [stage for stage in stages if not stage.full]
    if not options.list:
        return run(chosen, resume=is_full)
    for stage in chosen:
        print(f"{stage.name:18} {stage.budget:5} s  {'; '.join(stage.command.splitlines())}")
    return 0


def run(stages: Sequence[Stage], *, resume: bool) -> int:
    began, passes = time.monotonic(), Passes()
    earlier = [stage for stage in stages if resume and stage in passes]
    left = [stage for stage in stages if stage not in earlier]
    if resume and not passes.can_resume:
        print(".ci/run: this is not a clean commit, so the run cannot resume", file=sys.stderr)
    runner = Runner(passes.add)
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
            signal.signal(number, lambda *_: runner.stop())
    prepare(left)
    runner.run(left)
    print(f"\n=== summary ({time.monotonic() - began:.0f} s)")
    print(*summarize(stages, earlier, runner.results), sep="\n")
    if runner.is_stopping:
        return 130
    return 0 if sum(result.passed for result in runner.results) == len(left) else 1


def prepare(stages: Sequence[Stage]) -> None:
    """Set the environment of *stages*, and install their programs."""
    os.environ["HUFFLERAFT_CI"] = "1"  # forbids skips, and changes nothing else
    # The Makefile makes the same two changes, and gives the reasons.
    os.environ["PYTHONUTF8"] = "1"
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    os.environ["PATH"] += f":{Path.cwd()}/build/programs:{Path.home()}/.cargo/bin"
    programs = sorted({program for stage in stages for program in stage.programs})
    if subprocess.run([".ci/programs", *programs], check=False).returncode:
        print(
            ".ci/run: a program is missing, so the stages that need it will fail", file=sys.stderr
        )


if __name__ == "__main__":
    sys.exit(main())
