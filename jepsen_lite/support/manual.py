"""Point to the manual and the examples, in an installation or a checkout.

This matches `huffleraft.shipped`, which the general parts of jepsen-lite must not import.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

_ROOT: Final = Path(__file__).parents[2]
_IN_WHEEL: Final = _ROOT / "huffleraft" / "share"
_SHARE: Final = _IN_WHEEL if _IN_WHEEL.is_dir() else _ROOT


def page_path(page: str) -> Path:
    """Return the full path of a page of the manual, such as `jepsen-lite/gaps.md`."""
    return _SHARE / "docs" / page


def example_hint(missing: str | Path) -> str:
    """Return the end of an error about a *missing* file or module, if it is in an example."""
    match = re.search(r"(?:^|[/\\])examples[/\\.](\w+)", str(missing))
    if match and match[1] in {path.stem for path in _SHARE.glob("examples/*")}:
        return f"; `huffleraft examples {match[1]}` copies that example into ./examples"
    return ""
