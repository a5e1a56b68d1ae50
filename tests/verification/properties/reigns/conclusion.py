"""What a search without damage shows about a change of the core.

This module does not import the core, so a process can use it before it plants a bug.
"""

from collections import Counter

SCHEDULES = "schedules"

# Each schedule is also counted under exactly one of these.
DIFFERENT = "schedules in which the change made a difference"
ALIKE = "schedules in which the change made no difference"
UNCHANGED = "schedules of an unchanged core"
WITHOUT_GIT = "schedules that were not compared, for lack of a commit"
INCOMPARABLE = "schedules that were not compared, because the interface has changed"

_RULE = "!" * 80


def conclusion(counts: Counter[str]) -> str:
    """Return the text that says in how many schedules the change made a difference."""
    total = counts[SCHEDULES]
    if not total:
        return ""
    if counts[UNCHANGED] == total:
        return "The core is the same as in the last commit, so there was no change to compare."
    if counts[WITHOUT_GIT]:
        return (
            "The search did not compare the core with the last commit, because git could not"
            " provide one.\nSo it is unknown whether any schedule used a change of yours."
        )
    lines = ["The core differs from the last commit."]
    if counts[INCOMPARABLE] < total:
        lines.append(
            f"The change made a difference in {counts[DIFFERENT]:,} of {total:,} schedules."
        )
    if counts[INCOMPARABLE]:
        lines += [
            f"The search did not compare {counts[INCOMPARABLE]:,} of {total:,} schedules.",
            "The committed core does not know one of their events or effects, or has an error.",
        ]
    if counts[ALIKE] < total:
        return "\n".join(lines)
    warning = "THIS PASS SHOWS NOTHING ABOUT THE CHANGE."
    advice = "That is expected of a refactoring. For a changed rule, write a script that uses it."
    return "\n".join([_RULE, *lines, warning, advice, _RULE])
