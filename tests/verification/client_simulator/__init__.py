"""Runs huffleraft's Python clients against complete nodes, under faults and in simulated time.

`run` generates a cluster, workloads and faults from a seed. Each workload (`requests`, `watches`,
`streams`, `locks`, `crowd`, `blocking`) compares what its clients report with `change_log`, the
record of what the nodes applied. The deadlines in these checks depend on which faults were active,
so `faults` records that too. tests/README.md lists the checks.
"""
