"""Wait for a target to work again, and return what was observed.

The stages, in order, are `warm_up`, `under_load`, `without_load`, `final_reads` with its
`final_retries`, and `failover`. They share the `monitors`, which remember how the system worked
before its faults.

A gate under load asks for this `evidence` in turn, against one `clock`:

1. `requests`: writes succeed.
2. `readiness` and `ready_wait`: each node is ready, listens, and responds.
3. `recovery.workers`: the jobs are finished, and each node without clients does its part.
4. `requests` and `reliability`: each node with clients serves about as well as its `baseline`.
"""
