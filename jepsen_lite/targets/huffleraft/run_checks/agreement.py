"""The `agreement` check: all nodes have the same state hash at the same log index."""

from __future__ import annotations

from collections import defaultdict

from jepsen_lite.outcome.verdict import Check, Verdict, listed
from jepsen_lite.targets.huffleraft.run_checks.run_data import RunData

NAME = "agreement"

_ALARM = "the replicas have diverged"
"""The text that a node logs when the cluster's built-in comparison of state hashes fails."""


def check_agreement(run: RunData) -> Check:
    """Compare the state hashes from all status polls, and search the logs for divergence alarms."""
    states: defaultdict[int, dict[str, str]] = defaultdict(dict)
    for sample in run.samples:
        status = sample.status
        if status is not None and status.hash is not None and status.hash_index is not None:
            states[status.hash_index][sample.node] = status.hash
    wrong = [
        f"at index {index}: {', '.join(f'{node} {seen[:8]}' for node, seen in sorted(by.items()))}"
        for index, by in sorted(states.items())
        if len(set(by.values())) > 1
    ]
    wrong += (f"according to {node}'s log" for node, log in run.logs().items() if _ALARM in log)
    members = set(run.ending.nodes)
    if wrong:
        return Check(NAME, Verdict.FALSE, f"states differ {listed(wrong)}", {"wrong": wrong})
    if not any(members <= set(by) for by in states.values()):
        message = f"there is no index at which all {len(run.ending.nodes)} nodes reported a hash"
        return Check(NAME, Verdict.UNKNOWN, message)
    compared = sum(len(by) > 1 for by in states.values())
    where = "the only index" if compared == 1 else f"all {compared} indexes"
    return Check(NAME, Verdict.TRUE, f"state hashes matched at {where} compared")
