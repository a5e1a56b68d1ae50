"""The Pythons that huffleraft is tested on."""

from __future__ import annotations

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).parent.parent))

from tests.end_to_end.interpreters import finding


def oldest() -> str:
    """Return the oldest supported Python, as a path or as a version that uv finds or downloads."""
    return sys.executable if sys.version_info[:2] == finding.OLDEST else dotted(finding.OLDEST)


def pinned() -> str:
    """Return the path of the pinned recent CPython, which is installed on first use."""
    return _install(finding.folder_of("cpython"), is_pinned=True).command[0]


def newest(folder: Path) -> str:
    """Install the newest CPython into *folder*, and return its path."""
    python = _install(folder, is_pinned=False)
    if python.version < tuple(map(int, finding.CPYTHON.split("."))):
        sys.exit(
            f"the newest Python on offer is {dotted(python.version)}, but {finding.CPYTHON} or "
            "newer is required; try again with micromamba or conda on the PATH"
        )
    return python.command[0]


def _install(folder: Path, *, is_pinned: bool) -> finding.Interpreter:
    if problem := finding.install("cpython", folder, is_pinned=is_pinned):
        sys.exit(problem)
    return finding.find(finding.installed_commands(folder))["cpython"]


def dotted(version: tuple[int, ...]) -> str:
    """Return *version* in the form 3.11."""
    return ".".join(map(str, version))
