"""The result of a check that ran out of memory, which is neither a violation nor a bug."""

from jepsen_lite.outcome.verdict import Check, Verdict


def out_of_memory(name: str) -> Check:
    """Return the unknown result of the check *name*."""
    message = (
        "The check ran out of memory, so the verdict is unknown. Check again with more memory, "
        "or use a shorter history or a smaller --budget."
    )
    return Check(name, Verdict.UNKNOWN, message, {"out_of_memory": True})
