"""Run the tests on the newest Python from conda-forge (`make newest`), before a release.

`make wheel` shows that the commands work on that Python. This runs the tests of `make test` and
`make long`, to find deprecations and smaller changes too. Arguments are passed on to pytest.
Property tests get only a few examples, because more would find the same bugs on any version.

The tests run in a clone of the last commit, which leaves .venv and the tools' caches untouched.
"""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

import pythons

ROOT = Path(__file__).parent.parent


def main() -> None:
    """Install the newest Python and run the tests with it."""
    python = pythons.newest()
    with tempfile.TemporaryDirectory(prefix="huffleraft-newest-") as folder:
        copy = Path(folder) / "huffleraft"
        run_or_exit(f"clone {ROOT}", "git", "clone", "--quiet", ROOT, copy)
        options = shlex.join(["-q", "--stage=test,long", *sys.argv[1:]])
        pytest = ("pytest", f"PYTHON={python}", f"ARGS={options}")
        run_or_exit("pass the tests", "make", "--no-print-directory", "-C", copy, *pytest)


def run_or_exit(purpose: str, *command: str | Path) -> None:
    """Run *command*. If it fails, exit with a message that names *purpose*."""
    environment = {**os.environ, "HYPOTHESIS_PROFILE": "brief"}
    if code := subprocess.run(command, check=False, env=environment).returncode:
        sys.exit(f"newest: could not {purpose} (exit code {code}); see the error above")


if __name__ == "__main__":
    main()
