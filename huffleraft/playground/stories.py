"""Loads the lessons, bug stories and puzzles in `stories/`.

A story is a golden script, and its id is the stem of its file name. Its head comment has these
fields, one per line, and any other text in the head is its summary:

    # Title: ...
    # Bug: ...      the id of the bug that is switched on, if any
    # Goal: ...     in a puzzle, the task, which names the entry to lose, such as 3:2
    # Hint: ...

A field continues on the next line if that line is indented (`#   ...`). In a puzzle, the reader
starts at the line `# Solution`. Other comments are `captions` for the command that follows them.
The steps before the first caption only set the cluster up, so the reader does not see them.
The output that a file records is that of the correct core, without the bug.
"""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from functools import cache
from itertools import takewhile
from pathlib import Path
from typing import Any, Literal

from huffleraft.playground.bugs import BUGS
from huffleraft.playground.captions import join_comments
from huffleraft.scripts import parse_script

FOLDER = Path(__file__).parent / "stories"

_FIELD = re.compile(r"^# (Title|Bug|Goal|Hint): (.*(?:\n#  .*)*)", re.MULTILINE)
_SOLUTION = "# Solution"


@dataclass(frozen=True, slots=True)
class Story:
    """A script with a title. The lines of `script` and `solution` are commands and captions."""

    id: str
    title: str
    summary: str
    kind: Literal["lesson", "bug", "puzzle"]
    bug: str | None
    goal: str | None
    hint: str | None
    script: tuple[str, ...]
    solution: tuple[str, ...]

    @property
    def setup(self) -> tuple[str, ...]:
        """The commands before the first caption, which is where the story gets interesting."""
        return tuple(takewhile(lambda line: not line.startswith("#"), self.script))

    @property
    def goal_entry(self) -> str | None:
        """The id of the entry that the reader has to lose, in a puzzle."""
        found = re.search(r"\d+:\d+", self.goal or "")
        return found[0] if found else None


@cache
def load() -> dict[str, Story]:
    """Return all stories by id: the welcome, the book's figures in order, and then the others."""
    stories: dict[str, Story] = {}
    for path in sorted(FOLDER.rglob("*.txt")):
        if path.stem in stories:
            msg = f"two stories have the id {path.stem}; rename one of the files"
            raise ValueError(msg)
        stories[path.stem] = parse(path.stem, path.read_text("utf-8"))
    book = ["welcome", *(one["story"] for chapter in chapters() for one in chapter["figures"])]

    def position(story: Story) -> tuple[int, int, int]:
        kind = ("lesson", "bug", "puzzle").index(story.kind)
        return [*book, story.id].index(story.id), kind, [None, *BUGS].index(story.bug)

    return {story.id: story for story in sorted(stories.values(), key=position)}


def chapters() -> list[dict[str, Any]]:
    """Return the ``title`` of each chapter of the book, and its ``figures``.

    A figure has a ``story`` and a ``bug``. `docs.site.book` generates the file.
    """
    return list(json.loads((FOLDER / "book.json").read_text("utf-8")))


def parse(name: str, text: str) -> Story:
    """Return the story with the id *name* in *text*. Raise ValueError if its head is invalid."""
    script = parse_script(text)
    head, lines = script.head, script.lines
    fields = {field: join_comments(value.splitlines()) for field, value in _FIELD.findall(head)}
    bug, is_puzzle = fields.get("Bug"), _SOLUTION in lines
    if "Title" not in fields:
        msg = f"the story {name} must begin with a line '# Title: ...'"
        raise ValueError(msg)
    if bug is not None and bug not in BUGS:
        msg = f"the story {name} names the bug {bug!r}, but the bugs are {', '.join(BUGS)}"
        raise ValueError(msg)
    if is_puzzle != ("Goal" in fields):
        msg = f"the story {name} must have both '# Goal: ...' and '{_SOLUTION}', or neither"
        raise ValueError(msg)
    start = lines.index(_SOLUTION) if is_puzzle else len(lines)
    return Story(
        id=name,
        title=fields["Title"],
        summary=join_comments(_FIELD.sub("", head).splitlines()),
        kind="puzzle" if is_puzzle else "bug" if bug else "lesson",
        bug=bug,
        goal=fields.get("Goal"),
        hint=fields.get("Hint"),
        script=tuple(lines[:start]),
        solution=tuple(lines[start + 1 :]),
    )
