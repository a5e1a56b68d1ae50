"""Explain a failure: a sentence, a diagram, a command and a page of the book."""

from __future__ import annotations

import inspect
import linecache
import os
import sys
from collections.abc import Iterator, Sequence
from typing import Final

from huffleraft.lab.diagram import draw
from huffleraft.lab.interface import (
    ServerClass,
)
from huffleraft.lab.programs.program import Program
from huffleraft.lab.search import Result
from huffleraft.lab.stalls import find_clue
from huffleraft.lab.watchdog import Place
from huffleraft.notation.diagram import as_text, for_encoding
from huffleraft.system.platforms import shell_command

PLACES_MAX: Final = 6
_LEGEND: Final = (
    "An entry is index:term, t2 is term 2, and a thick line is a leader. Each numbered row is one "
    "call of your server.\nA message arrives only where an arrow shows it. The logs are those that "
    "the servers' messages have revealed."
)


def explain(server: ServerClass, failure: Result, notes: Sequence[str]) -> str:
    """Return the whole explanation of *failure*. The *notes* follow the learner's lines."""
    broken, world = failure.broken, failure.world
    assert broken is not None
    encoding = getattr(sys.__stdout__, "encoding", "utf-8")  # pytest replaces sys.stdout
    clue = failure.calm and find_clue(broken.rule, world, failure.calm.first_step)
    path = str(server.folder.path) if isinstance(server, Program) else inspect.getfile(server)
    command = shell_command(["huffleraft", "lab", "run", _short(path)])
    lines = [
        broken.sentence,
        "",
        for_encoding(as_text(draw(failure)), encoding),
        _LEGEND,
        "",
        f"What went wrong: {broken.sentence}",
        *_quote(broken.places),
        *([f"A clue: {clue.sentence}", *_quote(clue.places)] if clue else ()),
        *notes,
        f"The rule: {broken.rule.statement}",
        f"Read: huffleraft lab book {broken.rule.link}",
        f"Repeat: {command} --stage {world.stage.value} --seed {failure.run.seed}",
    ]
    return "\n".join(lines)


def _quote(places: Sequence[Place]) -> Iterator[str]:
    for path, line in list(dict.fromkeys(places))[-PLACES_MAX:]:
        linecache.checkcache(path)
        yield f"    {_short(path)}:{line}: {linecache.getline(path, line).strip()}"


def _short(path: str) -> str:
    try:
        return min(path, os.path.relpath(path), key=len)
    except ValueError:  # On Windows, the file may be on another drive.
        return path
