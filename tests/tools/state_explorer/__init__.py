"""Explores every state that a small cluster of real Raft cores can reach.

A *world* is a starting state with bounds on what may happen. `catalogue` lists the worlds, `world`
computes the successors of a state, and `explore` runs the search. `telling` turns a counterexample
into a script that can be replayed. See docs/verification/exhaustive-search.md.
"""
