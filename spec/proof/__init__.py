"""A proof that Raft is safe for any number of servers, terms and entries.

See docs/verification/proof.md. Read the modules in this order:

- `logic`: the operations that the protocol is written with.
- `state` and `protocol`: the variables, and the actions with their rules.
- `theorems`: what is proved.
- `counterexamples`: for each rule, a run that violates a theorem without it. It builds on `runs`.
- `axioms`, `majorities`, `invariants`, `read_invariants` and `lemmas`: the proof.
- `lease_invariants` and `clocks`: its extension to leases.
- `outline`: hints for the solver, which a reader can skip.

`concrete` evaluates the protocol on Python values, and needs nothing installed. `symbolic`
evaluates the same text on `formulas`, and `prover` passes the results to the Z3 solver. `formulas`
and `syntax` refuse a text that could mean different things in the two evaluations.
"""
