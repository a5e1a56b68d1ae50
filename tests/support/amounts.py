"""How many seeds or examples a long search tries: fewer in `.ci/run` than anywhere else."""

import os


def amount(full: int, *, in_ci: int) -> int:
    """Return *in_ci* if `.ci/run` started this process, and *full* otherwise."""
    return in_ci if os.environ.get("HUFFLERAFT_CI") else full
