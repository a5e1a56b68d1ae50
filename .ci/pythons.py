"""The oldest and the newest Python that huffleraft is tested on."""

from __future__ import annotations

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).parent.parent))

from tests.end_to_end.interpreters import finding

LATEST_KNOWN = (3, 15)
"""A version that has been released. An older interpreter never counts as the newest."""


def oldest() -> str:
    """Return the oldest supported Python, as a path or as a version that uv finds or downloads."""
    return sys.executable if sys.version_info[:2] == finding.OLDEST else dotted(finding.OLDEST)


def newest() -> str:
    """Return the path of the newest CPython, which is installed on first use. Exit on failure."""
    if problem := finding.install("cpython"):
        sys.exit(problem)
    folder = finding.BUILD / "cpython"
    python = finding.find(finding.installed_commands(folder))["cpython"]
    if python.version < LATEST_KNOWN:
        sys.exit(
            f"{folder} has Python {dotted(python.version)}, but {dotted(LATEST_KNOWN)} or newer is "
            "required; delete that folder, and try again with micromamba or conda on the PATH"
        )
    return python.command[0]


def dotted(version: tuple[int, ...]) -> str:
    """Return *version* in the form 3.11."""
    return ".".join(map(str, version))
