"""Turns the comments before a command into the caption that is true of a run.

A line that starts with `# With the bug:` or `# Without the bug:` begins a part that is shown only
in that run. The text before the first such line is shown in both.
"""

from __future__ import annotations

from collections.abc import Iterable

_WITH, _WITHOUT = "With the bug:", "Without the bug:"

OUTDATED = "The bug has changed this step, so the captions of the script no longer apply."
EDITED = "You have left the story, so its captions no longer apply."


def caption(comments: Iterable[str], with_bug: bool | None) -> str | None:
    """Return the caption that *comments* make, or None if it is empty.

    If *with_bug* is None, the caption has only the text that is shown in both runs.
    """
    shown, applies = [], True
    for comment in comments:
        line = join_comments([comment])
        if line.startswith((_WITH, _WITHOUT)):
            applies = line.startswith(_WITH) == with_bug
            line = line.partition(":")[2]
        if applies:
            shown.append(line)
    return join_comments(shown) or None


def join_comments(comments: Iterable[str]) -> str:
    """Join comment lines into one line of text."""
    return " ".join(word for line in comments for word in line.removeprefix("#").split())
