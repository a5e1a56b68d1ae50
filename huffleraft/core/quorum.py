"""Majorities, on which all of Raft's safety arguments depend.

Any two majorities of the same set have a member in common (§3.4, §3.6.1).  All code that counts
servers does so through this module.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from collections.abc import Set as AbstractSet

from huffleraft.core.types import NodeId


def majority(voters: int) -> int:
    """Return how many servers make a majority of the given number of voters."""
    return voters // 2 + 1


def is_majority(voters: Sequence[NodeId], servers: AbstractSet[NodeId]) -> bool:
    """Whether *servers* include a majority of *voters*.  False if there are no voters."""
    agreeing = sum(map(servers.__contains__, voters))
    return bool(voters) and agreeing >= majority(len(voters))


def reached_by_majority(voters: Sequence[NodeId], reached: Callable[[NodeId], int]) -> int:
    """Return the highest value that a majority of *voters* has reached.

    *voters* must not be empty. The function *reached* returns each voter's value. For example, if
    three voters have the values 9, 7 and 4, the result is 7, because two of the three have reached
    7.
    """
    marks = sorted((reached(voter) for voter in voters), reverse=True)
    return marks[majority(len(voters)) - 1]
