"""The script of a request: its lines, its setup, and the runs that its captions describe."""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft.playground import captions
from huffleraft.playground.run import Run
from huffleraft.playground.stories import Story
from huffleraft.scripts.text import RULE

ONLY_WITH_BUG = "#> "
"""Marks a command that only a bug makes possible. It is a comment to all but the playground."""
_NAMES_BUG = "# Bug:"


@dataclass(frozen=True, slots=True)
class Script:
    """Commands and captions. Other lines are blank, so that all keep their numbers.

    - ``story``: the story that the script is, or has branched from.
    - ``bug``: the bug that "With the bug" refers to, if the story or the script names one.
    """

    lines: list[str]
    story: Story | None
    bug: str | None

    @classmethod
    def read(cls, lines: list[str], story: Story | None) -> Script:
        """Return the script in *lines*, which may be those of a whole golden script."""
        named = (line.removeprefix(_NAMES_BUG) for line in lines if line.startswith(_NAMES_BUG))
        bug = story.bug if story else next(named, "").strip() or None
        if RULE in lines or "" in lines:
            lines = _without_output(lines)
        return cls([line.removeprefix(ONLY_WITH_BUG) for line in lines], story, bug)

    def is_setup(self, run: Run) -> bool:
        """Return whether the last frame of *run* only sets the cluster up.

        A story's captions begin where it gets interesting, so all lines before them are setup.
        """
        if self.story is None:
            return run.setup
        told = self.story.script
        if tuple(self.lines[: run.lines + 1]) != told[: run.lines + 1]:
            return False
        first_caption = next((place for place, line in enumerate(told) if line.startswith("#")), 0)
        return run.setup or run.lines < first_caption

    def caption(self, run: Run) -> str | None:
        """Return the caption of the last frame of *run*.

        Captions describe the correct core and the script's own bug. With any other bug, those of
        the correct core hold until that bug acts.
        """
        if self.story is None and self.bug is None:  # The author's bug is unknown.
            return captions.caption(run.comments, with_bug=None)
        if run.bug in (None, self.bug):
            return run.caption
        if run.diverged is None:
            return captions.caption(run.comments, with_bug=False)
        return captions.OUTDATED if run.diverged == run.frames - 1 else None


def _without_output(script: list[str]) -> list[str]:
    """Blank out the head comment and the output of a golden script, keeping the line numbers."""
    head = next((place for place, line in enumerate(script) if not line.startswith("#")), 0)
    head = 0 if script[head].strip() else head
    lines, in_output = [""] * head, False
    for line in script[head:]:
        in_output = bool(line.strip()) and (in_output or line.strip() == RULE)
        lines.append("" if in_output or line == "# Solution" else line)
    return lines
