"""A private copy of the project, in which mutmut generates and runs the mutants of one part."""

from __future__ import annotations

import json
import os
import resource
import shutil
import subprocess
import sys
from pathlib import Path

from tests.bugs.mutmut.parts import Part

ROOT = Path(__file__).parents[3]
MUTMUT = str(Path(sys.executable).with_name("mutmut"))
COPIED = ("huffleraft", "jepsen_lite", "spec", "docs", "examples", "tests")

MEMORY_MAX = 4 << 30
"""The address space of each process, in bytes. Some mutants allocate in an endless loop."""


class Workspace:
    """A new copy of the project in *folder*, with mutmut's settings for *part*."""

    def __init__(self, folder: Path, part: Part) -> None:
        self.folder = folder
        shutil.rmtree(folder, ignore_errors=True)
        for name in COPIED:
            ignore = shutil.ignore_patterns("__pycache__", "node_modules")
            shutil.copytree(ROOT / name, folder / name, ignore=ignore)
        project = (ROOT / "pyproject.toml").read_text("utf-8")
        (folder / "pyproject.toml").write_text(f"{project}\n{settings(part)}", "utf-8")

    def generate(self) -> list[str]:
        """Generate the mutants, and return their names.

        mutmut also records which tests reach each function.
        """
        # mutmut has no command for this. It does both before it rejects an unknown name.
        done = _mutmut(self.folder, "run", "--max-children", "1", "no-mutant", check=False)
        if "nothing matches" not in done.stderr:
            sys.exit(f"mutmut cannot run the tests:\n{done.stdout[-4000:]}{done.stderr}")
        return sorted(self.outcomes())

    def test(self, names: list[str], jobs: int) -> None:
        """Run the tests against each mutant listed in *names*."""
        _mutmut(self.folder, "run", "--max-children", str(jobs), *names)

    def outcomes(self) -> dict[str, str]:
        """Return the outcome of each mutant, such as "killed" or "not checked"."""
        return read_outcomes(self.folder)

    def diff(self, name: str) -> str:
        """Return the diff of the mutant called *name*."""
        return _mutmut(self.folder, "show", name).stdout


def read_outcomes(folder: Path) -> dict[str, str]:
    """Return the outcome of each mutant of the workspace in *folder*."""
    lines = _mutmut(folder, "results", "--all", "true").stdout.splitlines()
    return dict(line.strip().split(": ", 1) for line in lines if "__mutmut_" in line)


def _mutmut(folder: Path, *arguments: str, check: bool = True) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(
        [MUTMUT, *arguments],
        cwd=folder,
        env={**os.environ, "HYPOTHESIS_PROFILE": "brief"},
        preexec_fn=_limit_memory,
        capture_output=True,
        text=True,
        check=False,
    )
    if check and done.returncode:
        sys.exit(f"mutmut {arguments[0]} failed:\n{done.stdout[-4000:]}{done.stderr}")
    return done


def settings(part: Part) -> str:
    """Return the `[tool.mutmut]` table for pyproject.toml that mutates *part*."""
    table = {
        "source_paths": [part.package],
        "only_mutate": part.sources,
        "do_not_mutate": part.excluded,
        "disable_mutation_types": ["string"],  # the text of assertions and messages
        "also_copy": [name for name in COPIED if name != part.package],
        "track_dependencies": False,
        "use_git_change_detection": False,
        "pytest_add_cli_args": [
            *("-p", "no:cacheprovider", "-p", "tests.bugs.mutmut.nearest_first"),
            *(f"-ptests.bugs.mutmut.{name}" for name in part.plugins),
            *(["-m", ""] if part.deep else []),
        ],
        "pytest_add_cli_args_test_selection": _expanded(part.tests),
        "timeout_multiplier": 2.0,
        "timeout_constant": 5.0,
    }
    return "[tool.mutmut]\n" + "".join(f"{k} = {json.dumps(v)}\n" for k, v in table.items())


def _expanded(arguments: tuple[str, ...]) -> list[str]:
    """Expand the glob patterns in *arguments*. A pattern with no match is kept, as in a shell."""
    return [
        name
        for argument in arguments
        for name in sorted(str(path.relative_to(ROOT)) for path in ROOT.glob(argument))
        or [argument]
    ]


def _limit_memory() -> None:
    if sys.platform == "linux":
        resource.setrlimit(resource.RLIMIT_AS, (MEMORY_MAX, MEMORY_MAX))
