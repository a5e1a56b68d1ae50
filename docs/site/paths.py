"""Where the files of the repository end up on the site."""

from __future__ import annotations

import posixpath
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[2]

_RENAMED: Final = {
    "docs/site/home.md": "index.md",
    "docs/README.md": "map.md",
    "README.md": "start.md",
    "CHANGELOG.md": "changelog.md",
    "ARCHITECTURE.md": "architecture.md",
    "benchmarks/README.md": "benchmarks.md",
    "benchmarks/detection/README.md": "detection-benchmark.md",
    "spec/README.md": "tla.md",
}
"""The pages that are outside docs/, or that have another name on the site."""


class SiteError(Exception):
    """A page refers to something that does not exist. The message says what and where."""


def pages(root: Path) -> dict[Path, str]:
    """Return each Markdown file that becomes a page, and the page's name on the site."""
    docs = root / "docs"
    found = {path: path.relative_to(docs).as_posix() for path in sorted(docs.rglob("*.md"))}
    found |= {root / name: page for name, page in _RENAMED.items() if (root / name).exists()}
    return {path: page.replace("README.md", "index.md") for path, page in found.items()}


def url(target: str, page: str) -> str:
    """Return the URL of *target* relative to *page*. Both are paths from the root of the site."""
    return posixpath.relpath(target, posixpath.dirname(page) or ".")
