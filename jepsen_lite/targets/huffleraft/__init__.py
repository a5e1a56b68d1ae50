"""The target for huffleraft itself, with its own cluster, clients, faults and checks.

`simulation` runs its nodes in simulated time, with the lower limits of `small_limits`.
`planted_bugs` starts nodes that have a known bug, and `replicated_class` checks a user's class.
`canaries` are runs in which the checks must catch such a bug. `shrink` reduces a failed run to a
short test, `shared_keys` checks transactions, locks and watches, and `kills` counts the writes that
are lost or applied twice when nodes are killed.
"""
