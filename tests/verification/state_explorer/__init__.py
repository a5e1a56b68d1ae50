"""Explores every state that a small cluster of real Raft cores can reach.

A *world* is a starting state with bounds on what may happen, like a model in TLC. A *move* is one
transition between its states. `catalogue` lists the worlds, `world` computes the successors of a
state, and `explore` runs the search. `replay` turns a counterexample into a script that can be
replayed. `progress` checks that quorums can commit, `leases` orders the timers, and `decisions`
replaces the policies. See docs/verification/exhaustive-search.md.
"""
