"""Remembers which stages of the full run have passed on a commit."""

import os
import subprocess
from pathlib import Path

from tests.stages.table import Stage

FOLDER = Path("build/passed-stages")

_VARIABLES = (
    *("ARGS", "MAKEFLAGS", "ONLY", "PYTHON", "QUICK", "SEED"),
    *("HUFFLERAFT_SEED", "HYPOTHESIS_PROFILE", "PYTEST_ADDOPTS"),
)
"""These can change what a stage checks, so a pass counts only for the same values."""


class Passes:
    """The passes of the current commit. A checkout with uncommitted changes has none."""

    def __init__(self) -> None:
        self._key = _describe_checkout()

    @property
    def can_resume(self) -> bool:
        return self._key is not None

    def __contains__(self, stage: Stage) -> bool:
        file = FOLDER / stage.name
        return file.exists() and file.read_text("utf-8") == self._key

    def add(self, stage: Stage) -> None:
        """Record that *stage* has passed, unless the checkout has changed since the start."""
        if stage.full and self._key and self._key == _describe_checkout():
            FOLDER.mkdir(parents=True, exist_ok=True)
            (FOLDER / stage.name).write_text(self._key, "utf-8")


def _describe_checkout() -> str | None:
    """Return the commit and the variables, or None unless the files are exactly that commit."""
    try:
        if _git("rev-parse", "--show-prefix") or _git("status", "--porcelain", "-unormal"):
            return None
        commit = _git("rev-parse", "HEAD")
    except (OSError, subprocess.CalledProcessError):  # There is no git, or no repository.
        return None
    return "\n".join([commit, *(f"{name}={os.environ.get(name, '')}" for name in _VARIABLES)])


def _git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], text=True, stderr=subprocess.PIPE).strip()
