"""Writes a run as a golden script, which can be saved as a regression test."""

from __future__ import annotations

from collections.abc import Sequence

from huffleraft.playground import bugs
from huffleraft.playground.run import Run
from huffleraft.playground.script import ONLY_WITH_BUG
from huffleraft.scripts.scenario import ScriptError, run_script


def golden_script(script: Sequence[str], bug: str | None) -> str:
    """Return *script* with the output of the correct core, in one block for each command.

    A regression test must pass on the correct core, so *bug* is only named in the head comment. If
    the bug has made some command possible, that command and the later ones become comments, which
    only the playground runs.
    """
    head = ["# Title: A run from the playground"]
    if bug is not None:
        head += [
            f"# Bug: {bug}",
            "# The output below is that of the correct core, without the bug.",
        ]
    blocks, comments, run = [], list[str](), Run(None)
    lines = filter(None, (" ".join(line.split()) for line in script))
    with bugs.switched_on(None):
        for line in lines:
            if line.startswith("#"):
                comments.append(line)
                continue
            try:
                for _ in run.play(line):
                    pass
            except ScriptError:
                head.append(
                    f"# Only the bug makes `{line}` possible, so from there on only the playground"
                    " runs the commands."
                )
                rest = (line, *lines)
                comments += [one if one[0] == "#" else ONLY_WITH_BUG + one for one in rest]
                break
            blocks.append("\n".join([*comments, line]))
            comments = []
        text = "\n\n".join(["\n".join(head), *blocks, "\n".join([*comments, "show"])])
        return run_script(text, Run(None).scenario)
