"""Find the learner's lines in a stack trace of any language.

There is no line for a print on stdout, or for a stack overflow in Rust. For a hang, Node.js may
name only the method's first line. Go's `time.AfterFunc` is not always recognized as the cause of a
failure.
"""

from __future__ import annotations

import os
import re
import sys
from collections import defaultdict
from functools import cache
from pathlib import Path
from typing import Final
from urllib.parse import unquote

from huffleraft.lab.watchdog import Place

_PLACE: Final = re.compile(r'(?<![\w.-])([\w.-]+)(?::|"?,? line |:line )(\d{1,7})')
_GENERATED: Final = frozenset({"build", "target", "node_modules", "runs"})


def places_in_stack(stack: str, *folders: Path) -> tuple[Place, ...]:
    """Return the lines that *stack* names in the files of *folders*, with the innermost last."""
    places: list[Place] = []
    text = unquote(stack, sys.getfilesystemencoding())  # a file URL quotes the bytes of its path
    for line in text.replace("\\", "/").splitlines():
        for found in _PLACE.finditer(line):
            candidates = (one for folder in folders for one in _sources(folder).get(found[1], ()))
            named = (one for one in candidates if _names(line[: found.end(1)], one))
            places += [(str(one), int(found[2])) for one in named][:1]
    return tuple(places if "most recent call last" in stack else reversed(places))


def _names(text: str, source: Path) -> bool:
    """Return whether *text* ends with the path of *source*, and not that of a library's file."""
    written = re.split(r"""[\s("']""", text)[-1].removeprefix("./")
    return text.endswith(source.as_posix()) or source.as_posix().endswith(f"/{written}")


@cache
def _sources(folder: Path) -> dict[str, list[Path]]:
    """Return the learner's files, by their names."""

    def is_own(name: str) -> bool:
        return name not in _GENERATED and not name.lower().startswith((".", "adapter"))

    found = defaultdict(list)
    for parent, folders, files in os.walk(folder):
        folders[:] = sorted(filter(is_own, folders))
        for name in filter(is_own, files):
            found[name].append(Path(parent, name))
    return found
