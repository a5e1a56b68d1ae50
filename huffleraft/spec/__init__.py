"""A Python interface to the TLA+ specification and to TLC, its model checker.

The TLA+ modules are in `spec/`, which has its own README. This package runs them:

- `find_specification` locates the modules, and `Specification` loads their models and the recorded
  state counts.
- `Checker` runs TLC on a model and returns a `Report` with the verdict and the state counts. If an
  invariant is violated, the report includes a shortest counterexample.
- `read_mutants` loads the deliberate bugs that the invariants must catch.
- `tell` formats a counterexample as text, and `draw` as a sequence diagram. `script_of` turns it
  into a golden script (a scenario test) that can be replayed against the core.

TLC needs Java and a jar file, which the rest of huffleraft does not. If either is missing,
`Checker()` raises `CheckerMissing` with installation instructions.
"""
