"""Planted bugs: variants of huffleraft with one known bug each, to prove that the checks can fail.

    python -m jepsen_lite.targets.huffleraft.planted_bugs NAME -- serve ...

This runs the `huffleraft` command with the bug NAME. For each bug, `catalogue` names the anomaly
that the bug causes and the check that must catch it.
"""
