"""Run `make test` on the newest Python, with the newest libraries.

This finds the deprecations that pinned versions hide. Arguments are passed on to pytest.
Property tests get only a few examples, because more would find the same bugs on any version.

The tests run in a clone of the last commit, which leaves .venv and the tools' caches untouched.
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

import pythons
from installation import ROOT, UV


def main() -> None:
    """Install the newest Python and run the tests with it."""
    with tempfile.TemporaryDirectory(prefix="huffleraft-newest-") as folder:
        python, copy = pythons.newest(Path(folder) / "python"), Path(folder) / "huffleraft"
        run_or_exit(f"clone {ROOT}", "git", "clone", "--quiet", ROOT, copy)
        make = ("make", "--no-print-directory", "-C", copy, f"PYTHON={python}")
        run_or_exit("create .venv", *make, "with-test")
        upgrade(copy)
        run_or_exit("pass the tests", *make, "test", f"ARGS={shlex.join(sys.argv[1:])}")


def upgrade(copy: Path) -> None:
    """Upgrade the libraries in the .venv of *copy*. Keep ruff, whose releases change the style."""
    (ruff,) = re.findall(r"(?m)^ruff==\S+", (copy / "constraints.txt").read_text("utf-8"))
    install = ("pip", "install", "--upgrade", "--python", copy / ".venv")
    wanted = ("-r", copy / "pyproject.toml", "--extra", "test", ruff)
    run_or_exit("upgrade the libraries", UV, *install, *wanted)


def run_or_exit(purpose: str, *command: str | Path) -> None:
    """Run *command*. If it fails, exit with a message that names *purpose*."""
    environment = {**os.environ, "HYPOTHESIS_PROFILE": "brief"}
    if code := subprocess.run(command, check=False, env=environment).returncode:
        sys.exit(f"newest: could not {purpose} (exit code {code}); see the error above")


if __name__ == "__main__":
    main()
