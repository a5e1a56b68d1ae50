"""Check that each planted bug in locks, watches and retries is caught.

    python -m tests.verification.service_simulator.planted_bugs [NAME ...]

The bugs are those of `tests.bugs.known_bugs.catalogue` with a `Clients` or `Processes` check. The
exit code is 1 if one of them is not caught.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import Clients, Processes
from tests.verification.search.testing import search

_ROOT = Path(__file__).parents[3]
_SIMULATED_SEEDS = 40
_PROCESS_SEEDS = 3


def seed_that_catches(bug, check):
    """Return the first seed with which *check* reports *bug*, or None."""
    return _in_processes(bug, check) if isinstance(check, Processes) else _simulated(bug, check)


def _simulated(bug, check):
    command = ["clients", f"--count={_SIMULATED_SEEDS}"]
    command += ["--bug", bug.name, "--check", check.name, f"--seed={check.seed}"]
    command += ["--workload", check.workload, "--faults", check.faults]
    ran = search(*command)
    assert "CPU seconds" in ran.stdout, ran.stderr
    assert "\ncrashed: " not in ran.stdout, ran.stdout + ran.stderr
    if f"\n{check.name}: " not in ran.stdout:
        return None
    return int(re.findall(r"^clients: seed (\d+) FAILED", ran.stdout, re.MULTILINE)[-1])


def _in_processes(bug, check):
    """Plant *bug* in a copy of the package, and run the check's test on that copy."""
    with TemporaryDirectory() as folder:
        shutil.copytree(_ROOT / "huffleraft", Path(folder, "huffleraft"))
        for patch in bug.patches:
            file = Path(folder, *patch.module.split(".")).with_suffix(".py")
            file.write_text(patch.applied_to(file.read_text("utf-8")), "utf-8")
        # `python -m` looks in the working directory first, so every process imports the copy.
        options = ["-x", "-m", "", "--import-mode=append", _ROOT / check.test]
        for seed in range(1, _PROCESS_SEEDS + 1):
            ran = subprocess.run(
                [sys.executable, "-m", "pytest", *options],
                cwd=folder,
                env={**os.environ, "HUFFLERAFT_SEED": str(seed), "PYTHONPATH": str(_ROOT)},
                capture_output=True,
                text=True,
                check=False,
            )
            if re.search(f"^E +(AssertionError: )?{check.name}: ", ran.stdout, re.MULTILINE):
                return seed
            if ran.returncode:
                sys.stderr.write(
                    f"{bug.name}: with seed {seed}, pytest failed without reporting {check.name}:\n"
                    f"{ran.stdout}{ran.stderr}"
                )
    return None


def main():
    runs = [*select(Clients), *select(Processes)]
    wanted = set(sys.argv[1:])
    if unknown := wanted - {bug.name for bug, _ in runs}:
        sys.exit(f"unknown bugs: {', '.join(sorted(unknown))}")
    missed = 0
    for bug, check in runs:
        if not wanted or bug.name in wanted:
            seed = seed_that_catches(bug, check)
            missed += seed is None
            outcome = "NOT CAUGHT" if seed is None else f"caught with seed {seed}"
            print(f"{bug.name:40}{check.name:20}{outcome}", flush=True)  # noqa: T201
    return int(missed > 0)


if __name__ == "__main__":
    sys.exit(main())
