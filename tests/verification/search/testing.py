"""Runs the command from a test."""

import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[3]


def search(*arguments, program="search", hash_seed=0, cwd=ROOT):
    """Run `python -m tests.verification.PROGRAM`, and return the finished process."""
    return subprocess.run(
        [sys.executable, "-m", f"tests.verification.{program}", *arguments],
        capture_output=True,
        text=True,
        check=False,
        cwd=cwd,
        env={**os.environ, "PYTHONHASHSEED": str(hash_seed), "PYTHONPATH": str(ROOT)},
    )
