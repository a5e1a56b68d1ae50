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
from tests.stages.table import OUTSIDE_CI, Stage, load_stages


def main() -> int:
    stages = load_stages(Path())
    groups = list(dict.fromkeys(stage.group for stage in stages))
    parser = argparse.ArgumentParser(prog=".ci/run", description=__doc__)
    about = f"any of {', '.join(groups)}; by default, all but {' and '.join(OUTSIDE_CI)}"
    parser.add_argument("groups", nargs="*", metavar="GROUP", help=about)
    parser.add_argument("--list", action="store_true", help="print the stages, and run none")
    options = parser.parse_args()
    for group in options.groups:
        if group not in groups:
            parser.error(f"there is no group {group!r}; choose from: {' '.join(groups)}")
    wanted = options.groups or set(groups) - set(OUTSIDE_CI)
    chosen = [stage for stage in stages if stage.group in wanted]
    if not options.list:
        return run(chosen)
    for stage in chosen:
        programs, arguments = ",".join(stage.programs) or "-", stage.command.removeprefix("make ")
        print(f"{stage.phase:10} {stage.group:10} {programs:24} {arguments}")
    return 0


def run(stages: Sequence[Stage]) -> int:
    began, passes = time.monotonic(), Passes()
    earlier = [stage for stage in stages if stage in passes]
    left = [stage for stage in stages if stage not in earlier]
    if not passes.can_resume and any(stage.group in OUTSIDE_CI for stage in stages):
        print(".ci/run: this is not a clean commit, so the check cannot resume", file=sys.stderr)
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
    # Fixed seeds make failures reproducible. A stage that is run by hand picks new ones.
    os.environ.update(HUFFLERAFT_CI="1", SEED="1", HUFFLERAFT_SEED="1")
    os.environ["PATH"] += f":{Path.cwd()}/build/programs:{Path.home()}/.cargo/bin"
    programs = sorted({program for stage in stages for program in stage.programs})
    if subprocess.run([".ci/programs", *programs], check=False).returncode:
        print(
            ".ci/run: a program is missing, so the stages that need it will fail", file=sys.stderr
        )


if __name__ == "__main__":
    sys.exit(main())
