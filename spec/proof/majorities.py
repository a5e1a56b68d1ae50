"""Proves that two majorities of one set have a server in common, by counting.  §3.6.1

Number the servers from 0. Suppose that two sets are disjoint. Then, among the first n servers, the
voters in one set and the voters in the other add up to at most all voters. This follows by
induction on n. So the two sets cannot both have more than half of the voters.

The rest of the proof uses the result as `axioms.majorities_intersect`, and never counts.
"""

from __future__ import annotations

from typing import Any

from spec.proof.formulas import And, ForAll, If, Implies, Int, Not
from spec.proof.logic import Bool
from spec.proof.symbolic import function


def counting_steps() -> list[tuple[str, list[Bool], Bool]]:
    """Return the name, the facts and the goal of each step."""
    is_voter, in_one, in_other = (
        function(name, int, Bool) for name in ("is_voter", "in_one", "in_other")
    )
    voters, ones, others = (function(name, int, int) for name in ("voters", "ones", "others"))
    n, server = Int("n"), Int("server")

    def counts(count: Any, is_counted: Bool) -> Bool:
        """Define ``count(n)`` as the number of counted servers among the first n."""
        return And(count(0) == 0, count(n + 1) == count(n) + If(is_counted, 1, 0))

    def claim(first: Any) -> Bool:
        return ones(first) + others(first) <= voters(first)

    facts = [
        counts(voters, is_voter(n)),
        counts(ones, And(is_voter(n), in_one(n))),
        counts(others, And(is_voter(n), in_other(n))),
        ForAll([server], Not(And(in_one(server), in_other(server)))),
    ]
    both_are_majorities = And(2 * ones(n) > voters(n), 2 * others(n) > voters(n))
    return [
        ("counting no servers", facts, claim(0)),
        ("counting one more server", facts, Implies(claim(n), claim(n + 1))),
        ("disjoint sets are not both majorities", [claim(n)], Not(both_are_majorities)),
    ]
