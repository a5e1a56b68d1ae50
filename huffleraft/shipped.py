"""Find the manual, the examples and the specification, in an installation or a checkout."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

IN_WHEEL: Final = Path(__file__).with_name("share")

SHARE: Final = IN_WHEEL if IN_WHEEL.is_dir() else Path(__file__).parents[1]
"""The folder that contains `docs`, `examples` and `spec`."""

DOCS: Final = SHARE / "docs"
EXAMPLES: Final = SHARE / "examples"


def page_path(page: str) -> Path:
    """Return the full path of a page of the manual, such as `operate/recovery.md`."""
    return DOCS / page


def example_hint(missing: str | Path) -> str:
    """Return the end of an error about a *missing* file or module, if it is in an example."""
    match = re.search(r"(?:^|[/\\])examples[/\\.](\w+)", str(missing))
    if match and match[1] in {path.stem for path in EXAMPLES.glob("*")}:
        return f"; `huffleraft examples {match[1]}` copies that example into ./examples"
    return ""
