"""The target for huffleraft itself, with its own cluster, clients, faults and checks.

`simulation` runs its nodes in simulated time, with the lower limits of `small_limits`.
`planted_bugs` starts nodes that have a known bug, and `replicated_class` checks a user's class.
"""
