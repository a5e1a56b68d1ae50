"""The `members` check: no removed node becomes a voter again, and the final voters are correct."""

from __future__ import annotations

from itertools import pairwise
from typing import Final

from jepsen_lite.outcome.verdict import Check, Verdict, check_with_gaps, listed
from jepsen_lite.run_checks.record import BROKEN_OFF
from jepsen_lite.support.values import counted
from jepsen_lite.targets.huffleraft.cluster.membership import memberships
from jepsen_lite.targets.huffleraft.run_checks.run_data import RunData

NAME: Final = "members"


def check_members(run: RunData) -> Check:
    """Check how the set of voters changed during the run.

    The check considers a new set of voters to be in effect once a majority of those voters have
    reported it in status polls.
    """
    ending, voter_sets = run.ending, memberships(run.samples)
    if not voter_sets:
        return Check(NAME, Verdict.UNKNOWN, "no node ever reported the membership")
    joined, left, wrong = [], [], []
    for before, after in pairwise(voter_sets):
        added = sorted(set(after.voters) - set(before.voters))
        wrong += [f"{node} became a voter after its removal" for node in added if node in left]
        joined += added
        left += sorted(set(before.voters) - set(after.voters))
    is_unfinished = ending.unfinished or set(voter_sets[-1].voters) != set(ending.nodes)
    if ending.no_recovery is not None and is_unfinished and not wrong:
        return Check(NAME, Verdict.UNKNOWN, "the final voters are unknown, because a node is down")
    if ending.unfinished:
        wrong.append(f"a membership change was never completed: {ending.unfinished}")
    elif ending.healed_ns is not None and set(voter_sets[-1].voters) != set(ending.nodes):
        wrong.append(
            f"the final voters are {', '.join(voter_sets[-1].voters)}, but should be "
            f"{', '.join(ending.nodes)}"
        )
    details = {"joined": joined, "left": left, "completed": ending.completed, "wrong": wrong[:100]}
    if wrong:
        return Check(NAME, Verdict.FALSE, listed(wrong), details)
    if ending.healed_ns is None:
        return check_with_gaps(NAME, [BROKEN_OFF], details=details)
    first, last = voter_sets[0].voters, voter_sets[-1].voters
    message = f"{counted(len(first), 'voter')} at the start and {len(last)} at the end"
    if joined or left:
        message += f"; joined: {', '.join(joined) or 'none'}; left: {', '.join(left) or 'none'}"
    if ending.completed:
        message += f"; after healing: {ending.completed}"
    return Check(NAME, Verdict.TRUE, message, details)
