"""A benchmark of how many bugs jepsen-lite catches.

See benchmarks/detection/README.md.
"""
