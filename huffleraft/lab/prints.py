"""Capture what a server in Python prints, without hiding the prompt of `breakpoint()`."""

from __future__ import annotations

import io
import sys
from traceback import walk_stack


class Prints(io.StringIO):
    """A standard output that *keeps* or discards its text, unless that comes from the debugger."""

    def __init__(self, *, keeps: bool) -> None:
        super().__init__()
        self._keeps = keeps

    def write(self, text: str) -> int:
        """Keep, discard or show *text*."""
        frames = walk_stack(sys._getframe())  # noqa: SLF001  # it is documented
        if "pdb" in sys.modules and any(
            one.f_globals.get("__name__") == "pdb" for one, _ in frames
        ):
            print(text, end="", file=sys.__stdout__, flush=True)
        elif self._keeps:
            super().write(text)
        return len(text)
