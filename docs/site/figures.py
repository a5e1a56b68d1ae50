"""Runs a story on the core, and records the frames that a figure plays."""

from __future__ import annotations

import json
from dataclasses import dataclass
from functools import cache
from html import escape
from pathlib import Path
from typing import Any

from docs.site.paths import SiteError, url
from huffleraft.playground import stories
from huffleraft.playground.api import handle
from huffleraft.playground.bugs import BUGS

_MODULES = ("cluster-view", "dom", "logs-view", "message-token", "words")
"""The modules that figure.js needs. Without a list, a browser finds them one level at a time."""


@dataclass(frozen=True, slots=True)
class Run:
    """A story, with the options of a link to it: ``bug=ID|none``, ``at=N|end`` and ``logs``."""

    story: stories.Story
    bug: str | None
    at: int | None
    logs_only: bool
    frames: list[dict[str, object]]

    def link(self, page: str) -> str:
        """Return the URL that opens this run in the playground, relative to *page*."""
        at = "" if self.at is None else f"&at={self.at}"
        fragment = f"story={self.story.id}&bug={self.bug or 'none'}{at}"
        return f"{url('playground/index.html', page)}#{fragment}"


def read(file: Path, options: list[str]) -> tuple[stories.Story, str | None, dict[str, str]]:
    """Return the story in *file*, the bug to run it with, and the *options* by name."""
    story = stories.load().get(file.stem)
    if story is None:
        raise SiteError(f"{file.name} is not one of the playground's stories")
    given = {name: value for name, _, value in (option.partition("=") for option in options)}
    if unknown := given.keys() - {"bug", "at", "logs", "still", "setup"}:
        raise SiteError(f"{min(unknown)} is not an option of a figure")
    bug = None if given.get("bug") == "none" else given.get("bug", story.bug)
    if bug is not None and bug not in BUGS:
        raise SiteError(f"there is no bug {bug}")
    return story, bug, given


def run(file: Path, options: list[str]) -> Run:
    """Run the story in *file*. Raise SiteError if it does not run to its end."""
    story, bug, given = read(file, options)
    response = _response(story, bug)
    if response["error"]:
        raise SiteError(f"{file.name} does not run: {response['error']['message']}")
    frames = response["frames"]
    at = given.get("at", "").replace("end", str(len(frames) - 1))
    if at and not (at.isdecimal() and int(at) < len(frames)):
        raise SiteError(f"{file.name} has no frame {at}")
    return Run(story, bug, int(at) if at else None, "logs" in given, frames)


@cache  # many links refer to the same story
def _response(story: stories.Story, bug: str | None) -> Any:
    request = {"op": "run", "script": story.script, "story": story.id, "bug": bug}
    return json.loads(handle(json.dumps(request)))


def figure(run: Run, caption: str, page: str, folder: Path) -> str:
    """Write the frames of *run* under *folder*, and return the HTML of its figure on *page*."""
    name = f"figures/{run.story.id}.{run.bug or 'none'}.json"
    # A figure shows neither the possible moves nor the invariants, which are most of a frame.
    frames = [{**frame, "moves": [], "invariants": []} for frame in run.frames]
    (folder / "figures").mkdir(exist_ok=True)
    (folder / name).write_text(json.dumps(frames, separators=(",", ":")), encoding="utf-8")
    state = "" if not run.story.bug else "The bug is on" if run.bug else "The bug is off"
    preloads = "".join(
        f'<link rel="modulepreload" href="{url(f"playground/{module}.js", page)}">'
        for module in _MODULES
    )
    return (
        f'<figure class="raft-figure{" logs-only" * run.logs_only}" data-state="{state}"'
        f' data-frames="{url(name, page)}" data-at="{"" if run.at is None else run.at}">'
        f"<figcaption><span>{escape(caption.replace('`', ''))}</span>"
        f' <a href="{escape(run.link(page))}">Open in the playground</a></figcaption>'
        f"{preloads}</figure>"
    )
