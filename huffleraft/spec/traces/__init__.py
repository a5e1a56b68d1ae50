"""Trace validation: checks the recorded behaviour of real servers against the specification.

A trace has one JSON object for each step of the core. `huffleraft.cli.serve.trace` writes it.

- `read_clusters` merges the traces of each cluster's nodes, and checks that they are complete.
- `rewrite` splits a trace into pieces, translates each for `spec/Trace.tla`, and counts its
  actions.
- `follow` has TLC check many pieces in one run.
- `explain` finds out why a piece was rejected, and `tell_rejection` formats the result.
"""
