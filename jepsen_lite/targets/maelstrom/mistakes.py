"""Describe the mistakes of a node's program. The first one stops the run."""

from __future__ import annotations

import asyncio
import os
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Final

from jepsen_lite.errors import TargetError
from jepsen_lite.support.manual import example_hint
from jepsen_lite.support.values import printable, printable_lines

QUOTED_BYTES: Final = 300
LOG_LINES: Final = 15


class Mistakes:
    """Keeps the first mistake of a run. Later ones are usually its consequences."""

    def __init__(self) -> None:
        self.found = asyncio.Event()
        self.is_stopping = False
        """Whether the nodes are being stopped. Mistakes are ignored from then on."""
        self._first: tuple[str, str] | None = None

    def report(self, node: str, what: str) -> None:
        """Note that *node* did *what*, which continues a sentence that starts with its name."""
        if self._first is None and not self.is_stopping:
            self._first = node, what
            self.found.set()

    def raise_first(self, stderr_of: Callable[[str], str]) -> None:
        """Raise `TargetError` if there was a mistake, and quote the end of that node's stderr."""
        if self._first is None:
            return
        node, what = self._first
        lines = printable_lines(stderr_of(node)).splitlines()[-LOG_LINES:]
        heading = f"The stderr of {node} {'ends with:' if lines else 'is empty.'}"
        raise TargetError("\n    ".join((f"{node} {what}\n{heading}", *lines)))


def quote(data: bytes | bytearray) -> str:
    """Return the start of a node's output on a separate, indented line."""
    text = printable(data[:QUOTED_BYTES].decode(errors="replace").strip().expandtabs(4))
    return f"\n    {text}{'...' if len(data) > QUOTED_BYTES else ''}\n"


def find_program(name: Path) -> Path:
    """Return the absolute path of the program *name*. Raise `TargetError` if it cannot be run."""
    path = Path(os.path.expanduser(name))  # noqa: PTH111  # this never raises
    if not os.path.exists(path):  # noqa: PTH110  # likewise
        if (on_path := shutil.which(name)) is None:
            raise TargetError(f"there is no program {str(name)!a}{example_hint(name)}")
        path = Path(on_path)
    if not path.is_file():
        raise TargetError(f"{name} is not a file; --bin must name the node's program")
    if not os.access(path, os.X_OK):
        raise TargetError(f"{name} is not executable; run: chmod +x {shlex.quote(str(name))}")
    return path.absolute()


def explain_start(program: Path, error: OSError) -> str:
    """Return why the operating system could not start *program*."""
    try:
        with program.open("rb") as file:
            first = file.readline(QUOTED_BYTES)
    except OSError:
        first = b"\0"
    if b"\0" in first or (not isinstance(error, FileNotFoundError) and first.startswith(b"#!")):
        return f"cannot start {program}: {error.strerror}"
    if not first.startswith(b"#!"):
        return (
            f"cannot start {program}: its first line must name an interpreter, "
            "such as #!/usr/bin/env python3"
        )
    line = first.decode(errors="replace").removesuffix("\n")
    return f"cannot start {program}: the interpreter in its first line, {line!a}, does not exist"
