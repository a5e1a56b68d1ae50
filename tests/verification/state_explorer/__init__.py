"""Explores every state that a small cluster of real Raft cores can reach.

A *world* is a starting state with bounds on what may happen, like a model in TLC. A *move* is one
transition between its states. `catalogue` lists the worlds, `world` computes the successors of a
state, and `explore` runs the search. `replay` turns a counterexample into a script that can be
replayed. `progress` checks that quorums can commit, `leases` orders the timers, and `decisions`
replaces the policies. See docs/verification/exhaustive-search.md.

Three reductions keep the worlds small:

- Servers are compared by `canonical(server)`, which renumbers their outstanding writes. Read rounds
  and refs are not renumbered, because the bounds already limit them. Boot numbers matter only for
  read index requests, so they are ignored unless followers serve reads.
- `network` drops a response that can have no further effect. A test explores one world with and
  without this, and compares the states of the nodes.
- `symmetry` counts states that differ only in the servers' names as one. A test renames the servers
  in every state of a world, and compares the results.
"""
