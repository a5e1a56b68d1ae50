"""Checks that a run of the real core is a run of the proved protocol.

The monitor contains no rule of Raft. It translates what the core does into actions of
`spec.proof.protocol`, which refuses an action that breaks a rule. It then compares the real server
with the abstract one. Read `monitor` first, then `steps`, `reads`, `promises` and `comparison`.
See also docs/verification/proof.md.

This module imports nothing, because a bug must be planted before the core is imported.
"""
