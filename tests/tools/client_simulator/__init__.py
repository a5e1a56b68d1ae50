"""Runs the shipped clients against whole nodes, over HTTP, under faults and in simulated time.

`run` generates a cluster, workloads and faults from a seed. Each workload (`requests`, `watches`,
`streams`, `locks`, `crowd`, `blocking`) compares what its clients report with `change_log`, the
record of what the nodes applied. How soon something must happen depends on the faults that were
active, which `faults` records. tests/tools/README.md lists the checks.
"""
