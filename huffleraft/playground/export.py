"""Writes a run as a golden script, which can be saved as a regression test."""

from __future__ import annotations

from huffleraft.playground import bugs
from huffleraft.playground.run import Run
from huffleraft.playground.script import FINAL_STATE, ONLY_WITH_BUG, OUTPUT, STOPS, Script
from huffleraft.scripts.scenario import ScriptError, run_script


def golden_script(script: Script) -> str:
    """Return *script* with the output of the correct core, in one block for each command.

    A regression test must pass on the correct core. If that core does not allow some command, that
    command and the later ones become comments, which only the playground runs.
    """
    head = [*script.head, OUTPUT]
    blocks, comments, run = [], list[str](), Run(None)
    lines = filter(None, script.lines)
    with bugs.switched_on(None):
        for line in lines:
            if line.startswith("#"):
                comments.append(line)
                continue
            try:
                for _ in run.play(line):
                    pass
            except ScriptError:
                head.append(STOPS)
                rest = (line, *lines)
                comments += [one if one[0] == "#" else ONLY_WITH_BUG + one for one in rest]
                break
            blocks.append([*comments, line])
            comments = []
        # Some commands print little, so the test also checks the state in which the run ends.
        end = [] if blocks and blocks[-1][-1] == "show" else [FINAL_STATE, "show"]
        text = "\n\n".join(map("\n".join, [head, *blocks, comments, end]))
        return run_script(text, Run(None).scenario)
