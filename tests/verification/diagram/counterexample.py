"""Describes a failed test run with a sequence diagram and a script that reproduces it."""

from __future__ import annotations

from huffleraft.notation.diagram import as_text
from huffleraft.playground.bugs import BUGS
from huffleraft.scripts.counterexample import save_counterexample
from huffleraft.scripts.recording import RecordingCluster
from tests.verification.diagram.of_cluster import diagram_of


def describe(cluster: RecordingCluster, error: BaseException) -> str:
    """Save the script of the run that ended with *error*, and return the text to print."""
    script = cluster.script(" ".join(str(error).split()) or type(error).__name__)
    advice = "docs/learn/scripts.md explains how to turn it into a regression test."
    return "\n".join(["", script, as_text(diagram_of(cluster)), save(script), advice])


def save(script: str, bug: str | None = None) -> str:
    """Save *script* to a file, and return instructions for viewing it.

    *bug* names the bug that was planted when the script was recorded, if any.
    """
    if bug is None or bug in BUGS:
        return save_counterexample(script, bug)
    note = f"The playground does not offer the bug {bug}, so it will run the correct core."
    return f"{save_counterexample(script)}\n{note}"


def script_in(text: str) -> str:
    """Extract the script from the output of `describe`."""
    return text[text.index("\n# ") + 1 : text.index("\n\nn1") + 1]
