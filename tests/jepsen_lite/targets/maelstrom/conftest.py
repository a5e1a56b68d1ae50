"""A fixture that runs a copy of one of the example Maelstrom nodes."""

import os
import shutil
import sys
from pathlib import Path

import pytest

from jepsen_lite import run_target

EXAMPLES = Path(__file__).parents[4] / "examples"
NEVER = 10_000
"""A timeout, in seconds, that is longer than any test may take."""


def replace_in(path, old, new):
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Return a function that runs an example node under a Maelstrom workload.

    The function's *bug* argument is an (old, new) pair of strings to replace in the example's
    source. By default nothing times out, so a slow machine only makes the run longer.
    """
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    folder = shutil.copytree(EXAMPLES / "maelstrom", tmp_path / "maelstrom")
    (tmp_path / "embedding").symlink_to(EXAMPLES / "embedding")
    replace_in(folder / "node.py", "seconds: float = 5.0", f"seconds: float = {NEVER}")

    def run(name, workload, *, bug=None, options=None, **arguments):
        if bug is not None:
            replace_in(folder / name, *bug)
        usual = {"settle_seconds": 0, "fault_seconds": 0.2, "hang_seconds": NEVER, "timeout": NEVER}
        return run_target(
            "maelstrom",
            workload=workload,
            options={"bin": folder / name, **usual, **(options or {})},
            runs=tmp_path / "runs",
            **{"nodes": 2, "time_limit": 0.2, "rate": 50, "seed": 1, **arguments},
        )

    return run
