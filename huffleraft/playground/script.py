"""The script of a request: its lines, its setup, and the runs that its captions describe."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from itertools import takewhile

from huffleraft.notation import render_id
from huffleraft.playground import captions
from huffleraft.playground.links import SETTINGS
from huffleraft.playground.run import History, Run
from huffleraft.playground.stories import Story
from huffleraft.scripts.scenario import ScriptError
from huffleraft.scripts.text import RULE, is_comment

ONLY_WITH_BUG = "#> "
"""Marks a command that only a bug makes possible. It is a comment to all but the playground."""
FINAL_STATE = "# The final state, which is not a step of the run."
"""Begins a block of a download that the playground skips."""
OUTPUT = "# The output below is that of the correct core, without any bug."
STOPS = "# The correct core does not allow the first command after `#>`, so the test ends there."
"""A download adds these two lines to the opening comment."""
_NAMES_BUG = "# Bug:"


@dataclass(frozen=True, slots=True)
class Script:
    """Commands and captions. Other lines are blank, so that all keep their numbers.

    - ``head``: the opening comment, which is not a caption.
    - ``story``: the story that the script is, or has branched from.
    - ``bug``: the bug that "With the bug" refers to, if the story or the script names one.
    """

    lines: list[str]
    head: list[str]
    story: Story | None
    bug: str | None

    @classmethod
    def read(cls, lines: list[str], story: Story | None) -> Script:
        """Return the script in *lines*, which may be those of a whole golden script."""
        named = (line.removeprefix(_NAMES_BUG) for line in lines if line.startswith(_NAMES_BUG))
        bug = story.bug if story else next(named, "").strip() or None
        size = _head_size(lines)
        head = [line for at, line in enumerate(lines) if at < size or line.startswith(SETTINGS)]
        head = [line for line in head if line not in (OUTPUT, STOPS)]
        return cls([""] * size + _without_output(lines[size:]), head, story, bug)

    @property
    def is_story(self) -> bool:
        """Whether the commands and captions are exactly those of the story."""
        return self.story is not None and tuple(filter(None, self.lines)) == self.story.script

    @property
    def comment(self) -> str | None:
        """The prose of the opening comment, unless the script has a story to introduce it."""
        prose = (line for line in self.head if not line.startswith((SETTINGS, _NAMES_BUG)))
        return None if self.story else captions.join_comments(prose) or None

    def is_setup(self, run: Run) -> bool:
        """Return whether the last frame of *run* only sets the cluster up."""
        if self.story is None:
            return run.setup
        played = tuple(filter(None, self.lines[: run.lines + 1]))
        if played != self.story.script[: len(played)]:
            return False
        return run.setup or len(played) <= len(self.story.setup)

    def outcome(self, run: Run) -> dict[str, bool | str | None]:
        """Return whether *run* has ``solved`` a puzzle, or why its loss is only a ``near_miss``."""
        story, lost = self.story, [render_id(entry.id) for entry in run.safety.lost.values()]
        if story is None or story.kind != "puzzle" or not lost:
            return {"solved": False, "near_miss": None}
        if run.bug != story.bug:
            miss = "This is not the puzzle's own bug."
        elif _commands(self.lines)[: len(story.setup)] != story.setup:
            miss = "The script has changed the puzzle's setup."
        elif story.goal_entry not in lost:
            miss = f"This is the wrong entry: the goal is {story.goal_entry}, not {lost[0]}."
        else:
            miss = None
        return {"solved": miss is None, "near_miss": miss}

    def caption(self, run: Run) -> str | None:
        """Return the caption of the last frame of *run*.

        Captions describe the correct core and the script's own bug. With any other bug, those of
        the correct core hold until that bug acts. Those of a story hold until the run leaves it.
        """
        comments = run.comments
        if self.story is not None and not self.is_story:
            comments = _true_comments(self.story, run)
        if self.story is None and self.bug is None:  # The author's bug is unknown.
            return captions.caption(comments, with_bug=None)
        if run.bug in (None, self.bug):
            return captions.caption(comments, with_bug=run.bug is not None)
        if run.diverged is None:
            return captions.caption(comments, with_bug=False)
        return captions.OUTDATED if run.diverged == run.frames - 1 else None


def _true_comments(story: Story, run: Run) -> tuple[str, ...]:
    """Return the comments of the last frame, unless *story* wrote them for another step or run."""
    told = _history(story, run.bug)
    pairs = zip(run.history, told, strict=False)
    shared = len(list(takewhile(lambda pair: pair[0][0] == pair[1][0], pairs)))
    borrowed = set(run.comments) & {*story.script, *story.solution}
    if shared == run.frames:
        return run.comments if borrowed <= set(told[shared - 1][1]) else ()
    if run.comments and not borrowed:
        return run.comments
    if shared < run.frames - 1:
        return ()
    # A reader who makes their own moves in a puzzle has no captions to lose.
    seen = {line for _, comments in run.history for line in comments}
    return () if story.solution and seen.isdisjoint(story.solution) else (captions.EDITED,)


@cache
def _history(story: Story, bug: str | None) -> History:
    """Play *story* and its solution, as far as possible. *bug* must be switched on."""
    run = Run(bug)
    with suppress(ScriptError):
        for line in (*story.script, *story.solution):
            list(run.play(line))
    return run.history


def _commands(lines: Iterable[str]) -> tuple[str, ...]:
    return tuple(line for line in lines if line and not is_comment(line))


def _head_size(script: list[str]) -> int:
    """Return the number of lines in the opening comment. It must end with a blank line."""
    ends = ((at, line) for at, line in enumerate(script) if not line.startswith("#"))
    size, after = next(ends, (0, ""))
    return 0 if after.strip() else size


def _without_output(script: list[str]) -> list[str]:
    """Blank out all but the commands and the captions, keeping the line numbers."""
    lines, is_skipped = [], False
    for line in map(str.strip, script):
        is_skipped = bool(line) and (is_skipped or line in (RULE, FINAL_STATE))
        is_mark = line == "# Solution" or line.startswith(SETTINGS)
        lines.append("" if is_skipped or is_mark else line.removeprefix(ONLY_WITH_BUG))
    return lines
